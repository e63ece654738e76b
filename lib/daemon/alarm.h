/* alarm: runs any number of callbacks at given times, using a single timer of the event loop. */
#ifndef SHOAL_DAEMON_ALARM_H
#define SHOAL_DAEMON_ALARM_H

#include <stdint.h>

#include <uv.h>

#include "base/heap.h"

/*
 * A scheduled callback.  It is embedded in its owner as the first member, and must be zeroed except
 * for `fire`.
 */
struct alarm {
	struct heap_node timeout;
	/* Called from the loop when the time set by alarms_set() has come. */
	void (*fire)(struct alarm *a);
};

struct alarms {
	uv_loop_t *loop;
	uv_timer_t timer;
	struct heap heap;
	uint64_t armed_ns; /* Time at which the timer fires, or UINT64_MAX if it is not running. */
	bool closed;
	/* Called if memory ran out in alarms_set().  That alarm will never fire. */
	void (*failed)(void *ctx);
	void *ctx;
};

/* Returns the time since boot in nanoseconds.  All alarms use this clock. */
uint64_t alarms_now(void);

/* Initializes the alarms.  The caller must have set loop, failed and ctx. */
void alarms_open(struct alarms *as);
/* Cancels all alarms.  The timer's handle is closed later, by the loop. */
void alarms_close(struct alarms *as);

/*
 * Schedules the alarm for at_ns, replacing any earlier schedule.  The alarm never fires from within
 * this call.
 */
void alarms_set(struct alarms *as, struct alarm *a, uint64_t at_ns);
void alarms_clear(struct alarms *as, struct alarm *a);

#endif
