/* names: the host, user and job that a record belongs to, and the zone of its schedule. */
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "vigil.h"

#include "os/clock.h"
#include "vigil/schedule/zone_file.h"

const char *own_host_name(void)
{
	static char host[RECORD_HOST_MAX + 1];
	const char *named = tool_env("VIGIL_HOST");
	struct err ignored;

	if (named != NULL) {
		if (record_check_name("host", span_str(named), RECORD_HOST_MAX, &ignored) < 0)
			tool_dief(TOOL_CONFIG, "VIGIL_HOST: %s", ignored.msg);
		return named;
	}
	if (gethostname(host, sizeof(host) - 1) < 0 ||
	    record_check_name("host", span_str(host), RECORD_HOST_MAX, &ignored) < 0)
		return "localhost";
	return host;
}

struct span user_name_of(uid_t uid)
{
	static char name[RECORD_USER_MAX + 1];
	static uid_t last;
	const struct passwd *user;
	struct err ignored;

	if (name[0] != '\0' && uid == last)
		return span_str(name);
	last = uid;
	user = getpwuid(uid);
	snprintf(name, sizeof(name), "%s", user != NULL ? user->pw_name : "");
	if (record_check_name("user", span_str(name), RECORD_USER_MAX, &ignored) < 0)
		snprintf(name, sizeof(name), "%ju", (uintmax_t)uid);
	return span_str(name);
}

void complete_run_record(struct run_record *r, const struct run_found *found, int64_t now_ns)
{
	*r = found->record;
	/*
	 * Only our own files and those of the store's owner may name another host, to mute or
	 * forget the jobs of an earlier host name.
	 */
	if ((found->uid != geteuid() && !found->may_name_user) || r->host.len == 0)
		r->host = span_str(own_host_name());
	/* A mute of the whole host must have no user, or the collector would reject it. */
	if (r->job.len == 0 && (found->uid == 0 || found->uid == geteuid() || found->may_name_user))
		r->user = (struct span){0};
	else if ((found->uid != 0 && !found->may_name_user) || r->user.len == 0)
		r->user = user_name_of(found->uid);
	if (r->kind != RECORD_BEGAN || found->is_locked || r->is_open)
		return;
	r->kind = RECORD_ENDED;
	r->end = RUN_LOST;
	r->end_ns = now_ns;
}

bool is_adopted_record(const struct jobs *j, const struct run_record *r)
{
	char host[RECORD_HOST_MAX + 1];

	snprintf(host, sizeof(host), "%.*s", (int)r->host.len, r->host.p);
	return r->job.len > 0 && jobs_host_named(j, host) == NULL &&
	       jobs_find(j, span_str(own_host_name()), r->user, r->job) != NULL;
}

bool job_names_match(const struct run_record *names, const char *operand)
{
	const struct span parts[] = {names->job, names->user, names->host};
	size_t len = strlen(operand);

	for (int i = 0; i < 3; i++) {
		if (len < parts[i].len ||
		    !span_is((struct span){operand + len - parts[i].len, parts[i].len}, parts[i]))
			return false;
		len -= parts[i].len;
		if (len == 0)
			return true;
		if (operand[--len] != ':')
			return false;
	}
	return false;
}

/* The loaded zone is global because a schedule_east function has no argument for a zone. */
static struct zone_file loaded;

static int64_t east_of_loaded_zone(int64_t wall_ns)
{
	return zone_east_s(&loaded.zone, wall_ns);
}

schedule_east *load_zone(const char *name, struct err *e)
{
	if (*name == '\0')
		return clock_utc_offset_s;
	return zone_file_load(&loaded, tool_env("TZDIR"), name, e) < 0 ? NULL : east_of_loaded_zone;
}

schedule_east *schedule_zone(const struct schedule *s)
{
	struct err ignored;
	schedule_east *east = load_zone(s->calendar.zone, &ignored);

	return east != NULL ? east : clock_utc_offset_s;
}
