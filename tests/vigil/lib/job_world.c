#include "job_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "vigil/notify/delivery_queue.h"
#include "vigil/protocol/ping_record.h"

#define SECOND       INT64_C(1000000000)
#define FILES_MAX    100
#define MESSAGES_MAX 200
#define ROUNDS_MAX   180

/* The file of a run that no check has removed yet. */
struct world_file {
	struct history_step start, end; /* end.at is 0 while the run is in progress. */
	bool is_start_stored;
	int slept;
};

struct world_receiver {
	enum history_receiver behavior;
	struct delivery_queue queue;
	struct queued_message messages[MESSAGES_MAX];
	int accepted[MESSAGES_MAX];
	bool is_rejected[MESSAGES_MAX];
};

struct job_world {
	struct jobs *local, *server;
	const char *host;
	int now, checked_at, booted_at, asleep;
	unsigned char boots;
	struct history_step lines[HISTORY_CRON_JOBS];
	struct world_file files[FILES_MAX];
	int file_count;
	struct world_receiver receivers[HISTORY_RECEIVERS];
	char alerts[MODEL_TEXT_MAX];
};

static struct err e;

static int64_t wall_ns(int at)
{
	return (HISTORY_EPOCH + at) * SECOND;
}

static int64_t utc(int64_t at_ns)
{
	(void)at_ns;
	return 0;
}

static schedule_east *zone_of(const struct schedule *s)
{
	(void)s;
	return utc;
}

/* ---- Records. */

/* Applies a record as it is read back from an event store.  `server` may be NULL. */
static void store_record(struct jobs *table, struct jobs *server, const struct run_record *r)
{
	struct run_record stored;
	struct buf event = {0};

	record_put_event(&event, r);
	assert_int_equal(
	    record_read_event(span_str(record_types[r->kind]), buf_span(&event), &stored, &e), 0);
	stored.id = r->id;
	assert_int_equal(jobs_apply_record(table, &stored, &e), 0);
	if (server != NULL)
		assert_int_equal(jobs_apply_record(server, &stored, &e), 0);
	buf_done(&event);
}

static struct run_record make_record(const struct job_world *w, enum run_record_kind kind, int job)
{
	return (struct run_record){.kind = kind,
	                           .host = span_str(w->host),
	                           .user = span_str("root"),
	                           .job = span_str(history_job_names[job]),
	                           .at_ns = wall_ns(w->now)};
}

/* Copies a run's options into the record.  r->every is valid only until the next call. */
static void set_options(struct run_record *r, const struct history_options *o)
{
	static char every[HISTORY_EVERY_MAX];
	struct schedule s;

	r->fails = o->fails != 0 ? o->fails : 1;
	if (o->period == 0)
		return;
	r->every = span_str(history_format_every(o->period, o->is_fixed, every));
	assert_int_equal(schedule_read(every, &s, &e), 0);
	record_set_due_times(r, &s, utc);
	r->grace_ns = o->grace != 0 ? o->grace * SECOND : schedule_grace_ns(&s, r->at_ns, utc);
}

/* Returns the first start after from_ns that follows the run, or a later due time by EVERY. */
static int64_t due_by_line(const struct history_step *line, int64_t begin_ns, int64_t end_ns,
                           int64_t from_ns)
{
	const int64_t period_ns = line->cron_period * SECOND, after_ns = MAX(end_ns, from_ns);
	const int64_t start_ns = after_ns + period_ns - after_ns % period_ns;

	if (line->options.is_fixed || line->options.period == 0)
		return start_ns;
	return MAX(start_ns, (begin_ns + period_ns >= end_ns ? begin_ns : end_ns) + period_ns);
}

static void set_line_options(struct run_record *r, const struct history_step *line)
{
	struct history_options o = line->options;

	o.period = line->cron_period;
	o.is_fixed = true;
	set_options(r, &o);
}

static void collect_file(const struct job_world *w, const struct world_file *f, struct jobs *table,
                         struct jobs *server)
{
	const struct history_options *o = &f->start.options;
	const struct history_step *line = &w->lines[f->start.job];
	struct run_record r = make_record(w, RECORD_BEGAN, f->start.job);
	char id[RECORD_ID_MAX];

	if (f->end.at == 0 && f->is_start_stored)
		return;
	snprintf(id, sizeof(id), "run-%d", f->start.at);
	r.id = span_str(id);
	r.at_ns = wall_ns(f->start.at);
	r.is_open = o->is_open && f->start.action == DO_START;
	r.limit_ns = o->max_time != 0 ? r.at_ns + o->max_time * SECOND : 0;
	if (f->end.at != 0 && f->end.action != DO_KILL) {
		r.kind = RECORD_ENDED;
		r.end_ns = wall_ns(f->end.at);
		r.took_ns = r.end_ns - r.at_ns - f->slept * SECOND;
		r.skip = f->end.skip;
		r.status = r.skip != SKIP_NONE ? 75 : f->end.has_failed;
		r.end = f->end.action == DO_START ? RUN_LOST : record_classify_end(&r);
	}
	set_options(&r, o);
	if (f->end.action == DO_KILL) {
		r.kind = RECORD_ENDED;
		r.end = RUN_LOST;
		r.end_ns = wall_ns(w->now);
	}
	jobs_complete_run(table, &r, zone_of, wall_ns(w->now));
	if (table == w->local && line->cron_period != 0) {
		set_line_options(&r, line);
		r.due_ns = due_by_line(line, r.at_ns, r.at_ns, 0);
		r.next_ns = r.end_ns != 0 ? due_by_line(line, r.at_ns, r.end_ns, 0) : 0;
	}
	store_record(table, server, &r);
}

static void write_file(struct job_world *w, const struct history_step *s)
{
	for (struct world_file *f = w->files; f < w->files + w->file_count; f++)
		if (f->start.job == s->job && f->end.at == 0 && s->action != DO_RUN)
			f->end = *s;
	assert_true(w->file_count < FILES_MAX);
	if (s->action == DO_START)
		w->files[w->file_count++] = (struct world_file){.start = *s};
	if (s->action == DO_RUN)
		w->files[w->file_count++] = (struct world_file){.start = *s, .end = *s};
}

static void receive_ping(struct job_world *w, const struct history_step *s)
{
	const struct ping_settings defaults = {.every = "1d", .grace_ns = 3600 * SECOND};
	const struct history_options *o = &s->options;
	const struct ping p = {.kind = s->action == DO_START ? PING_START : PING_END,
	                       .status = s->has_failed};
	struct ping_context c = {
	    .name = span_str(history_job_names[s->job]), .east = utc, .now_ns = wall_ns(w->now)};
	char text[HISTORY_EVERY_MAX];
	const char *every = o->is_off ? "off" : history_format_every(o->period, o->is_fixed, text);
	struct run_record r;

	snprintf(c.id, sizeof(c.id), "ping-%d", s->at);
	c.job = jobs_find(w->server, span_str(PING_HOST), span_str(PING_HOST), c.name);
	c.settings = ping_settings_of(c.job, &defaults);
	c.settings.has_every_only = *every != '\0' && o->grace == 0;
	if (*every != '\0')
		assert_int_equal(ping_set_every(&c.settings, every, &e), 0);
	if (o->grace != 0)
		assert_int_equal(
		    ping_set_grace(&c.settings, history_format_every(o->grace, false, text), &e),
		    0);
	assert_true(ping_find_run(&c, p.kind));
	ping_make_record(&c, &p, &r);
	store_record(w->server, NULL, &r);
}

static void read_crontab_line(struct job_world *w, int i)
{
	const struct history_step *line = &w->lines[i];
	struct run_record r =
	    make_record(w, line->cron_period != 0 ? RECORD_SCHEDULED : RECORD_FORGET, i);
	const struct job_entry *job = jobs_find(w->local, r.host, r.user, r.job);
	const bool has_run = job != NULL && job->begin_ns != 0;
	bool is_changed = job != NULL && !has_run;

	r.is_from_crontab = true;
	if (line->cron_period != 0) {
		set_line_options(&r, line);
		is_changed = job == NULL || !span_is(r.every, span_str(job->every)) ||
		             r.grace_ns != job->grace_ns;
	}
	if (line->cron_period != 0 && has_run) {
		r.due_ns = due_by_line(line, job->begin_ns, MAX(job->begin_ns, job->end_ns),
		                       job->due_ns != 0 ? MIN(r.at_ns, job->due_ns - 60 * SECOND)
		                                        : r.at_ns);
		is_changed |= line->at > w->checked_at && wall_ns(line->at) <= job->due_ns &&
		              r.due_ns != job->due_ns;
	}
	if (is_changed)
		store_record(w->local, w->server, &r);
}

/* ---- Alerts. */

static enum queue_result send_message(void *ctx, struct queued_message *m)
{
	struct world_receiver *r = ctx;

	if (r->behavior == RECEIVER_IS_DOWN)
		return QUEUE_UNAVAILABLE;
	r->is_rejected[m->id] |= r->behavior == RECEIVER_REJECTS;
	if (r->is_rejected[m->id])
		return QUEUE_REJECTED;
	r->accepted[m->id]++;
	return QUEUE_ACCEPTED;
}

static void remove_message(void *ctx, const struct queued_message *m, enum queue_result last)
{
	const struct world_receiver *r = ctx;

	assert_int_equal(last == QUEUE_REJECTED, r->is_rejected[m->id]);
}

bool job_world_deliver_rest(struct job_world *w)
{
	for (struct world_receiver *r = w->receivers; r < w->receivers + HISTORY_RECEIVERS; r++) {
		for (int round = 0; round < ROUNDS_MAX; round++)
			delivery_queue_run(&r->queue);
		for (size_t id = 1; id <= r->queue.count; id++)
			if (r->accepted[id] != !r->is_rejected[id])
				return false;
	}
	return true;
}

/* Lists the pending alerts, and records that they have been sent. */
static void take_alerts(struct jobs *table, int now, char list[MODEL_TEXT_MAX],
                        struct subject_set *subjects)
{
	static const char *const states[INCIDENT_KINDS] = {
	    [INCIDENT_LATE] = "LATE",         [INCIDENT_MISSED] = "LATE",
	    [INCIDENT_HUNG] = "HUNG",         [INCIDENT_FAILED] = "FAILED",
	    [INCIDENT_FLAPPING] = "FLAPPING", [INCIDENT_GONE] = "GONE",
	    [INCIDENT_LISTED] = "PROBLEM"};
	struct incident_ref n;

	for (size_t at = 0; jobs_next_to_notify(table, &at, &n);) {
		const char *job = n.job != NULL ? n.job->name : NULL;
		struct run_record r;

		job_model_put_item(list, n.host->name, job,
		                   n.is_resolved ? "resolved" : states[n.kind]);
		subject_set_add(subjects, job != NULL ? *job : 0);
		jobs_make_notified_record(&n, wall_ns(now), &r);
		store_record(table, NULL, &r);
	}
}

static void send_alerts(struct job_world *w, struct jobs *table)
{
	struct queued_message m = {.id = w->receivers->queue.count + 1};

	take_alerts(table, w->now, w->alerts, &m.subjects);
	assert_true(m.id < MESSAGES_MAX);
	for (struct world_receiver *r = w->receivers; r < w->receivers + HISTORY_RECEIVERS; r++) {
		if (*w->alerts != '\0')
			r->messages[r->queue.count++] = m;
		delivery_queue_run(&r->queue);
	}
}

/* ---- Checks and views. */

static struct heartbeat apply_heartbeat(const struct job_world *w, struct jobs *table,
                                        const char *host)
{
	struct heartbeat hb = {.host = span_str(host),
	                       .received_ns = wall_ns(w->now),
	                       .time_ns = wall_ns(w->now),
	                       .boot_ns = (w->now - w->booted_at) * SECOND,
	                       .boot_id = {1, w->boots}};

	if (table != w->server) {
		hb.awake_ns = hb.boot_ns - w->asleep * SECOND;
		table->is_local = true;
	}
	heartbeat_compare_with_previous(&hb, table);
	assert_int_equal(jobs_apply_heartbeat(table, &hb, &e), 0);
	jobs_tick(table, hb.time_ns);
	return hb;
}

static void run_check(struct job_world *w)
{
	struct heartbeat hb;
	int kept = 0;

	for (struct world_file *f = w->files; f < w->files + w->file_count; f++) {
		collect_file(w, f, w->local, w->server);
		f->is_start_stored = true;
		if (f->end.at == 0)
			w->files[kept++] = *f;
	}
	w->file_count = kept;
	for (int i = 0; i < HISTORY_CRON_JOBS; i++)
		read_crontab_line(w, i);
	hb = apply_heartbeat(w, w->local, w->host);
	w->checked_at = w->now;
	if (w->server == NULL) {
		send_alerts(w, w->local);
		return;
	}
	assert_int_equal(jobs_apply_heartbeat(w->server, &hb, &e), 0);
	take_alerts(w->local, w->now, (char[MODEL_TEXT_MAX]){0}, &(struct subject_set){0});
}

static struct jobs *save_and_load(const struct jobs *table)
{
	struct buf bytes = {0};
	struct jobs *copy;

	jobs_save(table, NULL, &bytes);
	copy = jobs_load(buf_span(&bytes), &e);
	assert_non_null(copy);
	buf_done(&bytes);
	return copy;
}

static const char *list_states(const struct jobs *table, char ret[MODEL_TEXT_MAX])
{
	*ret = '\0';
	for (size_t i = 0; i < jobs_count(table); i++) {
		const struct job_entry *job = jobs_at(table, i);

		job_model_put_item(ret, job->host->name, job->name, job_state_name(job));
	}
	return ret;
}

const char *job_world_host_view(const struct job_world *w, char ret[MODEL_TEXT_MAX])
{
	struct jobs *view = save_and_load(w->local);

	for (int i = 0; i < w->file_count; i++)
		collect_file(w, &w->files[i], view, NULL);
	apply_heartbeat(w, view, w->host);
	list_states(view, ret);
	jobs_free(view);
	return ret;
}

const char *job_world_checked_view(const struct job_world *w, char ret[MODEL_TEXT_MAX])
{
	return list_states(w->server != NULL ? w->server : w->local, ret);
}

/* ---- Steps. */

static void pass_time(struct job_world *w, const struct history_step *s)
{
	if (s->action == DO_WAKE) {
		w->asleep += s->at - w->now;
		for (struct world_file *f = w->files; f < w->files + w->file_count; f++)
			f->slept += f->end.at == 0 ? s->at - w->now : 0;
	}
	if (s->action == DO_REBOOT) {
		struct jobs **table = w->server != NULL ? &w->server : &w->local;
		struct jobs *loaded = save_and_load(*table);

		jobs_free(*table);
		*table = loaded;
		w->booted_at = s->at - HISTORY_BOOT_S;
		w->asleep = 0;
		w->boots++;
	}
	w->now = s->at;
	if (w->server != NULL) {
		apply_heartbeat(w, w->server, PING_HOST);
		send_alerts(w, w->server);
	}
}

static void adopt_old_host(struct job_world *w)
{
	const struct run_record forget = {
	    .kind = RECORD_FORGET, .host = span_str("old"), .at_ns = wall_ns(w->now)};

	for (int i = 0; i < HISTORY_CRON_JOBS; i++) {
		struct run_record r = make_record(w, RECORD_ENDED, i);
		const struct job_entry *job = jobs_find(w->local, forget.host, r.user, r.job);

		if (job == NULL || job->ok_ns == 0 || !job_has_successor(w->local, job, w->host))
			continue;
		r.id = span_str("copied");
		r.at_ns = r.end_ns = job->ok_ns;
		r.fails = 1;
		r.is_superseded = true;
		store_record(w->local, NULL, &r);
	}
	assert_int_equal(jobs_adopt(w->local, "old", w->host, &e), 0);
	store_record(w->local, NULL, &forget);
}

const char *job_world_apply(struct job_world *w, const struct history_step *s)
{
	struct run_record r;

	*w->alerts = '\0';
	pass_time(w, s);
	switch (s->action) {
	case DO_START:
	case DO_END:
	case DO_RUN:
	case DO_KILL:
		(s->job < HISTORY_CRON_JOBS ? write_file : receive_ping)(w, s);
		break;
	case DO_EDIT:
		w->lines[s->job] = *s;
		break;
	case DO_FORGET:
		r = make_record(w, RECORD_FORGET, s->job);
		store_record(w->local, w->server, &r);
		break;
	case DO_CHECK:
		run_check(w);
		break;
	case DO_RENAME:
		w->host = "new";
		break;
	case DO_ADOPT:
		adopt_old_host(w);
		break;
	case DO_RECEIVER:
		w->receivers[s->receiver].behavior = s->behavior;
		break;
	default:
		break;
	}
	return w->alerts;
}

struct job_world *job_world_new(bool has_server)
{
	struct job_world *w = calloc(1, sizeof(*w));

	assert_non_null(w);
	w->local = jobs_new();
	w->server = has_server ? jobs_new() : NULL;
	w->host = "old";
	w->booted_at = -3600;
	for (struct world_receiver *r = w->receivers; r < w->receivers + HISTORY_RECEIVERS; r++)
		r->queue = (struct delivery_queue){.messages = r->messages,
		                                   .send = send_message,
		                                   .remove = remove_message,
		                                   .ctx = r};
	return w;
}

void job_world_free(struct job_world *w)
{
	jobs_free(w->local);
	jobs_free(w->server);
	free(w);
}
