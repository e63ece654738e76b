#include "backup/former_members.h"

#include <string.h>

#include "base/env_file.h"
#include "base/url/url.h"
#include "fleet/fleet.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil/store/job_store.h"

/* Leaves *ret empty if the backup has no settings that name a cluster. */
static void read_saved_members(int backup, struct url *ret)
{
	struct env_file_line line = {0};
	struct buf text = {0};
	struct err ignored;
	struct span rest;
	const int dir =
	    untrusted_open_dir(&io_os, backup, store_kinds[KIND_SETTINGS].name, &ignored);

	if (dir >= 0)
		(void)untrusted_read(dir, "env", FLEET_FILE_MAX, &text, &ignored);
	file_close(&io_os, dir);
	rest = span_str(keep_text(&text));
	for (int got; ret->hosts == 0 && (got = env_file_next(&rest, &line, &ignored)) != 0;)
		if (got > 0 && span_is(line.name, span_str("RAFTD_STORE")) &&
		    url_parse(ret, format_permanent("%.*s", (int)line.value.len, line.value.p),
		              &ignored) < 0)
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

int former_members_forget(int backup, const char *dir, const struct account *owner, struct err *e)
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
