#include "ping_job.h"

#include <errno.h>
#include <string.h>

#include "os/clock.h"
#include "vigil/schedule/zone_file.h"
#include "vigild.h"

bool ping_job_find(const struct api_request *r, struct span name, struct ping_context *ret)
{
	const struct span host = span_str(PING_HOST);
	struct vigild *d = vigild_of(r);
	struct err e;

	*ret = (struct ping_context){
	    .name = name, .east = clock_utc_offset_s, .now_ns = clock_wall_ns()};
	if (intake_flush_ping_job(&d->intake, name, &e) < 0 ||
	    jobs_check_limits(d->store.jobs, host, host, name, &e) < 0 ||
	    rand_uuid7(ret->id, ret->now_ns, &e) < 0) {
		api_reply_store_error(r->call, &e);
		return false;
	}
	ret->job = jobs_find(d->store.jobs, host, host, name);
	ret->settings = ping_settings_of(ret->job, &d->ping_defaults);
	return true;
}

/* ---- Parameters. */

int ping_job_get_text(const struct api_request *r, const char *name, char *to, size_t size)
{
	int n = api_get_text(r, name, to, size, "it must be");

	return n > 0 && to[0] == '\0' ? 0 : n;
}

static bool matches_known_param(struct span name, struct span value, const char *known)
{
	struct span rest = span_str(known);

	return span_is(name, span_cut(&rest, '=')) && (rest.p == NULL || span_is(value, rest));
}

struct span ping_job_unknown_param(struct span query, const char *const *known)
{
	struct span name, value;

	while (http_query_next(&query, &name, &value)) {
		const char *const *k = known;

		while (*k != NULL && !matches_known_param(name, value, *k))
			k++;
		if (*k == NULL)
			return name;
	}
	return (struct span){NULL, 0};
}

/* ---- Time zones. */

/*
 * The currently loaded zone.  It is global because a schedule_east function has no argument for a
 * zone.  Only the event loop's thread uses it.
 */
static struct zone_file loaded;

static int64_t east_of_loaded_zone(int64_t wall_ns)
{
	return zone_east_s(&loaded.zone, wall_ns);
}

/*
 * Reads a zone file.  This is done for each request, so that an update of tzdata needs no restart.
 */
static int load_zone_file(const char *name, struct err *e)
{
	return name[0] != '\0' ? zone_file_load(&loaded, tool_env("TZDIR"), name, e) : 0;
}

static struct schedule stored_schedule(const struct ping_settings *settings)
{
	struct schedule s = {0};
	struct err ignored;

	(void)schedule_read(settings->every, &s, &ignored);
	return s;
}

int ping_job_set_every(struct ping_settings *s, const char *text, struct err *e)
{
	struct ping_settings changed = *s;
	struct schedule schedule;

	if (ping_set_every(&changed, text, e) < 0)
		return -1;
	schedule = stored_schedule(&changed);
	if (load_zone_file(schedule.calendar.zone, e) < 0)
		return -1;
	*s = changed;
	return 0;
}

int ping_job_set_zone(struct ping_context *c, const char *name, struct err *e)
{
	const struct schedule s = stored_schedule(&c->settings);
	const char *used = s.calendar.zone[0] != '\0' ? s.calendar.zone : name;

	if ((used != name && load_zone_file(name, e) < 0) || load_zone_file(used, e) < 0)
		return -1;
	c->east = used[0] != '\0' ? east_of_loaded_zone : clock_utc_offset_s;
	memmove(c->settings.zone, name, strlen(name) + 1);
	return 0;
}

int ping_job_check_future(const struct ping_context *c, struct err *e)
{
	const struct schedule s = stored_schedule(&c->settings);

	if (schedule_is_over(&s, c->now_ns, c->east))
		return err_set(e, EINVAL, "'%s' " SCHEDULE_IS_OVER, c->settings.every);
	return 0;
}
