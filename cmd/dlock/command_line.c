#include "command_line.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "dlock/lease.h"
#include "dlock/lock.h"
#include "os/clock.h"
#include "run.h"
#include "tool/opt_command.h"
#include "tool/spelling.h"
#include "verbs.h"

enum {
	OPT_STORE = OPT_LONG,
	OPT_TTL,
	OPT_LOCK,
	OPT_STATUS_FD,
	OPT_JSON,
	OPT_HOLDERS,
	OPT_FAIR,
	OPT_NO_REENTER,
	OPT_NO_EXPORT,
	OPT_KEEP_STORE,
	OPT_ONCE,
	OPT_MIN_HOLD,
	OPT_MAX_HOLD,
	OPT_TAKEOVER_DELAY,
	OPT_ON_LOST,
	OPT_RESTART,
	OPT_SHOW_COMMAND,
	OPT_RERUN_FAILED,
	OPT_TIMEOUT,
};

const struct opt dlock_options[] = {
    {'s', "shared", NULL, NULL, "hold the lock together with others that share it"},
    {'x', "exclusive", NULL, NULL, "hold the lock exclusively (the default)"},
    {'n', "nonblock", NULL, NULL, "do not wait for the lock"},
    {'w', "wait", "DURATION", NULL, "wait no longer than this"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "the same as --wait, as in flock"},
    {'E', "conflict-exit-code", "N", NULL, "exit status if the lock is not obtained; default: 75"},
    {'o', "close", NULL, NULL, "release the lock when the command ends"},
    {'c', "command", "STRING", NULL, "run this with the shell"},
    {'k', "kill-after", "DURATION", NULL,
     "time from the first signal to KILL; at most 2/5 of --ttl"},
    {'S', "signal", "SIGNAL", COMPLETE_SIGNALS,
     "the signal that asks the command to end; default: TERM"},
    {OPT_TTL, "ttl", "DURATION", NULL, "how long it outlives a dead machine; default: 10s, S3: 1m"},
    {OPT_HOLDERS, "holders", "N", NULL, "let up to N commands hold the lock at once"},
    {OPT_FAIR, "fair", NULL, NULL, "serve waiting commands in order"},
    {OPT_NO_REENTER, "no-reenter", NULL, NULL, "wait even if an enclosing command holds the lock"},
    {OPT_NO_EXPORT, "no-export", NULL, NULL, "keep the environment variables of an enclosing lock"},
    {OPT_KEEP_STORE, "keep-store", NULL, NULL, NULL}, /* Only for bulkhead. */
    {OPT_ONCE, "once", "[SLOT]", NULL, "run on only one machine per SLOT; default: one minute"},
    {OPT_RERUN_FAILED, "rerun-failed", NULL, NULL,
     "with --once: run a slot again if it has failed"},
    {OPT_MIN_HOLD, "min-hold", "DURATION", NULL, "keep the lock for at least this long"},
    {OPT_MAX_HOLD, "max-hold", "DURATION", NULL, "end the command after this time"},
    {OPT_RESTART, "restart", "[WHEN]", "always",
     "restart the command until it succeeds, or always; on one machine only"},
    {OPT_ON_LOST, "on-lost", "ACTION", "stop warn exec:", "what to do when the lock is lost"},
    {OPT_TAKEOVER_DELAY, "takeover-delay", "DURATION", NULL,
     "extra wait for the next holder if this holder dies"},
    {OPT_LOCK, "lock", "NAME", NULL, "the lock's name; the first operand is then the command"},
    {OPT_STORE, "store", "URL", "dir",
     "where locks are kept; default: $DLOCK_STORE, or for this user only"},
    {OPT_STATUS_FD, "status-fd", "N", NULL, "write a line of JSON for each step"},
    {OPT_JSON, "json", NULL, NULL, "write JSON status lines to stderr instead of messages"},
    {OPT_SHOW_COMMAND, "show-command", NULL, NULL, "let others see the whole command line"},
    {'v', "verbose", NULL, NULL, "report the lock's holder and the waiting time on stderr"},
    {0},
};

/* The options of `dlock hold`.  Apart from --pid and --job, all of them are also listed above. */
const struct opt hold_options[] = {
    {OPT_PID, "pid", "PID", NULL, "the process that holds the lock: $$ in a script"},
    {OPT_JOB, "job", NULL, NULL, "hold it for the later steps of this job of GitHub Actions"},
    {OPT_FAIR, "fair", NULL, NULL, "serve waiting commands in order"},
    {'s', "shared", NULL, NULL, "hold the lock together with others that share it"},
    {'n', "nonblock", NULL, NULL, "do not wait for the lock"},
    {'w', "wait", "DURATION", NULL, "wait no longer than this"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "the same as --wait, as in flock"},
    {'E', "conflict-exit-code", "N", NULL, "exit status if the lock is not obtained; default: 75"},
    {'k', "kill-after", "DURATION", NULL,
     "time from the first signal to KILL; at most 2/5 of --ttl"},
    {'S', "signal", "SIGNAL", COMPLETE_SIGNALS,
     "signal to send to PID if the lock is lost; default: TERM"},
    {OPT_TTL, "ttl", "DURATION", NULL, "how long it outlives a dead machine; default: 10s, S3: 1m"},
    {'v', "verbose", NULL, NULL, "report the lock's holder and the waiting time on stderr"},
    {0},
};

static void parse_once_option(struct dlock_job *job, const struct opts *o)
{
	job->slot_ns = o->arg != NULL ? opts_duration_ns(o) : 60 * CLOCK_NS_PER_SEC;
	if (job->slot_ns < CLOCK_NS_PER_SEC || job->slot_ns % CLOCK_NS_PER_SEC != 0)
		opts_bad(o, "'%s' is not a whole number of seconds", o->arg);
}

static void parse_restart_option(struct dlock_job *job, const struct opts *o)
{
	if (o->arg != NULL && strcmp(o->arg, "always") != 0)
		opts_bad(o, "'%s' is not valid: use --restart or --restart=always", o->arg);
	job->restart = true;
	job->restarts_always = o->arg != NULL;
}

static void parse_on_lost_option(struct dlock_job *job, const struct opts *o)
{
	job->continues_if_lost = strcmp(o->arg, "warn") == 0;
	job->on_lost_command = strncmp(o->arg, "exec:", 5) == 0 ? o->arg + 5 : NULL;
	if (!job->continues_if_lost && job->on_lost_command == NULL && strcmp(o->arg, "stop") != 0)
		opts_bad(o, "'%s' is not a valid action: use stop, warn or exec:STRING", o->arg);
}

/* Returns true if the first operand is followed by a command, and not by an option of a verb. */
static bool has_command(const struct opts *o)
{
	const char *word = o->rest[1];

	if (o->command == NULL || strcmp(word, "-h") == 0)
		return false;
	return strncmp(word, "--", 2) != 0 || strcmp(word, "--") == 0 ||
	       strcmp(word, "--command") == 0;
}

/*
 * Returns true if the first operand is a verb, which it never is after "--" or with --lock.  The
 * verbs `jobs`, `list`, `export` and `import` were added when locks could already have those
 * names, so they count as verbs only if no command is given.
 */
static bool operand_is_dlock_verb(const char *names, const char *string, const struct opts *o)
{
	const char *word = o->operands[0];

	if (names != NULL || o->dashes || word == NULL)
		return false;
	if (strcmp(word, "jobs") == 0 || strcmp(word, "list") == 0 || strcmp(word, "export") == 0 ||
	    strcmp(word, "import") == 0)
		return string == NULL && !has_command(o);
	if (spelling_find_verb(dlock_verbs.verbs, word) != NULL || strcmp(word, "help") == 0)
		return true;
	if (string == NULL && o->command == NULL)
		opts_check_verb_typo(o, &dlock_verbs);
	return false;
}

/* Runs a verb.  `given` is the number of options before the verb, where only --store is allowed. */
static int run_dlock_verb(const struct dlock_job *job, const struct opts *o, int given)
{
	if (given > (job->store != NULL))
		tool_usage("'%s' is a verb, so its options must come after it; to use a lock of "
		           "that name, write 'dlock -- %s COMMAND'",
		           o->operands[0], o->operands[0]);
	if (job->store != NULL && job->store[0] == '\0')
		tool_usage("the name of the store is empty");
	/*
	 * Unset DLOCK_HELD_STORE, which `dlock assert` would prefer to the store that the user
	 * named.
	 */
	if (job->store != NULL &&
	    (setenv("DLOCK_STORE", job->store, 1) < 0 || unsetenv("DLOCK_HELD_STORE") < 0))
		tool_dief(TOOL_OSERR, "out of memory");
	return opts_run_verb(o, &dlock_verbs);
}

/*
 * Parses the operands: NAME COMMAND [ARG]..., or NAME -c STRING.  The option parser treats the
 * first operand as dlock's own, but with --lock it is part of the command.
 */
static void parse_lock_operands(struct dlock_job *job, const struct opts *o, const char *names,
                                const char *string)
{
	char **command = o->command;
	struct err e;

	if (names == NULL) {
		opts_need(o, 1, 1, "NAME");
		names = o->operands[0];
	} else {
		command = o->rest;
	}
	if (string == NULL && command != NULL &&
	    (strcmp(command[0], "-c") == 0 || strcmp(command[0], "--command") == 0)) {
		if (command[1] == NULL || command[2] != NULL)
			tool_usage("'%s' takes one string", command[0]);
		string = command[1];
		command = NULL;
	}
	if (string != NULL && command != NULL)
		tool_usage("unexpected operand '%s': -c already gives the command", command[0]);
	if (string == NULL && command == NULL)
		tool_usage("missing COMMAND");
	job->shell[2] = (char *)(uintptr_t)string;
	job->command = string != NULL ? job->shell : command;
	if (lock_names_parse(&job->names, names, &e) < 0)
		tool_usage("%s", e.msg);
}

void dlock_job_validate(struct dlock_job *job)
{
	if (job->shared && job->holders > 0)
		tool_usage("option '--holders' cannot be used with -s");
	if (job->slot_ns != 0 && job->names.count > 1)
		tool_usage("option '--once' cannot be used with more than one lock");
	if (job->rerun_failed && job->slot_ns == 0)
		tool_usage("option '--rerun-failed' needs --once");
	if (job->slot_ns != 0 && (job->shared || job->holders > 1))
		tool_usage("option '--once' needs an exclusive lock, or simultaneous callers would "
		           "all run the job: remove -s and --holders");
	if (job->json && job->status.fd >= 0)
		tool_usage("option '--json' cannot be used with --status-fd, because it means "
		           "--status-fd 2");
	if (job->json) {
		signal(SIGPIPE, SIG_IGN); /* Ignore SIGPIPE, as for --status-fd. */
		job->status.fd = STDERR_FILENO;
	}
}

/*
 * The option -c uses the shell from $SHELL, as flock(1) does.  The casts are safe because the
 * strings are never modified.
 */
void dlock_job_init(struct dlock_job *job)
{
	const char *shell = tool_env("SHELL");

	*job = (struct dlock_job){.wait_ns = INT64_MAX,
	                          .max_hold_ns = INT64_MAX,
	                          .kill_after_ns = -1,
	                          .stop_signal = SIGTERM,
	                          .conflict_status = CONFLICT_STATUS,
	                          .status = STATUS_NONE};
	job->shell[0] = (char *)(uintptr_t)(shell != NULL ? shell : "/bin/sh");
	job->shell[1] = (char *)(uintptr_t) "-c";
}

bool dlock_job_parse_option(struct dlock_job *job, const struct opts *o, int id)
{
	switch (id) {
	case 's':
	case 'x':
		job->shared = id == 's';
		return true;
	case 'n':
		job->wait_ns = 0;
		return true;
	case 'E':
		job->conflict_status = (int)opts_u64(o, 0, 255);
		return true;
	case 'S':
		job->stop_signal = opts_signal(o);
		return true;
	case 'v':
		job->verbose = true;
		return true;
	case OPT_FAIR:
		job->fair = true;
		return true;
	case OPT_STORE:
		job->store = o->arg;
		return true;
	case 'w':
	case OPT_TIMEOUT:
		job->wait_ns = opts_duration_ns(o);
		return true;
	case 'k':
		job->kill_after_ns = opts_duration_ns(o);
		return true;
	case OPT_TTL:
		job->ttl_ns = opts_duration_ns(o);
		if (job->ttl_ns < LEASE_TTL_MIN_NS || job->ttl_ns > LEASE_TTL_MAX_NS)
			opts_bad(o, "'%s' is not between 500ms and 1d", o->arg);
		return true;
	default:
		return false;
	}
}

/* Parses an option that `dlock hold` lacks. */
static void parse_command_option(struct dlock_job *job, const struct opts *o, int id)
{
	job->close_fd |= id == 'o';
	job->json |= id == OPT_JSON;
	job->show_command |= id == OPT_SHOW_COMMAND;
	job->no_reenter |= id == OPT_NO_REENTER;
	job->no_export |= id == OPT_NO_EXPORT;
	job->keeps_store |= id == OPT_KEEP_STORE;
	job->rerun_failed |= id == OPT_RERUN_FAILED;
	if (id == OPT_HOLDERS)
		job->holders = (unsigned)opts_u64(o, 1, LOCK_SEATS_MAX);
	else if (id == OPT_ONCE)
		parse_once_option(job, o);
	else if (id == OPT_RESTART)
		parse_restart_option(job, o);
	else if (id == OPT_ON_LOST)
		parse_on_lost_option(job, o);
	else if (id == OPT_STATUS_FD)
		status_option(&job->status, o);
	else if (id == OPT_TAKEOVER_DELAY)
		job->takeover_ns = opts_duration_ns(o);
	else if (id == OPT_MIN_HOLD)
		job->min_hold_ns = opts_duration_ns(o);
	else if (id == OPT_MAX_HOLD && (job->max_hold_ns = opts_duration_ns(o)) == 0)
		opts_bad(o, "the duration must be greater than zero");
}

/* In the other tools -s selects the store, so a URL after it is not meant as a lock's name. */
static void refuse_store_as_name(const char *name)
{
	if (strstr(name, "://") != NULL || strncmp(name, "file:", 5) == 0 ||
	    strncmp(name, "unix:", 5) == 0)
		tool_usage("-s means --shared, so the URL after it would be the name of the lock; "
		           "write --store for a store, or --shared for a lock of that name");
}

int dlock_run_command_line(struct opts *o)
{
	struct dlock_job job;
	const char *string = NULL;
	const char *names = NULL;
	const char *slot_word = NULL;
	bool has_letter_s = false;
	int given = 0;

	dlock_job_init(&job);
	for (int id; (id = opts_next(o)) != -1; given++) {
		has_letter_s |= id == 's' && !o->now_long;
		if (id == OPT_ONCE)
			slot_word = o->arg == NULL ? opts_peek_duration(o) : NULL;
		if (id == 'c')
			string = o->arg;
		else if (id == OPT_LOCK)
			names = o->arg;
		else if (!dlock_job_parse_option(&job, o, id))
			parse_command_option(&job, o, id);
	}
	if (operand_is_dlock_verb(names, string, o))
		return run_dlock_verb(&job, o, given);
	parse_lock_operands(&job, o, names, string);
	dlock_job_validate(&job);
	if (names == NULL && has_letter_s)
		refuse_store_as_name(o->operands[0]);
	if (names == NULL && slot_word != NULL)
		tool_usage("'%s' would be the name of the lock: write --once=%s for a slot of that "
		           "length, or put '--' before the name",
		           slot_word, slot_word);
	return run_dlock_job(&job);
}
