/* step_saga: the kind of step that runs another saga, called the inner saga. */
#include "sagarun/call/call_args.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/run/supervisor.h"

#define STATUS_WAITS 4 /* An exit status of sagarun(1). */

/* Parses the path of the file with the inner saga's definition. */
static int parse_inner_saga_step(struct def_reader *r, const struct json_value *v,
                                 struct saga_command *c)
{
	const char *file = def_parse_string(r, v);

	c->spec = file;
	return file == NULL ? -1 : def_check_placeholders(r, file, v->p);
}

static const char *check_inner_saga_step(const struct saga_step_def *s)
{
	return step_has_command_keys(s) || s->output != SAGA_OUTPUT_NONE
	           ? "a step that is a saga cannot have 'check', 'undo', 'output', locks or guards"
	           : NULL;
}

static void describe_inner_saga(struct buf *to, const struct saga_command *c)
{
	buf_printf(to, " saga %s", (const char *)c->spec);
}

/* Adds the id of the inner saga, which is OUTER_ID.STEP. */
static void add_inner_saga_id(struct call_args *a)
{
	struct buf id = {0};

	buf_printf(&id, "%.*s.%s", (int)a->x->id.len, a->x->id.p, a->x->def->steps[a->step].name);
	call_args_add_buf(a, &id);
}

static void put_inner_saga_args(struct call_args *a, const struct saga_command *c)
{
	call_args_add(a, a->x->sagarun);
	call_args_add(a, "-s");
	call_args_add(a, a->x->store);
	call_args_add(a, a->phase == SAGA_UNDO ? "undo" : "run");
	call_args_add(a, "-q");
	if (a->x->trusts)
		call_args_add(a, "--trust-store");
	if (a->x->worker != NULL) {
		call_args_add(a, "--for-worker");
		call_args_add(a, a->x->worker);
		/* An inner saga that waits for longer would occupy a slot of the worker. */
		call_args_add(a, "--wait=1s");
	}
	if (a->phase == SAGA_UNDO) {
		if (a->x->worker != NULL) {
			call_args_add(a, "--definition");
			call_args_add_expanded(a, c->spec);
		}
		call_args_add(a, "--force"); /* Only a later run of the outer saga matters. */
		call_args_add(a, "--why");
		call_args_add(a, "the outer saga is rolling back");
		add_inner_saga_id(a);
		return;
	}
	call_args_add(a, "-i");
	add_inner_saga_id(a);
	for (const char *const *p = c->params; p != NULL && *p != NULL; p++) {
		call_args_add(a, "-p");
		call_args_add_expanded(a, *p);
	}
	call_args_add(a, "--");
	call_args_add_expanded(a, c->spec);
}

/*
 * Interprets the exit status of the inner sagarun.  A saga that is stuck, waiting or busy has not
 * ended yet.  A saga that does not exist needs no undo if it never began.  If it is known to have
 * begun, its journal was removed, and its work is still in effect.
 */
static void interpret_inner_saga_exit(struct supervisor *w)
{
	struct saga_record *end = &w->end;

	/* A worker of another user has begun the inner saga.  A rollback would fail too. */
	if (end->status == EX_NOPERM && journal_is_job(w->place->journal))
		end->status = SAGA_INNER_IS_STUCK;
	if (end->status == SAGA_INNER_IS_STUCK || end->status == STATUS_WAITS ||
	    end->status == EX_TEMPFAIL)
		end->why = SAGA_ONGOING;
	if (end->phase != SAGA_UNDO || end->status != EX_NOINPUT)
		return;
	if (w->place->journal->saga->steps[end->step].is_confirmed)
		supervisor_set_failure(
		    w, SAGA_EXIT,
		    "the journal of the inner saga was removed; undo its steps by hand, "
		    "then use 'sagarun done'");
	else
		end->status = 0;
}

/* Retrying an undo does not bring a removed journal back. */
static enum saga_result classify_inner_saga(const struct saga_step_def *d, enum saga_phase phase,
                                            enum saga_end_reason why, int status)
{
	if (phase == SAGA_UNDO && why == SAGA_EXIT && status == EX_NOINPUT)
		return SAGA_FAIL;
	return saga_classify_command(d, phase, why, status);
}

const struct step_kind step_saga = {
    .name = "saga",
    .undoes_itself = true,
    .has_long_pauses = true,
    .parse = parse_inner_saga_step,
    .check = check_inner_saga_step,
    .describe = describe_inner_saga,
    .classify = classify_inner_saga,
    .start = supervisor_run_command,
    .put_args = put_inner_saga_args,
    .read_exit = interpret_inner_saga_exit,
};
