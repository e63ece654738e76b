#include "sagarun/job/queue.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "sagarun/job/job.h"

#define BUCKETS_MIN 256u
#define SEQ_BITS    48 /* The sequences of a store fit into this many bits. */

/* ---- The hash table. */

static struct queue_job **find_bucket(const struct job_queue *q, struct span id)
{
	return &q->buckets[hash_sip(q->key, id.p, id.len) & (q->bucket_count - 1)];
}

static void link_job(struct job_queue *q, struct queue_job *job)
{
	struct queue_job **bucket = find_bucket(q, span_str(job->id));

	job->next = *bucket;
	*bucket = job;
}

/*
 * Makes room for another job.  Both heaps get room for all jobs, so that moving a job cannot fail
 * later.
 */
static bool reserve_job(struct job_queue *q)
{
	const size_t old_count = q->bucket_count;
	const size_t count = old_count == 0 ? BUCKETS_MIN : 2 * old_count;
	struct queue_job **old = q->buckets;
	struct queue_job **buckets;

	if (q->count < old_count)
		return true;
	if (!heap_reserve(&q->ready, count) || !heap_reserve(&q->scheduled, count))
		return false;
	buckets = calloc(count, sizeof(struct queue_job *));
	if (buckets == NULL)
		return false;
	q->buckets = buckets;
	q->bucket_count = count;
	for (size_t i = 0; i < old_count; i++)
		for (struct queue_job *job = old[i], *next; job != NULL; job = next) {
			next = job->next;
			link_job(q, job);
		}
	free(old);
	return true;
}

struct queue_job *queue_find(const struct job_queue *q, struct span id)
{
	struct queue_job *job = q->count > 0 ? *find_bucket(q, id) : NULL;

	while (job != NULL && !span_is(span_str(job->id), id))
		job = job->next;
	return job;
}

struct queue_job *queue_next_job(const struct job_queue *q, const struct queue_job *job)
{
	size_t i = 0;

	if (job != NULL && job->next != NULL)
		return job->next;
	if (job != NULL)
		i = (size_t)(find_bucket(q, span_str(job->id)) - q->buckets) + 1;
	while (i < q->bucket_count && q->buckets[i] == NULL)
		i++;
	return i < q->bucket_count ? q->buckets[i] : NULL;
}

struct queue_job *queue_add(struct job_queue *q, struct span id, uint64_t seq, int priority,
                            struct err *e)
{
	struct queue_job *old = queue_find(q, id);
	struct queue_job *job = reserve_job(q) ? calloc(1, sizeof(*job) + id.len + 1) : NULL;

	if (job == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	memcpy(job->id, id.p, id.len);
	job->seq = job->order = job->last_seq = job->root_seq = seq;
	job->priority = priority;
	job->place = QUEUE_FOREIGN;
	if (old != NULL)
		queue_remove(q, old);
	link_job(q, job);
	q->count++;
	return job;
}

void queue_set_parent(const struct job_queue *q, struct queue_job *job, struct span id)
{
	const struct queue_job *parent = id.len > 0 ? queue_find(q, id) : NULL;

	if (parent == NULL)
		return;
	job->root_seq = parent->root_seq;
	job->depth = parent->depth + 1;
}

static void move_job(struct job_queue *q, struct queue_job *job, enum queue_place place)
{
	heap_remove(job->place == QUEUE_READY ? &q->ready : &q->scheduled, &job->node);
	if (job->gate != NULL)
		heap_remove(&job->gate->waiting, &job->gate_node);
	job->gate = NULL;
	job->place = place;
}

void queue_remove(struct job_queue *q, struct queue_job *job)
{
	struct queue_job **link = find_bucket(q, span_str(job->id));

	while (*link != job)
		link = &(*link)->next;
	*link = job->next;
	move_job(q, job, QUEUE_FOREIGN);
	free(job);
	q->count--;
}

void queue_done(struct job_queue *q)
{
	for (size_t i = 0; i < q->bucket_count; i++)
		for (struct queue_job *job = q->buckets[i], *next; job != NULL; job = next) {
			next = job->next;
			free(job);
		}
	free(q->buckets);
	for (size_t i = 0; i < QUEUE_GATES; i++)
		heap_done(&q->gates[i].waiting);
	heap_done(&q->ready);
	heap_done(&q->scheduled);
	*q = (struct job_queue){0};
}

/* ---- Scheduling. */

uint64_t queue_rank(const struct queue_job *job)
{
	return (uint64_t)(JOB_PRIORITY_MAX - job->priority) << SEQ_BITS | job->order;
}

void queue_schedule(struct job_queue *q, struct queue_job *job, struct queue_time when)
{
	job->reason = when.reason;
	if (when.ns == INT64_MAX) {
		move_job(q, job, QUEUE_PARKED);
	} else if (when.ns > 0) {
		move_job(q, job, QUEUE_SCHEDULED);
		(void)heap_add(&q->scheduled, &job->node, (uint64_t)when.ns);
	} else if (q->is_group_paused[job->group]) {
		move_job(q, job, QUEUE_WITHHELD);
	} else {
		move_job(q, job, QUEUE_READY);
		(void)heap_add(&q->ready, &job->node, queue_rank(job));
	}
}

void queue_pause_group(struct job_queue *q, uint8_t group, bool pauses)
{
	if (q->is_group_paused[group] == pauses)
		return;
	q->is_group_paused[group] = pauses;
	for (struct queue_job *job = NULL; (job = queue_next_job(q, job)) != NULL;)
		if (job->group == group && job->place == (pauses ? QUEUE_READY : QUEUE_WITHHELD))
			queue_schedule(q, job, (struct queue_time){0, job->reason});
}

void queue_note_record(struct job_queue *q, struct queue_job *job, uint64_t seq,
                       struct queue_time when)
{
	if (seq <= job->last_seq)
		return;
	job->last_seq = seq;
	/* Two workers must not take each other's refusals as a reason to try again. */
	if (job->gate != NULL && when.reason == QUEUE_HELD)
		return;
	if (job->place != QUEUE_FOREIGN && job->place != QUEUE_TAKEN)
		queue_schedule(q, job, when);
}

static struct queue_job *job_of_node(struct heap_node *node)
{
	return container_of(node, struct queue_job, node);
}

int64_t queue_next_ns(const struct job_queue *q)
{
	const struct heap_node *first = heap_first(&q->scheduled);
	int64_t next_ns = first != NULL ? (int64_t)first->key : INT64_MAX;

	for (const struct queue_gate *g = q->gates; g < q->gates + QUEUE_GATES; g++)
		if (g->waiting.count > 0 && g->open_ns < next_ns)
			next_ns = g->open_ns;
	return next_ns;
}

void queue_advance(struct job_queue *q, int64_t now_ns)
{
	queue_open_gates(q, now_ns);
	while (q->scheduled.count > 0 && (int64_t)heap_first(&q->scheduled)->key <= now_ns)
		queue_schedule(q, job_of_node(heap_first(&q->scheduled)), (struct queue_time){0});
}

struct queue_job *queue_take(struct job_queue *q, int64_t now_ns)
{
	struct queue_job *job;

	queue_advance(q, now_ns);
	if (q->ready.count == 0)
		return NULL;
	job = job_of_node(heap_first(&q->ready));
	move_job(q, job, QUEUE_TAKEN);
	return job;
}

struct queue_job *queue_take_later(struct job_queue *q, int64_t now_ns, unsigned skip)
{
	struct queue_job *skipped[QUEUE_CHOICES];
	struct queue_job *job = queue_take(q, now_ns);
	unsigned count = 0;

	while (job != NULL && count < skip && q->ready.count > 0 &&
	       job_of_node(heap_first(&q->ready))->priority == job->priority) {
		skipped[count++] = job;
		job = queue_take(q, now_ns);
	}
	while (count > 0)
		queue_schedule(q, skipped[--count], (struct queue_time){0});
	return job;
}

static struct queue_job *take_deeper_job(struct job_queue *q, const struct queue_job *above)
{
	for (size_t i = 1; i <= q->ready.count; i++) {
		struct queue_job *job = job_of_node(q->ready.nodes[i]);

		if (job->root_seq == above->root_seq && job->depth > above->depth) {
			move_job(q, job, QUEUE_TAKEN);
			return job;
		}
	}
	return NULL;
}

struct queue_job *queue_take_awaited(struct job_queue *q, struct span ids, size_t *cursor)
{
	const struct queue_job *elsewhere = NULL;

	while (ids.len > 0 && ids.p[ids.len - 1] != '\0') /* The last id may be incomplete. */
		ids.len--;
	for (size_t seen = 0; seen < ids.len && q->ready.count > 0;) {
		const struct span id = span_str(ids.p + *cursor);
		struct queue_job *job = queue_find(q, id);

		seen += id.len + 1;
		*cursor = (*cursor + id.len + 1) % ids.len;
		if (job != NULL && job->place == QUEUE_READY) {
			move_job(q, job, QUEUE_TAKEN);
			return job;
		}
		if (job != NULL && job->place != QUEUE_TAKEN && elsewhere == NULL)
			elsewhere = job;
	}
	return elsewhere != NULL ? take_deeper_job(q, elsewhere) : NULL;
}

void queue_put_back(struct job_queue *q, struct queue_job *job, uint64_t seen_seq,
                    struct queue_time when)
{
	/* A job that another worker holds is that worker's concern, including its new records. */
	if (job->last_seq > seen_seq && when.reason != QUEUE_HELD)
		when.ns = 0;
	if (job->last_seq < seen_seq)
		job->last_seq = seen_seq;
	queue_schedule(q, job, when);
}

bool queue_has_paused_job(const struct job_queue *q, int64_t until_ns)
{
	for (size_t i = 1; i <= q->scheduled.count; i++)
		if (job_of_node(q->scheduled.nodes[i])->reason == QUEUE_PAUSED &&
		    (int64_t)q->scheduled.nodes[i]->key <= until_ns)
			return true;
	return false;
}

void queue_recheck_held_jobs(struct job_queue *q)
{
	for (struct queue_job *job = NULL; (job = queue_next_job(q, job)) != NULL;)
		if (job->place == QUEUE_SCHEDULED && job->reason == QUEUE_HELD)
			queue_schedule(q, job, (struct queue_time){0});
}

static int compare_job_seqs(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

void queue_list_seqs(const struct job_queue *q, uint64_t *ret)
{
	size_t count = 0;

	for (const struct queue_job *job = NULL; (job = queue_next_job(q, job)) != NULL;)
		ret[count++] = job->seq;
	qsort(ret, count, sizeof(*ret), compare_job_seqs);
}
