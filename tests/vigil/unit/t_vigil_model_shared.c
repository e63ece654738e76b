/*
 * Random histories of a job that four hosts share give the alerts of a job that runs on one host.
 *
 * The model knows only the result of each slot, and whether the job is muted.  The histories add
 * events that must make no difference: which host wins, in which order the hosts report, hosts that
 * are gone or removed, and restarts of the server.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "job_story.h"
#include "seeded.h"
#include "vigil/table/alert.h"

#define HOSTS 4
#define SLOTS 30
/* The job runs too rarely to flap. */
#define SLOT  (2 * HOUR)

static const char *const hosts[HOSTS] = {"a", "b", "c", "d"};

struct shared_history {
	struct job_story story;
	uint64_t rand;
	int down; /* The host that does not report, or -1. */
	bool is_muted;
	bool has_changed;     /* The state has changed since the last message. */
	const char *expected; /* The alert that must be open unless the job is muted, or "". */
	char open[16], open_host[RECORD_HOST_MAX + 1]; /* The alert that the receiver has. */
};

static void receive_alert(struct shared_history *h, const struct incident_ref *ref)
{
	struct alert a;

	alert_from_incident(&a, ref);
	assert_false(h->is_muted);
	if (h->open[0] != '\0')
		assert_string_equal(a.host.p, h->open_host);
	if (ref->is_resolved)
		assert_true(h->has_changed && (h->open[0] != '\0' || a.is_unreported));
	else
		assert_true(h->has_changed || strcmp(a.name, h->open) != 0);
	h->has_changed = ref->is_resolved && h->expected[0] != '\0';
	snprintf(h->open, sizeof(h->open), "%s", ref->is_resolved ? "" : a.name);
	snprintf(h->open_host, sizeof(h->open_host), "%s", a.host.p);
}

static void pass_minute(struct shared_history *h, int64_t at)
{
	struct job_story *s = &h->story;
	const uint64_t first = seeded_below(&h->rand, HOSTS);
	struct incident_ref ref;

	s->holds_news = true;
	for (uint64_t i = first; i < first + HOSTS; i++) {
		s->host = hosts[i % HOSTS];
		if ((int)(i % HOSTS) != h->down)
			(void)check_host(s, at);
	}
	jobs_tick(s->j, day + at * S);
	for (size_t next = 0; jobs_next_to_notify(s->j, &next, &ref);)
		if (ref.job != NULL)
			receive_alert(h, &ref);
	s->holds_news = false;
	(void)news(s, at);
}

static void restart_server(struct job_story *s)
{
	struct buf bytes = {0};

	jobs_save(s->j, NULL, &bytes);
	jobs_free(s->j);
	s->j = jobs_load(buf_span(&bytes), &s->e);
	assert_non_null(s->j);
	buf_done(&bytes);
}

static void toggle_mute(struct shared_history *h, int64_t at)
{
	const struct job_entry *job = jobs_at(h->story.j, 0);
	struct run_record r = job_make_record(job, RECORD_MUTE, day + at * S);

	h->is_muted = !h->is_muted;
	r.until_ns = r.at_ns + (h->is_muted ? 9 * DAY * S : 0);
	r.host = span_str(seeded_below(&h->rand, 2) == 0
	                      ? RECORD_ALL_HOSTS
	                      : job_host_at(job, seeded_below(&h->rand, job->member_count))->name);
	take_record(&h->story, &r);
}

/* Only the winner, if there is any, does the work. */
static void play_runs(struct shared_history *h, int64_t at, bool has_winner, enum run_end end)
{
	struct job_story *s = &h->story;
	const uint64_t first = seeded_below(&h->rand, HOSTS);
	int winner = (int)seeded_below(&h->rand, HOSTS);

	if (winner == h->down)
		winner = (winner + 1) % HOSTS;
	for (uint64_t i = first; i < first + HOSTS; i++) {
		const bool is_winner = has_winner && (int)(i % HOSTS) == winner;

		s->host = hosts[i % HOSTS];
		s->skip = !has_winner || seeded_below(&h->rand, 2) == 0 ? SKIP_LOCKED_ELSEWHERE
		          : end == RUN_SUCCEEDED                        ? SKIP_SLOT_DONE
		                                                        : SKIP_SLOT_FAILED;
		if ((int)(i % HOSTS) == h->down)
			continue;
		begins(s, "report", at, SLOT);
		ends(s, "report", at, SLOT, at + 1, is_winner ? end : RUN_SKIPPED);
	}
}

static void play_slot(struct shared_history *h, int64_t at)
{
	const uint64_t result = at == 0 ? 0 : seeded_below(&h->rand, 8);
	const char *before = h->expected;

	if (result < 7)
		play_runs(h, at, result < 6, result < 4 ? RUN_SUCCEEDED : RUN_FAILED);
	if (result < 6)
		h->expected = result < 4 ? "" : "JobFailed";
	/* An unsent failure is never replaced, and skips do not replace any alert. */
	else if (h->expected[0] == '\0' || (result == 7 && !(h->is_muted && h->has_changed)))
		h->expected = "JobLate";
	h->has_changed |= strcmp(h->expected, before) != 0;
	for (int64_t minute = 0; minute < SLOT; minute += MIN)
		pass_minute(h, at + minute + 2);
	assert_int_equal(jobs_count(h->story.j), 1);
	if (!h->is_muted)
		assert_string_equal(h->open, h->expected);
}

static void change_fleet(struct shared_history *h, int64_t at)
{
	const uint64_t change = seeded_below(&h->rand, 10);

	if (change == 0)
		restart_server(&h->story);
	if (change == 1)
		h->down = h->down < 0 ? (int)seeded_below(&h->rand, HOSTS) : -1;
	if (change == 2 && h->down >= 0 && jobs_at(h->story.j, 0)->member_count == HOSTS)
		take_record(&h->story, &(struct run_record){.kind = RECORD_FORGET,
		                                            .host = span_str(hosts[h->down]),
		                                            .at_ns = day + at * S});
	if (change == 3)
		toggle_mute(h, at);
}

static void a_shared_job_alerts_like_a_job_on_one_host(void **state)
{
	const uint64_t first = seeded();

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(200); round++) {
		struct shared_history h = {.rand = first + round, .down = -1, .expected = ""};

		begin_story(&h.story);
		h.story.share = "lock";
		for (int64_t slot = 0; slot < SLOTS; slot++) {
			play_slot(&h, slot * SLOT);
			change_fleet(&h, (slot + 1) * SLOT - 1);
		}
		end_story(&h.story);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_shared_job_alerts_like_a_job_on_one_host)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
