#include "sagarun/state/owner.h"

const char *const saga_status_words[] = {"queued",  "running", "waiting",   "open",
                                         "undoing", "stuck",   "committed", "undone"};

enum saga_status saga_get_status(struct saga *s, int64_t now_ns)
{
	struct saga_todo todo;

	saga_next(s, now_ns, &todo);
	if (todo.action == SAGA_OVER)
		return s->state == SAGA_COMMITTED ? SAGA_STATUS_COMMITTED : SAGA_STATUS_UNDONE;
	if (todo.action == SAGA_STUCK)
		return SAGA_STATUS_STUCK;
	if (todo.action == SAGA_OPEN)
		return SAGA_STATUS_OPEN;
	if (todo.action == SAGA_QUEUED)
		return SAGA_STATUS_QUEUED;
	if (s->state == SAGA_ROLLING_BACK)
		return SAGA_STATUS_UNDOING;
	return todo.active == 0 ? SAGA_STATUS_WAITING : SAGA_STATUS_RUNNING;
}

enum saga_owner saga_find_owner(const struct saga *s, const struct saga_todo *todo,
                                struct saga_relations relations)
{
	if (saga_has_ended(s))
		return SAGA_NO_OWNER;
	if (saga_belongs_to_script(s))
		return SAGA_OWNER_SCRIPT;
	if (s->is_job || relations.is_inside_job)
		return SAGA_OWNER_WORKER;
	if (todo->action == SAGA_STUCK || relations.is_inner_stuck)
		return SAGA_OWNER_OPERATOR;
	return SAGA_OWNER_RUNNER;
}

uint16_t saga_find_polled_step(const struct saga *s, const struct saga_todo *todo)
{
	const uint16_t step = saga_find_stuck_inner_step(s);

	if (step == SAGA_NO_STEP || todo->count != 1 || todo->records[0].step != step ||
	    todo->records[0].phase != s->steps[step].phase)
		return SAGA_NO_STEP;
	return step;
}

bool saga_is_due(const struct saga_todo *todo)
{
	return todo->action == SAGA_WRITE || todo->action == SAGA_EVALUATE || todo->active > 0;
}

bool saga_awaits_script(const struct saga *s, const struct saga_todo *todo)
{
	return todo->action == SAGA_OPEN || saga_find_input_step(s, todo) != SAGA_NO_STEP;
}
