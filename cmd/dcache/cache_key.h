/*
 * cache_key: computes the cache key that identifies a cached result.
 *
 * The cache key consists of the command, its arguments and the current directory, or else of --key.
 * The options --prefix, --git, --env, --file, --mtime, --stdin and --output add further parts.
 */
#ifndef SHOAL_CMD_DCACHE_CACHE_KEY_H
#define SHOAL_CMD_DCACHE_CACHE_KEY_H

#include <sys/stat.h>

#include "base/hash.h"
#include "contents.h"
#include "dcache.h"
#include "outputs.h"
#include "sources.h"

#define CACHE_KEY_PARTS_MAX 64 /* Maximum number each of --git, --env, --file and --mtime. */

enum {
	OPT_KEY = OPT_LONG,
	OPT_GIT,
	OPT_ENV,
	OPT_FILE,
	OPT_OPTIONAL_FILE,
	OPT_MTIME,
	OPT_STDIN,
	OPT_OUTPUT,
	OPT_OPTIONAL_OUTPUT,
	OPT_KEEP_TIMES,    /* Not part of the key, but users copy it together with the outputs. */
	OPT_CACHE_KEY_END, /* The first id that is free for other options. */
};

#define CACHE_KEY_OPTIONS                                                                          \
	{OPT_KEY, "key", "TEXT", NULL, "use this key instead of the command"},                     \
	    {OPT_GIT, "git", "PATH", "file",                                                       \
	     "add the files that git does not ignore; ':!PATH' excludes"},                         \
	    {OPT_ENV, "env", "NAME", NULL, "make a variable part of the key"},                     \
	    {OPT_FILE, "file", "FILE", "file", "make a file or directory part of the key"},        \
	    {OPT_OPTIONAL_FILE, "optional-file", "FILE", "file",                                   \
	     "like --file, but the file may be missing"},                                          \
	    {OPT_MTIME, "mtime", "FILE", "file",                                                   \
	     "make a file's modification time part of the key"},                                   \
	    {OPT_OUTPUT, "output", "PATH", "file",                                                 \
	     "cache this file or directory; a hit replaces it"},                                   \
	    {OPT_OPTIONAL_OUTPUT, "optional-output", "PATH", "file",                               \
	     "like --output, but the path may be missing"},                                        \
	    {OPT_KEEP_TIMES, "keep-times", NULL, NULL, "give restored files their stored times"},  \
	{                                                                                          \
		OPT_STDIN, "stdin", NULL, NULL, "read standard input first, and add it to the key" \
	}

/* A part of the cache key, as `dcache why` shows it. */
struct cache_key_part {
	struct buf name, value; /* Both buffers hold C strings. */
	uint64_t name_hash, value_hash;
};

struct cache_key {
	const char *key; /* Argument of --key, or NULL to use the command and the directory. */
	const char *env[CACHE_KEY_PARTS_MAX], *files[CACHE_KEY_PARTS_MAX];
	const char *mtimes[CACHE_KEY_PARTS_MAX];
	const char *git_paths[CACHE_KEY_PARTS_MAX + 1];
	struct buf git_exclusions; /* Each ends in a NUL. */
	size_t env_count, file_count, mtime_count, git_path_count;
	size_t git_count; /* The paths and exclusions together. */
	/* For each file, whether it was given with --optional-file. */
	bool is_optional[CACHE_KEY_PARTS_MAX];
	bool has_stdin;
	struct output_list outputs;

	char id[CACHE_ID_LEN];
	/* Hash of only the command and its directory in a repository, or of --key. */
	char command_id[CACHE_ID_LEN];
	int in; /* The command's input: descriptor 0, or a copy of its data with --stdin. */
	struct spool stdin_copy;
	struct cache_key_part *parts;
	size_t part_count;
	struct hash_blake2b hash;
	struct source_table sources,
	    last_sources; /* The files of --git, now and at the last run. */

	/* The remaining members are for cache_key_check_files(). */
	size_t file_part[CACHE_KEY_PARTS_MAX]; /* The index of each file in `parts`. */
	/* The file is a pipe or device, which cannot be read again. */
	bool is_stream[CACHE_KEY_PARTS_MAX];
	size_t first_mtime_part; /* The index in `parts` of the first --mtime. */
	struct contents_walk walk;
	int64_t hashed_s;
};

enum files_state {
	FILES_UNTOUCHED,
	FILES_REWRITTEN, /* The contents are the same, but may have differed in between. */
	FILES_CHANGED
};

/* Handles an option of CACHE_KEY_OPTIONS.  Returns false for any other option. */
bool cache_key_parse_option(struct cache_key *k, const struct opts *o, int id);

/*
 * Hashes all parts of the cache key into its id.  `command` may be NULL if --key was given.  Exits
 * if a file is missing, and fails if the files of --git cannot be listed or read.
 */
int cache_key_compute(struct cache_key *k, char *const *command, struct err *e);

/* Returns true if this is a regular file that --file or --mtime names. */
bool cache_key_has_file(const struct cache_key *k, const struct stat *st);

/* Compares the files of the cache key with their state at the time of cache_key_compute(). */
enum files_state cache_key_check_files(const struct cache_key *k);

/* Returns true if a file of --mtime has changed since cache_key_compute(). */
bool cache_key_has_new_mtime(const struct cache_key *k);

/* Replaces the id with a new id that is derived from the old id and this text. */
void cache_key_derive_id(struct cache_key *k, const char *text);

/* ---- last_run.c */

void cache_key_load_last_sources(struct cache_key *k);

/* Saves hashes of the key's parts for `dcache why`, in a store that only this user can read. */
void cache_key_save_parts(const struct cache_key *k, struct cache *c);

/*
 * Compares the parts with those of the last run of the same command, and sets differs[i] for each
 * part that has changed.  *ret_more is the number of parts that existed only then.  Returns 1, or 0
 * if no earlier run is recorded.
 */
int cache_key_compare_parts(const struct cache_key *k, struct cache *c, bool *differs,
                            size_t *ret_more);

#endif
