#include "backup/fleet_host.h"

#include <string.h>
#include <unistd.h>

#include "base/url/url.h"
#include "fleet/fleet.h"
#include "host/find.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil/store/job_store.h"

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
