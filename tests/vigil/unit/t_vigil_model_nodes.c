/*
 * jobs: a model of three hosts whose doctors examine one cluster.  Random outages of the third host
 * or of its member must cause exactly the alerts that docs/vigil/serve.md describes.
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

#define HOSTS   3
#define STEP    INT64_C(5)
#define PERIOD  (5 * MIN)
#define SILENCE (5 * MIN)
#define MEMBER  "raftd/member/c"
#define ALERT   "host " MEMBER ";"
#define OVER    "host " MEMBER " over;"

static const char *const names[HOSTS] = {"h1", "h2", "h3.example.org"};
static const char *const addresses[HOSTS] = {"10.0.0.1", "10.0.0.30", "fd00::3 10.0.0.3"};

struct model_fleet {
	struct job_story story;
	uint64_t random;
	int64_t now;
	const char *node; /* How the doctors name the third member. */
	bool is_host_down, is_member_down, is_leader_lost;
	struct model_host {
		int64_t phase, ahead;
		int64_t ran_at; /* The time of a run that is not reported yet, or 0. */
		char found[256];
	} hosts[HOSTS];
	char sent[1024];
};

static int64_t random_seconds(struct model_fleet *f, int64_t min, int64_t max)
{
	return min + STEP * (int64_t)seeded_below(&f->random, (uint64_t)((max - min) / STEP + 1));
}

static void run_doctor(struct model_fleet *f, struct model_host *h)
{
	h->ran_at = f->now;
	if (f->is_leader_lost)
		snprintf(h->found, sizeof(h->found),
		         "[{\"id\":\"raftd/no-leader\",\"scope\":\"1\"}]");
	else if (f->is_member_down)
		snprintf(h->found, sizeof(h->found),
		         "[{\"id\":\"" MEMBER "\",\"scope\":\"1\",\"node\":\"%s\"}]", f->node);
	else
		snprintf(h->found, sizeof(h->found), "[]");
}

static void send_report(struct model_fleet *f, size_t i)
{
	struct model_host *h = &f->hosts[i];
	struct job_story *s = &f->story;
	const struct heartbeat hb = {.host = span_str(names[i]),
	                             .addresses = span_str(addresses[i]),
	                             .received_ns = day + f->now * S,
	                             .time_ns = day + (f->now + h->ahead) * S};

	s->host = names[i];
	s->ahead_ns = h->ahead * S;
	s->problems = h->found;
	if (h->ran_at != 0)
		runs(s, "doctor", h->ran_at, 0, RUN_SUCCEEDED);
	h->ran_at = 0;
	assert_int_equal(jobs_apply_heartbeat(s->j, &hb, &s->e), 0);
}

/* Returns the notifications that the server sends in this time. */
static const char *pass_time(struct model_fleet *f, int64_t seconds)
{
	f->sent[0] = '\0';
	for (const int64_t end = f->now + seconds; f->now < end; f->now += STEP) {
		const size_t len = strlen(f->sent);

		for (size_t i = 0; i < (f->is_host_down ? HOSTS - 1 : HOSTS); i++) {
			if (f->now % MIN == f->hosts[i].phase % MIN)
				send_report(f, i);
			if (f->now % PERIOD == f->hosts[i].phase)
				run_doctor(f, &f->hosts[i]);
		}
		jobs_tick(f->story.j, day + f->now * S);
		jobs_merge_shared_problems(f->story.j);
		snprintf(f->sent + len, sizeof(f->sent) - len, "%s", news(&f->story, f->now));
	}
	return f->sent;
}

static void pass_until_member_is_listed(struct model_fleet *f)
{
	struct run_record r;

	while (jobs_make_problem_mute(f->story.j, MEMBER, NULL, &r, &f->story.e) < 0)
		assert_string_equal(pass_time(f, STEP), "");
}

static void apply_mute(struct model_fleet *f, struct run_record r, int64_t seconds)
{
	r.at_ns = day + f->now * S;
	r.until_ns = r.at_ns + seconds * S;
	r.is_from_server = true;
	take_record(&f->story, &r);
}

static void mute_third_host(struct model_fleet *f, int64_t seconds)
{
	apply_mute(f, (struct run_record){.kind = RECORD_MUTE, .host = span_str(names[2])},
	           seconds);
}

static void mute_member_problem(struct model_fleet *f, int64_t seconds)
{
	struct run_record r;

	assert_int_equal(jobs_make_problem_mute(f->story.j, MEMBER, NULL, &r, &f->story.e), 0);
	apply_mute(f, r, seconds);
}

static void restart_server(struct model_fleet *f)
{
	struct buf saved = {0};

	jobs_save(f->story.j, NULL, &saved);
	jobs_free(f->story.j);
	f->story.j = jobs_load(buf_span(&saved), &f->story.e);
	assert_non_null(f->story.j);
	buf_done(&saved);
}

/* ---- Outages.  Each begins and ends with a healthy fleet. */

static void lose_host(struct model_fleet *f)
{
	f->is_host_down = f->is_member_down = true;
	assert_string_equal(pass_time(f, random_seconds(f, SILENCE + 2 * STEP, HOUR)),
	                    "gone h3.example.org;");
	restart_server(f);
	f->is_host_down = f->is_member_down = false;
	assert_string_equal(pass_time(f, 3 * PERIOD), "gone h3.example.org over;");
}

/* The host's own doctor finds no leader, and that run is reported when the host returns. */
static void cut_off_host(struct model_fleet *f)
{
	f->is_host_down = f->is_member_down = true;
	assert_string_equal(pass_time(f, random_seconds(f, SILENCE + 2 * STEP, HOUR)),
	                    "gone h3.example.org;");
	f->is_leader_lost = true;
	run_doctor(f, &f->hosts[2]);
	f->is_host_down = f->is_member_down = f->is_leader_lost = false;
	assert_string_equal(pass_time(f, 3 * PERIOD), "gone h3.example.org over;");
}

static void maintain_host(struct model_fleet *f)
{
	mute_third_host(f, 2 * HOUR);
	f->is_member_down = true;
	assert_string_equal(pass_time(f, random_seconds(f, 0, MIN)), "");
	f->is_host_down = true;
	assert_string_equal(pass_time(f, random_seconds(f, STEP, HOUR)), "");
	f->is_host_down = f->is_member_down = false;
	assert_string_equal(pass_time(f, MIN + STEP), "");
	mute_third_host(f, 0);
	assert_string_equal(pass_time(f, 3 * PERIOD), "");
}

static void repair_member(struct model_fleet *f)
{
	f->is_member_down = false;
	assert_string_equal(pass_time(f, 3 * PERIOD), OVER);
}

static void lose_member(struct model_fleet *f)
{
	f->is_member_down = true;
	pass_until_member_is_listed(f);
	assert_string_equal(pass_time(f, SILENCE + MIN), ALERT);
	assert_string_equal(pass_time(f, random_seconds(f, 0, HOUR)), "");
	repair_member(f);
}

static void return_without_member(struct model_fleet *f)
{
	f->is_host_down = f->is_member_down = true;
	assert_string_equal(pass_time(f, random_seconds(f, SILENCE + 2 * STEP, HOUR)),
	                    "gone h3.example.org;");
	f->is_host_down = false;
	assert_string_equal(pass_time(f, 3 * PERIOD), "gone h3.example.org over;" ALERT);
	repair_member(f);
}

static void lose_member_of_unknown_host(struct model_fleet *f)
{
	f->node = "c 10.0.0.9:8500";
	f->is_member_down = true;
	assert_string_equal(pass_time(f, PERIOD + MIN), ALERT);
	repair_member(f);
}

static void lose_quorum_during_maintenance(struct model_fleet *f)
{
	mute_third_host(f, 2 * HOUR);
	f->is_host_down = f->is_leader_lost = true;
	assert_string_equal(pass_time(f, PERIOD + MIN), "host raftd/no-leader;");
	f->is_host_down = f->is_leader_lost = false;
	assert_string_equal(pass_time(f, 3 * PERIOD), "host raftd/no-leader over;");
	mute_third_host(f, 0);
}

static void mute_one_problem(struct model_fleet *f)
{
	f->is_member_down = true;
	assert_string_equal(pass_time(f, 3 * PERIOD), ALERT);
	mute_member_problem(f, DAY);
	restart_server(f);
	f->story.j->reminder_ns = 20 * MIN * S;
	assert_string_equal(pass_time(f, HOUR), "");
	if (seeded_below(&f->random, 2) == 0) {
		mute_member_problem(f, 0);
		assert_string_equal(pass_time(f, STEP), ALERT);
	}
	repair_member(f);
	f->story.j->reminder_ns = 0;
	lose_member(f);
}

static void each_cause_gives_one_alert(void **state)
{
	static void (*const outages[])(struct model_fleet *) = {lose_host,
	                                                        cut_off_host,
	                                                        maintain_host,
	                                                        lose_member,
	                                                        return_without_member,
	                                                        lose_member_of_unknown_host,
	                                                        lose_quorum_during_maintenance,
	                                                        mute_one_problem};
	static const char *const nodes[] = {"h3 127.0.0.1:8500", "c 10.0.0.3:8500",
	                                    "h1 [fd00::3]:8500"};
	struct model_fleet f = {.random = seeded()};

	(void)state;
	for (int round = 0; round < 100; round++) {
		begin_story(&f.story);
		f.now = DAY;
		for (size_t i = 0; i < HOSTS; i++)
			f.hosts[i] =
			    (struct model_host){.phase = random_seconds(&f, 0, PERIOD - STEP),
			                        .ahead = random_seconds(&f, -HOUR, HOUR)};
		for (int i = 0; i < 10; i++) {
			f.node = nodes[seeded_below(&f.random, sizeof(nodes) / sizeof(*nodes))];
			assert_string_equal(pass_time(&f, random_seconds(&f, 2 * PERIOD, HOUR)),
			                    "");
			outages[seeded_below(&f.random, sizeof(outages) / sizeof(*outages))](&f);
		}
		end_story(&f.story);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(each_cause_gives_one_alert)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
