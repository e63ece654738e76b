#include "backup/fleet_host.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "base/patterns.h"
#include "base/url/url.h"
#include "fleet/fleet.h"
#include "host/find.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil/store/job_store.h"

#define JOINED_FILES CRON_FILE " " FLEET_RECORD " " RECEIVERS_PATH

/* The active line of the crontab, as a join writes it. */
#define JOINED_CRON "[*] [*] [*] [*] [*]  root  test ! -x * check --server *" KEY_OPTION "\n"
#define KEY_OPTION  " --key-file " HOST_KEY_FILE

static struct span read_saved_settings(int backup)
{
	struct buf text = {0};
	struct err ignored;
	const int dir =
	    untrusted_open_dir(&io_os, backup, store_kinds[KIND_SETTINGS].name, &ignored);

	if (dir >= 0)
		(void)untrusted_read(dir, "env", FLEET_FILE_MAX, &text, &ignored);
	file_close(&io_os, dir);
	return span_str(keep_text(&text));
}

/* Leading empty lines are dropped too, because one separates the two kinds of settings. */
static const char *without_fleet_settings(struct span rest)
{
	struct buf others = {0};

	for (struct span line; span_next_line(&rest, &line);) {
		struct span value = line;

		if ((line.len > 0 || others.len > 0) && !is_fleet_setting(span_cut(&value, '=')))
			buf_printf(&others, "%.*s\n", (int)line.len, line.p);
	}
	return keep_text(&others);
}

bool fleet_host_owns_daemon_settings(const char *file)
{
	return access(FLEET_RECORD, R_OK) == 0 &&
	       (strcmp(file, "raftd") == 0 || strcmp(file, "chordd") == 0 ||
	        strcmp(file, "vigil") == 0);
}

int fleet_host_add_settings(int backup, struct err *e)
{
	const char *own, *saved = without_fleet_settings(read_saved_settings(backup));

	if (access(FLEET_RECORD, R_OK) < 0)
		return 0;
	own = read_text_or_empty(ENV_FILE);
	if (*own != '\0' && strcmp(without_fleet_settings(span_str(own)), saved) == 0)
		return 1;
	if (*saved == '\0' || *without_fleet_settings(span_str(own)) != '\0')
		return 0;
	return file_rewrite(ENV_FILE, span_str(format_permanent("%s\n%s", own, saved)), e) < 0 ? -1
	                                                                                       : 1;
}

/* Returns the text of the file in `saved_dir` that has the same name as `path`, or NULL. */
static const char *read_saved_file(int saved_dir, const char *path)
{
	struct buf b = {0};
	struct err ignored;
	const int got =
	    untrusted_read(saved_dir, strrchr(path, '/') + 1, FLEET_FILE_MAX, &b, &ignored);
	const char *text = keep_text(&b);

	return got == 0 ? text : NULL;
}

static const char *without_comments(const char *text)
{
	struct buf b = {0};

	fleet_add_receivers(&b, span_str(text));
	return keep_text(&b);
}

static bool has_active_lines(const char *text, const char *lines)
{
	return strcmp(without_comments(text), lines) == 0;
}

static bool is_unedited_cron(const char *text)
{
	const char *lines = without_comments(text);
	const struct span url = find_reporting_url(lines);

	return fnmatch(JOINED_CRON, lines, 0) == 0 && strchr(lines, '\n')[1] == '\0' &&
	       strcmp(url.p + url.len, KEY_OPTION "\n") == 0;
}

/* The saved crontab may name a server that has since been replaced. */
static const char *merge_cron(const char *own, const char *saved)
{
	const struct span old = find_reporting_url(saved);
	const char *line = without_comments(own), *edited;

	if (old.len == 0)
		return NULL;
	edited = format_permanent("%.*s%s%s", (int)(old.p - saved), saved,
	                          keep_span(find_reporting_url(own)), old.p + old.len);
	if (has_active_lines(edited, line) || is_unedited_cron(edited))
		return own;
	if (!is_unedited_cron(own) || strstr(edited, KEY_OPTION) == NULL)
		return NULL;
	/* With the path of another installation, the line would silently do nothing. */
	line = keep_span((struct span){line, (size_t)(strstr(line, " check --server") - line)});
	return strstr(edited, strstr(line, "test ! -x")) != NULL ? edited : NULL;
}

/*
 * Returns true if this host has joined with a newer file than the backup's host had.  Saved
 * `receivers` count as replaced only if they came from that older file.
 */
static bool is_replaced_by_newer_join(int saved_dir, const char *receivers)
{
	struct fleet own = {0}, saved = {0};
	const char *text = read_saved_file(saved_dir, FLEET_RECORD);
	struct err ignored;
	const bool is_replaced =
	    text != NULL && fleet_read_record(&own, &ignored) == 0 &&
	    fleet_parse(&saved, span_str(text), &ignored) == 0 && own.serial > saved.serial &&
	    (receivers == NULL ||
	     has_active_lines(receivers, keep_span(buf_span(&saved.receivers))));

	fleet_done(&own);
	fleet_done(&saved);
	return is_replaced;
}

const char *fleet_host_merge_file(const char *path, int saved_dir)
{
	const char *own, *saved;

	if (!patterns_match(JOINED_FILES, span_str(path)) || access(FLEET_RECORD, R_OK) < 0 ||
	    (saved = read_saved_file(saved_dir, path)) == NULL)
		return NULL;
	own = read_text_or_empty(path);
	if (has_active_lines(own, without_comments(saved)))
		return own;
	if (strcmp(path, CRON_FILE) == 0)
		return merge_cron(own, saved);
	if (strcmp(path, FLEET_RECORD) == 0)
		return is_replaced_by_newer_join(saved_dir, NULL) ? own : NULL;
	return is_replaced_by_newer_join(saved_dir, saved) ? own : NULL;
}

/* Leaves *ret empty if the backup has no settings that name a cluster. */
static void read_saved_members(int backup, struct url *ret)
{
	const char *store = find_setting(read_saved_settings(backup), "RAFTD_STORE");
	struct err ignored;

	if (store != NULL && url_parse(ret, store, &ignored) < 0)
		*ret = (struct url){0};
}

static int add_host_removal(struct job_store *s, const char *name, int64_t now_ns, struct err *e)
{
	const struct run_record r = {
	    .kind = RECORD_FORGET,
	    .id = span_str(format_permanent("retired-%jd", (intmax_t)now_ns)),
	    .host = span_str(name),
	    .at_ns = now_ns};

	return jobs_host_named(s->jobs, name) == NULL ? 0 : job_store_add(s, &r, e);
}

static int forget_unlisted_hosts(struct job_store *s, const struct url *saved,
                                 const struct fleet *f, int64_t now_ns, struct err *e)
{
	for (size_t i = 0; i < saved->hosts; i++) {
		const char *listed = saved->host[i].name;
		const struct host_entry *host =
		    jobs_host_of_node(s->jobs, fleet_address(listed, RAFTD_PORT));

		if (host == NULL || fleet_find_host(f, span_str(listed)) < f->host_count)
			continue;
		if (add_host_removal(s, host->name, now_ns, e) < 0 ||
		    add_host_removal(s, peer_name_of(host->name), now_ns, e) < 0)
			return -1;
	}
	return job_store_commit(s, now_ns, e) < 0 ? -1 : job_store_save(s, e);
}

int fleet_host_forget_retired(int backup, const char *dir, const struct account *owner,
                              struct err *e)
{
	const int64_t now_ns = clock_wall_ns();
	struct url saved = {0};
	struct fleet f = {0};
	struct job_store s;
	struct err ignored;
	int result = 0;

	if (fleet_read_record(&f, &ignored) == 0 && f.host_count > 0) {
		read_saved_members(backup, &saved);
		account_enter(owner);
		result = job_store_open(&s, dir, true, now_ns, e);
		if (result == 0)
			result = forget_unlisted_hosts(&s, &saved, &f, now_ns, e);
		job_store_close(&s);
		account_leave(owner);
	}
	url_done(&saved);
	fleet_done(&f);
	return result;
}
