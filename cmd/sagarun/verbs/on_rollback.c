/*
 * on_rollback: the verb `on-rollback`, which registers a command as an undo of the script.
 *
 * A registration is stored as an ordinary step that is already done.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "os/rand.h"
#include "sagarun/job/job_def.h"
#include "script/channel.h"
#include "script/redirection.h"
#include "script/step_json.h"
#include "script/undo_files.h"
#include "tool/ci.h"
#include "tool/out.h"
#include "verbs/verbs.h"

#define SHELL_FORM "sh -euc 'CODE' sh ARGUMENT..."

struct registration {
	char *const *command;
	char name[SAGA_NAME_MAX + 1];
};

/* Exits if the command could not run later as it is written. */
static void check_undo_command(char *const *command)
{
	const char *program = command[0];
	char *dir = copy_current_dir();
	bool is_text = output_is_text(span_str(dir));

	free(dir);
	if (!opts_is_program(program) ||
	    (strchr(program, '/') == NULL && (strchr(program, '=') != NULL || *program == '-')))
		tool_dief(TOOL_USAGE,
		          "'%s' is not a program; give a program and its arguments as separate "
		          "words, or shell code as: " SHELL_FORM,
		          program);
	for (char *const *word = command; *word != NULL; word++)
		is_text &= output_is_text(span_str(*word));
	if (!is_text)
		tool_dief(
		    TOOL_DATA,
		    "cannot register '%s': an argument or the current directory is not UTF-8 text",
		    program);
	if (redirection_has_input(command))
		tool_dief(TOOL_USAGE,
		          "cannot register '%s' with input; pass the data as an argument or as a "
		          "file's name, or add </dev/null if it is not meant for the undo",
		          program);
	if (redirection_has_output(command))
		tool_dief(
		    TOOL_USAGE,
		    "cannot register '%s' with '|' or '>', which would take effect now and not "
		    "at a rollback; put the whole command into: " SHELL_FORM,
		    program);
}

/* An unset variable in shell code must fail the undo, and not shorten a path. */
static void put_undo_words(struct buf *to, char *const *command)
{
	bool needs_option = job_def_find_shell_operand(command, false) != NULL;

	step_json_put_words(to, (char *const[]){command[0], NULL});
	for (char *const *word = command + 1; *word != NULL; word++) {
		/* bash wants its long options first. */
		if (needs_option && (**word == '+' || (**word == '-' && (*word)[1] != '-'))) {
			buf_add_str(to, ",\"-u\"");
			needs_option = false;
		}
		buf_add_char(to, ',');
		step_json_put_words(to, (char *const[]){*word, NULL});
	}
}

static void name_registration(struct registration *r)
{
	const char *slash = strrchr(r->command[0], '/');
	uint64_t random;
	struct err e;

	if (rand_bytes(&random, sizeof(random), &e) < 0)
		tool_fail(&e);
	saga_name_make(r->name, slash != NULL ? slash + 1 : r->command[0], random);
}

static bool has_input_of_script(void)
{
	struct stat st;

	return redirection_may_have_input() && fstat(STDIN_FILENO, &st) == 0 &&
	       !channel_is_run_input(&st);
}

static void try_to_register(struct saga_script *s, const struct registration *r)
{
	struct buf text = {0};
	struct saga_def *def;

	if (s->journal.saga->state != SAGA_FORWARD)
		tool_dief(TOOL_NO,
		          "cannot register '%s', because '%s' is %s; if its work was done, undo it "
		          "by hand",
		          r->command[0], s->id, saga_state_name(s->journal.saga));
	script_require_room(s);
	buf_printf(&text, "{\"id\":\"%s\",\"run\":[\"true\"],\"undo\":[", r->name);
	put_undo_words(&text, r->command);
	buf_add_char(&text, ']');
	step_json_put_origin(&text, s);
	json_add_str(&text, "x-saved", ""); /* This key makes the step a registration. */
	if (has_input_of_script())
		json_add_bool(&text, "x-piped", true);
	def = step_json_parse(&text);
	buf_add_char(&text, '}');
	out_check_memory(&text);
	script_try_to_add_done_step(s, def, buf_span(&text));
	saga_def_free(def);
	buf_done(&text);
}

/*
 * The script may have done the work already, so neither a failed step nor a signal prevents this.
 */
static void store_registration(const struct registration *r)
{
	struct saga_script s = {.is_registration = true, .step = r->name, .own_step = r->name};
	struct sig stops;
	struct err e;

	if (sig_open(&stops, (const int[]){SIGINT, SIGTERM, SIGHUP, 0}, &e) < 0)
		tool_fail(&e);
	script_open_from_env(&s, false);
	/* A lost attempt must have its end recorded before another step follows it. */
	script_await_steps(&s);
	s.journal.on_record = NULL;
	undo_files_sync(&s.store, s.id);
	while (saga_def_find_step(s.journal.def, span_str(r->name)) == SAGA_NO_STEP)
		try_to_register(&s, r);
	if (journal_sync(&s.journal, &e) < 0)
		tool_fail(&e);
	/* If GitLab is cancelling the job, the script must not go on to its next command. */
	(void)ci_await_gitlab_term();
	sig_close(&stops);
	channel_require_no_fault();
	(void)script_close(&s, TOOL_OK);
}

int sagarun_on_rollback(struct opts *o)
{
	struct registration r = {0};

	channel_join();
	(void)next_verb_option(o);
	if (o->rest == NULL)
		tool_usage("missing COMMAND");
	r.command = o->rest;
	if (!channel_has_registry())
		tool_dief(TOOL_USAGE,
		          "cannot register '%s', because no 'sagarun run' of this user is running "
		          "the script; start it with 'sagarun run NAME -- SCRIPT'",
		          r.command[0]);
	check_undo_command(r.command);
	name_registration(&r);
	channel_note_registration();
	store_registration(&r);
	return TOOL_OK;
}
