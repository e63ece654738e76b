/* api_ping_setup: sets the schedules of ping jobs, and registers, lists and revokes their UUIDs. */
#include <stdio.h>
#include <string.h>

#include "base/json/json_out.h"
#include "os/clock.h"
#include "os/rand.h"
#include "ping_job.h"
#include "vigil/member.h"
#include "vigild.h"

struct waiting_setup {
	struct intake_wait wait;
	/* The UUID to register.  If its hash is empty, only the schedule is set. */
	struct uuid_entry entry;
	char uuid[ID_UUID_LEN + 1]; /* The UUID itself, if the server has generated it. */
};

/* ---- Parameters.  These functions return false after replying with an error. */

/*
 * Checks the parameters and reads the job's name.  Error messages quote no parameter or name,
 * because a secret UUID may have been put there by mistake.
 */
static bool parse_job_param(const struct api_request *r, const char *const *known,
                            char job[PING_SLUG_MAX + 1])
{
	if (ping_job_unknown_param(r->query.text, known).p != NULL) {
		api_reply_text(r->call, 400, "a parameter is unknown; vigil-ping(7) lists them");
		return false;
	}
	if (api_get_text(r, "job", job, PING_SLUG_MAX + 1) < 0)
		return false;
	if (!ping_is_slug(span_str(job))) {
		api_reply_text(r->call, 400,
		               "job: give a name of letters, digits, '-', '_' and '.'");
		return false;
	}
	return true;
}

static bool parse_ping_settings(const struct api_request *r, struct ping_context *c)
{
	char every[RECORD_EVERY_MAX + 1], grace[RECORD_EVERY_MAX + 1], zone[RECORD_ZONE_MAX + 1];
	struct ping_settings *s = &c->settings;
	const char *wrong = NULL;
	struct schedule schedule;
	struct err e;

	if (api_get_text(r, "every", every, sizeof(every)) < 0 ||
	    api_get_text(r, "grace", grace, sizeof(grace)) < 0 ||
	    api_get_text(r, "tz", zone, sizeof(zone)) < 0)
		return false;
	/* A job that was created before the server had defaults has no grace period. */
	if (s->every[0] == '\0' && s->grace_ns == 0 && every[0] != '\0') {
		s->grace_ns = vigild_of(r)->ping_defaults.grace_ns;
		s->is_grace_derived = false;
	}
	if (every[0] != '\0' && ping_job_set_every(s, every, &e) < 0)
		wrong = "every";
	else if (grace[0] != '\0' && ping_set_grace(s, grace, &e) < 0)
		wrong = "grace";
	else if (ping_job_set_zone(c, consul_query_has(&r->query, "tz") ? zone : s->zone, &e) < 0)
		wrong = "tz";
	if (wrong != NULL) {
		api_reply_textf(r->call, 400, "%s: %s", wrong, e.msg);
		return false;
	}
	schedule = schedule_of(every);
	if (!schedule_is_over(&schedule, c->now_ns, c->east))
		return true;
	api_reply_textf(r->call, 400,
	                "every: '%s' matches no time in the future, so the job will never be late",
	                s->every);
	return false;
}

static bool generate_uuid(const struct api_request *r, struct waiting_setup *w)
{
	unsigned char id[ID_LEN];
	struct err e;

	if (rand_bytes(id, sizeof(id), &e) < 0) {
		api_reply_store_error(r->call, &e);
		return false;
	}
	id_make_uuid4(id);
	id_put_uuid(w->uuid, id);
	uuids_hash(w->entry.hash, span_str(w->uuid));
	return true;
}

/*
 * Reads the UUID to register, or generates a UUID if the body is empty.  It is passed in the body
 * to keep it out of command lines and proxy logs.
 */
static bool parse_uuid_body(const struct api_request *r, struct waiting_setup *w)
{
	char given[ID_UUID_LEN + 1];
	struct span uuid = r->body;
	const char *owner;

	if (uuid.len == 0)
		return generate_uuid(r, w);
	uuid = span_trim(uuid);
	if (!id_is_uuid(uuid.p, uuid.len)) {
		api_reply_text(r->call, 400, "the body must be a UUID, or empty for a new one");
		return false;
	}
	snprintf(given, sizeof(given), "%.*s", (int)uuid.len, uuid.p);
	if (strcasestr(w->entry.job, given) != NULL) {
		api_reply_text(r->call, 400,
		               "job: names are public, so it must not contain the UUID");
		return false;
	}
	owner = uuids_find(&vigild_of(r)->uuids, uuid);
	if (owner != NULL && strcmp(owner, w->entry.job) != 0) {
		api_reply_textf(r->call, 409,
		                "this UUID is registered for the job '%s'; revoke it first", owner);
		return false;
	}
	uuids_hash(w->entry.hash, uuid);
	return true;
}

/* ---- Replies. */

static void reply_to_ping_setup(struct vigild *d, struct intake_wait *wait)
{
	const struct waiting_setup *w = (const struct waiting_setup *)wait;
	const struct span host = span_str(PING_HOST);
	const struct job_entry *job = jobs_find(d->store.jobs, host, host, span_str(w->entry.job));
	struct buf b = {0};

	buf_add_char(&b, '{');
	json_add_str(&b, "job", w->entry.job);
	if (job != NULL) {
		json_add_str(&b, "every", job->every);
		json_add_u64(&b, "grace_ms", (uint64_t)(job->grace_ns / CLOCK_NS_PER_MS));
		json_add_str(&b, "tz", job->zone);
		member_put_time(&b, "due", job->due_ns);
	}
	if (w->entry.hash[0] != '\0')
		json_add_span(&b, "id", (struct span){w->entry.hash, UUIDS_ID_LEN});
	if (w->uuid[0] != '\0')
		json_add_str(&b, "uuid", w->uuid);
	buf_add_char(&b, '}');
	api_send_json(wait->pending.call, &b);
	buf_done(&b);
}

/* ---- Routes. */

/*
 * Stores the job's schedule, and then its UUID.  In this order, a crash in between leads to an
 * alert that the job does not ping.
 */
static int store_ping_setup(struct vigild *d, const struct ping_context *c,
                            const struct uuid_entry *entry, struct err *e)
{
	struct run_record record;

	ping_make_scheduled(c, &record);
	if (intake_add(&d->intake, &record, e) < 0)
		return -1;
	if (entry->hash[0] == '\0')
		return 0;
	return intake_commit(&d->intake, e) < 0 ? -1 : uuids_add(&d->uuids, entry, e);
}

static void set_up_ping_job(const struct api_request *r, bool registers)
{
	static const char *const known[] = {"job", "every", "grace", "tz", NULL};
	struct waiting_setup setup = {.wait = {.done = reply_to_ping_setup}};
	struct vigild *d = vigild_of(r);
	struct ping_context c;
	struct err e;

	if (!parse_job_param(r, known, setup.entry.job) ||
	    (registers && !parse_uuid_body(r, &setup)) ||
	    !ping_job_find(r, span_str(setup.entry.job), &c) || !parse_ping_settings(r, &c))
		return;
	if (store_ping_setup(d, &c, &setup.entry, &e) < 0)
		api_reply_store_error(r->call, &e);
	else
		intake_wait_for(&d->intake, &setup, sizeof(setup), r->call);
}

void api_set_schedule(const struct api_request *r)
{
	if (r->body.len > 0)
		api_reply_text(r->call, 400, "the parameters belong in the URL, not in the body");
	else
		set_up_ping_job(r, false);
}

void api_register_uuid(const struct api_request *r)
{
	set_up_ping_job(r, true);
}

void api_list_uuids(const struct api_request *r)
{
	const struct uuids *u = &vigild_of(r)->uuids;
	struct buf b = {0};

	buf_add_char(&b, '[');
	for (size_t i = 0; i < u->count; i++) {
		buf_add_str(&b, i > 0 ? ",{" : "{");
		json_add_str(&b, "job", u->list[i].job);
		json_add_span(&b, "id", (struct span){u->list[i].hash, UUIDS_ID_LEN});
		buf_add_char(&b, '}');
	}
	buf_add_char(&b, ']');
	api_send_json(r->call, &b);
	buf_done(&b);
}

void api_revoke_uuids(const struct api_request *r)
{
	static const char *const known[] = {"job", "id", NULL};
	char job[PING_SLUG_MAX + 1], id[UUIDS_ID_LEN + 1];
	struct err e;
	int removed;

	if (!parse_job_param(r, known, job) || api_get_text(r, "id", id, sizeof(id)) < 0)
		return;
	/* An unset variable in a script must not revoke all UUIDs of the job. */
	if (consul_query_has(&r->query, "id") && strlen(id) != UUIDS_ID_LEN) {
		api_reply_textf(r->call, 400,
		                "id: expected %d hex digits; GET /v1/uuids lists the ids",
		                UUIDS_ID_LEN);
		return;
	}
	removed = uuids_remove(&vigild_of(r)->uuids, job, id, &e);
	if (removed < 0)
		api_reply_store_error(r->call, &e);
	else if (removed == 0)
		api_reply_text(r->call, 404,
		               "no such UUID is registered; GET /v1/uuids lists them");
	else
		api_reply_text(r->call, 200, "done");
}
