#include "disk_thread.h"

#include <string.h>
#include <time.h>

#include "os/clock.h"
#include "os/file_gradual.h"
#include "os/thread.h"

static thread_local bool is_snapshot_thread;

int disk_thread_unlink(int dir, const char *name)
{
	return is_snapshot_thread ? file_unlink_gradually(&io_os, dir, name)
	                          : io_os.unlinkat(dir, name);
}

/*
 * Reports the full disk and sleeps until the next retry.  Returns false if the thread must stop
 * instead.  The caller holds the mutex.
 */
static bool wait_for_disk_space(struct disk_thread *t, const struct err *why)
{
	struct timespec at;

	if (!t->full) {
		t->full = true;
		t->full_error = *why;
		(void)uv_async_send(t->wake);
	}
	(void)clock_gettime(CLOCK_MONOTONIC, &at);
	at.tv_nsec += DISK_FULL_RETRY_MS * CLOCK_NS_PER_MS;
	if (at.tv_nsec >= CLOCK_NS_PER_SEC) {
		at.tv_nsec -= CLOCK_NS_PER_SEC;
		at.tv_sec++;
	}
	while (!t->stop && pthread_cond_timedwait(&t->changed, &t->mutex, &at) == 0)
		;
	return !t->stop;
}

/*
 * Writes and syncs one job, and retries the write while the disk is full.  A failed sync is never
 * retried.  The caller holds the mutex, which is released during the disk operations.
 */
static int run_disk_job(struct disk_thread *t, struct err *e)
{
	bool again;
	int r;

	do {
		pthread_mutex_unlock(&t->mutex);
		r = replica_work_write(t->replica, t->which, e);
		again = r < 0 && file_is_full(e);
		if (r == 0)
			r = replica_work_sync(t->replica, t->which, e);
		pthread_mutex_lock(&t->mutex);
	} while (again && wait_for_disk_space(t, e));
	return r;
}

static void *disk_thread_main(void *arg)
{
	struct disk_thread *t = arg;

	is_snapshot_thread = t->which != REPLICA_LOG;
	pthread_mutex_lock(&t->mutex);
	while (!t->stop || t->state == DISK_THREAD_WORKING) {
		int64_t began;

		if (t->state != DISK_THREAD_WORKING) {
			pthread_cond_wait(&t->changed, &t->mutex);
			continue;
		}
		began = clock_mono_ns();
		t->failed = run_disk_job(t, &t->err) < 0;
		t->full = false;
		t->job_ns = (uint64_t)(clock_mono_ns() - began);
		t->state = DISK_THREAD_DONE;
		/*
		 * Release the mutex before waking the loop, which locks it as soon as it wakes up.
		 */
		pthread_mutex_unlock(&t->mutex);
		(void)uv_async_send(t->wake);
		pthread_mutex_lock(&t->mutex);
	}
	pthread_mutex_unlock(&t->mutex);
	return NULL;
}

int disk_thread_start(struct disk_thread *t, struct replica *r, enum replica_queue which,
                      uv_async_t *wake, struct err *e)
{
	pthread_condattr_t attr;
	int failure;

	*t = (struct disk_thread){.replica = r, .which = which, .wake = wake};
	pthread_mutex_init(&t->mutex, NULL);
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&t->changed, &attr);
	pthread_condattr_destroy(&attr);
	failure = thread_start(&t->thread, disk_thread_main, t);
	if (failure != 0)
		return err_set(e, failure, "start a thread: %s", strerror(failure));
	t->started = true;
	return 0;
}

void disk_thread_submit(struct disk_thread *t)
{
	pthread_mutex_lock(&t->mutex);
	t->state = DISK_THREAD_WORKING;
	pthread_mutex_unlock(&t->mutex);
	pthread_cond_signal(&t->changed);
}

int disk_thread_collect(struct disk_thread *t, uint64_t *ret_ns, struct err *e)
{
	int r = 0;

	pthread_mutex_lock(&t->mutex);
	if (t->state == DISK_THREAD_DONE) {
		t->state = DISK_THREAD_IDLE;
		*ret_ns = t->job_ns;
		r = t->failed ? -1 : 1;
		if (t->failed)
			*e = t->err;
	}
	pthread_mutex_unlock(&t->mutex);
	return r;
}

bool disk_thread_is_busy(struct disk_thread *t)
{
	bool busy;

	pthread_mutex_lock(&t->mutex);
	busy = t->state != DISK_THREAD_IDLE;
	pthread_mutex_unlock(&t->mutex);
	return busy;
}

bool disk_thread_is_full(struct disk_thread *t, struct err *ret_why)
{
	bool full;

	pthread_mutex_lock(&t->mutex);
	full = t->full;
	if (full)
		*ret_why = t->full_error;
	pthread_mutex_unlock(&t->mutex);
	return full;
}

void disk_thread_stop(struct disk_thread *t)
{
	if (!t->started)
		return;
	pthread_mutex_lock(&t->mutex);
	t->stop = true;
	pthread_cond_signal(&t->changed);
	pthread_mutex_unlock(&t->mutex);
	(void)pthread_join(t->thread, NULL);
	pthread_cond_destroy(&t->changed);
	pthread_mutex_destroy(&t->mutex);
	t->started = false;
}
