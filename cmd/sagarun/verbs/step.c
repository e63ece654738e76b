/* step: the verb `step`, which runs a step of a script or prints its earlier output. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "os/wait.h"
#include "script/channel.h"
#include "script/step_input.h"
#include "script/step_json.h"
#include "script/undo_files.h"
#include "tool/out.h"
#include "verbs/verbs.h"

enum { OPT_UNDO = OPT_LONG, OPT_CHECK, OPT_ENV, OPT_STDIN, OPT_OPTIONAL };

const struct opt step_options[] = {
    {OPT_UNDO, "undo", "TEXT", NULL, "shell code to undo the step; $SAGA_OUT has its output"},
    {OPT_CHECK, "check", "TEXT", NULL, "shell code that exits 0 if the step happened, 1 if not"},
    {OPT_ENV, "env", "NAME", NULL, "record this variable for later attempts and the undo"},
    STEP_SETTINGS_OPTIONS,
    {OPT_STDIN, "stdin", NULL, NULL, "read standard input, and give it to each attempt"},
    {OPT_OPTIONAL, "optional", NULL, NULL, "let the saga commit even if this step fails"},
    {0},
};

struct step_spec {
	char name_room[SAGA_NAME_MAX + 1];
	const char *name, *undo, *check;
	struct step_settings settings;
	bool is_optional;
	struct step_input input;
};

/*
 * Appends the JSON definition of a step, without the closing brace.  It omits the directory, which
 * may differ when the script runs again.
 */
static void put_step_definition(struct buf *to, const struct opts *o, const struct step_spec *a)
{
	buf_add_char(to, '{');
	json_add_str(to, "id", a->name);
	json_out_key(to, "run");
	buf_add_char(to, '[');
	step_json_put_words(to, o->command);
	buf_add_str(to, "],\"output\":\"text\"");
	if (a->undo != NULL)
		json_add_str(to, "undo", a->undo);
	if (a->check != NULL)
		json_add_str(to, "check", a->check);
	step_settings_put(to, &a->settings);
	if (a->input.is_spooled)
		buf_add_str(to, ",\"x-stdin\":true");
	if (a->settings.once)
		buf_add_str(to, ",\"once\":true");
}

static void try_to_add_step(struct saga_script *s, const struct step_spec *a,
                            const struct buf *text)
{
	struct buf whole = {0};

	buf_add(&whole, text->data, text->len);
	step_json_put_origin(&whole, s);
	if (a->input.checksum[0] != '\0')
		json_add_str(&whole, "x-input", a->input.checksum);
	if (!a->input.is_spooled && step_input_may_have_data(&a->input))
		json_add_bool(&whole, "x-stdin", true);
	buf_add_char(&whole, '}');
	out_check_memory(&whole);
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
	there = s->journal.steps[step].text;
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

static int step_exit_status(const struct saga_script *s, uint16_t step)
{
	const struct saga_step *st = &s->journal.saga->steps[step];

	switch (st->state) {
	case SAGA_STEP_DONE:
	case SAGA_STEP_SKIPPED:
		return TOOL_OK;
	case SAGA_STEP_STUCK:
		return STATUS_STUCK;
	case SAGA_STEP_FAILED:
		if (st->why == SAGA_TIMEOUT)
			return TOOL_TIMEOUT;
		return st->status > 0 && st->why != SAGA_SIGNAL ? st->status : TOOL_NO;
	default: /* The saga was suspended, or an operator has rolled it back. */
		return STATUS_SUSPENDED;
	}
}

static void parse_step_options(struct opts *o, struct step_spec *a)
{
	for (int id; (id = next_verb_option(o)) != -1;)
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
			a->input.is_spooled = true;
			break;
		case OPT_OPTIONAL:
			a->is_optional = true;
			break;
		default:
			step_settings_parse(&a->settings, o, id);
		}
}

/* A correction of the input must not be ignored, as that of the command is not. */
static void refuse_changed_input(const char *step)
{
	const struct channel_registry *run = channel_get_registry();

	if (run->is_forced)
		return;
	channel_leave(run->is_again ? RUN_FAILED : RUN_CHANGED);
	tool_dief(STATUS_CONFLICT,
	          "step '%s' has completed with other input; restore that input, or add --force %s",
	          step,
	          run->is_again ? "to --again to run all steps again"
	                        : "to continue without the new input");
}

/* The checksum of a whole file also covers a command that reopens or maps its input. */
static void check_changed_input(const struct saga_script *s, const struct step_input *in,
                                uint16_t step)
{
	const char *earlier = s->journal.def->steps[step].file_checksum;
	const bool is_settled = saga_step_is_settled(s->journal.saga, step);

	if (earlier == NULL || strcmp(earlier, in->checksum) == 0)
		return;
	if (!is_settled && !in->may_be_shared && !step_input_may_have_data(in))
		tool_dief(STATUS_SUSPENDED, STEP_INPUT_MISSING, s->step);
	if (is_settled &&
	    (!in->may_be_shared || saga_input_was_read(s->journal.saga->steps[step].input)))
		refuse_changed_input(s->step);
}

/* Completes the definition in *text, and returns the index of the step. */
static uint16_t prepare_script_step(struct saga_script *s, struct step_spec *a, struct buf *text)
{
	const bool is_known = saga_def_find_step(s->journal.def, span_str(s->step)) != SAGA_NO_STEP;
	uint16_t step;

	channel_claim_step(s->step);
	json_add_bool(text, "x-optional", a->is_optional);
	if (a->undo != NULL || a->check != NULL)
		undo_files_sync(&s->store, s->id);
	/* The end of a lost attempt is recorded first, so that `sagarun skip` accepts its step. */
	script_await_steps(s);
	step = find_or_add_step(s, a, text, s->step);
	/* The undo has to act on the target of the attempts that follow. */
	if (is_known && !saga_step_is_settled(s->journal.saga, step))
		s->journal.repeat_environment = script_get_environment(s);
	if (is_known && s->journal.saga->steps[step].state == SAGA_STEP_FAILED)
		tool_warn("step '%s' has failed before, and is not run again", s->step);
	if (is_known && a->input.checksum[0] != '\0')
		check_changed_input(s, &a->input, step);
	return step;
}

/* Runs the step, and returns its index, which changes if the whole journal is read meanwhile. */
static uint16_t run_script_step(struct saga_script *s, struct step_spec *a, uint16_t step)
{
	if (s->was_stopped || !step_input_begin(&a->input, &s->journal.def->steps[step],
	                                        &s->journal.saga->steps[step]))
		return step;
	s->input = &a->input.attempts;
	(void)script_continue_saga(s);
	return saga_def_find_step(s->journal.def, span_str(s->step));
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
	struct saga_script s = {0};
	struct saga_input_use use = {0};
	struct buf text = {0};
	bool is_replay, is_done, was_empty;
	uint16_t step;
	int status;

	channel_join();
	parse_step_options(o, &a);
	opts_need(o, 1, 1, "NAME");
	opts_need_command(o);
	if (*o->operands[0] == '\0')
		tool_usage("the step's name is empty");
	a.name = saga_name_for_step(a.name_room, o->operands[0]);
	put_step_definition(&text, o, &a);
	saga_def_free(step_json_parse(&text)); /* Nothing is written for an invalid step. */
	s.step = s.own_step = a.input.attempts.step = a.name;
	step_input_open(&a.input);
	script_open_from_env(&s, a.input.attempts.kind == INPUT_PIPE);
	step = prepare_script_step(&s, &a, &text);
	is_replay = saga_step_is_settled(s.journal.saga, step);
	if (!is_replay && s.journal.saga->state == SAGA_FORWARD)
		step = run_script_step(&s, &a, step);
	if (saga_step_is_settled(s.journal.saga, step) && !s.was_stopped)
		use = s.journal.saga->steps[step].input;
	buf_clear(&text);
	load_step_output(&s, step, &text);
	status = step_exit_status(&s, step);
	if (s.journal.saga->steps[step].state == SAGA_STEP_FAILED)
		channel_leave(a.is_optional ? RUN_OK : RUN_FAILED);
	is_done = s.journal.saga->steps[step].state == SAGA_STEP_DONE;
	/* A journal without an environment is from before steps got the input of their run. */
	was_empty = is_done && s.journal.environment.len > 0 &&
	            (use.has_ended || !s.journal.def->steps[step].has_input);
	status = script_close(&s, status);
	if (is_replay && !step_input_replay(&a.input, use, was_empty) && is_done)
		refuse_changed_input(a.name);
	channel_leave(RUN_OK);
	step_input_close(&a.input, use);
	if (!s.was_stopped && text.len > 0)
		tool_write(text.data, text.len);
	if (s.was_stopped && !print_output_after_stop(buf_span(&text)))
		status = STATUS_SUSPENDED;
	buf_done(&text);
	return status;
}
