#include "worker.h"

#include <pthread.h>
#include <stdlib.h>

#include "os/thread.h"

struct worker_thread {
	worker_thread_fn *fn;
	void *arg;
	pthread_t thread;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	bool busy; /* The function is scheduled to run or is running. */
	bool stop;
	int result;
	struct err e;
};

static void *worker_thread_main(void *arg)
{
	struct worker_thread *a = arg;

	pthread_mutex_lock(&a->lock);
	for (;;) {
		struct err e;
		int r;

		while (!a->busy && !a->stop)
			pthread_cond_wait(&a->changed, &a->lock);
		if (!a->busy)
			break;
		pthread_mutex_unlock(&a->lock);
		r = a->fn(a->arg, &e);
		pthread_mutex_lock(&a->lock);
		a->result = r;
		if (r < 0)
			a->e = e;
		a->busy = false;
		pthread_cond_broadcast(&a->changed);
	}
	pthread_mutex_unlock(&a->lock);
	return NULL;
}

struct worker_thread *worker_thread_start(worker_thread_fn *fn, void *arg)
{
	struct worker_thread *a = calloc(1, sizeof(*a));

	if (a == NULL)
		return NULL;
	a->fn = fn;
	a->arg = arg;
	pthread_mutex_init(&a->lock, NULL);
	pthread_cond_init(&a->changed, NULL);
	if (thread_start(&a->thread, worker_thread_main, a) == 0)
		return a;
	free(a);
	return NULL;
}

void worker_begin(struct worker_thread *a)
{
	pthread_mutex_lock(&a->lock);
	a->busy = true;
	pthread_cond_broadcast(&a->changed);
	pthread_mutex_unlock(&a->lock);
}

int worker_wait(struct worker_thread *a, struct err *e)
{
	int r;

	pthread_mutex_lock(&a->lock);
	while (a->busy)
		pthread_cond_wait(&a->changed, &a->lock);
	r = a->result;
	if (r < 0)
		*e = a->e;
	pthread_mutex_unlock(&a->lock);
	return r;
}

void worker_thread_stop(struct worker_thread *a)
{
	if (a == NULL)
		return;
	pthread_mutex_lock(&a->lock);
	a->stop = true;
	pthread_cond_broadcast(&a->changed);
	pthread_mutex_unlock(&a->lock);
	pthread_join(a->thread, NULL);
	pthread_cond_destroy(&a->changed);
	pthread_mutex_destroy(&a->lock);
	free(a);
}
