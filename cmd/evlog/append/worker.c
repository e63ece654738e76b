#include "worker.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

#include "os/thread.h"
#include "tool/tool.h"

struct worker_thread {
	worker_thread_fn *fn;
	void *arg;
	pthread_t thread;
	sem_t requested, finished;
	bool stops;
	int result;
	struct err e;
};

static void await_semaphore(sem_t *semaphore)
{
	while (sem_wait(semaphore) < 0) /* A signal has interrupted the wait. */
		;
}

static void *worker_thread_main(void *arg)
{
	struct worker_thread *w = arg;

	for (await_semaphore(&w->requested); !w->stops; await_semaphore(&w->requested)) {
		w->result = w->fn(w->arg, &w->e);
		sem_post(&w->finished);
	}
	return NULL;
}

struct worker_thread *worker_thread_start(worker_thread_fn *fn, void *arg)
{
	struct worker_thread *w = tool_alloc(1, sizeof(*w));

	w->fn = fn;
	w->arg = arg;
	sem_init(&w->requested, 0, 0);
	sem_init(&w->finished, 0, 0);
	if (thread_start(&w->thread, worker_thread_main, w) == 0)
		return w;
	free(w);
	return NULL;
}

void worker_begin(struct worker_thread *w)
{
	sem_post(&w->requested);
}

int worker_wait(struct worker_thread *w, struct err *e)
{
	await_semaphore(&w->finished);
	if (w->result < 0)
		*e = w->e;
	return w->result;
}

void worker_thread_stop(struct worker_thread *w)
{
	if (w == NULL)
		return;
	w->stops = true;
	sem_post(&w->requested);
	pthread_join(w->thread, NULL);
	free(w);
}
