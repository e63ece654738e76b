/* kv: sessions, their effect on keys, lock-delays and the cluster's clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "kv_run.h"

#define S UINT64_C(1000000000)

static struct kv_run r;

static bool is_there(char session, struct kv_session *ret)
{
	unsigned char id[ID_LEN];

	memset(id, session, ID_LEN);
	return kv_session_get(r.kv, id, ret);
}

static bool lives(char session)
{
	struct kv_session s;

	return is_there(session, &s);
}

static void session_keeps_its_settings(void **state)
{
	struct kv_command c = {.type = KV_SESSION_CREATE,
	                       .session = {.ttl_ns = 10 * S,
	                                   .lock_delay_ns = 15 * S,
	                                   .behavior = KV_DELETE_KEYS,
	                                   .name = {"n\0me", 4},
	                                   .node = text_span("host"),
	                                   .note = text_span("[\"serfHealth\"]")}};
	struct kv_session s;

	(void)state;
	memset(c.session.id, 's', ID_LEN);
	kv_run_tick(&r, 3 * S);
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	assert_true(is_there('s', &s));
	assert_true(s.spec.ttl_ns == 10 * S && s.spec.lock_delay_ns == 15 * S);
	assert_int_equal(s.spec.behavior, KV_DELETE_KEYS);
	assert_true(span_is(s.spec.name, c.session.name));
	assert_true(span_is(s.spec.node, c.session.node));
	assert_true(span_is(s.spec.note, c.session.note));
	assert_int_equal(s.create, 2);
	assert_int_equal(s.modify, 2);
	assert_true(s.expires_ns == 13 * S);
	assert_int_equal(kv_sessions_index(r.kv), 2);
	/* A duplicate id is refused. */
	assert_int_equal(kv_run_command(&r, &c), KV_SESSION_EXISTS);
}

static void sessions_are_listed_in_the_order_of_their_ids(void **state)
{
	const unsigned char *after = NULL;
	struct kv_session s;
	char seen[4] = "";

	(void)state;
	assert_int_equal(kv_sessions_index(r.kv), 1);
	kv_run_session(&r, 'c', 0, 0);
	kv_run_session(&r, 'a', 0, 0);
	kv_run_session(&r, 'b', 0, 0);
	for (unsigned char id[ID_LEN]; kv_session_next(r.kv, after, &s); after = id) {
		memcpy(id, s.spec.id, ID_LEN);
		strncat(seen, (const char *)id, 1);
	}
	assert_string_equal(seen, "abc");
	/* The listing can continue after an id that no longer exists. */
	kv_run_destroy(&r, 'b');
	assert_true(kv_session_next(r.kv, (const unsigned char *)"bbbbbbbbbbbbbbbb", &s));
	assert_int_equal(s.spec.id[0], 'c');
}

static void destroying_a_session_releases_its_locks(void **state)
{
	struct kv_entry e;

	(void)state;
	kv_run_session(&r, 's', 0, 0);
	kv_run_session(&r, 't', 0, 0);
	kv_run_lock(&r, "a", "1", 's');
	kv_run_lock(&r, "b", "2", 's');
	kv_run_lock(&r, "c", "3", 't');
	assert_int_equal(kv_run_destroy(&r, 's'), KV_OK);
	assert_false(lives('s'));
	e = kv_run_get(&r, "a");
	assert_int_equal(e.session[0], 0);
	assert_int_equal(e.modify, r.index);
	assert_int_equal(e.lock, 1);
	assert_true(span_is(e.value, text_span("1")));
	assert_int_equal(kv_run_get(&r, "b").session[0], 0);
	assert_int_equal(kv_run_get(&r, "c").session[0], 't');
	assert_int_equal(kv_sessions_index(r.kv), r.index);
	/* Without a delay the key is free at once. */
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_OK);
}

static void destroying_an_unknown_session_succeeds(void **state)
{
	(void)state;
	assert_int_equal(kv_run_destroy(&r, 's'), KV_OK);
	assert_int_equal(kv_sessions_index(r.kv), 1);
}

static void delete_behavior_deletes_the_keys_of_the_session(void **state)
{
	struct kv_command c = {.type = KV_SESSION_CREATE,
	                       .session = {.behavior = KV_DELETE_KEYS, .lock_delay_ns = 5 * S}};

	(void)state;
	memset(c.session.id, 's', ID_LEN);
	kv_run_command(&r, &c);
	kv_run_session(&r, 't', 0, 0);
	kv_run_lock(&r, "a", "1", 's');
	kv_run_set(&r, "b", "");
	kv_run_destroy(&r, 's');
	assert_false(kv_run_has(&r, "a"));
	assert_true(kv_run_has(&r, "b"));
	assert_int_equal(kv_prefix_index(r.kv, text_span("a")), r.index);
	/* The lock-delay applies to the key even though its entry was deleted. */
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_DELAYED);
}

/* ---- Lock-delay. */

static void key_cannot_be_locked_during_the_lock_delay(void **state)
{
	(void)state;
	kv_run_tick(&r, 100 * S);
	kv_run_session(&r, 's', 0, 15 * S);
	kv_run_session(&r, 't', 0, 0);
	kv_run_lock(&r, "a", "", 's');
	kv_run_tick(&r, S);
	kv_run_destroy(&r, 's');
	assert_true(kv_next_expiry(r.kv) == 116 * S);
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_DELAYED);
	assert_int_equal(kv_run_lock(&r, "b", "", 't'), KV_OK);
	/* The lock-delay does not block a plain write. */
	assert_int_equal(kv_run_set(&r, "a", "x"), KV_OK);
	kv_run_tick(&r, 15 * S - 1);
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_DELAYED);
	r.clock_ns++;
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_OK);
	assert_true(kv_next_expiry(r.kv) == UINT64_MAX);
}

static void explicit_unlock_starts_no_lock_delay(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 0, 15 * S);
	kv_run_session(&r, 't', 0, 15 * S);
	kv_run_lock(&r, "a", "", 's');
	kv_run_unlock(&r, "a", "", 's');
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_OK);
	kv_run_destroy(&r, 's');
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_OK);
}

static void lock_delay_survives_deletion_of_the_key(void **state)
{
	struct kv_stat stat;

	(void)state;
	kv_run_session(&r, 's', 0, 15 * S);
	kv_run_session(&r, 't', 0, 15 * S);
	kv_run_lock(&r, "a", "", 's');
	kv_run_destroy(&r, 's');
	kv_run_delete(&r, "a");
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_DELAYED);
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.delays, 1);
}

/* ---- Time to live. */

static void a_session_expires_exactly_when_its_time_has_passed(void **state)
{
	(void)state;
	kv_run_tick(&r, 7 * S);
	kv_run_session(&r, 's', 10 * S, 0);
	assert_true(kv_next_expiry(r.kv) == 17 * S);
	kv_run_lock(&r, "a", "1", 's');
	kv_run_tick(&r, 10 * S - 1);
	assert_true(lives('s'));
	assert_int_equal(kv_run_get(&r, "a").session[0], 's');
	kv_run_tick(&r, 1);
	assert_false(lives('s'));
	assert_int_equal(kv_run_get(&r, "a").session[0], 0);
	assert_int_equal(kv_run_get(&r, "a").modify, r.index);
	assert_true(kv_next_expiry(r.kv) == UINT64_MAX);
}

static void sessions_do_not_expire_while_the_clock_is_unchanged(void **state)
{
	(void)state;
	kv_run_session(&r, 's', S, 0);
	for (int i = 0; i < 1000; i++)
		kv_run_set(&r, "a", i % 2 ? "x" : "y");
	assert_true(lives('s'));
}

static void session_without_ttl_never_expires(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 0, 0);
	assert_true(kv_next_expiry(r.kv) == UINT64_MAX);
	kv_run_tick(&r, UINT64_MAX / 2);
	assert_int_equal(kv_run_renew(&r, 's'), KV_OK);
	assert_true(lives('s'));
}

static void renewal_restarts_the_ttl_and_changes_no_index(void **state)
{
	struct kv_session s;

	(void)state;
	kv_run_session(&r, 's', 10 * S, 0);
	kv_run_tick(&r, 9 * S);
	assert_int_equal(kv_run_renew(&r, 's'), KV_OK);
	assert_true(is_there('s', &s));
	assert_int_equal(s.modify, 1);
	assert_true(s.expires_ns == 19 * S);
	assert_int_equal(kv_sessions_index(r.kv), 1);
	kv_run_tick(&r, 9 * S);
	assert_true(lives('s'));
	kv_run_tick(&r, S);
	assert_false(lives('s'));
	assert_int_equal(kv_run_renew(&r, 's'), KV_NO_SESSION);
}

/* Expiry is processed before the command of the same entry. */
static void expired_sessions_are_removed_before_a_command_is_applied(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 10 * S, 0);
	kv_run_session(&r, 't', 0, 0);
	kv_run_lock(&r, "a", "", 's');
	r.clock_ns = 10 * S;
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_OK);
	kv_run_session(&r, 's', 10 * S, 0);
	r.clock_ns = 20 * S;
	assert_int_equal(kv_run_renew(&r, 's'), KV_NO_SESSION);
	kv_run_session(&r, 's', 10 * S, 0);
	r.clock_ns = 30 * S;
	assert_int_equal(kv_run_lock(&r, "b", "", 's'), KV_INVALID_SESSION);
}

/* The clock advances regardless of the entry's content. */
static void log_entry_with_an_invalid_command_still_advances_the_session_clock(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 10 * S, 0);
	r.clock_ns = 10 * S;
	assert_int_equal(kv_run_bytes(&r, text_span("\1no command")), KV_BAD_COMMAND);
	assert_false(lives('s'));
}

static void lock_delay_starts_at_the_entry_that_ended_the_session(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 10 * S, 5 * S);
	kv_run_session(&r, 't', 0, 0);
	kv_run_lock(&r, "a", "", 's');
	/* No entry came for a long time. */
	r.clock_ns = 100 * S;
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_DELAYED);
	kv_run_tick(&r, 5 * S);
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_OK);
}

static void maximum_ttl_and_lock_delay_do_not_overflow(void **state)
{
	(void)state;
	kv_run_tick(&r, 5 * S);
	kv_run_session(&r, 's', UINT64_MAX, UINT64_MAX);
	kv_run_session(&r, 't', 0, 0);
	kv_run_lock(&r, "a", "", 's');
	kv_run_tick(&r, 5 * S);
	assert_true(lives('s'));
	kv_run_destroy(&r, 's');
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_DELAYED);
}

/* A single entry ends both sessions, and each session releases its own keys. */
static void one_tick_ends_all_expired_sessions_and_releases_their_locks(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 10 * S, 0);
	kv_run_session(&r, 't', 10 * S, 0);
	kv_run_session(&r, 'u', 11 * S, 0);
	kv_run_lock(&r, "a", "", 's');
	kv_run_lock(&r, "b", "", 't');
	kv_run_lock(&r, "c", "", 'u');
	kv_run_tick(&r, 10 * S);
	assert_false(lives('s') || lives('t'));
	assert_true(lives('u'));
	assert_int_equal(kv_run_get(&r, "b").session[0], 0);
	assert_int_equal(kv_run_get(&r, "c").session[0], 'u');
}

/*
 * A known pitfall: a deposed leader proposes to expire a session that has since been renewed. Here
 * expiry is not a command but follows from the clock, so a late tick ends nothing.
 */
static void late_expiry_tick_does_not_end_a_renewed_session(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 10 * S, 0);
	kv_run_tick(&r, 8 * S);
	kv_run_renew(&r, 's');
	/* This tick was proposed for the original expiry time. */
	kv_run_tick(&r, 2 * S);
	assert_true(lives('s'));
	kv_run_tick(&r, 0);
	assert_true(lives('s'));
}

int main(void)
{
#define TEST(f) KV_RUN_TEST(f, &r)
	const struct CMUnitTest tests[] = {
	    TEST(session_keeps_its_settings),
	    TEST(sessions_are_listed_in_the_order_of_their_ids),
	    TEST(destroying_a_session_releases_its_locks),
	    TEST(destroying_an_unknown_session_succeeds),
	    TEST(delete_behavior_deletes_the_keys_of_the_session),
	    TEST(key_cannot_be_locked_during_the_lock_delay),
	    TEST(explicit_unlock_starts_no_lock_delay),
	    TEST(lock_delay_survives_deletion_of_the_key),
	    TEST(a_session_expires_exactly_when_its_time_has_passed),
	    TEST(sessions_do_not_expire_while_the_clock_is_unchanged),
	    TEST(session_without_ttl_never_expires),
	    TEST(renewal_restarts_the_ttl_and_changes_no_index),
	    TEST(expired_sessions_are_removed_before_a_command_is_applied),
	    TEST(log_entry_with_an_invalid_command_still_advances_the_session_clock),
	    TEST(lock_delay_starts_at_the_entry_that_ended_the_session),
	    TEST(maximum_ttl_and_lock_delay_do_not_overflow),
	    TEST(one_tick_ends_all_expired_sessions_and_releases_their_locks),
	    TEST(late_expiry_tick_does_not_end_a_renewed_session),
	};

	return cmocka_run_group_tests_name("kv_session", tests, NULL, NULL);
}
