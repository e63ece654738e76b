#include "sources.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/count.h"
#include "base/patterns.h"
#include "command.h"
#include "contents.h"
#include "links.h"
#include "os/fast_hash.h"
#include "os/file.h"
#include "os/thread.h"

#define THREADS_MAX      8
#define FILES_PER_THREAD 64 /* Fewer files would not repay the start of a thread. */

struct source_reader {
	struct contents_walk walk;
	const struct source_scan *scan;
	struct git_listing files; /* The files to read.  Submodules and links append to them. */
	struct link_targets links;
	struct file_table *table;
};

enum source_type { TYPE_SKIPPED, TYPE_FILE, TYPE_LINK, TYPE_REPOSITORY };

struct source {
	size_t name_at; /* An offset, because the list of names moves when it grows. */
	bool has_failed;
	enum source_type type;
	struct file_record record;
};

/* The files that several threads examine together. */
struct source_batch {
	const struct source_reader *reader;
	const struct buf *names;
	struct source *sources;
	size_t count;
	atomic_size_t next;
};

void source_hash_status(struct file_record *record, const struct stat *st)
{
	const int64_t fields[] = {(int64_t)record->write_stamp, st->st_ctim.tv_sec,
	                          st->st_ctim.tv_nsec};

	hash_blake2b_256(fields, sizeof(fields), record->sum);
}

/*
 * As in git, a symbolic link is hashed by the path that it contains.  A directory can only be a
 * submodule that has no .git.
 */
static int hash_source(struct contents_walk *w, const char *name, const struct stat *st,
                       unsigned char ret[HASH_BLAKE2B_LEN], struct err *e)
{
	int fd, r;

	if (S_ISLNK(st->st_mode)) {
		char text[1 + PATH_MAX] = "l";
		const ssize_t len = readlink(name, text + 1, PATH_MAX);

		hash_blake2b_256(text, (size_t)(len + 1), ret);
		return len < 0 ? err_sys(e, "read the link '%s'", name) : 0;
	}
	if (!S_ISREG(st->st_mode) && !S_ISDIR(st->st_mode))
		return err_set(e, EINVAL, "'%s' is not a regular file", name);
	fd = file_open(&io_os, AT_FDCWD, name, O_RDONLY | O_NONBLOCK, 0, e);
	r = fd >= 0 ? contents_hash(w, fd, st, NULL, ret, e) : -1;
	file_close(&io_os, fd);
	return r;
}

/* These files mention the variables of CI for other steps than the build. */
static bool is_pipeline_or_page(const char *name)
{
	return patterns_match("*.yml *.yaml *.md *.github/*", span_str(name));
}

/* Sets the type and the record of a source.  Several threads call this function at once. */
static int examine_source(const struct source_reader *s, const char *name, struct source *ret,
                          struct err *e)
{
	struct file_record record = file_table_find(s->scan->earlier, name);
	const bool is_ignored = s->files.is_all_ignored;
	struct stat st;

	if (lstat(name, &st) < 0)
		return errno == ENOENT || errno == ENOTDIR || is_ignored
		           ? 0
		           : err_sys(e, "examine '%s'", name);
	if (S_ISDIR(st.st_mode) && git_is_root(name)) {
		ret->type = TYPE_REPOSITORY;
		return 0;
	}
	if (contents_is_own_output(&s->walk, &st))
		return 0;
	record.kind = is_ignored ? SOURCE_IGNORED : SOURCE_FIXED;
	if (file_record_update(&record, &st)) {
		struct contents_walk walk = s->walk;

		if (hash_source(&walk, name, &st, record.sum, e) < 0) {
			if (!is_ignored)
				return -1;
			/* A container may have left files that only root can read. */
			source_hash_status(&record, &st);
		}
		record.mentions =
		    walk.mentions == 0 || is_pipeline_or_page(name) ? 0 : walk.mentions;
	}
	ret->type = S_ISLNK(st.st_mode) ? TYPE_LINK : TYPE_FILE;
	ret->record = record;
	return 0;
}

static void examine_remaining_sources(struct source_batch *b, struct cache *lease)
{
	struct err ignored;

	for (size_t i; (i = atomic_fetch_add(&b->next, 1)) < b->count;) {
		struct source *source = &b->sources[i];
		const char *name = b->names->data + source->name_at;

		renew_lease_if_due(lease);
		source->has_failed = examine_source(b->reader, name, source, &ignored) < 0;
	}
}

static void *source_thread_main(void *batch)
{
	examine_remaining_sources(batch, NULL);
	return NULL;
}

/* The calling thread takes part, so the work is done even if no thread can be started. */
static void examine_batch(struct source_batch *b)
{
	size_t wanted = b->count / FILES_PER_THREAD, started = 0;
	pthread_t threads[THREADS_MAX - 1];
	cpu_set_t cpus;

	if (sched_getaffinity(0, sizeof(cpus), &cpus) == 0 && wanted > (size_t)CPU_COUNT(&cpus))
		wanted = (size_t)CPU_COUNT(&cpus);
	/* The choice of the hash function is not safe while other threads use it. */
	if (wanted > 1)
		fast_hash_enable_for(UINT64_MAX);
	while (started + 1 < wanted && started < COUNT(threads) &&
	       thread_start(&threads[started], source_thread_main, b) == 0)
		started++;
	examine_remaining_sources(b, b->reader->scan->lease);
	while (started > 0)
		(void)pthread_join(threads[--started], NULL);
}

static int add_source(struct source_reader *s, const char *listed, struct source *source,
                      struct err *e)
{
	const size_t size = strlen(listed) + 1;
	char name[PATH_MAX];

	if (size > sizeof(name))
		return err_set(e, ENAMETOOLONG, "'%.100s...' is too long", listed);
	memcpy(name, listed, size);
	renew_lease_if_due(s->scan->lease);
	/* The threads keep no error messages, so a failure is repeated here. */
	if (source->has_failed && examine_source(s, name, source, e) < 0)
		return -1;
	if (source->type == TYPE_REPOSITORY)
		return git_list_files(&s->files, name, (struct span){0}, e);
	if (source->type != TYPE_SKIPPED)
		file_table_add(s->table, name, &source->record);
	return source->type == TYPE_LINK ? links_add(&s->links, &s->files, name, e) : 0;
}

/* Adds the files of a list from the offset `at` on, while submodules and links extend the list. */
static int add_listed_sources(struct source_reader *s, const struct buf *names, size_t at,
                              struct err *e)
{
	int r = 0;

	s->files.is_all_ignored = names == &s->files.ignored;
	while (r == 0 && at < names->len) {
		struct source_batch b = {.reader = s, .names = names};

		for (size_t i = at; i < names->len; i += strlen(names->data + i) + 1)
			b.count++;
		b.sources = tool_alloc(b.count, sizeof(*b.sources));
		for (size_t i = 0; i < b.count; i++, at += strlen(names->data + at) + 1)
			b.sources[i].name_at = at;
		examine_batch(&b);
		for (size_t i = 0; r == 0 && i < b.count; i++)
			r = add_source(s, names->data + b.sources[i].name_at, &b.sources[i], e);
		free(b.sources);
		if (r == 0 && at == names->len)
			r = links_list_targets(&s->links, &s->files, e);
	}
	s->files.is_all_ignored = false;
	return r;
}

static int add_sources_of_path(struct source_reader *s, const char *path, struct err *e)
{
	const struct span exclusions = buf_span(&s->scan->key->git_exclusions);
	const size_t names_at = s->files.names.len, ignored_at = s->files.ignored.len;

	if (strpbrk(path, "*!:") != NULL && access(path, F_OK) < 0)
		return err_set(
		    e, ENOENT,
		    "'%s' does not exist; patterns work only in exclusions, such as ':!*.md'",
		    path);
	if (git_list_files(&s->files, path, exclusions, e) < 0)
		return -1;
	if (s->files.names.len == names_at && s->files.ignored.len == ignored_at)
		return err_set(e, ENOENT, "'%s' has no file that counts as an input; use --file",
		               path);
	git_list_enclosing_commits(&s->files, path);
	links_set_root(&s->links, path);
	return add_listed_sources(s, &s->files.names, names_at, e) < 0
	           ? -1
	           : add_listed_sources(s, &s->files.ignored, ignored_at, e);
}

static int add_git_sources(const struct source_scan *scan, struct file_table *to, struct err *e)
{
	struct source_reader s = {.walk.has_execute_bit = true,
	                          .scan = scan,
	                          .files.outputs = &scan->key->outputs,
	                          .table = to};
	const char *const *paths = scan->key->git_paths;
	int r = 0;

	fast_hash_enable_for(UINT64_MAX);
	contents_begin(&s.walk);
	/* With exclusions, even a link within the paths may lead to files that are not listed. */
	for (size_t i = 0; scan->key->git_exclusions.len == 0 && paths[i] != NULL; i++)
		links_note_listed(&s.links, paths[i]);
	if (paths[0] == NULL) /* As in git, exclusions alone apply to this directory. */
		r = add_sources_of_path(&s, ".", e);
	for (size_t i = 0; r == 0 && paths[i] != NULL; i++)
		r = add_sources_of_path(&s, paths[i], e);
	if (r == 0)
		r = buf_ok(&s.files.commits, e);
	/* A build may check out the recorded commit, whatever files a submodule has now. */
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&s.files.commits), &name);)
		file_table_add(to, name, &(struct file_record){0});
	links_done(&s.links);
	git_listing_done(&s.files);
	return r < 0 ? err_wrap(e, "--git") : 0;
}

int sources_scan(const struct source_scan *scan, struct file_table *ret, struct err *e)
{
	const int r = scan->key->git_count > 0 ? add_git_sources(scan, ret, e) : 0;

	if (r == 0 && scan->key->command != NULL)
		sources_add_command(scan, ret);
	file_table_index(ret);
	return r;
}
