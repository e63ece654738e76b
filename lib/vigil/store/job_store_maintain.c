/*
 * job_store_maintain: removes old records once a day, and first renews the state that must outlast
 * them.
 */
#include <stdio.h>

#include "evlog/shrink/shrink.h"
#include "os/file.h"
#include "vigil/store/job_store.h"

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
		s->unstored_count = 0; /* By now the hosts would have resent any unstored runs. */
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
