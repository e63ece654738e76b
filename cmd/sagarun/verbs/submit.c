/* submit: the verb `submit`, which adds jobs to the queue. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/le.h"
#include "job/batch.h"
#include "manage/selection.h"
#include "os/wait.h"
#include "saga/environment.h"
#include "sagarun/definition/params.h"
#include "script/redirection.h"
#include "tool/out.h"
#include "verbs/verbs.h"

#define LINE_HASH_LEN 16 /* Hex digits of a line's hash in the id of its job. */

enum { OPT_LINES = OPT_LONG, OPT_TAG, OPT_AGAIN, OPT_FAILED, OPT_WAIT, OPT_ENV };

const struct opt submit_options[] = {
    {'i', "id", "ID", NULL, "the id of the job; the same id is never queued twice"},
    {'p', "param", "NAME=VALUE", NULL, "a parameter"},
    {OPT_LINES, "lines", NULL, NULL, "make a job of each line of standard input"},
    {'0', "null", NULL, NULL, "like --lines, but the lines end in NUL"},
    SCHEDULE_OPTIONS,
    {OPT_TAG, "tag", "TAG", NULL, "run only on a worker with this tag or host name"},
    {OPT_ENV, "env", "NAME", NULL, "record this variable for all attempts and undos"},
    {OPT_AGAIN, "again", NULL, NULL, "replace a job with this id that has ended"},
    {OPT_FAILED, "failed", NULL, NULL, "submit all failed jobs again, or those of NAME"},
    {OPT_WAIT, "wait", NULL, NULL, "wait for the jobs, and print their outputs"},
    {'q', "quiet", NULL, NULL, "do not report repeated jobs or missing workers"},
    {0},
};

struct submitter {
	struct job_schedule schedule;
	const char *id, *name, *argument;
	const char **pairs; /* The arguments of -p, with room for the job's argument. */
	size_t pair_count;
	size_t stuck; /* The number of stuck jobs that --failed has left out. */
	bool reads_lines, only_failed;
	char separator;
	struct job_request request; /* The members that all jobs share. */
	struct buf tags, command, dir, env;
	struct saga_def *signature; /* The parameters that the workers accept, or NULL for any. */
	struct saga_store store;
	struct job_batch batch;
	struct wait_request wait;
};

/* ---- The command line. */

static void parse_job_param(struct submitter *s, const struct opts *o)
{
	const size_t len = strcspn(o->arg, "=");
	struct err e;

	if (o->arg[len] != '=')
		opts_bad(o, "'%s' is not of the form NAME=VALUE", o->arg);
	if (!saga_name_is_valid(o->arg, len) || memchr(o->arg, '-', len) != NULL)
		opts_bad(o, "'%.*s' is not a valid name: use 1 to %u letters, digits and _",
		         (int)len, o->arg, SAGA_NAME_MAX);
	if (check_job_value(span_str(o->arg + len + 1), &e) < 0)
		opts_bad(o, "the value of '%.*s': %s", (int)len, o->arg, e.msg);
	if (s->pair_count == SAGA_PARAMS_MAX - 1)
		opts_bad(o, "a job may have at most %u parameters", SAGA_PARAMS_MAX - 1);
	s->pairs[s->pair_count++] = o->arg;
}

/* In most other verbs, --wait takes a duration. */
static void refuse_wait_duration(const struct opts *o)
{
	const char *word = opts_peek_duration(o);

	if (word != NULL && o->operand_count == 0)
		tool_usage(
		    "--wait takes no duration; to limit the wait, omit --wait and pipe the ids "
		    "to 'sagarun wait -w %s -'",
		    word);
}

static void parse_submit_option(struct submitter *s, const struct opts *o, int id)
{
	switch (id) {
	case 'i':
		s->id = o->arg;
		break;
	case 'p':
		parse_job_param(s, o);
		break;
	case '0':
		s->separator = '\0';
		s->reads_lines = true;
		break;
	case OPT_LINES:
		s->reads_lines = true;
		break;
	case OPT_TAG:
		add_tag_option(&s->tags, o);
		break;
	case OPT_ENV:
		parse_env_option(o);
		buf_clear(&s->env);
		put_recorded_variables(&s->env);
		break;
	case OPT_FAILED:
	case OPT_AGAIN:
		s->only_failed |= id == OPT_FAILED;
		s->batch.replaces = true;
		break;
	case OPT_WAIT:
		refuse_wait_duration(o);
		s->batch.wait = &s->wait;
		break;
	case 'q':
		s->wait.quiet = true;
		break;
	default:
		schedule_parse_option(&s->schedule, o, id);
	}
}

/* After NAME, "--" only ends the options.  Without NAME, it begins the job's own command. */
static void parse_submit_operands(struct submitter *s, const struct opts *o)
{
	opts_need(o, 0, 2, NULL);
	if (o->operand_count == 0 && o->command_count > 0) {
		s->name = JOB_COMMAND_NAME;
		put_command_json(&s->command, o->command);
		put_current_dir_json(&s->dir);
		return;
	}
	if (o->operand_count + o->command_count > 2)
		tool_usage(
		    "a job takes one argument; use -p for more values, --lines for more jobs, "
		    "or 'submit -- COMMAND' without a name");
	if (o->operand_count > 0)
		s->name = o->operands[0];
	if (o->operand_count + o->command_count == 2)
		s->argument = o->command_count > 0 ? o->command[0] : o->operands[1];
	if (s->name != NULL && !saga_name_is_valid(s->name, strlen(s->name)))
		tool_usage(
		    "'%s' is not the name of a job: use up to %u letters, digits, _ and -, as "
		    "in the key \"saga\" of a definition",
		    s->name, SAGA_NAME_MAX);
}

static void check_submit_options(const struct submitter *s)
{
	const bool has_values =
	    s->pair_count > 0 || s->argument != NULL || s->reads_lines || s->command.len > 0;

	if (s->id != NULL)
		check_saga_id(s->id);
	if (s->only_failed && (has_values || s->id != NULL))
		tool_usage("--failed submits jobs as they were, so it takes no id, argument or "
		           "parameters");
	if (s->env.len > 0 && s->batch.replaces && (s->only_failed || s->name == NULL))
		tool_usage("a job that is submitted again keeps its variables; to change them, "
		           "repeat its whole command line with --again");
	if (s->batch.replaces && !s->only_failed && s->id == NULL)
		tool_usage("--again needs -i ID; to submit all failed jobs again, use --failed");
	if (s->name == NULL && (!s->batch.replaces || has_values))
		tool_usage("missing NAME");
	if (s->reads_lines && s->argument != NULL)
		tool_usage("with --lines, the arguments come from standard input");
	if (s->reads_lines && s->id != NULL && strlen(s->id) > SAGA_ID_MAX - 1 - LINE_HASH_LEN)
		tool_usage("with --lines, the id may have at most %u characters",
		           SAGA_ID_MAX - 1 - LINE_HASH_LEN);
	for (size_t i = 0; i < s->pair_count && (s->reads_lines || s->argument != NULL); i++)
		if (strncmp(s->pairs[i], JOB_ARGUMENT "=", sizeof(JOB_ARGUMENT)) == 0)
			tool_usage("the parameter '" JOB_ARGUMENT
			           "' is the job's argument, which is "
			           "given twice");
}

/* ---- New jobs. */

static int check_job_params(const struct submitter *s, struct span params, struct err *e)
{
	const struct json_value object = {.p = params.p, .len = params.len, .type = JSON_OBJECT};
	struct buf resolved = {0};
	int r = s->signature != NULL ? saga_params_resolve(&resolved, s->signature, params, e) : 0;

	buf_done(&resolved);
	if (json_each_count(&object) > SAGA_PARAMS_MAX)
		return err_set(e, EINVAL,
		               "the job has too many parameters, because a value that is not UTF-8 "
		               "counts twice");
	return r;
}

/* Adds a job with this argument, whose `p` is NULL if the job has none. */
static int submit_one_job(struct submitter *s, const char *id, struct span argument, size_t line,
                          struct err *e)
{
	struct job_request request = s->request;
	struct buf params = {0};
	struct buf pair = {0};
	int r;

	if (argument.p != NULL) {
		if (check_job_value(argument, e) < 0)
			return line > 0 ? -1 : err_wrap(e, "the argument");
		buf_printf(&pair, JOB_ARGUMENT "=%.*s%c", (int)argument.len, argument.p, '\0');
		out_check_memory(&pair);
		s->pairs[s->pair_count] = pair.data;
	}
	saga_params_encode(&params, s->pairs, s->pair_count + (argument.p != NULL));
	out_check_memory(&params);
	request.params = buf_span(&params);
	r = check_job_params(s, request.params, e);
	if (r == 0)
		r = batch_add_job(&s->batch, id, &request, line, e);
	buf_done(&params);
	buf_done(&pair);
	return r;
}

/* The id depends on the text of the line, so that a repeat may have its lines in any order. */
static int submit_line(struct submitter *s, struct span line, size_t number, struct err *e)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	char id[SAGA_ID_MAX + 1];

	if (s->id == NULL)
		return submit_one_job(s, NULL, line, number, e);
	hash_blake2b_256(line.p, line.len, hash);
	snprintf(id, sizeof(id), "%s-%0*jx", s->id, LINE_HASH_LEN, (uintmax_t)le_get64(hash));
	return submit_one_job(s, id, line, number, e);
}

/* Jobs are flushed whenever the input pauses, so a slow producer does not delay them. */
static void submit_lines(struct submitter *s)
{
	struct stdin_lines reader = {.separator = s->separator, .max = JOB_VALUE_MAX};
	int64_t deadline_ns = 0;
	enum line_result result;
	struct span line;
	struct err e;

	while ((result = stdin_lines_next(&reader, deadline_ns, &line)) != LINE_END) {
		deadline_ns = result == LINE_TIMEOUT ? WAIT_FOREVER : 0;
		if (result == LINE_TIMEOUT) {
			batch_flush(&s->batch);
		} else if (submit_line(s, line, reader.number, &e) < 0) {
			batch_flush(&s->batch);
			tool_warn(
			    "line %zu: %s; %zu earlier job%s accepted, but not this line or any "
			    "later line",
			    reader.number, e.msg, s->batch.accepted,
			    s->batch.accepted == 1 ? " was" : "s were");
			s->batch.status = e.code == EEXIST ? STATUS_CONFLICT : TOOL_DATA;
			break;
		}
	}
	buf_done(&reader.text);
}

static void submit_new_jobs(struct submitter *s)
{
	const struct span argument = {s->argument, s->argument != NULL ? strlen(s->argument) : 0};
	struct err e;

	memcpy(s->request.name, s->name, strlen(s->name) + 1);
	s->request.command = buf_span(&s->command);
	s->request.dir = buf_span(&s->dir);
	if (s->command.len > 0) {
		secret_require_if_shared(&s->store, "the workers of other users or hosts could not "
		                                    "decrypt the variables of the command");
		saga_store_require_format(&s->store);
		environment_encrypt(&s->batch.environment, &s->store);
		s->request.environment = (struct span){s->batch.environment.data, CIPHER_ID_LEN};
	}
	if (s->command.len == 0 && !signature_find(&s->store, s->name, &s->signature) &&
	    !s->wait.quiet)
		tool_warn(
		    "no worker for '%s' has been started yet; its jobs wait for 'sagarun work'",
		    s->name);
	if (s->reads_lines) {
		submit_lines(s);
	} else if (submit_one_job(s, s->id, argument, 0, &e) < 0) {
		if (e.code == EEXIST)
			tool_die(STATUS_CONFLICT, &e);
		tool_usage("%s", e.msg);
	}
}

/* ---- Jobs that are submitted again. */

/* The job keeps its tags and priority, unless the command line has others. */
static void resubmit_job(struct submitter *s, const struct saga_journal *j)
{
	struct job_request r = j->job.request;

	r.at_ns = s->request.at_ns;
	r.by = s->request.by;
	r.parent = s->request.parent.len > 0 ? s->request.parent : r.parent;
	r.priority = s->schedule.has_priority ? s->request.priority : r.priority;
	r.tags = s->tags.len > 0 ? s->request.tags : r.tags;
	batch_add_job_again(&s->batch, j, r);
}

static void resubmit_job_by_id(struct submitter *s)
{
	struct saga_journal j;

	read_saga(&j, s->store.log, s->id);
	if (!journal_is_job(&j))
		tool_dief(STATUS_CONFLICT, "the saga '%s' was not submitted as a job", s->id);
	resubmit_job(s, &j);
	journal_done(&j);
}

static void resubmit_job_if_failed(void *arg, struct saga_journal *j)
{
	struct submitter *s = arg;

	s->stuck += saga_status_now(j->saga) == SAGA_STATUS_STUCK;
	if (has_job_failed(j))
		resubmit_job(s, j);
}

static void resubmit_failed_jobs(struct submitter *s)
{
	const struct saga_selection selection = {.name = s->name};
	const int listed = selection_each(&selection, &s->store, resubmit_job_if_failed, s);

	if (listed != TOOL_OK)
		s->batch.status = listed;
	if (s->stuck > 0 && !s->wait.quiet)
		tool_warn("%zu stuck job%s not submitted again; see 'sagarun list --state stuck' "
		          "and 'sagarun retry'",
		          s->stuck, s->stuck == 1 ? " is" : "s are");
}

/* ---- The verb. */

static void report_repeated_jobs(const struct submitter *s)
{
	const struct job_batch *b = &s->batch;
	const char *advice = b->replaces ? "not ended yet" : "use --again to repeat the work";

	if (b->repeated == 0 || s->wait.quiet)
		return;
	if (s->reads_lines || s->only_failed)
		tool_warn(
		    "%zu of %zu job%s had been submitted before, and %s not queued again (%s)",
		    b->repeated, b->accepted, b->accepted == 1 ? "" : "s",
		    b->repeated == 1 ? "is" : "are", advice);
	else
		tool_warn("'%s' had been submitted before, and is not queued again (%s)", s->id,
		          advice);
}

static void free_submitter(struct submitter *s)
{
	batch_done(&s->batch);
	saga_def_free(s->signature);
	buf_done(&s->tags);
	buf_done(&s->command);
	buf_done(&s->dir);
	buf_done(&s->env);
	buf_done(&s->wait.ids);
	free(s->pairs);
	saga_store_done(&s->store);
}

int sagarun_submit(struct opts *o)
{
	struct submitter s = {.pairs = tool_alloc(SAGA_PARAMS_MAX, sizeof(*s.pairs)),
	                      .separator = '\n',
	                      .wait.deadline_ns = WAIT_FOREVER};
	int status;

	for (int id; (id = next_verb_option(o)) != -1;)
		parse_submit_option(&s, o, id);
	parse_submit_operands(&s, o);
	check_submit_options(&s);
	if (!s.reads_lines &&
	    (s.command.len > 0 ? redirection_has_input(o->command) : redirection_has_own_input()))
		tool_dief(
		    TOOL_USAGE,
		    "nothing was submitted, because a job gets no standard input; pass a file's "
		    "name, add --lines for a job per line, or add </dev/null if the input is not "
		    "meant for the job");
	s.request.had_pipe = !s.reads_lines && redirection_may_have_input();
	s.request.by = get_operator_name();
	s.request.tags = buf_span(&s.tags);
	s.request.env = buf_span(&s.env);
	s.batch.store = &s.store;
	s.batch.json = s.wait.json = o->json;
	saga_store_open(&s.store, s.name != NULL && !s.only_failed);
	if (s.batch.wait != NULL || tool_env("SAGA_ID") != NULL)
		find_enclosing_job(s.store.log, s.wait.job);
	s.request.parent = span_str(s.wait.job);
	schedule_use_store_clock(&s.schedule, s.store.log);
	s.request.at_ns = s.schedule.at_ns;
	s.request.priority = s.schedule.priority;
	if (s.batch.replaces)
		saga_store_sync(&s.store);
	if (s.name != NULL && !s.wait.quiet && is_job_name_paused(s.store.log, s.name))
		tool_warn("'%s' is paused; its jobs wait for 'sagarun continue %s'", s.name,
		          s.name);
	if (s.only_failed)
		resubmit_failed_jobs(&s);
	else if (s.name == NULL)
		resubmit_job_by_id(&s);
	else
		submit_new_jobs(&s);
	batch_flush(&s.batch);
	report_repeated_jobs(&s);
	status = s.batch.wait != NULL ? wait_for_jobs(&s.store, &s.wait) : TOOL_OK;
	free_submitter(&s);
	return s.batch.status != TOOL_OK ? s.batch.status : status;
}
