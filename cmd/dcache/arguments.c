/*
 * arguments: hashes the program of a command, and the regular files that its arguments name.
 *
 * An argument names a file as a whole, after an option as in --config=FILE, or with one of its
 * words as in sh -c './report.sh | gzip'.  It names a program as a whole, as after timeout(1), or
 * with the first word of a command.  A word that only happens to be such a name costs a miss at
 * most.  Only ~/ is expanded: the * of an SQL query must not add a whole directory.
 */
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/vfs.h>

#include "command.h"
#include "contents.h"
#include "os/file.h"
#include "sources.h"

#define WORD_BREAKS           " \t\n;|&()<>'\"`=@,"
#define COMMAND_BREAKS        "\n;|&(`"
/* Later arguments are not looked up in PATH, which would be slow for a long list of files. */
#define WRAPPER_ARGUMENTS_MAX 64
/* The hash of a larger file is saved, because reading the file would slow down each hit. */
#define UNSAVED_MAX           (256 << 10)
/* A command may read just a part of a larger file, such as a database, faster than its hash. */
#define HASHED_MAX            (256 << 20)

bool is_descriptor_path(const char *path)
{
	return strncmp(path, "/dev/std", strlen("/dev/std")) == 0 || strstr(path, "/fd/") != NULL;
}

/* The kernel's files change all the time, which is what a TTL is for, and a read may block. */
static bool is_kernel_file(const char *path)
{
	struct statfs fs;

	return statfs(path, &fs) == 0 &&
	       (fs.f_type == PROC_SUPER_MAGIC || fs.f_type == SYSFS_MAGIC ||
	        fs.f_type == CGROUP2_SUPER_MAGIC);
}

static bool read_file_hash(const char *path, struct contents_walk *w, struct file_record *record)
{
	struct err ignored;
	const int fd = file_open(&io_os, AT_FDCWD, path, O_RDONLY | O_NONBLOCK, 0, &ignored);
	const bool is_read =
	    fd >= 0 && contents_hash(w, fd, NULL, NULL, record->sum, &ignored) == 0;

	/* A saved hash has no mentions, and a large file is no script. */
	record->mentions = is_read && record->size <= UNSAVED_MAX ? w->mentions : 0;
	file_close(&io_os, fd);
	return is_read;
}

/* The saved hash belongs to the file's status, so that all commands share that of a program. */
static void hash_named_file(const char *path, const struct stat *st, struct contents_walk *w,
                            struct file_record *record)
{
	const bool is_saved = st->st_size > UNSAVED_MAX && record->change_stamp != 0;
	const struct span sum = {(const char *)record->sum, sizeof(record->sum)};
	char id[CACHE_ID_LEN];
	struct buf saved = {0};

	source_hash_status(record, st);
	if (st->st_size > HASHED_MAX)
		return;
	cache_put_hash(id, sum);
	if (is_saved)
		load_private_note("hash", id, &saved);
	if (saved.len == sum.len)
		memcpy(record->sum, saved.data, saved.len);
	else if (!read_file_hash(path, w, record))
		source_hash_status(record, st);
	else if (is_saved)
		save_private_note("hash", id, sum);
	buf_done(&saved);
}

struct named_files {
	const struct source_scan *scan;
	struct contents_walk walk;
	struct file_table *table;
	char directory[PATH_MAX]; /* The last directory that a word has named, or "". */
};

/* The key has the word and its role instead of the path, which may differ between hosts. */
static void add_named_file(struct named_files *s, const char *path, const char *word,
                           const char *role, enum source_kind kind)
{
	char name[PATH_MAX + sizeof(" (argument)")];
	struct file_record record;
	struct stat st;

	if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || is_descriptor_path(path) ||
	    contents_is_own_output(&s->walk, &st) || is_kernel_file(path) ||
	    outputs_contain_target(&s->scan->key->outputs, path))
		return;
	renew_lease_if_due(s->scan->lease);
	snprintf(name, sizeof(name), "%s (%s)", word, role);
	record = file_table_find(s->scan->earlier, name);
	record.kind = kind;
	if (file_record_update(&record, &st))
		hash_named_file(path, &st, &s->walk, &record);
	file_table_add(s->table, name, &record);
}

/* A relative path is also tried in the last directory, as for `cd DIR` and `make -C DIR`. */
static void add_argument_path(struct named_files *s, const char *word)
{
	const char *home = getenv("HOME");
	const bool is_home = word[0] == '~' && word[1] == '/' && home != NULL;
	const char *parent = is_home ? home : s->directory;
	char joined[PATH_MAX];
	const char *paths[] = {word, joined};
	const bool has_parent =
	    parent[0] != '\0' && word[0] != '/' &&
	    snprintf(joined, sizeof(joined), "%s/%s", parent, word + (is_home ? 2 : 0)) < PATH_MAX;
	struct stat st;

	for (size_t i = 0; i < (has_parent ? 2 : 1); i++) {
		if (stat(paths[i], &st) < 0)
			continue;
		if (S_ISDIR(st.st_mode))
			memcpy(s->directory, paths[i], strlen(paths[i]) + 1);
		else
			add_named_file(s, paths[i], paths[i], "argument", SOURCE_ARGUMENT);
	}
}

static void add_argument_part(struct named_files *s, const char *part, size_t len, bool is_command)
{
	char word[PATH_MAX], path[PATH_MAX];

	if (len == 0 || len >= sizeof(word))
		return;
	snprintf(word, sizeof(word), "%.*s", (int)len, part);
	add_argument_path(s, word);
	if (is_command && word[0] != '-' && strchr(word, '/') == NULL &&
	    opts_find_program(word, path))
		add_named_file(s, path, word, "program", SOURCE_ARGUMENT);
}

static void add_argument_words(struct named_files *s, const char *argument)
{
	bool is_command = true, is_log = false;

	for (const char *p = argument; *p != '\0';) {
		const size_t len = strcspn(p, WORD_BREAKS);
		const char *end_quote = *p == '"' || *p == '\'' ? strchr(p + 1, *p) : NULL;

		if (!is_log && end_quote != NULL)
			add_argument_part(s, p + 1, (size_t)(end_quote - p - 1), false);
		else if (!is_log)
			add_argument_part(s, p, len, is_command);
		/* A file after >> grows with each run. */
		is_log = strncmp(p, ">>", 2) == 0 || (is_log && len == 0);
		is_command = len == 0 && (is_command || strchr(COMMAND_BREAKS, *p) != NULL);
		p += len > 0 ? len : 1;
	}
}

static void add_argument(struct named_files *s, const char *argument, bool may_be_program)
{
	const char *value = strpbrk(argument, "=@");

	add_argument_part(s, argument, strlen(argument), may_be_program);
	if (argument[0] == '-' && argument[1] != '\0')
		add_argument_part(s, argument + 2, strlen(argument + 2), false);
	if (value != NULL)
		add_argument_part(s, value + 1, strlen(value + 1), false);
	if (strpbrk(argument, WORD_BREAKS) != NULL)
		add_argument_words(s, argument);
}

void sources_add_command(const struct source_scan *scan, struct file_table *to)
{
	struct named_files s = {.scan = scan, .walk.has_execute_bit = true, .table = to};
	char *const *command = scan->key->command;
	char path[PATH_MAX];

	contents_begin(&s.walk);
	if (opts_find_program(command[0], path))
		add_named_file(&s, path, command[0], "program", SOURCE_FIXED);
	for (size_t i = 1; command[i] != NULL; i++)
		add_argument(&s, command[i], i <= WRAPPER_ARGUMENTS_MAX);
}
