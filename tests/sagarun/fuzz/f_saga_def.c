/*
 * saga_def: parses arbitrary input as a definition.  An accepted definition must satisfy the
 * parser's invariants, and a saga that uses it must terminate.
 */
#include <errno.h>
#include <string.h>

#include "fuzz.h"
#include "sagarun/definition/shell_text.h"
#include "sagarun/journal/record.h"
#include "sagarun/state/saga.h"

/* Checks that each span which shell_text reports lies within the command's text. */
static void check_text(const struct saga_command *c)
{
	const char *const text = c->shell ? c->argv[0] : "";
	const char *const end = text + strlen(text);
	struct span found;

	(void)shell_text_find_output(text, "SAGA_OUT", VALUE_IN_PATH);
	for (const char *at = text; shell_text_next_variable(text, &at, &found);)
		CHECK(found.len > 0 && found.p > text && found.p + found.len <= end);
}

static void check_steps(const struct saga_def *d)
{
	size_t pivots = 0;

	CHECK(d->count > 0 && d->count <= SAGA_STEPS_MAX && d->jobs > 0);
	CHECK(saga_name_is_valid(d->name, strlen(d->name)));
	for (size_t i = 0; i < d->count; i++) {
		const struct saga_step_def *s = &d->steps[i];

		CHECK(saga_def_find_step(d, span_str(s->name)) == i &&
		      saga_command_is_set(&s->run));
		CHECK(!saga_def_precedes(d, i, i));
		check_text(&s->run);
		check_text(&s->undo);
		pivots += s->pivot;
		for (size_t k = 0; k < s->need_count; k++)
			CHECK(saga_def_precedes(d, s->needs[k], i));
		for (size_t k = 0; k < d->count; k++)
			CHECK(!s->pivot || k == i ||
			      saga_def_precedes(d, k, i) != saga_def_precedes(d, i, k));
	}
	CHECK(pivots <= 1);
}

/* Wakes an idle saga: delivers the awaited signals, or else advances to the next wake-up time. */
static void pass_time(struct saga *s, const struct saga_todo *todo, int64_t *now_ns)
{
	bool signalled = false;

	CHECK(todo->active == 0);
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_WAITING && s->def->steps[i].run.signal != NULL)
			signalled = s->steps[i].signalled = true;
	CHECK(signalled || todo->wake_ns != INT64_MAX);
	if (!signalled)
		*now_ns = todo->wake_ns;
}

static void apply(struct saga *s, struct saga_record r, int64_t now_ns)
{
	struct err e;

	r.time_ns = now_ns;
	CHECK(saga_apply(s, &r, &e) == 0);
	if (r.kind != SAGA_STARTED || s->steps[r.step].state != SAGA_STEP_ACTIVE)
		return;
	r.kind = SAGA_ENDED;
	CHECK(saga_apply(s, &r, &e) == 0);
}

/* Runs the saga with steps that succeed at once.  It must end within a few turns for each step. */
static void run(const struct saga_def *d)
{
	struct saga *s = saga_new(d, span_str("x"));
	int64_t now_ns = 1;
	struct saga_todo todo;
	size_t turns = 0;

	CHECK(s != NULL);
	apply(s, (struct saga_record){.kind = SAGA_BEGUN}, now_ns);
	for (;;) {
		struct saga_record next[SAGA_JOBS_MAX + 2];

		CHECK(turns++ <= 4 * d->count + 4);
		saga_next(s, now_ns, &todo);
		if (todo.action == SAGA_OVER)
			break;
		if (todo.action == SAGA_EVALUATE)
			s->conditions[todo.when_step] =
			    todo.when_step % 2 == 0 ? SAGA_WHEN_TRUE : SAGA_WHEN_FALSE;
		else if (todo.action == SAGA_WAIT)
			pass_time(s, &todo, &now_ns);
		memcpy(next, todo.records, todo.count * sizeof(next[0]));
		for (size_t i = 0; i < todo.count; i++)
			apply(s, next[i], now_ns);
	}
	CHECK(s->state == SAGA_COMMITTED || d->timeout_ns > 0);
	saga_free(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct err e = {.code = 0};
	struct span text = {(const char *)data, size};
	struct saga_def *d = saga_def_parse(text, &e);

	if (d == NULL) {
		CHECK((e.code == EBADMSG || e.code == EMSGSIZE) && e.msg[0] != '\0');
		return 0;
	}
	check_steps(d);
	run(d);
	saga_def_free(d);
	return 0;
}
