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

/* The loaded zone is global because a schedule_east function has no argument for a zone. */
static struct zone_file loaded;

static int64_t east_of_loaded_zone(int64_t wall_ns)
{
	return zone_east_s(&loaded.zone, wall_ns);
}

/*
 * The file is read for each request, so that an update of tzdata needs no restart.  Only the event
 * loop's thread loads zones.
 */
static schedule_east *load_zone(const char *name, struct err *e)
{
	if (*name == '\0')
		return clock_utc_offset_s;
	return zone_file_load(&loaded, tool_env("TZDIR"), name, e) < 0 ? NULL : east_of_loaded_zone;
}

int ping_job_set_every(struct ping_settings *s, const char *text, struct err *e)
{
	const struct schedule schedule = schedule_of(text);

	return load_zone(schedule.calendar.zone, e) == NULL ? -1 : ping_set_every(s, text, e);
}

int ping_job_set_zone(struct ping_context *c, const char *name, struct err *e)
{
	const struct schedule s = schedule_of(c->settings.every);
	schedule_east *east = load_zone(name, e);

	if (east != NULL && s.calendar.zone[0] != '\0')
		east = load_zone(s.calendar.zone, e);
	if (east == NULL)
		return -1;
	c->east = east;
	memmove(c->settings.zone, name, strlen(name) + 1);
	return 0;
}
