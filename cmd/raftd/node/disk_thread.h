/*
 * disk_thread: runs the disk jobs of a replica on a separate thread, one at a time.
 *
 * The loop's thread begins and ends each job (replica_work_begin(), replica_work_end()); the disk
 * thread only writes and syncs.  If the disk is full, the thread retries the write every
 * DISK_FULL_RETRY_MS.  No data is lost meanwhile: the core sees a stalled disk, and the loop is
 * woken so that it can report the reason.
 */
#ifndef SHOAL_RAFTD_DISK_THREAD_H
#define SHOAL_RAFTD_DISK_THREAD_H

#include <pthread.h>
#include <stdint.h>

#include <uv.h>

#include "base/err.h"
#include "raftd/replica/replica.h"

#define DISK_FULL_RETRY_MS 100

enum disk_thread_state {
	DISK_THREAD_IDLE,
	DISK_THREAD_WORKING, /* The disk thread is working on a job. */
	DISK_THREAD_DONE     /* The job is finished, and the loop must collect its result. */
};

struct disk_thread {
	/* These members are set by the loop's thread. */
	struct replica *replica;
	enum replica_queue which;
	uv_async_t *wake; /* Wakes the loop when a job is finished or the disk becomes full. */
	bool started;

	/* These members are shared by both threads and protected by the mutex. */
	pthread_mutex_t mutex;
	pthread_cond_t changed;
	enum disk_thread_state state;
	bool stop;
	bool failed;
	bool full;             /* True while the job waits for disk space. */
	struct err full_error; /* The error of the write that found the disk full. */
	struct err err;        /* The error of a failed job. */
	uint64_t job_ns;       /* Time that the write and sync of the last job took. */
	pthread_t thread;
};

int disk_thread_start(struct disk_thread *t, struct replica *r, enum replica_queue which,
                      uv_async_t *wake, struct err *e);
/* Hands the thread the job that replica_work_begin() has prepared. */
void disk_thread_submit(struct disk_thread *t);
/*
 * Collects the result of a job.  Returns 1 if a job has finished, with its duration in *ret_ns, 0
 * if no job has finished, or -1 if the job failed, in which case the node must stop.
 */
int disk_thread_collect(struct disk_thread *t, uint64_t *ret_ns, struct err *e);
bool disk_thread_is_busy(struct disk_thread *t);
/*
 * Returns true if the current job waits for disk space, and then stores the write error in
 * *ret_why.
 */
bool disk_thread_is_full(struct disk_thread *t, struct err *ret_why);
/* Waits for the current job and stops the thread.  A job that waits for disk space is abandoned. */
void disk_thread_stop(struct disk_thread *t);

/*
 * The unlinkat() for the replica's struct io.  The snapshot thread deletes files gradually, so that
 * the log can be synced meanwhile.  Other threads delete at once, because requests wait for them.
 */
int disk_thread_unlink(int dir, const char *name);

#endif
