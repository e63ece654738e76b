/*
 * operator: the verbs with which an operator intervenes in a saga.  Each writes a record to the
 * journal.
 */
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_out.h"
#include "manage/bulk.h"
#include "manage/later_runs.h"
#include "os/wait.h"
#include "verbs/verbs.h"

enum { OPT_FAILED = OPT_OWN };

const struct opt rule_options[] = {
    {OPT_WHY, "why", "TEXT", NULL, "the reason, for the journal"},
    {OPT_TRUST, "trust-store", NULL, NULL, "also act on records of other users"},
    {0},
};

const struct opt retry_options[] = {
    {OPT_WHY, "why", "TEXT", NULL, "the reason, for the journal"},
    SELECTION_OPTIONS,
    {OPT_TRUST, "trust-store", NULL, NULL, "also act on records of other users"},
    {0},
};

const struct opt abort_options[] = {
    {OPT_WHY, "why", "TEXT", NULL, "the reason, for the journal"},
    {OPT_FAILED, "failed", NULL, NULL, "ID is a job name; cancel its failed jobs"},
    SELECTION_OPTIONS,
    {OPT_TRUST, "trust-store", NULL, NULL, "also act on records of other users"},
    {0},
};

const struct opt signal_options[] = {
    {OPT_TRUST, "trust-store", NULL, NULL, "also act on records of other users"},
    {0},
};

struct operator_command {
	const char *why;
	bool selects_failed; /* The operand is a job name, so no journal is read. */
	bool is_bulk;        /* The verb applies to `selection`, so no journal is read either. */
	bool trusts;
	struct saga_selection selection;
	struct saga_store store;
	struct saga_journal journal;
};

/* Returns true unless the command line has the plain form, with this many operands. */
static bool names_many_sagas(const struct operator_command *r, const struct opts *o, int operands)
{
	for (int i = 0; i < o->operand_count; i++)
		if (strcmp(o->operands[i], "-") == 0)
			return true;
	/* For retry, a second operand is always a step. */
	return selection_has_conditions(&r->selection) ||
	       (operands == 1 ? o->operand_count > 1 : o->operand_count == 1);
}

/*
 * Parses the options of an operator's verb and reads the saga.  A reason is required, so that
 * others can later see why the operator intervened.
 */
static void open_operator_command(struct operator_command *r, struct opts *o, int operands,
                                  const char *what)
{
	for (int id; (id = next_verb_option(o)) != -1;)
		if (id == OPT_TRUST)
			r->trusts = true;
		else if (id == OPT_FAILED)
			r->selects_failed = true;
		else if (!selection_parse_option(&r->selection, o, id))
			r->why = o->arg;
	if (r->selects_failed && selection_has_conditions(&r->selection))
		tool_usage("--failed takes only a name, and no other selection");
	r->is_bulk = o->verb->options != rule_options && !r->selects_failed &&
	             names_many_sagas(r, o, operands);
	if (!r->is_bulk)
		opts_need(o, operands, operands, what);
	if (r->why == NULL || *r->why == '\0')
		tool_usage("missing --why TEXT");
	if (r->is_bulk)
		selection_add_operands(&r->selection, o, WAIT_FOREVER);
	saga_store_open(&r->store, false);
	saga_store_sync(&r->store);
	if (!r->selects_failed && !r->is_bulk)
		trust_read_journal(&r->store, &r->journal, o->operands[0], r->trusts);
}

static int close_operator_command(struct operator_command *r)
{
	selection_done(&r->selection);
	journal_done(&r->journal);
	saga_store_done(&r->store);
	return TOOL_OK;
}

static int run_bulk_command(struct operator_command *r, int (*run)(const struct bulk_command *c))
{
	const int status = run(&(struct bulk_command){&r->store, &r->selection, r->why, r->trusts});

	(void)close_operator_command(r);
	return status;
}

int sagarun_abort(struct opts *o)
{
	struct operator_command r = {0};
	struct err e;

	open_operator_command(&r, o, 1, "ID");
	if (r.is_bulk)
		return run_bulk_command(&r, abort_selected_jobs);
	if (r.selects_failed) {
		clear_failed_jobs(&r.store, o->operands[0], r.why);
		return close_operator_command(&r);
	}
	if (r.journal.saga->state == SAGA_COMMITTED && saga_can_roll_back(r.journal.saga))
		tool_dief(TOOL_NO, "'%s' is committed; 'sagarun undo %s --why TEXT' undoes it",
		          r.journal.id, r.journal.id);
	/* A script's run is checked when it is undone, but cron rolls back any other saga. */
	if (!r.journal.def->script && r.journal.job.first_worker[0] == '\0')
		check_undo_over_later_runs(&r.journal);
	if (try_to_abort_saga(&r.journal, r.why, false, &e) < 0)
		exit_after_refusal(&r.journal, &e);
	return close_operator_command(&r);
}

/* Each of these verbs has the name of the verdict that it records. */
int sagarun_rule(struct opts *o)
{
	enum saga_verdict verdict = 0;
	struct operator_command r = {0};
	char name[SAGA_NAME_MAX + 1];
	uint16_t step;

	while (strcmp(saga_verdict_words[verdict], o->verb->name) != 0)
		verdict++;
	open_operator_command(&r, o, 2, "ID and STEP");
	if (r.is_bulk)
		return run_bulk_command(&r, retry_selected_jobs);
	if (saga_is_queued(r.journal.saga))
		tool_dief(TOOL_NO, "'%s' is still queued; no step has started", r.journal.id);
	step =
	    saga_def_find_step(r.journal.def, span_str(saga_name_for_step(name, o->operands[1])));
	if (journal_is_job(&r.journal) && r.journal.saga->state == SAGA_ROLLED_BACK)
		tool_dief(TOOL_NO,
		          "'%s' has ended; to run it again, use 'sagarun submit --again -i %s'%s",
		          r.journal.id, r.journal.id,
		          step == SAGA_NO_STEP ? ", or pass several ids to 'sagarun retry -'" : "");
	if (step == SAGA_NO_STEP)
		tool_dief(TOOL_NOINPUT, "'%s' has no step '%s'", o->operands[0], o->operands[1]);
	write_operator_record(
	    &r.journal, (struct saga_record){.kind = SAGA_RULED, .step = step, .verdict = verdict},
	    r.why);
	return close_operator_command(&r);
}

/* ---- signal */

int sagarun_signal(struct opts *o)
{
	struct saga_record r = {.kind = SAGA_SIGNALLED};
	struct buf name = {0};
	struct buf output = {0};
	struct operator_command to = {0};
	struct json_doc d;
	struct err e;

	while (next_verb_option(o) != -1)
		to.trusts = true;
	opts_need(o, 2, 3, "ID and NAME");
	if (o->operand_count == 3 &&
	    (json_scan(o->operands[2], strlen(o->operands[2]), &d, &e) < 0 ||
	     json_compact(&output, &d.value) < 0))
		tool_usage("'%s' is not valid JSON: %s", o->operands[2], e.msg);
	saga_store_open(&to.store, false);
	saga_store_sync(&to.store);
	trust_read_journal(&to.store, &to.journal, o->operands[0], to.trusts);
	json_out_string(&name, o->operands[1], strlen(o->operands[1]));
	r.name = buf_span(&name);
	r.output = buf_span(&output);
	if (!keep_signal_for_job(&to.store, &to.journal, &r))
		write_operator_record(&to.journal, r, NULL);
	buf_done(&name);
	buf_done(&output);
	return close_operator_command(&to);
}
