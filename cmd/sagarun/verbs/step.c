/* step: the verb `step`, which runs a step of a script or prints its earlier output. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "os/wait.h"
#include "script/channel.h"
#include "script/step_json.h"
#include "script/undo_files.h"
#include "tool/ci.h"
#include "verbs/verbs.h"

enum { OPT_UNDO = OPT_LONG, OPT_CHECK, OPT_ENV, OPT_STDIN, OPT_OPTIONAL };

/* The member of a step that holds the checksum of its input. */
#define CHECKSUM_MEMBER ",\"x-input\":\""

const struct opt step_options[] = {
    {OPT_UNDO, "undo", "TEXT", NULL, "shell code to undo the step; $SAGA_OUT has its output"},
    {OPT_CHECK, "check", "TEXT", NULL, "shell code that exits 0 if the step happened, 1 if not"},
    {OPT_ENV, "env", "NAME", NULL, "record this variable for later attempts and the undo"},
    STEP_SETTINGS_OPTIONS,
    {OPT_STDIN, "stdin", NULL, NULL, "read standard input, and give it to each attempt"},
    {OPT_OPTIONAL, "optional", NULL, NULL, "let the saga commit even if this step fails"},
    {0},
};

static void put_optional_step_member(struct buf *to, const char *key, const char *value)
{
	if (value == NULL)
		return;
	json_add_str(to, key, value);
}

struct step_spec {
	char name_room[SAGA_NAME_MAX + 1];
	const char *name, *undo, *check;
	struct step_settings settings;
	bool has_input, is_optional;
	char checksum[INPUT_CHECKSUM_SIZE]; /* Checksum of the step's input. */
};

/*
 * Appends the JSON definition of a step, without the closing brace.  It omits the directory, which
 * may differ when the script runs again.
 */
static void put_step_definition(struct buf *to, const struct opts *o, const struct step_spec *a)
{
	buf_add_char(to, '{');
	put_optional_step_member(to, "id", a->name);
	json_out_key(to, "run");
	buf_add_char(to, '[');
	step_json_put_words(to, o->command);
	buf_add_str(to, "],\"output\":\"text\"");
	put_optional_step_member(to, "undo", a->undo);
	put_optional_step_member(to, "check", a->check);
	step_settings_put(to, &a->settings);
	if (a->has_input)
		buf_add_str(to, ",\"x-stdin\":true");
	if (a->settings.once)
		buf_add_str(to, ",\"once\":true");
}

static void try_to_add_step(struct saga_script *s, const struct step_spec *a,
                            const struct buf *text)
{
	struct buf whole = {0};
	struct err e;

	buf_add(&whole, text->data, text->len);
	step_json_put_origin(&whole, s);
	if (a->has_input)
		buf_printf(&whole, CHECKSUM_MEMBER "%s\"", a->checksum);
	else if (s->input != NULL)
		json_add_bool(&whole, "x-stdin", true);
	/*
	 * "x-piped" makes the command fail if it reads its input.  It is set only in scripts with
	 * registrations, because scripts that have only steps may rely on an empty input.
	 */
	if (s->input == NULL && channel_has_registry() && channel_has_registrations() &&
	    own_input_is_possible())
		json_add_bool(&whole, "x-piped", true);
	buf_add_char(&whole, '}');
	if (buf_ok(&whole, &e) < 0)
		tool_fail(&e);
	script_try_to_write(
	    s, (struct saga_record){.kind = SAGA_ADDED_STEP, .definition = buf_span(&whole)});
	buf_done(&whole);
}

/*
 * Returns the index of the step, after adding it if it is new.  Exits if the script has changed the
 * step since an earlier run.
 */
static uint16_t find_or_add_step(struct saga_script *s, const struct step_spec *a,
                                 const struct buf *text, const char *name)
{
	struct span there;
	uint16_t step;

	while ((step = saga_def_find_step(s->journal.def, span_str(name))) == SAGA_NO_STEP) {
		script_require_open(s, name);
		script_require_room(s);
		script_load_outputs(s);
		try_to_add_step(s, a, text);
	}
	there = s->journal.texts[step];
	if (there.len <= text->len || memcmp(there.p, text->data, text->len) != 0 ||
	    strncmp(there.p + text->len, ",\"dir\":", 7) != 0) {
		tool_warn("the script has changed: step '%s' had a different command or different "
		          "options in an earlier run",
		          name);
		if (!saga_step_is_settled(s->journal.saga, step))
			tool_warn("to replace the step, give it a new name, and use 'sagarun skip "
			          "%s %s --why TEXT'",
			          s->id, name);
		tool_exit(STATUS_CONFLICT);
	}
	return step;
}

/*
 * Copies the output of a completed step.  It is printed only after the saga is unlocked, since its
 * reader may be another step.
 */
static void load_step_output(const struct saga_script *s, uint16_t step, struct buf *ret)
{
	const struct output_ref place = {&s->journal, step, s->store.private_path.data};
	struct err e;

	if (s->journal.saga->steps[step].state == SAGA_STEP_DONE &&
	    output_load(&place, ret, &e) < 0)
		tool_fail(&e);
}

/* Explains why a failed step was not retried further, for a user that has asked for retries. */
static void explain_no_retry(const struct saga_journal *j, uint16_t step)
{
	const struct saga_step_def *d = &j->def->steps[step];
	const struct saga_step *st = &j->saga->steps[step];
	const uint32_t max = d->run.retry.max;

	if (st->state != SAGA_STEP_FAILED || max == 1)
		return;
	if (max > 0 && st->tries[SAGA_RUN] >= max)
		tool_warn("step '%s' has failed in all %u attempts", d->name, max);
	else if (st->why == SAGA_EXIT)
		tool_warn(
		    "step '%s' is not retried: status %d is a final failure unless --on lists it",
		    d->name, st->status);
	else if (st->why == SAGA_TIMEOUT || st->why == SAGA_SIGNAL)
		tool_warn("step '%s' is not retried: --on does not list '%s'", d->name,
		          saga_why_words[st->why]);
	else if (st->why == SAGA_NOT_RUN)
		tool_warn("step '%s' is not retried: its command could not be started", d->name);
	else if (st->why == SAGA_BAD_OUTPUT)
		tool_warn("step '%s' is not retried: its output could not be saved", d->name);
}

static int step_exit_status(const struct saga_script *s, uint16_t step)
{
	const struct saga_step *st = &s->journal.saga->steps[step];

	switch (st->state) {
	case SAGA_STEP_DONE:
	case SAGA_STEP_SKIPPED:
		return TOOL_OK;
	case SAGA_STEP_STUCK:
		if (!script_is_wrapped(s)) /* The wrapper reports it. */
			tool_warn("'%s' is stuck and needs an operator: see 'sagarun status %s'",
			          s->id, s->id);
		return STATUS_STUCK;
	case SAGA_STEP_FAILED:
		if (st->why == SAGA_TIMEOUT)
			return TOOL_TIMEOUT;
		shell_mark_command_status();
		return st->status > 0 && st->why != SAGA_SIGNAL ? st->status : TOOL_NO;
	default: /* The saga was suspended, or an operator has rolled it back. */
		return STATUS_SUSPENDED;
	}
}

static void parse_step_options(struct opts *o, struct step_spec *a, const char **store_url)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_UNDO:
			a->undo = o->arg;
			break;
		case OPT_CHECK:
			a->check = o->arg;
			break;
		case OPT_ENV:
			parse_env_option(o);
			if (getenv(o->arg) == NULL)
				opts_bad(o, "'%s' is not exported; export it first", o->arg);
			break;
		case OPT_STDIN:
			a->has_input = true;
			break;
		case OPT_OPTIONAL:
			a->is_optional = true;
			break;
		case 's':
			*store_url = o->arg;
			break;
		default:
			step_settings_parse(&a->settings, o, id);
		}
}

/* Reports why the command of a step that the saga already has is not run. */
static void report_known_step(struct saga_script *s, uint16_t step, bool is_repeated)
{
	const struct saga_step *st = &s->journal.saga->steps[step];

	if (st->state == SAGA_STEP_FAILED &&
	    (script_is_wrapped(s) || !saga_can_roll_back(s->journal.saga)))
		tool_warn("step '%s' has failed before, and is not run again", s->step);
	else if (st->state == SAGA_STEP_FAILED)
		tool_warn(
		    "step '%s' has failed before, and is not run again; 'sagarun undo %s --why "
		    "TEXT' undoes the other steps",
		    s->step, s->id);
	else if (is_repeated && saga_step_is_settled(s->journal.saga, step))
		tool_warn(
		    "step '%s' is named twice in this run of the script, and is not run again; "
		    "give each step a name of its own",
		    s->step);
}

static void report_changed_input(const struct saga_script *s, const struct step_spec *a,
                                 uint16_t step)
{
	const struct span text = s->journal.texts[step];
	const char *member = memmem(text.p, text.len, CHECKSUM_MEMBER, strlen(CHECKSUM_MEMBER));
	const size_t rest = member != NULL ? (size_t)(text.p + text.len - member) : 0;

	if (rest < strlen(CHECKSUM_MEMBER) + strlen(a->checksum) ||
	    memcmp(member + strlen(CHECKSUM_MEMBER), a->checksum, strlen(a->checksum)) == 0)
		return;
	tool_warn("the input of step '%s' has changed since its first call; %s", s->step,
	          saga_step_is_settled(s->journal.saga, step)
	              ? "the step is not run again, so the new input is ignored"
	              : "further attempts get the new input");
}

/* Completes the definition in *text, and returns the index of the step. */
static uint16_t prepare_script_step(struct saga_script *s, struct step_spec *a, struct buf *text)
{
	uint16_t step = saga_def_find_step(s->journal.def, span_str(s->step));
	const bool is_known = step != SAGA_NO_STEP;
	const bool is_repeated = is_known && script_run_note_step(s, &s->journal.saga->steps[step]);

	if (is_repeated && script_is_wrapped(s))
		tool_dief(TOOL_USAGE,
		          "step '%s' is named twice in this run; give each step a name of its own",
		          s->step);
	if (a->is_optional || script_is_wrapped(s))
		json_add_bool(text, "x-optional", a->is_optional);
	if (script_is_wrapped(s) && (a->undo != NULL || a->check != NULL))
		undo_files_sync(&s->store, s->id);
	/* The end of a lost attempt is recorded first, so that `sagarun skip` accepts its step. */
	script_await_steps(s);
	step = find_or_add_step(s, a, text, s->step);
	script_run_accept_step();
	/* The undo has to act on the target of the attempts that follow. */
	if (is_known && !saga_step_is_settled(s->journal.saga, step))
		s->journal.repeat_environment = script_get_environment(s);
	if (is_known)
		report_known_step(s, step, is_repeated);
	if (is_known && a->has_input)
		report_changed_input(s, a, step);
	return step;
}

/*
 * Returns true, after a message, if the script has gone on after an interrupted step.  A step that
 * an earlier run has left may still be called, as by make -j, so it only prevents the commit.
 */
static bool report_blocking_step(const struct saga_script *s, uint16_t step)
{
	const uint16_t other = script_find_unfinished_step(s);

	if (other > step)
		return false;
	if (s->journal.def->steps[other].has_input && !script_is_wrapped(s))
		tool_warn("step '%s' is not run: an earlier step with --stdin has not ended, and "
		          "needs its input again",
		          s->step);
	else if (script_run_has_started(s, &s->journal.saga->steps[other]))
		tool_warn(
		    "step '%s' is not run, because step '%s' was interrupted; run the script again",
		    s->step, s->journal.def->steps[other].name);
	else
		return false;
	return true;
}

/* Runs the step, and returns its index, which changes if the whole journal is read meanwhile. */
static uint16_t run_script_step(struct saga_script *s, const struct step_spec *a, uint16_t step)
{
	if (s->was_stopped || report_blocking_step(s, step))
		return step;
	if (s->input == NULL && s->journal.def->steps[step].has_input)
		tool_warn(
		    "step '%s' is not run: it had input in an earlier run, and needs it again",
		    s->step);
	else if (s->input == NULL)
		script_input_warn(s);
	(void)script_continue_saga(s);
	step = saga_def_find_step(s->journal.def, span_str(s->step));
	if (s->journal.saga->steps[step].attempts[SAGA_RUN] > 1)
		(void)script_run_note_step(s, &s->journal.saga->steps[step]);
	if (a->settings.has_retry || a->settings.on.has_list)
		explain_no_retry(&s->journal, step);
	if (a->settings.has_retry && a->settings.retry != 1 && s->input != NULL &&
	    s->input->is_pipe && s->journal.saga->steps[step].state == SAGA_STEP_DONE &&
	    ci_has_log() && watched_pipe_was_read(&s->input->pipe))
		tool_warn("step '%s' reads a pipe, so it could not be retried; add --stdin",
		          s->step);
	return step;
}

/*
 * A stop signal may arrive just as the step ends.  The runner has then consumed the signal, so a
 * stalled reader must not keep this process alive.  Returns false if output remains.
 */
static bool print_output_after_stop(struct span text)
{
	const int64_t stall_ms = 1000;

	for (size_t at = 0; at < text.len; at += PIPE_BUF) {
		if (!wait_until_writable(STDOUT_FILENO, wait_deadline_ms(stall_ms)))
			return false;
		tool_write(text.p + at, text.len - at < PIPE_BUF ? text.len - at : PIPE_BUF);
		tool_flush();
	}
	return true;
}

int sagarun_step(struct opts *o)
{
	struct step_spec a = {0};
	struct saga_script s = {.is_verb = true};
	struct attempt_input input = {0};
	struct spool spool = {0};
	struct buf text = {0};
	const char *store_url = NULL;
	bool has_input_ended;
	uint16_t step;
	int status;

	channel_join();
	script_run_expect_step();
	parse_step_options(o, &a, &store_url);
	opts_need(o, 1, 1, "NAME");
	opts_need_command(o);
	if (*o->operands[0] == '\0')
		tool_usage("the step's name is empty");
	a.name = saga_name_for_step(a.name_room, o->operands[0]);
	put_step_definition(&text, o, &a);
	saga_def_free(step_json_parse(&text)); /* Nothing is written for an invalid step. */
	s.step = s.own_step = input.step = a.name;
	/* The input is read before the saga is locked, since its writer may be another step. */
	if (a.has_input)
		input.fd = script_input_read(&spool, a.checksum);
	if (a.has_input || own_input_take(&input))
		s.input = &input;
	script_open_from_env(&s, store_url);
	step = prepare_script_step(&s, &a, &text);
	input.first_attempt = s.journal.saga->steps[step].attempts[SAGA_RUN] + 1;
	if (s.journal.saga->state == SAGA_FORWARD && !saga_step_is_settled(s.journal.saga, step))
		step = run_script_step(&s, &a, step);
	buf_clear(&text);
	load_step_output(&s, step, &text);
	status = step_exit_status(&s, step);
	if (s.journal.saga->steps[step].state == SAGA_STEP_FAILED)
		channel_leave(a.is_optional ? RUN_OK : RUN_FAILED);
	has_input_ended = s.journal.saga->steps[step].has_input_ended;
	status = script_close(&s, status);
	own_input_finish(&input, has_input_ended && !s.was_stopped);
	if (!s.was_stopped && text.len > 0)
		tool_write(text.data, text.len);
	if (s.was_stopped && !print_output_after_stop(buf_span(&text)))
		status = STATUS_SUSPENDED;
	buf_done(&text);
	spool_done(&spool);
	return status;
}
