/*
 * queue_gate: the jobs of a worker that wait for a rate limit, a breaker or a lock.
 *
 * The worker keeps a list of refused jobs for each guard.  It retries the first job when the guard
 * may admit a call, and two more jobs after each job that was admitted.  Each job is therefore
 * refused only a few times, however long the backlog is.  Reserving a start time for each job would
 * be simpler, but after a pause of the workers, all overdue jobs would start at once.
 */
#include "base/container_of.h"
#include "base/text.h"
#include "sagarun/job/queue.h"

/* A worker with --drain always waits this long for a rate limit, as a step outside a job does. */
#define RATE_WAIT_NS (INT64_C(60) * TEXT_NS_PER_S)
#define TURNS_MAX    31u /* The turns have to fit into the bits above a job's rank. */

/* Returns the gate with this id, or else a gate without jobs, or NULL if all gates are in use. */
static struct queue_gate *find_gate(struct job_queue *q, uint32_t id)
{
	struct queue_gate *unused = NULL;

	for (struct queue_gate *g = q->gates; g < q->gates + QUEUE_GATES; g++) {
		if (g->last.gate == id)
			return g;
		if (g->waiting.count == 0 && (unused == NULL || g->open_ns < unused->open_ns))
			unused = g;
	}
	return unused;
}

void queue_join_gate(struct job_queue *q, struct queue_job *job, const struct queue_refusal *r,
                     int64_t now_ns)
{
	struct queue_gate *g = find_gate(q, r->refusal.gate);
	const bool was_released = job->released_by == r->refusal.gate;
	const uint64_t turns = r->turns < TURNS_MAX ? r->turns : TURNS_MAX;
	/* The commands of one step may use different guards, so their jobs take turns. */
	const uint64_t key = r->refusal.guard == SAGA_GUARD_COMMAND
	                         ? (uint64_t)now_ns
	                         : turns << QUEUE_RANK_BITS | queue_rank(job);

	if (job->place == QUEUE_READY)
		return;
	if (g == NULL || !heap_add(&g->waiting, &job->gate_node, key)) {
		const bool ends = r->refusal.wait_ms > 0 || r->refusal.guard == SAGA_GUARD_LOCK;

		if (job->place == QUEUE_PARKED || (int64_t)job->node.key > r->until_ns)
			queue_schedule(
			    q, job,
			    (struct queue_time){r->until_ns, ends ? QUEUE_PAUSED : QUEUE_DELAYED});
		return;
	}
	job->gate = g;
	if (g->last.gate != r->refusal.gate || (!was_released && g->waiting.count == 1))
		g->polls = 0;
	if (g->polls == 0)
		g->closed_ns = now_ns;
	g->last = r->refusal;
	if (r->refusal.wait_ms > 0)
		g->open_ns = r->until_ns;
	else if (was_released || g->polls == 0)
		g->open_ns = now_ns + saga_poll_pause_ns(++g->polls);
}

/* If the job is admitted and runs for a long time, the next job follows it after a short pause. */
static void release_first_job(struct job_queue *q, struct queue_gate *g, int64_t now_ns)
{
	struct queue_job *job = container_of(heap_first(&g->waiting), struct queue_job, gate_node);

	queue_schedule(q, job, (struct queue_time){0});
	job->released_by = g->last.gate;
	g->open_ns = now_ns + saga_poll_pause_ns(1);
}

/* Two jobs follow each admitted job, so that a guard that admits all jobs soon fills all slots. */
void queue_pass_gate(struct job_queue *q, uint32_t id, int64_t now_ns)
{
	struct queue_gate *g = find_gate(q, id);

	if (g == NULL)
		return;
	g->polls = 0;
	for (int i = 0; i < 2 && g->waiting.count > 0; i++)
		release_first_job(q, g, now_ns);
}

void queue_open_gates(struct job_queue *q, int64_t now_ns)
{
	for (struct queue_gate *g = q->gates; g < q->gates + QUEUE_GATES; g++)
		if (g->waiting.count > 0 && g->open_ns <= now_ns)
			release_first_job(q, g, now_ns);
}

bool queue_expects_open_gate(const struct job_queue *q, int64_t now_ns, int64_t wait_ns)
{
	for (const struct queue_gate *g = q->gates; g < q->gates + QUEUE_GATES; g++) {
		const int64_t left_ns = g->open_ns - (g->last.wait_ms > 0 ? now_ns : g->closed_ns);

		if (g->waiting.count > 0 &&
		    (g->last.guard == SAGA_GUARD_LOCK || left_ns <= wait_ns ||
		     (g->last.guard == SAGA_GUARD_RATE && g->last.wait_ms > 0 &&
		      left_ns <= RATE_WAIT_NS)))
			return true;
	}
	return false;
}
