/* metrics: the counters that sagarun writes to --metrics-file. */
#include "os/clock.h"
#include "sagarun.h"

static const struct metric_name begun = {"sagarun_sagas_begun_total", "Sagas that have begun."};
static const struct metric_name ended = {"sagarun_sagas_ended_total", "Sagas that have ended."};
static const struct metric_name stuck = {"sagarun_sagas_stuck_total",
                                         "Times that a saga became stuck and needed an operator."};
static const struct metric_name attempts = {"sagarun_attempts_total",
                                            "Attempts of steps that have ended."};
static const struct metric_name seconds = {"sagarun_attempt_seconds_total",
                                           "How long attempts of steps have taken."};

void metrics_count_record(const struct saga *s, const struct saga_record *r)
{
	const char *name = s->def->name;
	const char *phase = saga_phase_words[r->phase];
	const char *step;

	if (r->kind == SAGA_BEGUN) {
		metrics_add(&begun, 1, (const char *[]){"saga", name, NULL});
		/* Prometheus sees no increase in a counter that first appears with the value 1. */
		metrics_add(&stuck, 0, (const char *[]){"saga", name, NULL});
	}
	if (r->kind == SAGA_FINISHED)
		metrics_add(&ended, 1,
		            (const char *[]){"saga", name, "outcome",
		                             r->committed ? "committed" : "undone", NULL});
	if (r->kind != SAGA_ENDED)
		return;
	step = s->def->steps[r->step].name;
	metrics_add(&attempts, 1,
	            (const char *[]){"saga", name, "step", step, "phase", phase, "result",
	                             saga_result_words[r->result], NULL});
	metrics_add(&seconds,
	            (double)(r->time_ns - s->steps[r->step].started_ns) / CLOCK_NS_PER_SEC,
	            (const char *[]){"saga", name, "step", step, "phase", phase, NULL});
}

void metrics_count_stuck(const struct saga *s)
{
	metrics_add(&stuck, 1, (const char *[]){"saga", s->def->name, NULL});
}
