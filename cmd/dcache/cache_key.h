/*
 * cache_key: computes the cache key that identifies a cached result.
 *
 * The cache key consists of the command with its program, arguments, directory and variables, or
 * else of --key.  --prefix, --git, --env, --file, --mtime, --stdin and --output add to it.
 */
#ifndef SHOAL_CMD_DCACHE_CACHE_KEY_H
#define SHOAL_CMD_DCACHE_CACHE_KEY_H

#include <sys/stat.h>

#include "base/hash.h"
#include "contents.h"
#include "dcache.h"
#include "outputs.h"
#include "sources.h"

#define CACHE_KEY_PARTS_MAX 64 /* Maximum number of each option that can be repeated. */

enum {
	OPT_KEY = OPT_LONG,
	OPT_GIT,
	OPT_ENV,
	OPT_IGNORE_ENV,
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
	{OPT_KEY, "key", "TEXT", NULL, "use this key instead of the command and its variables"},   \
	    {OPT_GIT, "git", "PATH", "file",                                                       \
	     "add the files of a checkout to the key; ':!PATH' excludes"},                         \
	    {OPT_ENV, "env", "NAME", NULL, "add a variable that the key would leave out"},         \
	    {OPT_IGNORE_ENV, "ignore-env", "PATTERN", NULL, "leave variables out of the key"},     \
	    {OPT_FILE, "file", "FILE", "file", "make a file or directory part of the key"},        \
	    {OPT_OPTIONAL_FILE, "optional-file", "FILE", "file",                                   \
	     "like --file, but the file may be missing"},                                          \
	    {OPT_MTIME, "mtime", "FILE", "file",                                                   \
	     "make a file's modification time part of the key"},                                   \
	    {OPT_OUTPUT, "output", "PATH", "file",                                                 \
	     "cache the files that the command writes here"},                                      \
	    {OPT_OPTIONAL_OUTPUT, "optional-output", "PATH", "file",                               \
	     "like --output, but the path may be missing"},                                        \
	    {OPT_KEEP_TIMES, "keep-times", NULL, NULL, "give restored files their stored times"},  \
	{                                                                                          \
		OPT_STDIN, "stdin", NULL, NULL, "read standard input first, and add it to the key" \
	}

struct cache_key_part {
	struct buf name, shown; /* C strings for `dcache why`. */
	struct buf value;
	bool is_implied; /* It is a variable that no --env names. */
};

struct cache_key {
	const char *key; /* Argument of --key, or NULL to use the command and the directory. */
	const char *env[CACHE_KEY_PARTS_MAX], *files[CACHE_KEY_PARTS_MAX];
	const char *mtimes[CACHE_KEY_PARTS_MAX], *ignored_env[CACHE_KEY_PARTS_MAX];
	const char *git_paths[CACHE_KEY_PARTS_MAX + 1];
	struct buf git_exclusions; /* Each ends in a NUL. */
	size_t env_count, ignored_env_count, file_count, mtime_count, git_path_count;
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
	char *const *command; /* NULL with --key. */
	struct file_table sources;
	size_t sources_part; /* The index of their hash in `parts`, or 0 if the key has none. */
	uint32_t mentions;   /* The stamp variables that the sources mention. */
	bool has_new_stamps; /* `sources` differs from the table that was saved on this host. */
	struct scope_texts scopes;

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

/* Computes the id that the key has with other sources, or in a narrower scope. */
void cache_key_vary_id(const struct cache_key *k, const struct file_table *sources,
                       enum result_scope scope, char ret[CACHE_ID_LEN]);

/* Adds the name of the store to the key, which changes its id. */
void cache_key_add_store(struct cache_key *k, const char *name);

/* Saves the hashes of the files of --git, so that the next call need not read unchanged files. */
void cache_key_save_stamps(const struct cache_key *k, const struct file_table *sources);

/* ---- variables.c */

/* Returns true if --env has this name. */
bool cache_key_names_variable(const struct cache_key *k, struct span name);
/* Appends the variables of a key without --key, sorted and each as NAME=VALUE with a NUL. */
void cache_key_list_variables(const struct cache_key *k, struct buf *ret);

#endif
