/*
 * s3_admin: lists and forcibly releases the locks in a bucket, and reads their notes.
 *
 * A dead holder stays in the record until another client wants the lock, so the lists leave out
 * or mark the entries that are overdue.
 */
#include <stdio.h>

#include "base/json/json.h"
#include "dlock/lease.h"
#include "dlock/once.h"
#include "dlock/s3/s3_lock_impl.h"
#include "os/clock.h"

#define FORCED_NAME ".dlock-forced"

static int put_record_holders(const struct s3_lock *c, struct buf *ret, struct err *e)
{
	int count = 0;

	for (size_t i = c->record.count; i-- > 0;) {
		const struct lock_record_entry *entry = &c->record.entries[i];
		const int64_t left_ms = record_left_ms(entry, s3_lock_server_ms(c));

		if (entry->token == 0 || (left_ms < 0 && !c->lock.options.lists_overdue) ||
		    strcmp(entry->owner, c->own.owner) == 0)
			continue;
		lock_format_holder(ret, entry->token, lock_min_ns(left_ms, (int64_t)entry->ttl_ms),
		                   entry->holder);
		if (left_ms < 0 && !ret->failed) {
			ret->len -= strlen("}\n");
			buf_add_str(ret, ",\"overdue\":true}\n");
		}
		count++;
	}
	return buf_ok(ret, e) < 0 ? -1 : count;
}

int s3_lock_processes(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
                      struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	int count = 0;

	if (s3_lock_read(c, deadline_ns, e) < 0)
		return -1;
	if (role == LOCK_HOLDERS)
		return put_record_holders(c, ret, e);
	for (size_t i = 0; i < c->record.count; i++) {
		const struct lock_record_entry *entry = &c->record.entries[i];

		if (entry->token > 0 || record_left_ms(entry, s3_lock_server_ms(c)) < 0)
			continue;
		lock_format_holder(ret, 0, -1, entry->holder);
		count++;
	}
	return buf_ok(ret, e) < 0 ? -1 : count;
}

static int put_record_text(struct buf *to, struct span json, struct err *e)
{
	return json.len > 0 ? json_unescape(to, json.p + 1, json.len - 2, e) : 0;
}

/* ---- All locks. */

static int put_record_runs(const struct s3_lock *c, struct buf *ret, struct err *e)
{
	return put_record_text(ret, c->record.runs, e);
}

struct lock_visit {
	struct s3_lock *c;
	int (*put)(const struct s3_lock *c, struct buf *ret, struct err *e);
	struct buf *ret;
	int64_t max_age_ns; /* Older objects are skipped. */
	int64_t timeout_ns;
	int total; /* The sum of the results of put(). */
	bool has_failed;
};

static int visit_lock_object(void *arg, const struct s3_object *o, struct err *e)
{
	struct lock_visit *v = arg;
	int n;

	if (o->age_ns > v->max_age_ns)
		return 0;
	snprintf(v->c->object.name, sizeof(v->c->object.name), "%s", o->name);
	n = s3_lock_read(v->c, clock_mono_ns() + v->timeout_ns, e) < 0 ? -1
	                                                               : v->put(v->c, v->ret, e);
	if (v->c->lock.options.on_lock_read != NULL)
		v->c->lock.options.on_lock_read();
	v->total += n;
	v->has_failed = n < 0;
	return n;
}

/* Each lock costs a request, so each gets the time that the caller has allowed. */
static int visit_all_locks(struct lock_visit v, int64_t deadline_ns, struct err *e)
{
	v.timeout_ns = deadline_ns - clock_mono_ns();
	if (s3_list(v.c->s3, S3_LOCK_SUFFIX, visit_lock_object, &v, v.timeout_ns, e) == 0)
		return v.total;
	return v.has_failed ? -1 : s3_lock_fail(e);
}

int s3_lock_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	return visit_all_locks((struct lock_visit){.c = (struct s3_lock *)l,
	                                           .put = put_record_holders,
	                                           .ret = ret,
	                                           .max_age_ns = LEASE_TTL_MAX_NS},
	                       deadline_ns, e);
}

int s3_lock_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                      struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;

	if (l->options.name[0] == '\0')
		return visit_all_locks(
		    (struct lock_visit){
			.c = c, .put = put_record_runs, .ret = ret, .max_age_ns = INT64_MAX},
		    deadline_ns, e);
	if (s3_lock_read(c, deadline_ns, e) < 0)
		return -1;
	return put_record_text(ret, kind == LOCK_NOTE ? c->record.note : c->record.runs, e);
}

/* ---- Forced releases. */

struct forced_log {
	struct s3_copy object;
	struct span record;
};

/* The record is already there if the reply to an earlier write was lost. */
static int append_forced_record(void *arg, struct buf *ret, struct err *e)
{
	const struct forced_log *log = arg;
	struct span kept = buf_span(&log->object.text);

	(void)e;
	if (kept.len > 0 && memmem(kept.p, kept.len, log->record.p, log->record.len) != NULL)
		return 0;
	for (int count = (int)count_complete_lines(kept); count >= LOCK_RECORDS_MAX; count--)
		(void)span_cut(&kept, '\n');
	buf_add(ret, kept.p, kept.len);
	buf_add(ret, log->record.p, log->record.len);
	buf_add_char(ret, '\n');
	return 1;
}

/* A holder that got the lock while we retried is not the one that the user meant. */
static bool revoke_holders_up_to(struct s3_lock *c, void *last_token)
{
	for (size_t i = 0; i < c->record.count; i++)
		if (c->record.entries[i].token > 0 &&
		    c->record.entries[i].token <= *(const uint64_t *)last_token)
			c->record.entries[i].owner[0] = RECORD_REVOKED;
	return true;
}

int s3_lock_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	struct s3_lock *c = (struct s3_lock *)l;
	struct forced_log log = {.object.name = FORCED_NAME, .record = record};
	uint64_t last_token;
	int n;

	if (s3_lock_read(c, deadline_ns, e) < 0)
		return -1;
	if (c->record.count == 0 || c->record.entries[0].token == 0)
		return 0;
	last_token = c->record.token;
	n = s3_copy_update(c, &log.object, append_forced_record, &log, deadline_ns, e);
	buf_done(&log.object.text);
	return n < 0 || s3_lock_update(c, revoke_holders_up_to, &last_token, deadline_ns, e) < 0
	           ? -1
	           : 1;
}

int s3_lock_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct s3_copy log = {.name = FORCED_NAME};
	int n = s3_copy_read(((struct s3_lock *)l)->s3, &log, deadline_ns, e);

	if (n == 0) {
		buf_add(ret, log.text.data, log.text.len);
		n = buf_ok(ret, e) < 0 ? -1 : (int)count_complete_lines(buf_span(&log.text));
	}
	buf_done(&log.text);
	return n;
}
