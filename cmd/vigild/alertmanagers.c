#include "alertmanagers.h"

#include <stdlib.h>

#include "net/client/post.h"
#include "os/clock.h"
#include "vigil/notify/describe.h"
#include "vigild.h"

struct sent_alert {
	uint64_t fingerprint;
	struct alert alert;
	int64_t until_ns; /* When Alertmanager will resolve the alert unless it is sent again. */
	uint64_t round;   /* For a recovered alert, the first round that contains it. */
};

/* ---- Lists of alerts. */

/* Appends an alert whose texts are already in l->memory. */
static int append_alert(struct alert_list *l, struct sent_alert a, struct err *e)
{
	a.fingerprint = alert_fingerprint(&a.alert);
	l->array.len = l->count * sizeof(a);
	buf_add(&l->array, &a, sizeof(a));
	l->alerts = (void *)l->array.data;
	l->count = l->array.len / sizeof(a);
	return buf_ok(&l->array, e);
}

static int append_alert_copy(struct alert_list *l, struct sent_alert a, struct err *e)
{
	return alert_copy_texts(&a.alert, &l->memory, e) < 0 ? -1 : append_alert(l, a, e);
}

static void alert_list_done(struct alert_list *l)
{
	buf_done(&l->array);
	arena_done(&l->memory);
}

static int compare_alert_fingerprints(const void *a, const void *b)
{
	const struct sent_alert *x = a;
	const struct sent_alert *y = b;

	return x->fingerprint < y->fingerprint ? -1 : x->fingerprint > y->fingerprint;
}

/* ---- The alerts of a round. */

static int add_open_alerts(struct alert_list *l, struct vigild *d, int64_t now_ns, struct err *e)
{
	struct describer describer = {&d->store, &l->memory, ALERTMANAGER_OUTPUTS_MAX};
	struct sent_alert a = {.until_ns = now_ns + ALERTMANAGER_EXPIRY_NS};
	struct incident_ref ref;

	for (size_t at = 0; jobs_next_open_incident(d->store.jobs, &at, &ref);)
		if (describe_alert(&describer, &ref, &a.alert, e) < 0 || append_alert(l, a, e) < 0)
			return -1;
	return 0;
}

/*
 * Updates an alert of the previous round that is no longer open in the table.  Returns false if it
 * need not be sent any more.
 */
static bool age_closed_alert(struct sent_alert *a, const struct alertmanagers *m, int64_t now_ns)
{
	if (a->alert.is_recovered) {
		if (a->round > m->accepted_round)
			a->until_ns = now_ns + ALERTMANAGER_RECOVERED_NS;
		return now_ns < a->until_ns;
	}
	if (a->alert.resolved_ns == 0)
		a->alert.resolved_ns = now_ns;
	return now_ns - a->alert.resolved_ns < ALERTMANAGER_RESOLVED_NS;
}

static int add_alerts_of_previous_round(struct alert_list *l, const struct alertmanagers *m,
                                        int64_t now_ns, struct err *e)
{
	const size_t open_count = l->count;

	if (open_count > 0)
		qsort(l->alerts, open_count, sizeof(*l->alerts), compare_alert_fingerprints);
	for (size_t i = 0; i < m->sent.count; i++) {
		struct sent_alert a = m->sent.alerts[i];

		if (open_count > 0 && bsearch(&a, l->alerts, open_count, sizeof(a),
		                              compare_alert_fingerprints) != NULL)
			continue;
		if (age_closed_alert(&a, m, now_ns) && append_alert_copy(l, a, e) < 0)
			return -1;
	}
	return 0;
}

int alertmanagers_add_recovered(struct alertmanagers *m, const struct alert *recovered,
                                struct err *e)
{
	struct sent_alert a = {.alert = *recovered, .round = m->round + 1};

	if (m->count == 0)
		return 0;
	a.alert.is_recovered = true;
	a.alert.resolved_ns = 0;
	a.fingerprint = alert_fingerprint(&a.alert);
	for (size_t i = 0; i < m->sent.count; i++)
		if (m->sent.alerts[i].fingerprint == a.fingerprint) {
			m->sent.alerts[i] = m->sent.alerts[--m->sent.count];
			break;
		}
	return append_alert_copy(&m->sent, a, e);
}

/* ---- Sending. */

static void post_alerts_on_worker(uv_work_t *work)
{
	struct alertmanager *m = work->data;

	m->has_failed = delivery_post_alerts(m->url, buf_span(&m->body), tool_env("SHOAL_CA_FILE"),
	                                     &m->error) < 0;
}

static void log_alertmanager_failure(const struct alertmanager *m)
{
	struct buf origin = {0};

	post_put_origin(&origin, m->url);
	buf_add_char(&origin, '\0');
	log_event(
	    &m->d->service.serve.log, LOG_WARN,
	    "cannot send alerts to an Alertmanager; retrying every minute",
	    (const struct log_field[]){{.name = "url", .text = origin.failed ? "" : origin.data},
	                               {.name = "error", .text = m->error.msg}},
	    2);
	buf_done(&origin);
}

static void on_alerts_posted(uv_work_t *work, int status)
{
	struct alertmanager *m = work->data;
	struct alertmanagers *all = &m->d->managers;

	(void)status;
	m->is_busy = false;
	all->failures += m->has_failed;
	if (m->has_failed && !m->was_down)
		log_alertmanager_failure(m);
	if (!m->has_failed && m->round > all->accepted_round)
		all->accepted_round = m->round;
	m->was_down = m->has_failed;
}

static void start_alertmanager_post(struct alertmanager *m, struct vigild *d)
{
	const struct alert_list *l = &d->managers.sent;

	if (m->is_busy || l->count == 0)
		return;
	buf_clear(&m->body);
	for (size_t i = 0; i < l->count; i++) {
		buf_add_char(&m->body, i == 0 ? '[' : ',');
		alert_put_json(&m->body, &l->alerts[i].alert, l->alerts[i].until_ns, d->url);
	}
	buf_add_char(&m->body, ']');
	m->d = d;
	m->round = d->managers.round;
	m->work.data = m;
	if (!m->body.failed)
		m->is_busy = uv_queue_work(&d->service.serve.loop, &m->work, post_alerts_on_worker,
		                           on_alerts_posted) == 0;
}

void alertmanagers_send(struct vigild *d)
{
	struct alertmanagers *m = &d->managers;
	struct alert_list next = {0};
	int64_t now_ns = clock_wall_ns();
	struct err e;

	if (m->count == 0)
		return;
	jobs_merge_shared_problems(d->store.jobs);
	/* If memory runs out, skip this round.  The next round has the same alerts. */
	if (add_open_alerts(&next, d, now_ns, &e) < 0 ||
	    add_alerts_of_previous_round(&next, m, now_ns, &e) < 0) {
		alert_list_done(&next);
		return;
	}
	alert_list_done(&m->sent);
	m->sent = next;
	m->round++;
	for (size_t i = 0; i < m->count; i++)
		start_alertmanager_post(&m->list[i], d);
}

void alertmanagers_close(struct alertmanagers *m)
{
	alert_list_done(&m->sent);
	for (size_t i = 0; i < m->count; i++)
		buf_done(&m->list[i].body);
}
