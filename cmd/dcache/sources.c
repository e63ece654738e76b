#include "sources.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/le.h"
#include "command.h"
#include "contents.h"
#include "links.h"
#include "os/clock.h"
#include "os/fast_hash.h"
#include "os/file.h"

/* The part of a record before the name.  It is in the byte order of this host. */
struct source_record {
	/* Unlike the change time, this is not affected by chmod(2) and link(2). */
	uint64_t write_stamp;
	/* 0 if the file is so new that another write could leave its times unchanged. */
	uint64_t change_stamp;
	unsigned char sum[HASH_BLAKE2B_LEN];
};

static struct source_record source_record_of(const char *name)
{
	struct source_record record;

	memcpy(&record, name - sizeof(record), sizeof(record));
	return record;
}

void source_table_index(struct source_table *t)
{
	struct span rest = buf_span(&t->records);
	size_t count = 0;

	t->names = (const char **)tool_alloc(rest.len / sizeof(struct source_record) + 1,
	                                     sizeof(*t->names));
	while (rest.len > sizeof(struct source_record)) {
		(void)span_take(&rest, sizeof(struct source_record));
		t->names[count] = span_cut(&rest, '\0').p;
		count += rest.p != NULL;
	}
	qsort((void *)t->names, count, sizeof(*t->names), compare_string_pointers);
	/* Overlapping paths and merge conflicts give the same name several times. */
	for (size_t i = 0; i < count; i++)
		if (i == 0 || strcmp(t->names[i], t->names[t->count - 1]) != 0)
			t->names[t->count++] = t->names[i];
}

void source_table_done(struct source_table *t)
{
	buf_done(&t->records);
	buf_done(&t->outside_links);
	free((void *)t->names);
}

const char *source_table_find(const struct source_table *t, const char *name)
{
	const char *const *found =
	    (const char *const *)bsearch((const void *)&name, (const void *)t->names, t->count,
	                                 sizeof(*t->names), compare_string_pointers);

	return found != NULL ? *found : NULL;
}

void source_table_hash(const struct source_table *t, unsigned char ret[HASH_BLAKE2B_LEN])
{
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	for (size_t i = 0; i < t->count; i++) {
		const struct source_record record = source_record_of(t->names[i]);

		hash_length_prefixed(&h, span_str(t->names[i]));
		hash_blake2b_update(&h, record.sum, sizeof(record.sum));
	}
	hash_blake2b_final(&h, ret);
}

uint64_t source_short_hash(const char *name)
{
	return le_get64(source_record_of(name).sum);
}

/* ---- Comparing two tables. */

static enum source_change compare_sources(const char *before, const char *after)
{
	const struct source_record a = source_record_of(before), b = source_record_of(after);

	if (memcmp(a.sum, b.sum, sizeof(a.sum)) != 0)
		return SOURCE_CHANGED;
	return a.write_stamp != b.write_stamp ? SOURCE_REWRITTEN : SOURCE_SAME;
}

bool source_diff_next(struct source_diff *d, enum source_change least)
{
	while (d->after_at < d->after->count) {
		const char *before;

		d->name = d->after->names[d->after_at++];
		before = source_table_find(d->before, d->name);
		d->change = before != NULL ? compare_sources(before, d->name) : SOURCE_ADDED;
		if (d->change >= least)
			return true;
	}
	d->change = SOURCE_REMOVED;
	while (d->before_at < d->before->count) {
		d->name = d->before->names[d->before_at++];
		if (source_table_find(d->after, d->name) == NULL)
			return true;
	}
	return false;
}

const char *source_change_name(enum source_change change)
{
	return change == SOURCE_ADDED ? "added" : change == SOURCE_REMOVED ? "removed" : "changed";
}

/* ---- Reading the files. */

static uint64_t stamp_source(const struct stat *st, struct timespec time)
{
	static const unsigned char key[HASH_SIP_KEY_LEN] = {0};
	const int64_t fields[] = {(int64_t)st->st_dev, (int64_t)st->st_ino, st->st_size,
	                          time.tv_sec, time.tv_nsec};

	return hash_sip(key, fields, sizeof(fields));
}

/*
 * As in git, a symbolic link is hashed by the path that it contains.  A directory can only be a
 * submodule that has no .git.
 */
static int hash_source(struct contents_walk *w, int dir, const char *name, const struct stat *st,
                       unsigned char ret[HASH_BLAKE2B_LEN], struct err *e)
{
	int fd, r;

	if (S_ISLNK(st->st_mode)) {
		char text[1 + PATH_MAX] = "l";
		const ssize_t len = readlinkat(dir, name, text + 1, PATH_MAX);

		hash_blake2b_256(text, (size_t)(len + 1), ret);
		return len < 0 ? err_sys(e, "read the link '%s'", name) : 0;
	}
	if (!S_ISREG(st->st_mode) && !S_ISDIR(st->st_mode))
		return err_set(e, EINVAL, "'%s' is not a regular file", name);
	fd = file_open(&io_os, dir, name, O_RDONLY, 0, e);
	r = fd >= 0 ? contents_hash(w, fd, NULL, ret, e) : -1;
	file_close(&io_os, fd);
	return r;
}

static bool is_repository(const char *dir)
{
	char path[PATH_MAX + sizeof("/.git")];

	snprintf(path, sizeof(path), "%s/.git", dir);
	return access(path, F_OK) == 0;
}

struct source_reader {
	struct contents_walk walk;
	const struct source_scan *scan;
	struct git_listing files; /* The files to read.  Submodules and links append to them. */
	struct link_targets links;
	int64_t settled_s;
};

static int add_source_record(struct buf *records, struct source_record record, const char *name,
                             struct err *e)
{
	buf_add(records, &record, sizeof(record));
	buf_add(records, name, strlen(name) + 1);
	return buf_ok(records, e);
}

static int add_source(struct source_reader *s, const char *name, struct buf *records, struct err *e)
{
	const char *earlier = source_table_find(s->scan->earlier, name);
	struct source_record record =
	    earlier != NULL ? source_record_of(earlier) : (struct source_record){0};
	struct stat st;

	if (lstat(name, &st) < 0)
		return errno == ENOENT || errno == ENOTDIR ? 0 : err_sys(e, "examine '%s'", name);
	if (S_ISDIR(st.st_mode) && is_repository(name))
		return git_list_files(&s->files, name, (struct span){0}, e);
	if (S_ISLNK(st.st_mode))
		links_add(&s->links, name);
	if (contents_is_own_output(&s->walk, &st))
		return 0;
	if (record.write_stamp != stamp_source(&st, st.st_mtim) ||
	    record.change_stamp != stamp_source(&st, st.st_ctim)) {
		const bool is_settled = !S_ISDIR(st.st_mode) && st.st_ctim.tv_sec < s->settled_s;

		record.write_stamp = stamp_source(&st, st.st_mtim);
		record.change_stamp = is_settled ? stamp_source(&st, st.st_ctim) : 0;
		if (hash_source(&s->walk, AT_FDCWD, name, &st, record.sum, e) < 0)
			return -1;
	}
	return add_source_record(records, record, name, e);
}

/* Adds the files of one path of --git, and those that its submodules and links lead to. */
static int add_sources_of_path(struct source_reader *s, const char *path, struct buf *records,
                               struct err *e)
{
	const struct span exclusions = s->scan->exclusions;
	const struct buf *names = &s->files.names;
	size_t at = names->len;

	if (strpbrk(path, "*!:") != NULL && access(path, F_OK) < 0)
		return err_set(
		    e, ENOENT,
		    "'%s' does not exist; patterns work only in exclusions, such as ':!*.md'",
		    path);
	if (git_list_files(&s->files, path, exclusions, e) < 0)
		return -1;
	if (names->len == at)
		return err_set(e, ENOENT,
		               "git lists no file for '%s'; use --file for ignored%s files", path,
		               exclusions.len > 0 ? " or excluded" : "");
	git_list_enclosing_commits(&s->files, path);
	links_set_root(&s->links, path);
	while (at < names->len) {
		renew_lease_if_due(s->scan->lease);
		if (add_source(s, names->data + at, records, e) < 0)
			return -1;
		at += strlen(names->data + at) + 1;
		if (at == names->len && links_list_targets(&s->links, &s->files, e) < 0)
			return -1;
	}
	return 0;
}

int source_table_scan(const struct source_scan *scan, struct source_table *ret, struct err *e)
{
	struct source_reader s = {.walk.has_execute_bit = true,
	                          .scan = scan,
	                          .files = {.selection = GIT_NOT_IGNORED, .outputs = scan->outputs},
	                          .links.outside = &ret->outside_links,
	                          .settled_s = clock_wall_ns() / CLOCK_NS_PER_SEC - STAMP_TICK_S};
	int r = 0;

	fast_hash_enable_for(UINT64_MAX);
	contents_begin(&s.walk);
	/* With exclusions, even a link within the paths may lead to files that are not listed. */
	for (size_t i = 0; scan->exclusions.len == 0 && scan->paths[i] != NULL; i++)
		links_note_listed(&s.links, scan->paths[i]);
	if (scan->paths[0] == NULL) /* As in git, exclusions alone apply to this directory. */
		r = add_sources_of_path(&s, ".", &ret->records, e);
	for (size_t i = 0; r == 0 && scan->paths[i] != NULL; i++)
		r = add_sources_of_path(&s, scan->paths[i], &ret->records, e);
	if (r == 0)
		r = buf_ok(&s.files.commits, e);
	/* A build may check out the recorded commit, whatever files a submodule has now. */
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&s.files.commits), &name);)
		r = add_source_record(&ret->records, (struct source_record){0}, name, e);
	links_done(&s.links);
	git_listing_done(&s.files);
	source_table_index(ret);
	return r;
}

/* ---- Sources inside an output. */

/*
 * Returns true if restoring the outputs from `stage` loses no work in this file.  A tracked file
 * must keep its contents.  An untracked file that the result also has is taken for the output of an
 * earlier run, and may be replaced.
 */
static bool survives_restore(int stage, const char *name, enum git_selection selection)
{
	unsigned char old_sum[HASH_BLAKE2B_LEN], new_sum[HASH_BLAKE2B_LEN];
	struct contents_walk w = {0};
	struct stat old, restored;
	struct err ignored;

	if (lstat(name, &old) < 0)
		return true;
	if (fstatat(stage, name, &restored, AT_SYMLINK_NOFOLLOW) < 0)
		return false;
	if (selection != GIT_TRACKED)
		return true;
	contents_begin(&w);
	return hash_source(&w, AT_FDCWD, name, &old, old_sum, &ignored) == 0 &&
	       hash_source(&w, stage, name, &restored, new_sum, &ignored) == 0 &&
	       memcmp(old_sum, new_sum, sizeof(old_sum)) == 0;
}

int check_restore_keeps_sources(int stage, const char *output, struct err *e)
{
	char listed[PATH_MAX];
	struct stat st;
	int r = 0;

	if (lstat(output, &st) < 0)
		return 0;
	/* git_list_files() follows a symbolic link, so a link is listed through its directory. */
	snprintf(listed, sizeof(listed), "%.*s",
	         S_ISLNK(st.st_mode) ? (int)(strrchr(output, '/') - output) : PATH_MAX - 1, output);
	for (enum git_selection s = GIT_TRACKED; r == 0 && s <= GIT_NOT_IGNORED; s++) {
		struct git_listing files = {.selection = s};
		struct buf directory = {0};
		struct err ignored;

		/* git also fails outside a repository, where an output has no sources. */
		if (git_list_files(&files, listed, (struct span){0}, e) < 0 &&
		    git_find_directory(&directory, &ignored) == 0)
			r = -1;
		buf_done(&directory);
		for (const char *name = NULL;
		     r == 0 && span_next_name(buf_span(&files.names), &name);)
			if (path_below(name, output + strlen("./")) != NULL &&
			    !survives_restore(stage, name, s))
				r = err_set(
				    e, EEXIST,
				    "that would discard the contents of '%.200s'; let git ignore "
				    "the file, or keep it outside the --output",
				    name);
		git_listing_done(&files);
	}
	return r;
}
