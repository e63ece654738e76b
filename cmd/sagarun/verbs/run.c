/* run: the verbs `run`, `resume`, `undo` and `dismiss`, which lock a saga and try to end it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/id.h"
#include "job/job.h"
#include "manage/due.h"
#include "manage/later_runs.h"
#include "manage/report.h"
#include "manage/restart.h"
#include "manage/wrapper.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"
#include "saga/environment.h"
#include "sagarun/call/lost.h"
#include "sagarun/definition/params.h"
#include "script/undo_files.h"
#include "store/ops.h"
#include "tool/out.h"
#include "tool/trace/new_span.h"
#include "verbs/verbs.h"

/*
 * Time to wait for the saga's lock.  If a runner is killed while it starts a step, its lock stays
 * held for a moment.
 */
#define LOCK_WAIT_MS 1000

enum {
	OPT_DUE = OPT_OWN,
	OPT_ALL,
	OPT_ONE_OF_MANY,
	OPT_STATUS_FD,
	OPT_METRICS,
	OPT_FOR_WORKER,
	OPT_FOR_JOB,
	OPT_DEFINITION,
	OPT_ENV,
	OPT_RECOVER,
	OPT_AGAIN,
	OPT_FORCE,
	OPT_PARALLEL
};

/* The options of all verbs that continue a saga. */
#define RUNNER_OPTIONS                                                                           \
	{'j', "jobs", "N", NULL, "run at most N steps at a time"},                               \
	    {'w', "wait", "DURATION", NULL, "maximum wait for a retry (default: 1m) or a turn"}, \
	    {'v', "verbose", NULL, NULL, "report each step"},                                    \
	    {'q', "quiet", NULL, NULL, "do not report that a saga waits"},                       \
	    {OPT_FOR_WORKER, "for-worker", "NAME", NULL, NULL}, METRICS_OPTION(OPT_METRICS),     \
	    {OPT_TRUST, "trust-store", NULL, NULL, "also run commands of other users"},          \
	{                                                                                        \
		OPT_STATUS_FD, "status-fd", "N", NULL,                                           \
		    "write a JSON line for each step to descriptor N"                            \
	}

const struct opt run_options[] = {
    {'i', "id", "ID", NULL, "the id of this saga; the same id never starts twice"},
    {'p', "param", "NAME=VALUE", NULL, "a parameter"},
    {OPT_ENV, "env", "NAME", NULL, "also record this variable unencrypted"},
    {OPT_RECOVER, "recover", NULL, NULL, "first roll back an unfinished run of NAME"},
    {OPT_PARALLEL, "parallel", NULL, NULL, "run independently of other runs of the same name"},
    {OPT_AGAIN, "again", NULL, NULL, "with -i: try again after a failure"},
    {OPT_FORCE, "force", NULL, NULL, "accept a later run, another directory or a repeated step"},
    RUNNER_OPTIONS,
    {0},
};

const struct opt resume_options[] = {
    {OPT_DUE, "due", NULL, NULL, "all sagas that can continue now"},
    {OPT_ALL, "all", NULL, NULL, "all sagas that have not ended"},
    {OPT_ONE_OF_MANY, "one-of-many", NULL, NULL, NULL},
    RUNNER_OPTIONS,
    {0},
};

struct run_job {
	const char *id;
	char new_id[ID_UUID_LEN + 1];
	const char **params; /* The NAME=VALUE arguments of -p. */
	size_t param_count;
	uint32_t jobs; /* Argument of -j, or 0 to use the definition's value. */
	int64_t max_wait_ns;
	const char *worker; /* For the inner saga of a job, the name of the job's worker. */
	const char *file;   /* The file with the definition, or NULL. */
	bool verbose, quiet, has_wait, recovers, again, forces, is_parallel;
	bool is_for_job; /* The job that has begun the saga is rolling back. */
	struct run_turn turn;
	bool is_one_of_many; /* `resume --due` or --all has further sagas to continue. */
	bool trusts;         /* Also accept the records of other users that can write the store. */
	struct status status;
	bool undoes;              /* The user has asked for the rollback. */
	bool has_own_environment; /* This process has begun the saga with its own variables. */
	bool is_old;              /* The saga had already ended before this run. */
	enum saga_outcome outcome;
	struct saga_store store;
	struct saga_journal journal;
};

static void parse_runner_option(struct run_job *job, const struct opts *o, int id)
{
	switch (id) {
	case 'i':
		job->id = o->arg;
		break;
	case OPT_ENV:
		parse_env_option(o);
		break;
	case OPT_RECOVER:
		job->recovers = true;
		break;
	case OPT_AGAIN:
		job->again = true;
		break;
	case OPT_PARALLEL:
		job->is_parallel = true;
		break;
	case 'j':
		job->jobs = (uint32_t)opts_u64(o, 1, SAGA_JOBS_MAX);
		break;
	case 'w':
		job->max_wait_ns = opts_duration_ns(o);
		job->has_wait = true;
		break;
	case 'q':
		job->quiet = true;
		break;
	case OPT_TRUST:
		job->trusts = true;
		break;
	case OPT_FOR_WORKER:
		job->worker = o->arg;
		break;
	case OPT_FOR_JOB:
		job->is_for_job = true;
		break;
	case OPT_ONE_OF_MANY:
		job->is_one_of_many = true;
		break;
	case OPT_FORCE:
		job->forces = true;
		break;
	case OPT_METRICS:
		metrics_option(o);
		break;
	case OPT_STATUS_FD:
		status_option(&job->status, o);
		break;
	default:
		job->verbose = true;
	}
}

static void build_params_json(const struct run_job *job, const struct saga_def *def,
                              struct buf *ret)
{
	struct buf given = {0};
	struct err e;

	saga_params_encode(&given, job->params, job->param_count);
	out_check_memory(&given);
	if (saga_params_resolve(ret, def, buf_span(&given), &e) < 0)
		tool_usage("%s", e.msg);
	buf_done(&given);
}

/* ---- Code that the verbs share. */

static struct saga_lock *lock_saga_or_exit(struct run_job *job)
{
	struct saga_lock *l = lock_saga(&job->store, job->id, LOCK_WAIT_MS);

	/* With -q, as from cron, stay silent: the other runner will report the outcome. */
	if (l == NULL && job->quiet)
		tool_exit(TOOL_TEMPFAIL);
	if (l == NULL)
		tool_dief(TOOL_TEMPFAIL, "another sagarun process is running '%s'", job->id);
	return l;
}

static void check_variables(const struct run_job *job, const struct saga_def *def)
{
	const char *missing = find_missing_variable(def);

	if (missing != NULL)
		tool_dief(TOOL_CONFIG, "'%s' needs the variable '%s', which is not set",
		          job->id != job->new_id ? job->id : def->name, missing);
}

/*
 * Returns the fencing token for our records, which is normally that of our lock.  If the store was
 * restored without its locks, their tokens start at 1 again, so a token greater than all in the
 * journal is used instead.  The same applies to a lock without a token.
 */
static uint64_t choose_runner_token(const struct saga *s, const struct saga_lock *l)
{
	const uint64_t token = lock_token(l->lock);

	return token == 0 || token < s->token ? s->token + 1 : token;
}

/* A submitted job is left to the workers.  Only `undo` waits for them. */
static enum saga_outcome continue_or_await_saga(struct run_job *job, const struct saga_lock *l)
{
	const struct saga *s = job->journal.saga;
	const bool is_checked = !job->undoes && !job->forces;
	struct context_file context = CONTEXT_FILE_NONE;
	enum saga_outcome outcome;

	if (journal_is_job(&job->journal))
		return await_job_outcome(&job->journal, job->undoes ? job->max_wait_ns : 0);
	if (!saga_has_ended(s))
		check_variables(job, job->journal.def);
	if (job->jobs > 0)
		job->journal.saga->jobs = job->jobs;
	tool_propagate_ctrl_c();
	outcome = runner_continue_saga(
	    &job->journal, &job->store,
	    (struct runner_task){.token = choose_runner_token(s, l),
	                         .max_wait_ns = job->max_wait_ns,
	                         .leaves_stuck_inner = job->is_one_of_many,
	                         .holds_undo = is_checked ? is_rollback_superseded : NULL,
	                         .context = &context});
	context_file_close(&context);
	if (is_checked && !job->is_one_of_many && outcome == SAGA_IS_WAITING &&
	    is_rollback_superseded(&job->journal))
		tool_dief(STATUS_STUCK, "'%s' has failed, but " SUPERSEDED_ADVICE " %s'", job->id,
		          job->id);
	return outcome;
}

static int run_saga_and_report(struct run_job *job, const struct saga_lock *l)
{
	static const char *const words[] = {"committed", "undone", "stuck", "waiting",
	                                    "suspended", "open",   "taken", "outdated"};
	const enum saga_outcome outcome = continue_or_await_saga(job, l);
	int status;

	job->outcome = outcome;
	status = report_outcome(&(struct run_report){.store = &job->store,
	                                             .journal = &job->journal,
	                                             .quiet = job->quiet,
	                                             .undoes = job->undoes,
	                                             .is_old = job->is_old},
	                        outcome);
	write_final_status_line(words[outcome], status);
	status_done(&job->status);
	return status;
}

/*
 * The inner saga of a job may have records of another host or user, whose key we lack.  It is
 * then accepted like the job itself: its definition must equal our file, and it runs in our
 * directory.  Otherwise the journal is left unread, so that its signatures decide.
 */
static void read_inner_saga_of_any_host(struct run_job *job)
{
	struct saga_journal *j = &job->journal;
	char *dir;

	j->is_checked_by_caller = true;
	read_saga_journal(j);
	if (j->def == NULL || j->def->script || !is_definition_in_file(j, job->file)) {
		j->is_checked_by_caller = false;
		journal_rewind(j);
		return;
	}
	if (!job->store.sign.has_key)
		j->sign = NULL;
	dir = copy_current_dir();
	buf_clear(&j->dir);
	buf_add(&j->dir, dir, strlen(dir) + 1);
	free(dir);
	out_check_memory(&j->dir);
}

static void open_job_journal(struct run_job *job)
{
	journal_init(&job->journal, job->store.log, job->id);
	trust_restrict_journal(&job->store, &job->journal, job->trusts);
	if (job->worker != NULL && job->file != NULL &&
	    (saga_store_writers(&job->store)->scope == WRITERS_DATABASE ||
	     (job->journal.sign != NULL && !job->trusts &&
	      !trust_is_own_saga(&job->store, job->id))))
		read_inner_saga_of_any_host(job);
	read_saga_journal(&job->journal);
	/*
	 * Any writer of the store chooses the ids and records of jobs.  It could otherwise make a
	 * worker undo any saga of its user that has an id of the form ID.STEP.
	 */
	if (job->worker != NULL && job->journal.def != NULL &&
	    job->journal.job.first_worker[0] == '\0')
		tool_dief(STATUS_CONFLICT, "the saga '%s' exists, but was not begun by a job",
		          job->id);
	/* Such a writer could also replace a signed saga by a job, whose records are not signed. */
	if (journal_is_job(&job->journal) && job->store.sign.has_key && !job->trusts)
		tool_dief(TOOL_NOPERM,
		          "your saga '%s' has been replaced by a job; review 'sagarun log %s', "
		          "then pass --trust-store",
		          job->id, job->id);
	job->journal.worker = job->worker;
	report_saga_records(&job->journal, job->verbose, &job->status);
}

static int close_job(struct run_job *job, struct saga_lock *l, int status)
{
	undo_files_release(&job->store, &job->journal);
	saga_store_close_lock(l);
	turn_release(&job->turn);
	journal_done(&job->journal);
	saga_store_done(&job->store);
	free(job->params);
	return status;
}

/* ---- run */

/* The inner saga of a job gets its variables from the worker, on any host and without a key. */
static void begin_defined_saga(struct run_job *job, const struct saga_lock *l, struct saga_def *def,
                               struct saga_record begun)
{
	struct saga_journal *j = &job->journal;
	struct buf dir = {0}, keys = {0}, environment = {0};

	if (j->def != NULL && !job->forces)
		begun.keeps_steps = restart_keeps_steps(
		    j,
		    restart_has_same_steps(j, def) && is_current_dir(j->dir.data) &&
			span_is(buf_span(&j->params), begun.params),
		    job->is_parallel);
	if (begun.keeps_steps)
		check_recorded_variables(j, begun.env);
	check_variables(job, def);
	consumer_check_commands(def);
	if (begun.keeps_steps && j->environment.len > 0)
		environment_copy(&environment, &job->store, j);
	else if (job->worker == NULL)
		environment_encrypt(&environment, &job->store);
	begun.has_event_note = job->id != job->new_id && consumer_save_event(&job->store, job->id);
	put_current_dir_json(&dir);
	add_inherited_keys(&keys, job->id);
	begun.token = lock_token(l->lock);
	begun.is_parallel = job->is_parallel;
	begun.has_consumer = has_consumer();
	begun.dir = buf_span(&dir);
	begun.keys = buf_span(&keys);
	begun.environment = buf_span(&environment);
	begin_own_saga(&job->store, j, begun);
	job->has_own_environment = !begun.keeps_steps;
	buf_done(&dir);
	buf_done(&keys);
	buf_done(&environment);
}

/*
 * Begins the saga unless its id already exists.  An existing saga must have the same definition and
 * parameters, and is then continued.
 */
static void begin_or_match_saga(struct run_job *job, const struct saga_lock *l,
                                struct saga_def *def, struct buf *definition)
{
	struct saga_journal *j = &job->journal;
	const bool is_new = needs_new_saga(j, def->name, job->again);
	struct buf params = {0}, env = {0};
	struct err e;

	if (is_new && lost_check_inner_saga(def, tool_env, &e) < 0)
		tool_die(STATUS_STUCK, &e);
	/* The inner saga of a job keeps its definition, so that an update does not fail the job. */
	if (job->worker != NULL && !is_new)
		def = j->def;
	if (job->worker == NULL)
		put_recorded_variables(&env);
	build_params_json(job, def, &params);
	if (saga_def_set_params(def, buf_span(&params), &e) < 0)
		tool_usage("%s", e.msg);
	if (is_new)
		begin_defined_saga(job, l, def,
		                   (struct saga_record){.definition = buf_span(definition),
		                                        .params = buf_span(&params),
		                                        .env = buf_span(&env)});
	if (journal_is_job(j))
		tool_dief(STATUS_CONFLICT, "the id '%s' belongs to a submitted job", job->id);
	check_recorded_variables(j, buf_span(&env));
	/*
	 * A changed definition is accepted for a broken saga under a consumer, because the event
	 * that stopped the consumer is delivered again after the definition was corrected.
	 */
	if ((!has_same_definition(j, buf_span(definition)) && job->worker == NULL &&
	     !consumer_is_saga_broken(j->saga)) ||
	    !span_is(buf_span(&j->params), buf_span(&params)))
		tool_dief(STATUS_CONFLICT,
		          "the saga '%s' already exists with a different definition or different "
		          "parameters",
		          job->id);
	buf_done(&params);
	buf_done(&env);
}

static int64_t find_turn_deadline(const struct run_job *job, int64_t default_ms)
{
	return wait_deadline_ms(job->has_wait ? job->max_wait_ns / CLOCK_NS_PER_MS : default_ms);
}

static int run_command_as_saga(struct run_job *job, const struct opts *o)
{
	struct wrapper_request r = {.name = o->operands[0],
	                            .id = job->id,
	                            .command = o->command,
	                            .wrapping = job->is_parallel ? SAGA_WRAPPED_PARALLEL
	                                                         : SAGA_WRAPPED_WITH_ID,
	                            .deadline_ns = find_turn_deadline(job, -1),
	                            .recovers = job->recovers,
	                            .again = job->again,
	                            .forces = job->forces,
	                            .trusts = job->trusts,
	                            .is_verbose = job->verbose,
	                            .is_quiet = job->quiet};
	char id[SAGA_NAME_MAX + 1 + sizeof(job->new_id)];

	if (!saga_name_is_valid(r.name, strlen(r.name)))
		tool_usage("'%s' is not a name for a command's saga: use up to %u letters, digits, "
		           "_ and -",
		           r.name, SAGA_NAME_MAX);
	if (job->param_count > 0 || job->jobs > 0 || job->status.fd >= 0)
		tool_usage("-p, -j and --status-fd apply only to a FILE");
	if (job->is_parallel && job->id == job->new_id)
		tool_usage("--parallel needs -i ID");
	/* A mistyped command must not use up the id. */
	if (!opts_is_program(o->command[0]))
		tool_dief(strchr(o->command[0], '/') != NULL && access(o->command[0], F_OK) == 0
		              ? TOOL_NOEXEC
		              : TOOL_NOCOMMAND,
		          "run '%s': it does not exist or is not executable", o->command[0]);
	if (job->id == job->new_id) {
		/* The end of a UUID is random. */
		snprintf(id, sizeof(id), "%s-%s", r.name, strrchr(job->new_id, '-') + 1);
		r.id = id + strspn(id, "_-");
		r.wrapping = SAGA_WRAPPED_WITHOUT_ID;
	}
	free(job->params);
	return run_wrapped_command(&r);
}

int sagarun_run(struct opts *o)
{
	struct run_job job = {.status = STATUS_NONE,
	                      .max_wait_ns = RUNNER_DEFAULT_WAIT_NS,
	                      .params = tool_alloc((size_t)o->argc, sizeof(*job.params))};
	struct buf definition = {0};
	struct saga_def *def;
	struct saga_lock *l;
	struct err e;
	int status;

	for (int id; (id = next_verb_option(o)) != -1;)
		if (id != 'p')
			parse_runner_option(&job, o, id);
		else if (strchr(o->arg, '=') != NULL)
			job.params[job.param_count++] = o->arg;
		else
			opts_bad(o, "'%s' is not of the form NAME=VALUE", o->arg);
	/* In `run -- FILE`, the dashes only end the options. */
	if (o->operand_count == 0 && o->command_count == 1) {
		o->operands[o->operand_count++] = o->command[0];
		o->command = NULL;
	}
	opts_need(o, 1, 1, o->command != NULL ? "NAME before '--'" : "FILE");
	if (job.id == NULL && job.again)
		tool_usage("--again needs -i ID");
	if (job.id == NULL && rand_uuid7(job.new_id, clock_wall_ns(), &e) < 0)
		tool_fail(&e);
	job.id = job.id != NULL ? job.id : job.new_id;
	check_saga_id(job.id);
	if (o->command != NULL)
		return run_command_as_saga(&job, o);
	if (job.recovers)
		tool_usage("--recover needs NAME -- COMMAND");
	job.file = o->operands[0];
	def = read_definition(job.file, &definition);
	saga_store_open(&job.store, true);
	l = lock_saga_or_exit(&job);
	open_job_journal(&job);
	begin_or_match_saga(&job, l, def, &definition);
	saga_def_free(def);
	job.is_old = saga_has_ended(job.journal.saga);
	buf_done(&definition);
	if (!job.is_old && !job.has_own_environment)
		environment_restore_saga(&job.store, &job.journal);
	if (job.again)
		environment_report_replaced(job.id);
	status = run_saga_and_report(&job, l);
	status = outcome_for_consumer(job.is_old ? NULL : job.journal.saga, job.outcome, status);
	return close_job(&job, l, status);
}

/* ---- resume */

/* An operator must not work on a wrapped saga beside a run of its name. */
static void take_turn_of_saga(struct run_job *job)
{
	const struct wrapper_request r = {.name = job->journal.def->name,
	                                  .id = job->id,
	                                  .wrapping = job->journal.def->wrapping,
	                                  .deadline_ns = find_turn_deadline(job, LOCK_WAIT_MS),
	                                  .is_verbose = job->verbose,
	                                  .is_quiet = job->quiet};

	(void)turn_take(&job->turn, &job->store, &r);
	await_surviving_steps(&job->store, &job->journal, &r);
	undo_files_export(&job->store, job->id);
}

/* Locks an existing saga and reads its journal. */
static struct saga_lock *open_existing_saga(struct run_job *job)
{
	struct saga_lock *l;

	check_saga_id(job->id);
	saga_store_open(&job->store, false);
	saga_store_sync(&job->store);
	read_saga(&job->journal, job->store.log, job->id);
	if (job->journal.def->wrapping != SAGA_UNWRAPPED)
		take_turn_of_saga(job);
	journal_done(&job->journal);
	l = lock_saga_or_exit(job);
	open_job_journal(job);
	return l;
}

/* A job is left to the workers. */
static void restore_saved_environments(struct run_job *job, bool undoes)
{
	struct saga_journal *j = &job->journal;

	if (journal_is_job(j))
		return;
	if (!j->def->script)
		environment_restore_saga(&job->store, j);
	else if (undoes)
		prepare_undo_environment(&job->store, j, NO_OWN_STEPS);
	else
		environment_restore_steps(&job->store, j, NO_OWN_STEPS);
}

int sagarun_resume(struct opts *o)
{
	struct run_job job = {.status = STATUS_NONE, .max_wait_ns = RUNNER_DEFAULT_WAIT_NS};
	struct buf options = {0};
	bool many = false, due = false;
	struct saga_lock *l;
	int status;

	for (int id; (id = next_verb_option(o)) != -1;)
		if (id == OPT_DUE || id == OPT_ALL) {
			many = true;
			due |= id == OPT_DUE;
		} else {
			parse_runner_option(&job, o, id);
			if (id != OPT_STATUS_FD)
				buf_printf(&options, "--%s%s%s%c", o->now->name,
				           o->arg != NULL ? "=" : "", o->arg != NULL ? o->arg : "",
				           '\0');
		}
	opts_need(o, !many, !many, "ID");
	out_check_memory(&options);
	status = many ? resume_many_sagas(due, job.trusts, buf_span(&options)) : TOOL_OK;
	buf_done(&options);
	if (many)
		return status;
	/* The span begins only here, so that the periodic runs of --due create no traces. */
	own_span_begin(o->spec->name, o->verb->name, true);
	job.id = o->operands[0];
	l = open_existing_saga(&job);
	if (!saga_has_ended(job.journal.saga) && job.journal.def->wrapping != SAGA_UNWRAPPED)
		check_later_runs(&job.journal);
	if (!saga_has_ended(job.journal.saga))
		restore_saved_environments(&job, job.journal.saga->state == SAGA_ROLLING_BACK);
	status = run_saga_and_report(&job, l);
	if (job.is_one_of_many && job.outcome == SAGA_IS_WAITING &&
	    saga_find_stuck_inner_step(job.journal.saga) != SAGA_NO_STEP)
		status = STATUS_STUCK;
	return close_job(&job, l, status);
}

/* ---- undo and dismiss */

const struct opt undo_options[] = {
    {OPT_WHY, "why", "TEXT", NULL, "the reason, for the journal"},
    {OPT_ENV, "env", "NAME", NULL, "use your value of this variable instead of the saved one"},
    {OPT_FORCE, "force", NULL, NULL, "undo a run although a later run has committed"},
    {OPT_DEFINITION, "definition", "FILE", NULL, NULL},
    {OPT_FOR_JOB, "for-job", NULL, NULL, NULL},
    RUNNER_OPTIONS,
    {0},
};

static const char *parse_reason_and_id(struct run_job *job, struct opts *o)
{
	const char *why = NULL;

	for (int id; (id = next_verb_option(o)) != -1;)
		if (id == OPT_WHY)
			why = o->arg;
		else if (id == OPT_ENV)
			extend_own_variable(FRESH_VARIABLE, o->arg); /* Inner sagas inherit it. */
		else if (id == OPT_DEFINITION)
			job->file = o->arg;
		else
			parse_runner_option(job, o, id);
	opts_need(o, 1, 1, "ID");
	if (why == NULL || *why == '\0')
		tool_usage("missing --why TEXT");
	job->id = o->operands[0];
	return why;
}

/* If the saga is already rolling back or rolled back, no further SagaUndoing record is written. */
int sagarun_undo(struct opts *o)
{
	struct run_job job = {.status = STATUS_NONE, .max_wait_ns = RUNNER_DEFAULT_WAIT_NS};
	const char *why = parse_reason_and_id(&job, o);
	struct saga_lock *l = open_existing_saga(&job);
	struct err e;
	int status;

	/* Unlike the runs of a script, the sagas of different jobs run side by side by default. */
	if (!job.forces && (!job.is_for_job || job.journal.def->script))
		check_undo_over_later_runs(&job.journal);
	if (job.journal.saga->state != SAGA_ROLLED_BACK)
		restore_saved_environments(&job, true);
	if ((job.journal.saga->state == SAGA_FORWARD ||
	     job.journal.saga->state == SAGA_COMMITTED) &&
	    try_to_abort_saga(&job.journal, why, true, &e) < 0)
		exit_after_refusal(&job.journal, &e);
	if (job.journal.def->script)
		retry_stuck_steps(&job.journal, why);
	job.undoes = true;
	status = run_saga_and_report(&job, l);
	return close_job(&job, l, status == TOOL_NO ? TOOL_OK : status);
}

int sagarun_dismiss(struct opts *o)
{
	struct run_job job = {.status = STATUS_NONE};
	const char *why = parse_reason_and_id(&job, o);
	struct saga_lock *l = open_existing_saga(&job);

	if (journal_is_job(&job.journal) || job.journal.job.first_worker[0] != '\0')
		tool_dief(TOOL_NO,
		          "'%s' belongs to the job queue; use 'sagarun skip' or 'sagarun abort'",
		          job.id);
	if (attempt_is_any_running(job.store.dir, job.journal.saga))
		tool_dief(TOOL_TEMPFAIL,
		          "a step of '%s' is still running; try again when it has ended", job.id);
	/* An earlier call may have been killed before it removed the saved variables. */
	undo_files_release(&job.store, &job.journal);
	write_operator_record(&job.journal, (struct saga_record){.kind = SAGA_FINISHED}, why);
	return close_job(&job, l, TOOL_OK);
}
