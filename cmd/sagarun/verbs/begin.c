/*
 * begin: the verbs that turn a shell script into a saga, and handle its exit.
 *
 * `begin` prints the code in begin.sh for the shell to evaluate.  That code calls `enter` at once,
 * and `leave` when the script exits.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "manage/report.h"
#include "script/script.h"
#include "store/ops.h"
#include "tool/helper.h"
#include "tool/out.h"
#include "tool/report/eval.h"
#include "verbs/verbs.h"

extern const char begin_sh[]; /* The Makefile generates this string from begin.sh. */

enum { OPT_TRUST = OPT_LONG };

const struct opt begin_options[] = {
    {'i', "id", "ID", NULL, "the id of this saga"},
    {OPT_TRUST, "trust-store", NULL, NULL, "also act on records of other users"},
    {0},
};

/* ---- begin */

static enum { NOTHING_PRINTED, FIRST_PRINTED, ALL_PRINTED } progress;

/*
 * Prints code that makes the script exit if we fail.  The shell evaluates our output regardless of
 * our exit status.
 */
static void print_exit_on_failure(void)
{
	int status = tool_exit_status();

	if (progress == NOTHING_PRINTED)
		tool_printf("exit %d\n", status);
	else if (progress == FIRST_PRINTED)
		tool_printf("%d\n", status);
}

static void print_shell_code(struct buf *b)
{
	struct err e;

	if (buf_ok(b, &e) < 0)
		tool_fail(&e);
	tool_write(b->data, b->len);
	tool_flush();
	buf_done(b);
}

/*
 * Prints the first part of the shell code.  This comes before any slow operation, because the
 * incomplete code makes the script exit if we are killed later.
 */
static void print_shell_prologue(void)
{
	struct buf then = {0};
	struct buf text = {0};
	struct buf self = {0};
	struct err e;

	if (tool_sibling_path("sagarun", &self, &e) < 0)
		tool_fail(&e);
	buf_add_str(&then, "saga_tool_=");
	eval_put_variable(&then, self.data);
	buf_printf(&then, "\n%s%c", begin_sh, '\0');
	if (buf_ok(&then, &e) < 0)
		tool_fail(&e);
	/*
	 * Without this option, zsh runs an EXIT trap that is set in a function when that function
	 * returns.
	 */
	buf_add_str(&text, "[ -z \"${ZSH_VERSION-}\" ]||setopt posix_traps;");
	eval_put_begin(&text, "sagarun_begin", then.data);
	print_shell_code(&text);
	progress = FIRST_PRINTED;
	buf_done(&then);
	buf_done(&self);
}

/*
 * A server's URL that comes from the script's environment stays there unchanged.  It may contain a
 * password, which we must not print and which the later verbs need.
 */
static void print_shell_variables(struct saga_script *s, bool has_store_option)
{
	struct buf text = {0};
	struct buf pair = {0};
	struct err e;

	if (saga_store_open_private(&s->store, true, &e) < 0)
		tool_fail(&e);
	buf_printf(&pair, "SAGA_ID=%s%c", s->id, '\0');
	if (has_store_option || evlog_dir_path(s->store.log) != NULL)
		buf_printf(&pair, "SAGARUN_STORE=%s%c", evlog_path(s->store.log), '\0');
	buf_printf(&pair, "saga_dir_=%s%c" SCRIPT_TRUSTS "%s%c", s->store.private_path.data, '\0',
	           s->trusts ? "=yes" : "", '\0');
	for (const char *p = pair.data; p < pair.data + pair.len; p += strlen(p) + 1)
		eval_put_variable(&text, p);
	eval_put_end(&text);
	text.failed |= pair.failed;
	buf_done(&pair);
	print_shell_code(&text);
	progress = ALL_PRINTED;
}

static void begin_script_saga(struct saga_script *s, const char *name)
{
	struct buf definition = {0};

	buf_add_str(&definition, "{\"saga\":");
	json_out_string(&definition, name, strlen(name));
	buf_add_str(&definition, ",\"script\":true,\"steps\":[]}");
	if (s->journal.def == NULL)
		consumer_save_event(&s->store, s->id);
	out_check_memory(&definition);
	if (s->journal.def == NULL)
		begin_own_saga(&s->store, &s->journal,
		               (struct saga_record){.definition = buf_span(&definition),
		                                    .params = span_str("{}")});
	saga_store_sync(&s->store);
	if (strcmp(s->journal.def->name, name) != 0)
		tool_dief(STATUS_CONFLICT, "the saga '%s' was started with the name '%s', not '%s'",
		          s->id, s->journal.def->name, name);
	buf_done(&definition);
}

/*
 * Exits if another run of the script is working on this saga.  A second run that failed would undo
 * the steps of the first run while that still uses them.  A saga that has ended is safe, since a
 * script can only replay it.
 */
static void refuse_second_run(struct saga_store *p, const char *id)
{
	struct script_shell shell;
	struct saga_journal j;
	struct err e;
	bool is_active;

	if (!shell_find(p, id, &shell) || !shell.is_other_run)
		return;
	if (journal_init(&j, p->log, id, &e) < 0 || journal_read(&j, &e) < 0)
		tool_fail(&e);
	is_active =
	    j.def != NULL && (j.saga->state == SAGA_FORWARD || j.saga->state == SAGA_ROLLING_BACK);
	journal_done(&j);
	if (is_active)
		tool_dief(
		    TOOL_TEMPFAIL,
		    "another run of the script is working on '%s'; try again when it has ended",
		    id);
}

/*
 * Checks for a second run without waiting for the lock, which the first run holds for as long as a
 * step takes.
 */
static void refuse_second_run_early(const char *store_url, const char *id)
{
	struct saga_store store;

	if (!saga_id_is_valid(id, strlen(id)))
		return;
	saga_store_open(&store, store_url, true);
	refuse_second_run(&store, id);
	saga_store_done(&store);
}

int sagarun_begin(struct opts *o)
{
	struct saga_script s = {0};
	const char *store_url = NULL;

	if (atexit(print_exit_on_failure) != 0)
		tool_dief(TOOL_OSERR, "out of memory");
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_TRUST)
			s.trusts = true;
		else
			*(id == 'i' ? &s.id : &store_url) = o->arg;
	opts_need(o, 0, 1, NULL);
	if (s.id == NULL)
		tool_usage("missing -i ID");
	print_shell_prologue();
	refuse_second_run_early(store_url, s.id);
	script_open(&s, store_url, true);
	refuse_second_run(&s.store, s.id);
	begin_script_saga(&s, o->operand_count > 0 ? o->operands[0] : "script");
	/* An earlier run was interrupted during its rollback, so finish the rollback. */
	if (s.journal.saga->state == SAGA_ROLLING_BACK && script_continue_saga(&s) == SAGA_IS_STUCK)
		tool_dief(STATUS_STUCK,
		          "'%s' is stuck and needs an operator: see 'sagarun status %s'", s.id,
		          s.id);
	if (s.journal.saga->state == SAGA_ROLLED_BACK)
		tool_dief(TOOL_NO, "'%s' failed earlier and was rolled back; use a new id", s.id);
	script_prepare_replay(&s);
	if (s.journal.saga->state == SAGA_COMMITTED)
		report_replay(&s.journal);
	print_shell_variables(&s, store_url != NULL);
	return script_close(&s, TOOL_OK);
}

/* ---- enter and leave, which begin.sh calls. */

/* Registers the shell of a script.  The shell is our parent, and the operand lists its options. */
int sagarun_enter(struct opts *o)
{
	const char *store_url = parse_saga_store_option(o);
	const char *id = tool_env("SAGA_ID");
	struct saga_store store;
	struct saga_lock *lock;

	opts_need(o, 1, 1, "OPTIONS");
	if (id == NULL || !saga_id_is_valid(id, strlen(id)))
		tool_usage("there is no saga: $SAGA_ID is not set or is invalid");
	saga_store_open(&store, store_url, false);
	/* Two runs that start together both pass `begin`, so the lock decides between them here. */
	lock = lock_script_saga(&store, id);
	refuse_second_run(&store, id);
	shell_register(&store, id, getppid(), o->operands[0]);
	saga_store_close_lock(lock);
	saga_store_done(&store);
	return TOOL_OK;
}

static void report_not_committed(const struct saga_script *s)
{
	if (saga_can_roll_back(s->journal.saga))
		tool_warn("'%s' is not committed: run the script again, or roll back with 'sagarun "
		          "undo %s --why TEXT'",
		          s->id, s->id);
	else
		tool_warn("'%s' is not committed: run the script again", s->id);
}

static void handle_script_exit(struct saga_script *s, int status)
{
	const bool was_stopped =
	    status > TOOL_SIGNAL || shell_was_refused(&s->store, s->id, status);
	char why[64];

	if (s->journal.saga->state == SAGA_FORWARD) {
		if (status == 0 || was_stopped) {
			report_not_committed(s);
			return;
		}
		snprintf(why, sizeof(why), "the script exited with status %d", status);
		request_saga_rollback(&s->journal, why);
	}
	/* This also undoes a saga that was aborted between two steps. */
	if (s->journal.saga->state == SAGA_ROLLING_BACK && !was_stopped &&
	    script_continue_saga(s) == SAGA_IS_STUCK)
		tool_warn("'%s' is stuck and needs an operator: see 'sagarun status %s'", s->id,
		          s->id);
}

/*
 * Handles the exit of a script.  A script that has failed is rolled back.  A script that was killed
 * by a signal or could not continue is left open, so that it can run again.  A script that succeeds
 * without a commit is left open too: it has either forgotten the commit or will run again.  The
 * exit of a subshell is ignored.
 */
int sagarun_leave(struct opts *o)
{
	struct saga_script s = {0};
	struct script_shell shell;

	script_open_from_env(&s, parse_saga_store_option(o));
	opts_need(o, 1, 1, "STATUS");
	if (shell_find(&s.store, s.id, &shell) && !shell.is_parent)
		return script_close(&s, TOOL_OK);
	handle_script_exit(&s, (int)strtol(o->operands[0], NULL, 10));
	/*
	 * If a step is unfinished, the files stay, so that `resume --due` reports the saga.  Only
	 * another run of this script would repeat that step.
	 */
	if (script_find_unfinished_step(&s) == SAGA_NO_STEP)
		shell_remove_files(&s.store, s.id);
	return script_close(&s, TOOL_OK);
}
