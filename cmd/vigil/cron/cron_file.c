/*
 * cron_file: the crontab that is passed to vigil crontab, and its relation to the crontabs
 * installed on the host.
 */

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cron/crontab_impl.h"
#include "os/file.h"
#include "vigil.h"

/* ---- Lines that name a user. */

/* Programs that take a command as their first argument, and may be missing on this host. */
#define LAUNCHERS \
	SHELL_NAMES "php python python3 ruby node sudo chronic cronic run-one nocache time "

bool cron_is_in_path(struct span path, struct span name)
{
	char file[PATH_MAX];

	while (path.len > 0) {
		const struct span dir = span_cut(&path, ':');
		const int len = snprintf(file, sizeof(file), "%.*s/%.*s", (int)dir.len, dir.p,
		                         (int)name.len, name.p);

		if (*dir.p == '/' && len < (int)sizeof(file) && access(file, X_OK) == 0)
			return true;
	}
	return false;
}

static bool is_known_command(const struct crontab *c, struct span word)
{
	return memchr(word.p, '/', word.len) != NULL || shell_assigned_name_len(word) > 0 ||
	       shell_is_listed(word, " ( { . cd if for while command exec export source umask ") ||
	       cron_is_in_path(c->path.p != NULL ? c->path : span_str(CRONTAB_PATH), word);
}

/* Returns the first word of the command if it could be a user name, or an empty span otherwise. */
static struct span possible_user_name(const struct crontab *c, const struct crontab_line *job)
{
	const struct span none = {NULL, 0};
	struct span rest = job->command;
	struct shell_token first, second;
	struct err ignored;

	if (!shell_next_token(&rest, &first) || !shell_next_token(&rest, &second) ||
	    *second.text.p == '-' ||
	    (second.kind != SHELL_WORD && second.kind != SHELL_PARENTHESIS) ||
	    record_check_name("user", first.text, RECORD_USER_MAX, &ignored) < 0 ||
	    is_known_command(c, first.text))
		return none;
	return first.text;
}

bool cron_begins_with_user(const struct crontab *c, const struct crontab_line *job)
{
	const struct span word = possible_user_name(c, job);
	struct span rest = {job->command.p + word.len, job->command.len - word.len};
	char name[RECORD_USER_MAX + 1];
	struct shell_token next;

	if (word.len == 0 || !shell_next_token(&rest, &next))
		return false;
	if (shell_is_listed(word, " root www-data "))
		return true;
	/*
	 * Also require a command after the name.  For example, "mail" is a user on every host, but
	 * also a program on some.
	 */
	snprintf(name, sizeof(name), "%.*s", (int)word.len, word.p);
	if (getpwnam(name) != NULL)
		return is_known_command(c, next.text);
	/*
	 * An unknown word may be a user or a program of another host, so the next word must be
	 * unlikely as an argument.
	 */
	return !shell_is_listed(word, LAUNCHERS) &&
	       (shell_is_listed(shell_base_name(next.text),
	                        " cd [ ( sh bash php python3 nice flock ") ||
	        shell_has_any(next.text, " /usr/bin/ /usr/local/bin/ /sbin/ .sh "));
}

/*
 * Returns true if every job could begin with a user name, and at least one begins with root.  Other
 * names are not enough evidence, because "backup /srv" may call a program on another host.
 */
static bool looks_like_system_table(const struct cron_table *t)
{
	struct crontab c = {.text = {t->text.data, t->text.len}};
	struct crontab_line line;
	bool has_root = false;

	while (crontab_next(&c, &line)) {
		const struct span word = possible_user_name(&c, &line);

		if (line.kind == CRONTAB_JOB && word.len == 0)
			return false;
		has_root |= span_is(word, span_str("root"));
	}
	return has_root;
}

/* ---- Finding the installed crontab that the file replaces */

static const char *crontab_base_name(const char *path)
{
	return shell_base_name(span_str(path)).p;
}

/*
 * Returns true if `installed` is the same job as `job`, whether or not it is wrapped in vigil run.
 * Wrapping changes only the words that contain a single quote.
 */
static bool is_same_cron_job(const struct crontab_line *installed, const struct crontab_line *job)
{
	struct span rest = job->command;
	struct shell_token t;

	if (installed->kind != CRONTAB_JOB || !span_is(installed->when, job->when) ||
	    !span_is(installed->user, job->user))
		return false;
	while (shell_next_token(&rest, &t))
		if (!span_contains(t.text, "'") &&
		    memmem(installed->command.p, installed->command.len, t.text.p, t.text.len) ==
		        NULL)
			return false;
	return true;
}

static size_t count_same_jobs(const struct cron_table *installed, const struct cron_table *t)
{
	struct crontab c = cron_table_lines(t);
	struct crontab_line job, other;
	size_t count = 0;

	while (crontab_next(&c, &job)) {
		struct crontab others = cron_table_lines(installed);
		bool is_found = false;

		while (job.kind == CRONTAB_JOB && !is_found && crontab_next(&others, &other))
			is_found = is_same_cron_job(&other, &job);
		count += is_found;
	}
	return count;
}

/*
 * Returns the installed crontab of which t is a copy or a new version, or NULL if there is no such
 * crontab.  The job names in that crontab must not count as in use, or the jobs would be renamed
 * each time a wrapped copy is installed.
 */
static struct cron_table *find_installed_table(struct cron_sources *s, const struct cron_table *t,
                                               bool is_in_place)
{
	struct cron_table *best = NULL;
	size_t best_count = 0;

	for (size_t i = 0; i < s->table_count; i++) {
		struct cron_table *other = &s->tables[i];
		size_t count;

		if (other->user != NULL && t->user != NULL && strcmp(other->user, t->user) == 0)
			return other;
		if (other->user != NULL || t->user != NULL)
			continue;
		if (strcmp(crontab_base_name(other->where), crontab_base_name(t->where)) == 0)
			return other;
		count = is_in_place ? 0 : count_same_jobs(other, t);
		if (count > best_count) {
			best = other;
			best_count = count;
		}
	}
	return best;
}

/* ---- Reading the file */

enum crontab_location { FILE_ELSEWHERE, FILE_OF_SYSTEM, FILE_IN_SPOOL };

static bool strip_path_suffix(char *path, const char *suffix)
{
	if (!span_has_suffix(span_str(path), span_str(suffix)))
		return false;
	path[strlen(path) - strlen(suffix)] = '\0';
	return true;
}

/*
 * Classifies a file by its path.  If the file is at one of cron's standard paths, sets `root` to
 * the root directory of its system.
 */
static enum crontab_location classify_crontab_path(const char *path, char root[PATH_MAX])
{
	const char *name = crontab_base_name(path);
	char dir[PATH_MAX];

	/* Resolve only the directory, because a system crontab may itself be a symbolic link. */
	snprintf(dir, sizeof(dir), "%.*s.", (int)(name - path), path);
	if (realpath(dir, root) != NULL) {
		if (strip_path_suffix(root, "/etc/cron.d") ||
		    (strcmp(name, "crontab") == 0 && strip_path_suffix(root, "/etc")))
			return FILE_OF_SYSTEM;
		for (const char *const *spool = cron_spools; *spool != NULL; spool++)
			if (strip_path_suffix(root, *spool))
				return FILE_IN_SPOOL;
	}
	*root = '\0';
	return FILE_ELSEWHERE;
}

static bool is_link_to_system_table(const char *path)
{
	char real[PATH_MAX];

	return realpath(path, real) != NULL &&
	       (strcmp(real, "/etc/crontab") == 0 || strncmp(real, "/etc/cron.d/", 12) == 0);
}

static void read_crontab_or_die(struct cron_table *t, const char *path)
{
	struct err e;
	int r;

	if (path == NULL)
		r = sources_read_own_crontab(&t->text, &e);
	else if (strcmp(path, "-") == 0)
		r = file_read_fd(STDIN_FILENO, "stdin", CRONTAB_SIZE_MAX, &t->text, &e);
	else
		r = file_read(AT_FDCWD, path, CRONTAB_SIZE_MAX, &t->text, &e);
	if (r < 0)
		tool_die(e.code == EFBIG ? TOOL_DATA : TOOL_NOINPUT, &e);
}

void cron_file_open(struct cron_file *f, const char *path, bool is_system)
{
	struct cron_table t = {.where = strdup_or_die(path != NULL ? path : "crontab"),
	                       .is_own = path == NULL};
	enum crontab_location place = FILE_ELSEWHERE;
	struct err e;

	read_crontab_or_die(&t, path);
	*f->root = '\0';
	if (path != NULL && strcmp(path, "-") != 0) {
		place = classify_crontab_path(path, f->root);
		/*
		 * A project may keep a user's crontab as etc/crontab.  For such a path, the
		 * contents decide below.
		 */
		is_system |= (place == FILE_OF_SYSTEM && *f->root == '\0') ||
		             (place == FILE_OF_SYSTEM && strstr(path, "cron.d/") != NULL) ||
		             is_link_to_system_table(path);
	}
	if (!is_system && path != NULL && place != FILE_IN_SPOOL && looks_like_system_table(&t)) {
		tool_warn("%s: each line names a user, so it is read as with --system", path);
		is_system = true;
	}
	if (!is_system && place == FILE_OF_SYSTEM)
		*f->root = '\0';
	if (!is_system)
		t.user = strdup_or_die(place == FILE_IN_SPOOL ? crontab_base_name(path)
		                                              : sources_own_user());
	(void)sources_find(&f->host, f->root, false, &e);
	f->table = find_installed_table(&f->host, &t, place != FILE_ELSEWHERE);
	if (f->table != NULL) {
		cron_table_done(f->table);
		*f->table = t;
	} else {
		sources_add(&f->host, &t);
		f->table = &f->host.tables[f->host.table_count - 1];
	}
}
