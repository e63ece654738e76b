#include "store/catalog.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "base/stall.h"
#include "sagarun/journal/journal_damage.h"
#include "sagarun/journal/journal_impl.h"
#include "store/cache.h"
#include "store/failures.h"
#include "tool/out.h"

#define SUMMARY_FILE      "summary"
#define SAVE_EVENTS_MIN   128u /* Fewer new events do not justify saving the summary. */
#define BATCH_EVENTS      1024u
/*
 * A saga that is removed after it was counted has to be read by its id.  On a server, that takes
 * about as long as a rebuild needs for 64 sagas, or for 256 events of sagas that no longer exist.
 * The number of such events is unknown after a compaction, so their share has a limit.
 */
#define SAGAS_PER_LOOKUP  64
#define EVENTS_PER_LOOKUP 256
#define EXTRA_LOOKUPS_MAX 4096

/* ---- Entries. */

static void *check_memory(void *p)
{
	if (p == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	return p;
}

static int compare_entry_names(const void *a, const void *b)
{
	const struct catalog_entry *x = a, *y = b;

	if (x->facts.kind != y->facts.kind)
		return x->facts.kind - y->facts.kind;
	return span_compare(x->name, y->name);
}

static uint64_t last_entry_seq(const struct catalog_entry *x)
{
	return x->facts.count > 0 ? x->seqs[x->facts.count - 1] : 0;
}

static int compare_entry_seqs(const void *a, const void *b)
{
	const uint64_t x = last_entry_seq(*(struct catalog_entry *const *)a);
	const uint64_t y = last_entry_seq(*(struct catalog_entry *const *)b);

	return (x > y) - (x < y);
}

static struct catalog_entry *find_or_add_entry(struct saga_catalog *c, enum catalog_kind kind,
                                               struct span name)
{
	struct catalog_entry key = {.name = name, .facts.kind = (uint8_t)kind};
	struct catalog_entry **node = check_memory(tsearch(&key, &c->tree, compare_entry_names));
	struct err e;

	if (*node != &key)
		return *node;
	key.name.p = check_memory(arena_copy(&c->memory, name.p, name.len, &e));
	*node =
	    memcpy(check_memory(arena_alloc(&c->memory, 1, sizeof(key), &e)), &key, sizeof(key));
	if (c->count == c->capacity) {
		c->capacity = c->capacity * 2 + 64;
		c->entries = tool_grow_array(c->entries, c->count, c->capacity,
		                             sizeof(struct catalog_entry *));
	}
	return c->entries[c->count++] = *node;
}

/* The array is full whenever its length is a power of two, so an entry needs no capacity. */
static void add_entry_seq(struct saga_catalog *c, struct catalog_entry *x, uint64_t seq)
{
	const size_t count = x->facts.count;
	struct err e;

	if ((count & (count - 1)) == 0) {
		uint64_t *v = check_memory(arena_alloc(&c->memory, 2 * count + 1, sizeof(*v), &e));

		x->seqs = count > 0 ? memcpy(v, x->seqs, count * sizeof(*v)) : v;
	}
	x->seqs[x->facts.count++] = seq;
}

struct catalog_entry *catalog_get(const struct saga_catalog *c, size_t i, enum catalog_kind kind)
{
	struct catalog_entry *x = c->entries[i];

	return x->facts.kind == kind && x->facts.count > 0 ? x : NULL;
}

bool catalog_has_seen(const struct saga_catalog *c, struct span id)
{
	const struct catalog_entry key = {.name = id, .facts.kind = CATALOG_SAGA};

	return tfind(&key, &c->tree, compare_entry_names) != NULL;
}

/* ---- Reading sagas. */

/* Like journal_read_end(), a listing reads only the first and last record of an ended saga. */
static uint32_t next_needed_record(const struct catalog_entry *x, uint32_t i)
{
	return x->facts.has_ended && i + 2 < x->facts.count ? x->facts.count - 1 : i + 1;
}

static bool get_event(struct saga_catalog *c, uint64_t seq, struct frame *f)
{
	struct err e;
	const int n = evlog_get(c->log, seq, f, &e);

	if (n < 0 && !journal_error_is_damage(&e))
		tool_fail(&e);
	return n > 0;
}

/* The records are copied, because the caller's own queries replace the store's current page. */
static void load_batch(struct saga_catalog *c, size_t i, bool only_ended)
{
	struct err e;

	arena_done(&c->batch_memory);
	c->batch.len = 0;
	for (c->batch_begin = i; i < c->count && c->batch.len < BATCH_EVENTS; i++) {
		const struct catalog_entry *x = catalog_get(c, i, CATALOG_SAGA);

		if (x == NULL || (only_ended && !x->facts.has_ended) ||
		    (c->skips_queued_jobs && catalog_is_queued_job(x)))
			continue;
		for (uint32_t k = 0; k < x->facts.count; k = next_needed_record(x, k))
			if (seqs_add(&c->batch, x->seqs[k], &e) < 0)
				tool_fail(&e);
	}
	c->batch_end = i;
	seqs_sort(&c->batch);
	evlog_prefetch_seqs(c->log, &c->batch);
	c->frames =
	    check_memory(arena_alloc(&c->batch_memory, c->batch.len, sizeof(*c->frames), &e));
	for (struct frame *f = c->frames; f < c->frames + c->batch.len; f++) {
		struct span *const parts[] = {&f->stream, &f->id, &f->type, &f->attrs, &f->data};

		if (!get_event(c, c->batch.v[f - c->frames], f))
			*f = (struct frame){0};
		for (size_t k = 0; f->seq != 0 && k < COUNT(parts); k++)
			parts[k]->p = check_memory(
			    arena_copy(&c->batch_memory, parts[k]->p, parts[k]->len, &e));
	}
}

/* Reads a saga into c->journal.  Returns false if records are missing or invalid. */
static bool apply_entry_records(struct saga_catalog *c, const struct catalog_entry *x)
{
	struct saga_journal *j = &c->journal;
	uint32_t first = 0;
	struct err e;

	journal_done(j);
	journal_init(j, c->log, x->name.p);
	j->is_brief = true;
	for (uint32_t i = 0; i < x->facts.count; i = next_needed_record(x, i)) {
		const size_t at = seqs_position(&c->batch, x->seqs[i]);
		struct frame f = at < c->batch.len ? c->frames[at] : (struct frame){0};

		if (f.seq == 0 && !get_event(c, x->seqs[i], &f))
			return false;
		first = i == 0 ? f.version : first;
		if (f.version != first + i || journal_apply_event(j, &f, &e) < 0)
			return false;
	}
	return j->def != NULL;
}

struct saga_journal *catalog_read(struct saga_catalog *c, size_t i)
{
	const struct catalog_entry *x = catalog_get(c, i, CATALOG_SAGA);
	struct saga_journal *j = &c->journal;

	if (x == NULL)
		return NULL;
	if (!c->reads_by_id && (i < c->batch_begin || i >= c->batch_end))
		load_batch(c, i, false);
	if (!c->reads_by_id && apply_entry_records(c, x)) {
		c->is_open_failure = x->facts.is_marked_failed && journal_is_job(j) &&
		                     j->saga->state == SAGA_ROLLED_BACK && !failure_is_cleared(j);
		return j;
	}
	journal_done(j);
	if (!list_read_saga(j, c->log, x->name.p, &c->status))
		return NULL;
	c->is_open_failure = failure_is_open(j);
	return j;
}

/* ---- Counting finished sagas. */

/* Adds 1 or -1 to the count to which the saga in c->journal belongs.  Returns the new count. */
static int64_t change_saga_count(struct saga_catalog *c, int change)
{
	const struct saga_journal *j = &c->journal;
	struct catalog_entry *sum = find_or_add_entry(
	    c, j->saga->state == SAGA_COMMITTED ? CATALOG_COMMITTED : CATALOG_UNDONE,
	    span_str(j->def->name));

	if (sum->facts.count == 0)
		add_entry_seq(c, sum, j->last_seq);
	sum->facts.number += change;
	sum->facts.count = sum->facts.number > 0;
	return sum->facts.number;
}

static void count_finished_sagas(struct saga_catalog *c)
{
	const struct saga_journal *j = &c->journal;

	for (size_t i = 0; i < c->count; i++) {
		struct catalog_entry *x = catalog_get(c, i, CATALOG_SAGA), *worker;

		if (x == NULL || !x->facts.has_ended)
			continue;
		if (i >= c->batch_end)
			load_batch(c, i, true);
		if (!apply_entry_records(c, x) || !saga_has_ended(j->saga) ||
		    (journal_is_job(j) && j->saga->state == SAGA_ROLLED_BACK &&
		     !x->facts.is_cancelled && !failure_is_cleared(j)))
			continue;
		x->facts.count = 0;
		(void)change_saga_count(c, 1);
		worker = find_or_add_entry(c, CATALOG_WORKER, span_str(j->job.worker));
		if (worker->facts.count == 0)
			add_entry_seq(c, worker, j->last_seq);
		if (worker->facts.number < j->saga->last_ns)
			worker->facts.number = j->saga->last_ns;
	}
	c->batch_end = 0;
}

/*
 * Lists a counted saga again, because the event at `seq` removes or continues it.  Returns false
 * if the counts cannot be corrected.
 */
static bool uncount_saga(struct saga_catalog *c, struct catalog_entry *x, uint64_t seq,
                         bool may_be_new)
{
	struct seqs seqs = {0};
	struct err ignored;
	bool is_read;

	is_read =
	    c->lookups++ < c->lookups_max &&
	    evlog_stream_seqs(c->log, span_str(join_store_name(SAGA_STREAM_PREFIX, x->name.p).text),
	                      0, UINT32_MAX, seq - 1, &seqs, &ignored) >= 0;
	for (size_t i = 0; is_read && i < seqs.len; i++)
		add_entry_seq(c, x, seqs.v[i]);
	seqs_done(&seqs);
	if (x->facts.count == 0)
		return is_read && may_be_new;
	x->facts.has_ended = true;
	if (!apply_entry_records(c, x) || !saga_has_ended(c->journal.saga))
		return false;
	x->facts.is_job = journal_is_job(&c->journal);
	return change_saga_count(c, -1) >= 0;
}

/* ---- Scanning the log. */

/* Returns the index of the name. */
static uint32_t add_job_name(struct saga_catalog *c, struct span name, uint64_t seq)
{
	struct catalog_entry *x = find_or_add_entry(c, CATALOG_JOB_NAME, name);

	if (x->facts.count == 0) {
		add_entry_seq(c, x, seq);
		x->facts.number = ++c->job_names;
	}
	return (uint32_t)x->facts.number;
}

static void note_job_name(struct saga_catalog *c, const struct frame *f)
{
	struct span name = f->stream;

	if ((span_take_prefix(&name, SIGNATURE_PREFIX) || span_take_prefix(&name, PAUSE_PREFIX)) &&
	    saga_name_is_valid(name.p, name.len))
		(void)add_job_name(c, name, f->seq);
}

/* The summary keeps enough about a queued job that an overview need not read it again. */
static void note_job_request(struct saga_catalog *c, struct catalog_entry *x, const struct frame *f)
{
	const int64_t time_ns = (int64_t)event_recorded_ns(f);
	struct job_request r;
	struct err ignored;

	if (job_request_decode(f->data, &r, &ignored) < 0)
		return;
	x->facts.number = job_request_due_ns(&r, time_ns);
	x->facts.job_name = add_job_name(c, span_str(r.name), f->seq);
}

/* Adds an event to its entry.  Returns 1 if the saved summary cannot be continued, or 0. */
static int note_event(const struct frame *f, void *arg, struct err *e)
{
	const struct span id = saga_id_of_stream(f->stream);
	struct span failed_name = f->stream;
	const bool is_removal = f->kind == FRAME_DELETED;
	struct saga_catalog *c = arg;
	const size_t known = c->count;
	enum saga_record_kind kind = SAGA_STARTED;
	struct catalog_entry *x;
	bool is_failed, is_cancelled;

	(void)e;
	if (span_take_prefix(&failed_name, FAILURES_PREFIX) &&
	    saga_name_is_valid(failed_name.p, failed_name.len)) {
		x = find_or_add_entry(c, CATALOG_FAILURES, failed_name);
		x->facts.count = 0;
		if (!is_removal)
			add_entry_seq(c, x, f->seq);
		/* Failures that were counted because they had been cleared may be open again. */
		return is_removal && c->through > 0;
	}
	if (id.len == 0) {
		note_job_name(c, f);
		return 0;
	}
	(void)saga_record_find_kind(f->type, &kind);
	is_failed = kind == SAGA_FINISHED && saga_find_member(f->data, "failed").type != JSON_NONE;
	is_cancelled = kind == SAGA_UNDOING && saga_find_member(f->data, "by").type != JSON_NONE;
	x = find_or_add_entry(c, CATALOG_SAGA, id);
	if (c->count > known && c->through > 0 && f->version > 0 &&
	    !uncount_saga(c, x, f->seq, kind == SAGA_SUBMITTED || kind == SAGA_BEGUN))
		return 1;
	add_entry_seq(c, x, f->seq);
	x->facts.is_job |= kind == SAGA_SUBMITTED && x->facts.count == 1;
	x->facts.is_cancelled |= is_cancelled;
	x->facts.has_ended = kind == SAGA_FINISHED;
	x->facts.is_marked_failed = is_failed;
	if (is_removal)
		x->facts = (struct catalog_facts){.kind = CATALOG_SAGA};
	else if (kind == SAGA_SUBMITTED && x->facts.count == 1)
		note_job_request(c, x, f);
	return 0;
}

/*
 * Adds the events after c->through.  Returns false after damage, or if the saved summary cannot be
 * continued.  That includes a gap in the sequences, because compaction may have dropped a removal.
 */
static bool scan_new_events(struct saga_catalog *c, uint64_t last)
{
	uint64_t position = c->through;
	enum scan_result result;
	struct damage damage;
	struct frame f;
	struct err e;
	struct scan *scan = scan_new(c->log, position + 1, &e);

	if (scan == NULL)
		tool_fail(&e);
	while ((result = scan_next(scan, last, &f, &damage, &e)) == SCAN_EVENT &&
	       (c->through == 0 || f.seq == ++position) && note_event(&f, c, &e) == 0)
		;
	scan_free(scan);
	if (result == SCAN_ERROR && !journal_error_is_damage(&e))
		tool_fail(&e);
	return result == SCAN_END && (c->through == 0 || position == last);
}

/* ---- The saved summary.  Each entry has its name with a NUL, its facts, and its sequences. */

static void load_summary(struct saga_catalog *c, struct saga_store *store)
{
	struct buf data = {0};
	int64_t counted = 0, extra;

	c->through = cache_read(store, SUMMARY_FILE, &data);
	for (struct span rest = buf_span(&data); rest.len > 0;) {
		const struct span name = {rest.p, strnlen(rest.p, rest.len)};
		struct catalog_facts facts;
		struct catalog_entry *x;
		uint64_t seq;

		if (rest.len <= name.len + sizeof(facts) || name.len > SAGA_ID_MAX + JOB_WORKER_MAX)
			break;
		memcpy(&facts, span_take(&rest, name.len + 1 + sizeof(facts)).p + name.len + 1,
		       sizeof(facts));
		x = find_or_add_entry(c, (enum catalog_kind)facts.kind, name);
		x->facts = facts;
		for (x->facts.count = 0; x->facts.count < facts.count && rest.len >= sizeof(seq);) {
			memcpy(&seq, span_take(&rest, sizeof(seq)).p, sizeof(seq));
			add_entry_seq(c, x, seq);
		}
		if (facts.kind == CATALOG_COMMITTED || facts.kind == CATALOG_UNDONE)
			counted += facts.number;
		c->job_names += facts.kind == CATALOG_JOB_NAME;
	}
	extra = (int64_t)(c->through / EVENTS_PER_LOOKUP) + 16;
	c->lookups_max =
	    counted / SAGAS_PER_LOOKUP + (extra < EXTRA_LOOKUPS_MAX ? extra : EXTRA_LOOKUPS_MAX);
	buf_done(&data);
}

static void save_summary(struct saga_catalog *c, struct saga_store *store, struct log_mark mark)
{
	const int64_t now_ns = evlog_clock_ns(c->log);
	struct buf data = {0};

	for (size_t i = 0; i < c->count; i++) {
		const struct catalog_entry *x = c->entries[i];

		if (x->facts.count == 0 ||
		    (x->facts.kind == CATALOG_WORKER &&
		     stall_is_overdue(x->facts.number, STALL_DEFAULT_NS, now_ns)))
			continue;
		buf_add(&data, x->name.p, x->name.len + 1);
		buf_add(&data, &x->facts, sizeof(x->facts));
		buf_add(&data, x->seqs, x->facts.count * sizeof(*x->seqs));
	}
	(void)cache_write(store, SUMMARY_FILE, mark, &data);
}

/* ---- The catalog. */

static void sort_entries(struct saga_catalog *c)
{
	if (c->count > 0)
		qsort(c->entries, c->count, sizeof(struct catalog_entry *), compare_entry_seqs);
}

void catalog_open(struct saga_catalog *c, struct saga_store *store, enum catalog_scope scope)
{
	struct log_mark mark;
	uint64_t last;
	struct err e;

	*c = (struct saga_catalog){.log = store->log};
	if (scope == CATALOG_SUMMARY)
		load_summary(c, store);
	last = evlog_durable(c->log);
	/* The mark is read first, so that a failover during the scan makes the summary invalid. */
	mark = log_mark_at(c->log, last);
	while (!c->reads_by_id && !scan_new_events(c, last)) {
		const bool has_damage = c->through == 0;

		catalog_close(c);
		*c = (struct saga_catalog){.log = store->log, .reads_by_id = has_damage};
		/* The summary would hide the damage from the next caller. */
		if (has_damage)
			cache_remove(store, SUMMARY_FILE);
	}
	if (c->reads_by_id && evlog_each_stream(c->log, last, note_event, c, &e) < 0)
		tool_fail(&e);
	sort_entries(c);
	if (c->reads_by_id || scope == CATALOG_COMPLETE)
		return;
	count_finished_sagas(c);
	sort_entries(c);
	if (last >= c->through + SAVE_EVENTS_MIN || c->lookups > 0)
		save_summary(c, store, mark);
}

static void keep_entry(void *entry)
{
	(void)entry;
}

void catalog_close(struct saga_catalog *c)
{
	tdestroy(c->tree, keep_entry);
	journal_done(&c->journal);
	arena_done(&c->memory);
	arena_done(&c->batch_memory);
	seqs_done(&c->batch);
	free(c->entries);
}

void list_saga_ids(struct saga_store *store, struct buf *ret)
{
	struct saga_catalog c;

	catalog_open(&c, store, CATALOG_SUMMARY);
	for (size_t i = 0; i < c.count; i++) {
		const struct catalog_entry *x = catalog_get(&c, i, CATALOG_SAGA);

		if (x != NULL && !x->facts.is_job)
			buf_add(ret, x->name.p, x->name.len + 1);
	}
	catalog_close(&c);
	out_check_memory(ret);
}
