#include "sagarun/call/call_args.h"

#include <errno.h>
#include <string.h>

#include "sagarun/definition/step_kind.h"

/* The longest argument that Linux accepts: MAX_ARG_STRLEN (32 pages) minus the NUL. */
#define ARG_LEN_MAX 131071u

void call_args_add(struct call_args *a, const char *arg)
{
	buf_add(&a->pointers, &arg, sizeof(arg));
}

void call_args_add_buf(struct call_args *a, struct buf *text)
{
	const char *arg = NULL;

	if (!a->failed && buf_ok(text, a->e) == 0)
		arg = arena_copy(a->memory, text->data, text->len, a->e);
	buf_done(text);
	a->failed |= arg == NULL;
	call_args_add(a, arg);
}

void call_args_add_expanded(struct call_args *a, const char *word)
{
	struct buf text = {0};

	if (!a->failed)
		a->failed = call_expand_word(&text, a->x, a->step, word, CALL_PLAIN, a->e) < 0;
	if (!a->failed && text.len > ARG_LEN_MAX) {
		err_set(a->e, EINVAL,
		        "an argument of %zu bytes exceeds the system limit of %u; read large "
		        "outputs from the file $SAGA_CONTEXT instead",
		        text.len, ARG_LEN_MAX);
		a->failed = true;
	}
	call_args_add_buf(a, &text);
}

/*
 * A job waits in the queue instead of in its slot.  After a refusal it waits briefly, so that
 * processes that block on the lock cannot starve it as easily.
 */
static void add_dlock_program(struct call_args *a)
{
	call_args_add(a, a->x->dlock);
	if (a->x->listener != NULL && a->x->saga->is_job)
		call_args_add(a, a->x->saga->steps[a->step].why == SAGA_DEFERRED ? "--wait=100ms"
		                                                                 : "--nonblock");
}

/*
 * Adds the dlock wrappers of a step.  The lock is acquired before the limit, so that a command that
 * waits for the lock does not occupy a slot of the limit.
 */
static void add_dlock_wrappers(struct call_args *a, const struct saga_step_def *d)
{
	struct buf holders = {0};

	if (d->lock != NULL) {
		add_dlock_program(a);
		call_args_add(a, "--lock");
		call_args_add_expanded(a, d->lock);
		call_args_add(a, "--");
	}
	if (d->limit != NULL) {
		add_dlock_program(a);
		buf_printf(&holders, "--holders=%u", d->limit_holders);
		call_args_add_buf(a, &holders);
		if (d->limit_in_order)
			call_args_add(a, "--fair");
		call_args_add(a, "--lock");
		call_args_add_expanded(a, d->limit);
		call_args_add(a, "--");
	}
}

int call_args_build(struct call_args *a, const struct saga_command *c, char *const **ret)
{
	void *v = NULL;

	if (a->step < a->x->def->count)
		add_dlock_wrappers(a, &a->x->def->steps[a->step]);
	if (a->x->is_probe)
		call_args_add(a, "true");
	else if (c->kind != NULL && c->kind->put_args != NULL)
		c->kind->put_args(a, c);
	call_args_add(a, NULL);
	if (!a->failed && buf_ok(&a->pointers, a->e) == 0)
		v = arena_alloc(a->memory, 1, a->pointers.len, a->e);
	*ret = v != NULL ? memcpy(v, a->pointers.data, a->pointers.len) : NULL;
	buf_done(&a->pointers);
	return v != NULL ? 0 : -1;
}
