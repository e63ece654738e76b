#include "cache_key.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/text.h"
#include "git.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/sig.h"
#include "os/wait.h"
#include "tool/out.h"

#define SHOWN_SIZE (PATH_MAX + 32) /* Room for a path with its size or hash. */

static void add_option_argument(const char **list, size_t *count, const struct opts *o)
{
	if (*count == CACHE_KEY_PARTS_MAX)
		opts_bad(o, "given more than %d times", CACHE_KEY_PARTS_MAX);
	list[(*count)++] = o->arg;
}

static void parse_git_option(struct cache_key *k, const struct opts *o)
{
	if (++k->git_count > CACHE_KEY_PARTS_MAX)
		opts_bad(o, "given more than %d times", CACHE_KEY_PARTS_MAX);
	if (git_is_exclusion(o->arg))
		buf_add(&k->git_exclusions, o->arg, strlen(o->arg) + 1);
	else
		k->git_paths[k->git_path_count++] = o->arg;
	out_check_memory(&k->git_exclusions);
}

/* Each of these arguments would leave the key the same for different inputs. */
static void check_key_argument(const struct opts *o, int id)
{
	if (id == OPT_KEY && o->arg[0] == '\0')
		opts_bad(o, "the key is empty, so different commands would share a result");
	if (id == OPT_ENV && (o->arg[0] == '\0' || strpbrk(o->arg, "*?[,= ") != NULL))
		opts_bad(o, "'%s' is not the name of a variable; repeat the option for each name",
		         o->arg);
	if ((id == OPT_OPTIONAL_FILE || id == OPT_MTIME) && strpbrk(o->arg, "*?") != NULL &&
	    access(o->arg, F_OK) < 0)
		opts_bad(o,
		         "'%s' does not exist, and patterns are not expanded; name the directory",
		         o->arg);
}

bool cache_key_parse_option(struct cache_key *k, const struct opts *o, int id)
{
	check_key_argument(o, id);
	if (id == OPT_KEY)
		k->key = o->arg;
	else if (id == OPT_STDIN)
		k->has_stdin = true;
	else if (id == OPT_OUTPUT || id == OPT_OPTIONAL_OUTPUT)
		outputs_parse_option(&k->outputs, o, id == OPT_OPTIONAL_OUTPUT);
	else if (id == OPT_KEEP_TIMES)
		k->outputs.keeps_times = true;
	else if (id == OPT_ENV)
		add_option_argument(k->env, &k->env_count, o);
	else if (id == OPT_IGNORE_ENV)
		add_option_argument(k->ignored_env, &k->ignored_env_count, o);
	else if (id == OPT_GIT)
		parse_git_option(k, o);
	else if (id == OPT_MTIME)
		add_option_argument(k->mtimes, &k->mtime_count, o);
	else if (id == OPT_FILE || id == OPT_OPTIONAL_FILE)
		add_option_argument(k->files, &k->file_count, o);
	else
		return false;
	if (id == OPT_OPTIONAL_FILE)
		k->is_optional[k->file_count - 1] = true;
	return true;
}

/* ---- The parts of a cache key. */

static void hash_to_result_id(char ret[CACHE_ID_LEN], const struct hash_blake2b *h)
{
	struct hash_blake2b copy = *h;
	unsigned char hash[HASH_BLAKE2B_LEN];

	hash_blake2b_final(&copy, hash);
	for (size_t i = 0; i < CACHE_ID_LEN / 2; i++)
		text_put_hex(ret + 2 * i, hash[i], 2);
}

/* `shown` is the text that `dcache why` displays for the value. */
static void add_cache_key_part(struct cache_key *k, const char *name, struct span value,
                               const char *shown)
{
	struct cache_key_part *part;

	k->parts = tool_grow_array(k->parts, k->part_count, k->part_count + 1, sizeof(*part));
	part = &k->parts[k->part_count++];
	*part = (struct cache_key_part){0};
	buf_add(&part->name, name, strlen(name) + 1);
	buf_add(&part->shown, shown, strlen(shown) + 1);
	buf_add(&part->value, value.p, value.len);
	out_check_memory(&part->name);
	out_check_memory(&part->shown);
	out_check_memory(&part->value);
}

static bool is_part_hash(const struct cache_key_part *part, const unsigned char *hash)
{
	return span_is(buf_span(&part->value), (struct span){(const char *)hash, HASH_BLAKE2B_LEN});
}

void cache_key_vary_id(const struct cache_key *k, const struct file_table *sources,
                       enum result_scope scope, char ret[CACHE_ID_LEN])
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	for (size_t i = 0; i < k->part_count; i++) {
		struct span value = buf_span(&k->parts[i].value);

		if (i > 0 && i == k->sources_part && sources != &k->sources) {
			file_table_hash(sources, sum);
			value = (struct span){(const char *)sum, sizeof(sum)};
		}
		hash_length_prefixed(&h, span_str(k->parts[i].name.data));
		hash_length_prefixed(&h, value);
	}
	for (enum result_scope s = SCOPE_CHECKOUT; s <= scope; s++)
		hash_length_prefixed(&h, buf_span(&k->scopes.of[s]));
	hash_to_result_id(ret, &h);
}

static void add_command_to_key(struct cache_key *k, char *const *command)
{
	char name[32];

	for (size_t i = 0; command[i] != NULL; i++) {
		snprintf(name, sizeof(name), i == 0 ? "command" : "argument %zu", i);
		add_cache_key_part(k, name, span_str(command[i]), command[i]);
	}
}

static void add_directory_to_key(struct cache_key *k)
{
	char *path = getcwd(NULL, 0);
	struct buf relative = {0};
	struct err ignored;

	if (path == NULL)
		tool_dief(TOOL_OSERR, "find the current directory: %s", strerror(errno));
	if (k->git_count > 0 && git_find_directory(&relative, &ignored) == 0) {
		add_cache_key_part(k, "folder", span_str(relative.data), relative.data);
		/*
		 * The id includes the directory, because the packages of a repository often share a
		 * command, and each package needs its own record of the last run.
		 */
		cache_key_vary_id(k, &k->sources, SCOPE_SHARED, k->command_id);
	} else {
		add_cache_key_part(k, "folder", span_str(path), path);
	}
	buf_done(&relative);
	free(path);
}

/* `value` is NULL if the variable is unset.  It is not displayed, because it may be a secret. */
static void add_variable_to_key(struct cache_key *k, struct span variable, const char *value)
{
	struct buf name = {0};

	buf_printf(&name, "%svariable %.*s%c", value != NULL ? "" : "no ", (int)variable.len,
	           variable.p, '\0');
	out_check_memory(&name);
	add_cache_key_part(k, name.data, span_str(value != NULL ? value : ""),
	                   value != NULL ? "(set)" : "(not set)");
	k->parts[k->part_count - 1].is_implied = !cache_key_names_variable(k, variable);
	buf_done(&name);
}

static void add_named_variables_to_key(struct cache_key *k)
{
	qsort((void *)k->env, k->env_count, sizeof(k->env[0]), compare_string_pointers);
	for (size_t i = 0; i < k->env_count; i++)
		add_variable_to_key(k, span_str(k->env[i]), getenv(k->env[i]));
}

static void add_environment_to_key(struct cache_key *k)
{
	struct buf entries = {0};

	cache_key_list_variables(k, &entries);
	for (const char *entry = NULL; span_next_name(buf_span(&entries), &entry);) {
		const struct span name = {entry, strcspn(entry, "=")};

		add_variable_to_key(k, name, entry + name.len + 1);
	}
	buf_done(&entries);
}

/* ---- Contents of files and standard input. */

[[noreturn]] static void fail_stdin_copy(const struct err *e)
{
	tool_dief(tool_status_of(e), "cannot keep a copy of standard input: %s; %s", e->msg,
	          e->code == EFBIG ? "raise 'ulimit -f', or use --file"
	                           : "set TMPDIR to a directory with free space, or use --file");
}

static void add_contents_to_key(struct cache_key *k, const char *name, const char *path, int from,
                                struct spool *to)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	char shown[SHOWN_SIZE];
	struct err e;

	if (contents_hash(&k->walk, from, NULL, to, hash, &e) < 0) {
		if (to != NULL && to->size < k->walk.size)
			fail_stdin_copy(&e);
		tool_dief(TOOL_NOINPUT, "%s: %s", path, e.msg);
	}
	snprintf(shown, sizeof(shown), "%s, %ju bytes", path, (uintmax_t)k->walk.size);
	add_cache_key_part(k, name, (struct span){(const char *)hash, sizeof(hash)}, shown);
}

/*
 * Adds standard input to the cache key.  The command gets a copy, since the input cannot be read
 * twice.
 */
static void add_stdin_to_key(struct cache_key *k, const char *name, const char *path)
{
	struct err e;

	sig_survive_file_limit();
	add_contents_to_key(k, name, path, STDIN_FILENO, &k->stdin_copy);
	k->in = spool_descriptor(&k->stdin_copy, &e);
	if (k->in < 0)
		fail_stdin_copy(&e);
	if (lseek(k->in, 0, SEEK_SET) < 0)
		tool_dief(TOOL_IOERR, "rewind standard input: %s", strerror(errno));
}

static bool is_stdin_pipe(const char *path)
{
	struct stat st, in;

	return stat(path, &st) == 0 && S_ISFIFO(st.st_mode) && fstat(STDIN_FILENO, &in) == 0 &&
	       is_same_file(&st, &in);
}

/*
 * Adds the contents of file i to the cache key.  Its position among the files matters, but its name
 * does not.
 */
static void add_file_to_key(struct cache_key *k, size_t i)
{
	char name[32];
	struct stat st;
	struct err e;
	int fd;

	snprintf(name, sizeof(name), "file %zu", i + 1);
	k->file_part[i] = k->part_count;
	k->is_stream[i] =
	    stat(k->files[i], &st) == 0 && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode);
	if (!k->is_stream[i])
		contents_stamp_link(&k->walk, k->files[i]);
	if (is_stdin_pipe(k->files[i])) {
		add_stdin_to_key(k, name, k->files[i]);
		return;
	}
	fd = file_open(&io_os, AT_FDCWD, k->files[i], O_RDONLY, 0, &e);
	if (fd >= 0)
		add_contents_to_key(k, name, k->files[i], fd, NULL);
	else if (e.code == ENOENT && k->is_optional[i])
		add_cache_key_part(k, name, span_str(""), "(missing)");
	else
		tool_dief(TOOL_NOINPUT, "--file: %s%s", e.msg,
		          e.code == ENOENT ? "; use --optional-file if it may be missing" : "");
	file_close(&io_os, fd);
}

static void add_files_to_key(struct cache_key *k)
{
	if (k->file_count == 0)
		return;
	k->hashed_s = clock_wall_ns() / CLOCK_NS_PER_SEC;
	k->walk.has_execute_bit = k->outputs.count > 0;
	contents_begin(&k->walk);
	for (size_t i = 0; i < k->file_count; i++)
		add_file_to_key(k, i);
}

/*
 * Examines file i again.  Returns false if it cannot be read, or if its contents differ from those
 * in the cache key.
 */
static bool recheck_file(const struct cache_key *k, size_t i, struct contents_walk *w)
{
	const struct cache_key_part *part = &k->parts[k->file_part[i]];
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct stat st;
	struct err e;
	int fd, result;

	contents_stamp_link(w, k->files[i]);
	if (stat(k->files[i], &st) < 0)
		return errno == ENOENT && part->value.len == 0;
	if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
		return false;
	fd = file_open(&io_os, AT_FDCWD, k->files[i], O_RDONLY, 0, &e);
	result = fd >= 0 ? contents_hash(w, fd, NULL, NULL, hash, &e) : -1;
	file_close(&io_os, fd);
	return result == 0 && (w->mode == CONTENTS_STAMPS || is_part_hash(part, hash));
}

static enum files_state recheck_files(const struct cache_key *k, enum contents_mode mode)
{
	struct contents_walk w = k->walk;
	char before[CACHE_ID_LEN], after[CACHE_ID_LEN];

	w.mode = mode;
	hash_blake2b_init(&w.stamps);
	for (size_t i = 0; i < k->file_count; i++)
		if (!k->is_stream[i] && !recheck_file(k, i, &w))
			return FILES_CHANGED;
	hash_to_result_id(before, &k->walk.stamps);
	hash_to_result_id(after, &w.stamps);
	return memcmp(before, after, CACHE_ID_LEN) == 0 ? FILES_UNTOUCHED : FILES_REWRITTEN;
}

/*
 * The stamps alone are trusted only for files that were not changed recently, because a second
 * write within one tick of the file system's clock leaves them unchanged.
 */
enum files_state cache_key_check_files(const struct cache_key *k)
{
	if (k->file_count == 0 || (k->walk.changed_s < k->hashed_s - STAMP_TICK_S &&
	                           recheck_files(k, CONTENTS_STAMPS) == FILES_UNTOUCHED))
		return FILES_UNTOUCHED;
	return recheck_files(k, CONTENTS_RECHECK);
}

/* ---- Modification times. */

static void add_mtime_to_key(struct cache_key *k, size_t i, struct contents_walk *w)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	char name[32], shown[SHOWN_SIZE];
	struct stat st;
	struct err e;

	/* An unset shell variable must not pass for a missing file, which would never change. */
	if (k->mtimes[i][0] == '\0')
		tool_dief(TOOL_NOINPUT, "--mtime: the file name is empty");
	if (contents_hash_mtimes(w, k->mtimes[i], &st, hash, &e) < 0)
		tool_dief(TOOL_NOINPUT, "--mtime '%s': %s", k->mtimes[i], e.msg);
	snprintf(name, sizeof(name), "mtime %zu", i + 1);
	if (st.st_mode == 0)
		snprintf(shown, sizeof(shown), "%s (missing)", k->mtimes[i]);
	else
		snprintf(shown, sizeof(shown), "%s, %02x%02x%02x%02x", k->mtimes[i], hash[0],
		         hash[1], hash[2], hash[3]);
	add_cache_key_part(k, name, (struct span){(const char *)hash, sizeof(hash)}, shown);
}

/*
 * Two writes within one tick of the file system's clock give a file the same time.  If the command
 * read the file between them, its outdated result would stay valid, so wait until the tick is over.
 */
static void add_mtimes_to_key(struct cache_key *k)
{
	struct contents_walk w = {.mode = CONTENTS_MTIMES};
	int64_t left_ns;

	if (k->mtime_count == 0)
		return;
	contents_begin(&w);
	k->first_mtime_part = k->part_count;
	for (size_t i = 0; i < k->mtime_count; i++)
		add_mtime_to_key(k, i, &w);
	left_ns = w.settled_ns - clock_wall_ns();
	if (left_ns > 0)
		wait_pause(clock_mono_ns() + left_ns);
}

bool cache_key_has_new_mtime(const struct cache_key *k)
{
	struct contents_walk w = {.mode = CONTENTS_MTIMES};
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct err ignored;
	struct stat st;

	if (k->mtime_count > 0)
		contents_begin(&w);
	for (size_t i = 0; i < k->mtime_count; i++)
		if (contents_hash_mtimes(&w, k->mtimes[i], &st, hash, &ignored) < 0 ||
		    !is_part_hash(&k->parts[k->first_mtime_part + i], hash))
			return true;
	return false;
}

/* ---- The whole key. */

static bool is_file_listed(const char *const *paths, size_t count, const struct stat *st)
{
	struct stat file;

	for (size_t i = 0; i < count; i++)
		if (stat(paths[i], &file) == 0 && is_same_file(&file, st))
			return true;
	return false;
}

bool cache_key_has_file(const struct cache_key *k, const struct stat *st)
{
	return S_ISREG(st->st_mode) && (is_file_listed(k->files, k->file_count, st) ||
	                                is_file_listed(k->mtimes, k->mtime_count, st));
}

void cache_key_add_store(struct cache_key *k, const char *name)
{
	add_cache_key_part(k, "store", span_str(name), "");
	cache_key_vary_id(k, &k->sources, SCOPE_SHARED, k->id);
}

/* The outputs of a build are often programs, which run on only one kind of processor. */
static void add_outputs_to_key(struct cache_key *k)
{
	struct utsname system;
	char name[48];

	for (size_t i = 0; i < k->file_count; i++)
		outputs_check_input(&k->outputs, k->files[i]);
	for (size_t i = 0; i < k->mtime_count; i++)
		outputs_check_input(&k->outputs, k->mtimes[i]);
	for (size_t i = 0; i < k->outputs.count; i++) {
		const char *path = k->outputs.path[i] + strlen("./");

		snprintf(name, sizeof(name), "%soutput %zu",
		         k->outputs.is_optional[i] ? "optional " : "", i + 1);
		add_cache_key_part(k, name, span_str(path), path);
	}
	if (k->outputs.count > 0 && uname(&system) == 0)
		add_cache_key_part(k, "architecture", span_str(system.machine), system.machine);
}

/* A program may record the real path, or the path through links that the shell has in $PWD. */
static void find_own_paths(struct cache_key *k)
{
	struct buf *paths = &k->scopes.of[SCOPE_CHECKOUT];
	const char *pwd = getenv("PWD");
	char cwd[PATH_MAX], root[PATH_MAX];
	struct span logical = span_str(pwd != NULL ? pwd : ""), below;

	if (k->outputs.count == 0 || (k->key == NULL && k->git_count == 0) ||
	    getcwd(cwd, sizeof(cwd)) == NULL)
		return;
	memcpy(root, cwd, sizeof(root));
	git_find_root(root);
	if (root[0] == '\0')
		memcpy(root, cwd, sizeof(root));
	buf_printf(paths, "%s%c%s%c", root, '\0', cwd, '\0');
	below = span_str(cwd + strlen(root));
	if (span_has_suffix(logical, below))
		logical.len -= below.len;
	if (logical.len > 0 && !span_is(logical, span_str(root)) && realpath(pwd, root) != NULL &&
	    strcmp(root, cwd) == 0)
		buf_printf(paths, "%.*s%c", (int)logical.len, logical.p, '\0');
	out_check_memory(paths);
}

/* The commit of a CI run is outside the key, but builds often stamp it into their files. */
static void find_own_commit(struct cache_key *k)
{
	const char *commit = getenv(getenv("GITHUB_SHA") != NULL ? "GITHUB_SHA" : "CI_COMMIT_SHA");

	if (k->outputs.count > 0 && k->key == NULL && commit != NULL && commit[0] != '\0')
		buf_printf(&k->scopes.of[SCOPE_COMMIT], "%.7s%c%.64s%c", commit, '\0', commit,
		           '\0');
	out_check_memory(&k->scopes.of[SCOPE_COMMIT]);
}

void cache_key_save_stamps(const struct cache_key *k, const struct file_table *sources)
{
	if (k->git_count > 0)
		save_private_note("stamps", k->command_id, buf_span(&sources->records));
}

static int add_sources_to_key(struct cache_key *k, struct err *e)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct file_table saved = {0};
	char count[24];
	int r;

	if (k->git_count > 0)
		load_private_note("stamps", k->command_id, &saved.records);
	file_table_index(&saved);
	r = sources_scan(&(struct source_scan){.key = k, .earlier = &saved}, &k->sources, e);
	k->has_new_stamps = !span_is(buf_span(&saved.records), buf_span(&k->sources.records));
	file_table_done(&saved);
	k->mentions = file_table_mentions(&k->sources);
	file_table_hash(&k->sources, hash);
	snprintf(count, sizeof(count), "%zu", k->sources.count);
	k->sources_part = k->part_count;
	add_cache_key_part(k, k->git_count > 0 ? "git files" : "named files",
	                   (struct span){(const char *)hash, sizeof(hash)}, count);
	return r;
}

int cache_key_compute(struct cache_key *k, char *const *command, struct err *e)
{
	const struct span prefix = key_prefix();

	k->command = k->key == NULL ? command : NULL;
	if (prefix.len > 0)
		add_cache_key_part(k, "prefix", prefix, prefix.p);
	if (k->key != NULL)
		add_cache_key_part(k, "key", span_str(k->key), k->key);
	else
		add_command_to_key(k, command);
	cache_key_vary_id(k, &k->sources, SCOPE_SHARED, k->command_id);
	if (k->key == NULL)
		add_directory_to_key(k);
	add_outputs_to_key(k);
	find_own_paths(k);
	find_own_commit(k);
	if ((k->git_count > 0 || k->key == NULL) && add_sources_to_key(k, e) < 0)
		return -1;
	if (k->key != NULL)
		add_named_variables_to_key(k);
	else
		add_environment_to_key(k);
	add_files_to_key(k);
	add_mtimes_to_key(k);
	if (k->has_stdin)
		add_stdin_to_key(k, "standard input", "-");
	cache_key_vary_id(k, &k->sources, SCOPE_SHARED, k->id);
	return 0;
}
