/* s3_store: acquires, renews and releases a lock in an S3 bucket. */
#include <stdio.h>

#include "base/backoff.h"
#include "base/json/json_out.h"
#include "dlock/s3/s3_lock_impl.h"
#include "net/client/remote.h"
#include "os/clock.h"
#include "os/wait.h"

#define LEAVE_TIMEOUT_MS 2000
/* Every renewal of a waiter competes with those of the holders, so it is not more frequent. */
#define WAITER_TTL_MS    30000
#define WAITER_BEAT_MS   10000
/* All waiters together store the silence of an overdue holder at most this often. */
#define SAVE_SILENCE_MS  2000

/* A waiter reads the lock every 1 to 5 seconds. */
static const struct backoff poll_pauses = {2 * CLOCK_NS_PER_SEC, 5 * CLOCK_NS_PER_SEC};

/* ---- Acquiring. */

/* Removes the expired entries from the record, and returns true if we may then hold the lock. */
static bool is_lock_available(struct s3_lock *c)
{
	const bool in_order = c->lock.options.in_order;

	c->next_expiry_ns = record_expire(&c->record, clock_mono_ns(), s3_lock_server_ms(c));
	c->lock.takeover_ns =
	    record_takeover_ns(&c->record, &c->own, in_order, s3_lock_server_ms(c));
	return record_admits(&c->record, &c->own, in_order);
}

/* The record names the endpoint that has passed the probe, so most calls need no probe. */
static int ensure_endpoint_checked(struct s3_lock *c, int64_t deadline_ns, struct err *e)
{
	if (c->is_checked)
		return 0;
	if (span_is(c->record.checked, buf_span(&c->endpoint)))
		c->has_bare_etag = c->record.has_bare_etag;
	else if (s3_lock_probe(c, deadline_ns, e) < 0)
		return -1;
	c->is_checked = true;
	return 0;
}

static bool add_holder(struct s3_lock *c, void *token)
{
	if (!is_lock_available(c))
		return false;
	c->record.checked = buf_span(&c->endpoint);
	c->record.has_bare_etag = c->has_bare_etag;
	c->may_have_entry = true;
	*(uint64_t *)token = record_grant(&c->record, &c->own, s3_lock_server_ms(c))->token;
	return true;
}

static int s3_lock_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	const int64_t timeout_ns = deadline_ns - clock_mono_ns();
	uint64_t token = 0;
	int n;

	/*
	 * Each step gets the whole time, because the first steps may also have to get credentials.
	 * The probe gets it for each of its four writes, or else clients of a throttling server
	 * would keep restarting their probes.
	 */
	if (s3_lock_read(c, deadline_ns, e) < 0 ||
	    ensure_endpoint_checked(c, clock_mono_ns() + 4 * timeout_ns, e) < 0)
		return -1;
	n = s3_lock_update(c, add_holder, &token, clock_mono_ns() + timeout_ns, e);
	if (n <= 0)
		return n;
	on_death_cancel(&c->on_death);
	c->may_have_entry = c->object.has_unsure_write = false;
	c->beat_due_ns = 0;
	l->token = token;
	l->since_ns = c->object.sent_ns;
	return 1;
}

/* ---- Changes by the holder. */

static bool is_still_holder(const struct s3_lock *c)
{
	const struct lock_record_entry *entry = record_find(&c->record, c->own.owner);

	return entry != NULL && entry->token == c->lock.token;
}

static bool renew_holder(struct s3_lock *c, void *arg)
{
	(void)arg;
	(void)record_expire(&c->record, clock_mono_ns(), s3_lock_server_ms(c));
	return is_still_holder(c) && record_beat(&c->record, &c->own, s3_lock_server_ms(c)) != NULL;
}

static int s3_lock_renew(struct lock *l, int64_t deadline_ns, struct err *e)
{
	return s3_lock_update((struct s3_lock *)l, renew_holder, NULL, deadline_ns, e);
}

static struct lock_record_entry *find_revoked_entry(const struct s3_lock *c)
{
	struct lock_record_entry revoked = c->own;

	revoked.owner[0] = RECORD_REVOKED;
	return record_find(&c->record, revoked.owner);
}

static bool remove_own_entry(struct s3_lock *c, void *is_revoked)
{
	struct lock_record_entry *entry = record_find(&c->record, c->own.owner);

	if (entry == NULL && is_revoked != NULL && (entry = find_revoked_entry(c)) != NULL)
		*(bool *)is_revoked = true;
	if (entry != NULL)
		record_remove(&c->record, entry);
	return entry != NULL;
}

/* If our entry is missing after a release without a reply, that release has removed it. */
static int s3_lock_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	bool is_revoked = false;
	int n;

	c->object.has_unsure_write &= c->is_releasing;
	n = s3_lock_update(c, remove_own_entry, &is_revoked, deadline_ns, e);
	c->is_releasing = n < 0;
	return n < 0 ? -1 : !is_revoked && (n > 0 || c->object.has_unsure_write);
}

struct text_change {
	struct span *member;
	struct buf json;
};

static bool replace_text_member(struct s3_lock *c, void *arg)
{
	struct text_change *change = arg;

	*change->member = buf_span(&change->json);
	return is_still_holder(c);
}

static int s3_lock_write_text(struct lock *l, enum lock_text kind, struct span text,
                              int64_t deadline_ns, struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	struct text_change change = {.member =
	                                 kind == LOCK_NOTE ? &c->record.note : &c->record.runs};
	int n;

	json_out_string(&change.json, text.p, text.len);
	n = buf_ok(&change.json, e) < 0
	        ? -1
	        : s3_lock_update(c, replace_text_member, &change, deadline_ns, e);
	buf_done(&change.json);
	return n;
}

/* ---- Waiting. */

static void leave_lock_object(struct s3_lock *c)
{
	struct err ignored;

	c->object.is_current = false;
	(void)s3_lock_update(c, remove_own_entry, NULL, wait_deadline_ms(LEAVE_TIMEOUT_MS),
	                     &ignored);
}

static void leave_lock_object_on_death(void *arg)
{
	struct s3_lock *c = arg;

	s3_after_fork(c->s3);
	leave_lock_object(c);
}

/* After a 429, a waiter skips this beat, and leaves the server's quota to the holders. */
static bool add_waiter(struct s3_lock *c, void *is_available)
{
	struct lock_record_entry waiter = c->own;

	waiter.ttl_ms = WAITER_TTL_MS;
	*(bool *)is_available = is_lock_available(c);
	c->may_have_entry = true;
	return !*(bool *)is_available && !c->object.is_throttled &&
	       record_beat(&c->record, &waiter, s3_lock_server_ms(c)) != NULL;
}

/*
 * Requests a write of "silent_ms" (record.h).  This waiter may be killed before the holder's TTL is
 * over, and the next waiter can then continue counting from the stored time.
 */
static bool save_holders_silence(struct s3_lock *c, void *arg)
{
	(void)arg;
	return c->record.unsaved_ms >= SAVE_SILENCE_MS && !c->object.is_throttled;
}

static int pause_before_poll(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	const int64_t pause_ns = backoff_delay_ns(&poll_pauses, ++c->polls, remote_random());

	return wait_ready(NULL, 0, lock_min_ns(deadline_ns, clock_mono_ns() + pause_ns), e);
}

/* The lock stays idle until the first waiter of a queue notices it, so that waiter polls often. */
static bool is_first_waiter(const struct s3_lock *c)
{
	size_t i = 0;

	while (i < c->record.count && c->record.entries[i].token > 0)
		i++;
	return i < c->record.count && strcmp(c->record.entries[i].owner, c->own.owner) == 0;
}

static int s3_lock_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	bool is_available = false;

	if (l->options.in_order && clock_mono_ns() >= c->beat_due_ns) {
		c->object.is_throttled = false;
		/* A new helper has the current credentials. */
		on_death_cancel(&c->on_death);
		if (on_death_start(&c->on_death, leave_lock_object_on_death, c, e) < 0 ||
		    s3_lock_update(c, add_waiter, &is_available, lock_reply_deadline(), e) < 0)
			return -1;
		if (is_available)
			return 0;
		c->beat_due_ns = wait_deadline_ms(WAITER_BEAT_MS);
	} else if (l->takeover_ns != 0 &&
	           s3_lock_update(c, save_holders_silence, NULL, lock_reply_deadline(), e) < 0) {
		return -1;
	}
	if (is_first_waiter(c))
		c->polls = 0;
	return pause_before_poll(l, lock_min_ns(deadline_ns, c->next_expiry_ns), e);
}

static int s3_lock_watch(struct lock *l, int64_t deadline_ns, struct err *e)
{
	((struct s3_lock *)l)->polls = 0;
	return pause_before_poll(l, deadline_ns, e);
}

/* ---- Opening and closing. */

static void s3_lock_close(struct lock *l)
{
	struct s3_lock *c = (struct s3_lock *)l;

	if (c->may_have_entry)
		leave_lock_object(c);
	on_death_cancel(&c->on_death);
	s3_close(c->s3);
	record_done(&c->record);
	buf_done(&c->object.text);
	buf_done(&c->endpoint);
}

static int s3_lock_open(struct lock *l, const struct url *url, struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	const struct lock_options *options = &l->options;
	char stem[LOCK_STEM_SIZE];

	c->own = (struct lock_record_entry){.seats = options->shared      ? RECORD_SHARED
	                                             : options->seats > 0 ? options->seats
	                                                                  : 1,
	                                    .ttl_ms = (uint64_t)(l->ttl_ns / CLOCK_NS_PER_MS),
	                                    .holder = options->holder};
	snprintf(c->own.owner, sizeof(c->own.owner), "%s", options->owner);
	lock_name_stem(stem, options->name);
	snprintf(c->object.name, sizeof(c->object.name), "%s" S3_LOCK_SUFFIX, stem);
	c->s3 = s3_open(url, e);
	if (c->s3 == NULL)
		return s3_lock_fail(e);
	json_out_string(&c->endpoint, s3_endpoint(c->s3), strlen(s3_endpoint(c->s3)));
	return buf_ok(&c->endpoint, e);
}

const struct lock_store s3_lock_store = {
    .schemes = 1u << URL_S3,
    .default_ttl_ns = 60 * CLOCK_NS_PER_SEC,
    .size = sizeof(struct s3_lock),
    .init = s3_lock_open,
    .close = s3_lock_close,
    .try_acquire = s3_lock_try_acquire,
    .renew = s3_lock_renew,
    .release = s3_lock_release,
    .wait = s3_lock_wait,
    .processes = s3_lock_processes,
    .read_text = s3_lock_read_text,
    .write_text = s3_lock_write_text,
    .list = s3_lock_list,
    .watch = s3_lock_watch,
    .force_release = s3_lock_force_release,
    .forced_releases = s3_lock_forced_releases,
    .check_health = s3_lock_check_health,
};
