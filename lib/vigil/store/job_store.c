#include "vigil/store/job_store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/id.h"
#include "base/text.h"
#include "evlog/read/read.h"
#include "evlog/read/retain.h"
#include "evlog/shrink/shrink.h"
#include "evlog/store/low_memory.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/file.h"
#include "os/lock/dir_lock.h"
#include "os/rand.h"
#include "vigil/store/job_store_impl.h"

#define SEGMENT_SIZE (8u << 20) /* Old events are removed a whole segment at a time. */
#define BEGIN        ".begin"   /* Appended to the id of a run to form the id of its begin event. */

/* ---- Records as events */

struct span job_store_run_id(struct span id)
{
	const size_t len = sizeof(BEGIN) - 1;

	if (id.len > len && span_has_suffix(id, span_str(BEGIN)))
		id.len -= len;
	return id;
}

static bool record_from_event(struct span type, struct span id, struct span data,
                              struct run_record *ret)
{
	struct err ignored;

	if (record_read_event(type, data, ret, &ignored) < 0)
		return false;
	ret->id = job_store_run_id(id);
	return true;
}

/*
 * Parses a frame as a record.  Returns 1 on success, or 0 if the frame does not hold a vigil
 * record.
 */
static int record_from_frame(const struct frame *f, struct run_record *ret)
{
	return f->kind == FRAME_EVENT && f->flag == FRAME_PLAIN && f->stream.p[0] != '$' &&
	       record_from_event(f->type, f->id, f->data, ret);
}

int job_store_each_after(struct job_store *s, uint64_t sequence, job_record_fn *fn, void *arg,
                         struct err *e)
{
	const uint64_t last = evlog_durable(s->events);
	struct scan *scan = scan_new(s->events, sequence + 1, e);
	int result = scan == NULL ? -1 : 0;
	struct run_record r;
	struct damage d;
	struct frame f;
	int found = 0;

	while (result == 0 && (found = scan_next(scan, last, &f, &d, e)) > 0)
		if (found == SCAN_EVENT && record_from_frame(&f, &r) == 1)
			result = fn(&r, arg, e);
	scan_free(scan);
	return found < 0 ? -1 : result;
}

/* An event that the table rejects, for example because of a limit, only stays in the store. */
static int apply_stored_record(const struct run_record *r, void *store, struct err *e)
{
	struct job_store *s = store;

	if (unstored_runs_remove(s, r) || jobs_apply_record(s->jobs, r, e) == 0)
		return 0;
	return e->code == ENOMEM ? -1 : 0;
}

/* Applies the events that are new since the last call to the table. */
static int apply_new_events(struct job_store *s, struct err *e)
{
	const uint64_t last = evlog_durable(s->events);

	if (s->applied_sequence != last &&
	    job_store_each_after(s, s->applied_sequence, apply_stored_record, s, e) < 0)
		return -1;
	s->applied_sequence = last;
	return 0;
}

/* ---- Opening */

static int add_job_retention_rule(struct job_store *s, int64_t now_ns, struct err *e)
{
	const struct retain_rule rule = {
	    .selector = {"*", 1}, .max_age = span_str(JOB_STORE_AGE), .max_count = JOB_STORE_RUNS};
	struct event ev = {.stream = span_str(RETAIN_STREAM),
	                   .type = span_str(RETAIN_TYPE),
	                   .id = span_str("vigil"),
	                   .id_given = true,
	                   .id_decides = true,
	                   .attrs = {"-", 1}};
	struct commit_result r;

	buf_clear(&s->text);
	retain_rule_put_json(&s->text, &rule);
	ev.data = buf_span(&s->text);
	if (buf_ok(&s->text, e) < 0 || commit_add(s->commit, s->events, &ev, e) < 0 ||
	    evlog_commit(s->events, s->commit, COMMIT_EACH, now_ns, &r, e) < 0)
		return -1;
	commit_clear(s->commit);
	return evlog_sync(s->events, r.sequence, e);
}

struct evlog *job_store_open_log(const char *path, int64_t now_ns, struct err *e)
{
	const struct evlog_config cfg = {.lock_timeout_ms = -1, .now_ns = now_ns};
	struct buf note = {0};
	struct evlog *events = evlog_open(path, &cfg, &note, e);

	buf_done(&note);
	if (events != NULL)
		evlog_use_low_memory(events);
	return events;
}

struct evlog *job_store_create_log(const char *path, uint64_t segment_size, int64_t now_ns,
                                   struct err *e)
{
	struct evlog_init init = {.segment_size = segment_size, .now_ns = now_ns};

	if (rand_bytes(init.uuid, sizeof(init.uuid), e) < 0 || evlog_create(path, &init, e) < 0)
		return NULL;
	return job_store_open_log(path, now_ns, e);
}

/*
 * If root opens another user's store, creates the events directory for that user and checks that it
 * is not a symbolic link.  The event store is later opened by path, which would follow a link or
 * create a directory owned by root.
 */
static int prepare_other_users_events(const struct job_store *s, bool writes, struct err *e)
{
	struct stat st;
	int events;

	if (!owner_is_other(s->dir, &st))
		return 0;
	if (writes && io_store.mkdirat(s->dir, JOB_STORE_EVENTS, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make the directory '%s'", JOB_STORE_EVENTS);
	events = untrusted_open_dir(&io_os, s->dir, JOB_STORE_EVENTS, e);
	file_close(&io_os, events);
	return events < 0 && e->code != ENOENT ? -1 : 0;
}

int job_store_open(struct job_store *s, const char *dir, bool writes, int64_t now_ns, struct err *e)
{
	char path[PATH_MAX];

	*s = (struct job_store){.dir = -1, .lock = -1};
	s->dir = file_open_dir(&io_os, AT_FDCWD, dir, e);
	/* Users may search root's store but not list it, so they can open it only with O_PATH. */
	if (s->dir < 0 && e->code == EACCES && !writes)
		s->dir = file_open(&io_os, AT_FDCWD, dir, O_PATH | O_DIRECTORY, 0, e);
	if (s->dir < 0)
		return -1;
	if (snprintf(path, sizeof(path), "%s/%s", dir, JOB_STORE_EVENTS) >= (int)sizeof(path))
		return err_set(e, ENAMETOOLONG, "the path of the store is too long");
	if (writes && (s->lock = dir_lock(s->dir, dir, "vigil", e)) < 0)
		return -1;
	if (prepare_other_users_events(s, writes, e) < 0)
		return -1;
	s->commit = commit_new();
	if (s->commit == NULL)
		return err_set(e, ENOMEM, "out of memory");
	s->events = job_store_open_log(path, now_ns, e);
	if (s->events == NULL && writes && e->code == EVLOG_NO_STORE)
		s->events = job_store_create_log(path, SEGMENT_SIZE, now_ns, e);
	if (s->events == NULL)
		return -1;
	/*
	 * Add the retention rule to any empty store, because the process that created the store may
	 * have been killed before this step.
	 */
	if (writes && evlog_durable(s->events) == 0 && add_job_retention_rule(s, now_ns, e) < 0)
		return -1;
	s->jobs = job_store_load(s);
	buf_done(&s->text); /* It holds the whole file of the table. */
	if (s->jobs == NULL) {
		s->jobs = jobs_new();
		s->applied_sequence = 0;
	}
	return s->jobs == NULL ? err_set(e, ENOMEM, "out of memory") : apply_new_events(s, e);
}

void job_store_close(struct job_store *s)
{
	if (s->events != NULL)
		evlog_close(s->events);
	jobs_free(s->jobs);
	commit_free(s->commit);
	buf_done(&s->text);
	buf_done(&s->positions);
	buf_done(&s->unstored);
	file_close(&io_os, s->lock);
	file_close(&io_os, s->dir);
	*s = (struct job_store){.dir = -1, .lock = -1};
}

/* ---- Writing. */

/*
 * Appends the event id of a record.  The id of a RECORD_NOTIFIED includes the time of the
 * notification, because an incident can recur with the same start time, and a resolution can be
 * sent again after a kill.  With the same id, the second event would be dropped as a duplicate and
 * never reach the table.
 */
static void put_record_event_id(struct buf *b, const struct run_record *r)
{
	if (r->kind != RECORD_NOTIFIED) {
		buf_add(b, r->id.p, r->id.len);
		if (r->kind == RECORD_BEGAN)
			buf_add_str(b, BEGIN);
		return;
	}
	buf_printf(b, "%s-%jd-%jd%s", incident_kind_name(r->incident),
	           (intmax_t)(r->since_ns / 1000), (intmax_t)(r->at_ns / 1000),
	           r->is_resolved ? "-over" : "");
	/* The id of a problem can be longer than an event id may be, so use its hash. */
	if (r->job.len > 0 && r->note.len > 0) {
		static const unsigned char key[HASH_SIP_KEY_LEN];

		buf_printf(b, "-%016jx", (uintmax_t)hash_sip(key, r->note.p, r->note.len));
		return;
	}
	for (size_t i = 0; i < r->note.len; i++)
		buf_add_char(b, r->note.p[i] == ' ' ? '-' : r->note.p[i]);
}

int job_store_add(struct job_store *s, const struct run_record *r, struct err *e)
{
	struct event ev = {.type = span_str(record_types[r->kind]),
	                   .id_given = true,
	                   .id_decides = true,
	                   .attrs = {"-", 1}};
	char new_id[ID_UUID_LEN] = "";
	struct run_record named = *r;
	size_t id_at, data_at;

	if (r->id.p == NULL && r->kind != RECORD_NOTIFIED) {
		if (rand_uuid7(new_id, r->at_ns, e) < 0)
			return -1;
		named.id = (struct span){new_id, sizeof(new_id)};
	}
	/*
	 * The id comes from a host and must be validated, because a space in it would corrupt the
	 * log.
	 */
	if (r->kind != RECORD_NOTIFIED && record_check_name("run", named.id, RECORD_ID_MAX, e) < 0)
		return -1;
	buf_clear(&s->text);
	record_put_stream(&s->text, r);
	id_at = s->text.len;
	put_record_event_id(&s->text, &named);
	data_at = s->text.len;
	record_put_event(&s->text, r);
	if (buf_ok(&s->text, e) < 0)
		return -1;
	ev.stream = (struct span){s->text.data, id_at};
	ev.id = (struct span){s->text.data + id_at, data_at - id_at};
	ev.data = (struct span){s->text.data + data_at, s->text.len - data_at};
	if (commit_add(s->commit, s->events, &ev, e) < 0) {
		if (e->code == EVLOG_BAD_EVENT)
			e->code = EINVAL;
		return -1;
	}
	s->bytes += s->text.len;
	return 0;
}

/*
 * Turns the error EVLOG_DELETED into "not found".  A permanently deleted stream has no records and
 * accepts no new records.
 */
static int treat_deleted_as_missing(int found, const struct err *e)
{
	return found < 0 && e->code == EVLOG_DELETED ? 0 : found;
}

static int find_record_frame(struct job_store *s, const struct run_record *r, struct frame *ret,
                             struct err *e)
{
	size_t id_at;

	buf_clear(&s->text);
	record_put_stream(&s->text, r);
	id_at = s->text.len;
	put_record_event_id(&s->text, r);
	if (buf_ok(&s->text, e) < 0)
		return -1;
	return treat_deleted_as_missing(
	    evlog_find_by_id(s->events, (struct span){s->text.data, id_at},
	                     (struct span){s->text.data + id_at, s->text.len - id_at},
	                     evlog_durable(s->events), ret, e),
	    e);
}

int job_store_has(struct job_store *s, const struct run_record *r, struct err *e)
{
	struct frame f;

	return s->events != NULL ? find_record_frame(s, r, &f, e) : 0;
}

int job_store_has_applied(struct job_store *s, const struct run_record *r, struct err *e)
{
	return unstored_runs_has(s, r) ? 1 : job_store_has(s, r, e);
}

bool job_store_batch_is_full(const struct job_store *s)
{
	return commit_count(s->commit) >= COMMIT_EVENTS_MAX / 2 || s->bytes >= COMMIT_BYTES_MAX;
}

static bool is_event_stored(struct job_store *s, const struct event *ev)
{
	uint64_t last = evlog_durable(s->events);
	struct err ignored;
	struct frame f;

	return evlog_find_by_id(s->events, ev->stream, ev->id, last, &f, &ignored) == 1;
}

/*
 * Applies those records of the commit that were not stored to the table only.  These are the
 * records of permanently deleted streams or, if `all` is set because the disk is full, all new
 * records.
 */
static int apply_unstored_records(struct job_store *s, bool all, struct err *e)
{
	for (size_t i = 0; i < commit_count(s->commit); i++) {
		struct run_record record;
		struct event ev;

		if ((!commit_get_event(s->commit, i, &ev) && !all) ||
		    !record_from_event(ev.type, ev.id, ev.data, &record) ||
		    (all && (is_event_stored(s, &ev) || !unstored_runs_add(s, &record))))
			continue;
		if (jobs_apply_record(s->jobs, &record, e) < 0 && e->code == ENOMEM)
			return -1;
	}
	return 0;
}

int job_store_commit(struct job_store *s, int64_t now_ns, struct err *e)
{
	struct commit_result r;
	struct err ignored;
	int result = evlog_commit(s->events, s->commit, COMMIT_REST, now_ns, &r, e);

	/*
	 * Sync even if all events were duplicates, because their writer may have died before its
	 * own sync.
	 */
	if (result == 0)
		result = evlog_sync(s->events, evlog_written(s->events), e);
	if (result == 0)
		result = apply_new_events(s, e);
	if (result == 0)
		result = apply_unstored_records(s, false, e);
	else if (file_is_full(e))
		(void)apply_unstored_records(s, true, &ignored);
	if (commit_count(s->commit) > 0)
		s->is_disk_full = result < 0 && file_is_full(e);
	commit_clear(s->commit);
	s->bytes = 0;
	/*
	 * Each full segment adds index files.  If they cannot be merged, lookups are only slower.
	 */
	if (result == 0)
		(void)evlog_maintain_index(s->events, &ignored);
	return result;
}

/* ---- Reading. */

/* Finds the newest event of the job that the record names. */
static int find_stream_head(struct job_store *s, const struct run_record *r, struct frame *ret,
                            struct err *e)
{
	buf_clear(&s->text);
	record_put_stream(&s->text, r);
	if (buf_ok(&s->text, e) < 0)
		return -1;
	return evlog_stream_head(s->events, buf_span(&s->text), evlog_durable(s->events), ret, e);
}

int64_t job_store_forgotten_ns(struct job_store *s, const struct run_record *r)
{
	struct run_record head;
	struct err ignored;
	struct frame f;

	if (find_stream_head(s, r, &f, &ignored) != 1 || record_from_frame(&f, &head) != 1)
		return 0;
	return head.kind == RECORD_FORGET ? head.at_ns : 0;
}

/* The position in the stream of one of a job's hosts. */
struct stream_position {
	uint64_t sequence; /* The next event to visit, or 0 at the start of the stream. */
	int64_t at_ns;
};

/*
 * Moves to the first record from `sequence` backwards that belongs to the job's history.  The skips
 * of a shared job's members do not belong to it.
 */
static int seek_record(struct job_store *s, const struct job_entry *job, uint64_t sequence,
                       struct stream_position *ret, struct err *e)
{
	struct run_record r;
	struct frame f;
	int found = 0;

	*ret = (struct stream_position){.sequence = sequence};
	/* With a single stream, there is no order to determine. */
	if (!job_is_shared(job))
		return 0;
	for (; ret->sequence != 0 && (found = evlog_get(s->events, ret->sequence, &f, e)) == 1;
	     ret->sequence = f.prev)
		if (record_from_frame(&f, &r) == 1 && r.end != RUN_SKIPPED) {
			ret->at_ns = r.at_ns;
			return 0;
		}
	ret->sequence = 0;
	return found < 0 ? -1 : 0;
}

static int seek_stream_heads(struct job_store *s, const struct job_entry *job, struct err *e)
{
	struct run_record r = job_make_record(job, RECORD_ENDED, 0);
	const struct host_entry *host;

	buf_clear(&s->positions);
	for (size_t i = 0; (host = job_host_at(job, i)) != NULL; i++) {
		struct stream_position head;
		struct frame f;
		int found;

		r.host = span_str(host->name);
		found = treat_deleted_as_missing(find_stream_head(s, &r, &f, e), e);
		if (found < 0 || seek_record(s, job, found == 1 ? f.seq : 0, &head, e) < 0)
			return -1;
		buf_add(&s->positions, &head, sizeof(head));
	}
	return buf_ok(&s->positions, e);
}

static struct stream_position *find_newest_position(const struct job_store *s)
{
	struct stream_position *at = (void *)s->positions.data, *newest = NULL;

	for (size_t i = 0; i < s->positions.len / sizeof(*at); i++)
		if (at[i].sequence != 0 && (newest == NULL || at[i].at_ns > newest->at_ns))
			newest = &at[i];
	return newest;
}

/* A position advances only in the next call, because seeking overwrites the returned record. */
static int next_record_of_job(struct job_records *it, struct run_record *ret, struct err *e)
{
	struct job_store *s = it->store;
	struct frame f;
	int found;

	do {
		if ((it->position == NULL
		         ? seek_stream_heads(s, it->job, e)
		         : seek_record(s, it->job, it->sequence, it->position, e)) < 0)
			return -1;
		it->position = find_newest_position(s);
		if (it->position == NULL)
			return 0;
		found = evlog_get(s->events, it->position->sequence, &f, e);
		it->sequence = found == 1 ? f.prev : 0;
	} while (found == 0 || (found == 1 && record_from_frame(&f, ret) == 0));
	return found;
}

int job_records_next(struct job_records *it, struct run_record *ret, struct err *e)
{
	if (it->count_max != 0 && it->count++ >= it->count_max)
		return 0;
	if (it->job != NULL)
		return next_record_of_job(it, ret, e);
	if (it->sequence == 0)
		it->sequence = evlog_durable(it->store->events) + 1;
	while (it->sequence > 1) {
		struct frame f;
		const int found = evlog_get(it->store->events, --it->sequence, &f, e);

		if (found < 0 || (found == 1 && record_from_frame(&f, ret) == 1))
			return found;
	}
	return 0;
}

int job_store_get_run(struct job_store *s, const struct job_entry *job, const char *id,
                      struct run_record *ret, struct err *e)
{
	struct run_record r = job_make_record(job, RECORD_ENDED, 0);
	const struct host_entry *host;
	struct frame f;
	int found = 0;

	r.id = span_str(id);
	for (size_t i = 0; found == 0 && *id != '\0' && (host = job_host_at(job, i)) != NULL; i++) {
		r.host = span_str(host->name);
		found = find_record_frame(s, &r, &f, e);
	}
	return found <= 0 ? found : record_from_frame(&f, ret);
}

int job_store_get_last_failure(struct job_store *s, const struct job_entry *job,
                               struct run_record *ret, struct err *e)
{
	struct job_records it = {.store = s, .job = job, .count_max = JOB_STORE_RUNS};
	int found;

	while ((found = job_records_next(&it, ret, e)) > 0)
		if (ret->kind == RECORD_ENDED && run_end_is_failure(ret->end))
			break;
	return found;
}

/* ---- Receipts, which show a host whether its server still has its records. */

#define HEX_LEN 16

/*
 * Hashes the id and the time of an event.  A restored store reuses sequence numbers for other
 * events, but those events have different times.
 */
static bool hash_receipt_event(struct job_store *s, uint64_t sequence, uint64_t *ret)
{
	struct err ignored;
	struct frame f;

	if (sequence == 0 || sequence > evlog_durable(s->events) ||
	    evlog_get(s->events, sequence, &f, &ignored) != 1)
		return false;
	*ret = hash_sip(evlog_uuid(s->events), f.id.p, f.id.len) ^ f.time_ns;
	return true;
}

void job_store_put_receipt(struct job_store *s, struct buf *b)
{
	const uint64_t sequence = evlog_durable(s->events);
	uint64_t hash;

	if (hash_receipt_event(s, sequence, &hash))
		buf_printf(b, "%016jx%016jx", (uintmax_t)sequence, (uintmax_t)hash);
}

bool job_store_knows_receipt(struct job_store *s, struct span receipt)
{
	uint64_t sequence, given, hash;

	return receipt.len == (size_t)2 * HEX_LEN &&
	       text_get_hex(receipt.p, HEX_LEN, &sequence) == 0 &&
	       text_get_hex(receipt.p + HEX_LEN, HEX_LEN, &given) == 0 &&
	       hash_receipt_event(s, sequence, &hash) && hash == given;
}

/* ---- The daily removal of old records. */

#define COMPACT_INTERVAL_NS (INT64_C(86400) * 1000000000)
/*
 * A job that has not run for this long gets a new state record.  This is well below JOB_STORE_AGE.
 */
#define IDLE_NS             (30 * COMPACT_INTERVAL_NS)

bool job_store_compaction_is_due(struct job_store *s, int64_t now_ns)
{
	bool is_new = s->compacted_ns == 0;

	if (now_ns - s->compacted_ns <= COMPACT_INTERVAL_NS && now_ns >= s->compacted_ns)
		return false;
	s->compacted_ns = now_ns;
	if (!s->is_disk_full)
		buf_clear(&s->unstored); /* By now the hosts would have resent any unstored runs. */
	return !is_new;
}

static int add_job_state_record(struct job_store *s, const struct job_entry *job, int64_t now_ns,
                                struct err *e)
{
	char id[RECORD_ID_MAX];
	struct buf state = {0};
	struct run_record r = job_make_record(job, RECORD_STATE, now_ns);
	int result;

	snprintf(id, sizeof(id), JOB_STORE_KEPT_ID "%jd", (intmax_t)now_ns);
	r.id = span_str(id);
	r.since_ns = job->begin_ns;
	job_put_state(&state, job);
	r.state = buf_span(&state);
	result = buf_ok(&state, e) < 0 ? -1 : job_store_add(s, &r, e);
	buf_done(&state);
	return result == 0 && job_store_batch_is_full(s) ? job_store_commit(s, now_ns, e) : result;
}

/*
 * Stores a RECORD_STATE for each job that is idle or muted.  Retention would remove the last run of
 * a yearly job, and the mute record of a frequent job.  The table is not synced, so without a newer
 * record a power failure could end the monitoring or the mute.
 */
static int renew_expiring_jobs(struct job_store *s, int64_t now_ns, struct err *e)
{
	for (size_t i = 0; i < jobs_count(s->jobs); i++) {
		const struct job_entry *job = jobs_at(s->jobs, i);
		const bool is_idle = job->begin_ns != 0 && now_ns - job->begin_ns > IDLE_NS;

		if ((is_idle || job->mute.until_ns > now_ns) &&
		    add_job_state_record(s, job, now_ns, e) < 0)
			return -1;
	}
	return commit_count(s->commit) > 0 ? job_store_commit(s, now_ns, e) : 0;
}

int job_store_maintain(struct job_store *s, int64_t now_ns, struct err *e)
{
	const struct compact_hooks none = {0};
	struct compact_total total;

	/* Ignore a full disk, so that the compaction still runs and frees space. */
	if (job_store_compaction_is_due(s, now_ns) &&
	    ((renew_expiring_jobs(s, now_ns, e) < 0 && !file_is_full(e)) ||
	     (evlog_compact(s->events, false, false, &none, &total, e) < 0 && !file_is_full(e))))
		return -1;
	return job_store_save(s, e);
}
