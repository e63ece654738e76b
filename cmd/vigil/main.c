/* vigil: monitors jobs and alerts when they fail or are late.  This file has the table of verbs. */
#include "../vigild/options.h"
#include "os/lock/dir_lock.h"
#include "os/proc/proc.h"
#include "tool/main/keygen.h"
#include "vigil.h"

#include "cron/cron_sources.h"
#include "tool/helper.h"
#include <string.h>

static const struct opt serve_options[] = {VIGIL_SERVE_OPTIONS, {0}};

/* The server is a separate program, so that the other verbs do not have to load its libraries. */
static int run_verb_serve(struct opts *o)
{
	char verb[] = "serve";
	char **argv = tool_alloc((size_t)o->argc + 2, sizeof(*argv));
	const struct proc_spec spec = {.argv = argv};
	struct buf path = {0};
	struct err e;

	if (tool_helper_path("vigild", &path, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	argv[0] = path.data;
	argv[1] = verb;
	if (o->argc > 1)
		memcpy(argv + 2, o->argv + 1, (size_t)(o->argc - 1) * sizeof(*argv));
	(void)proc_exec(&spec, &e);
	tool_die(proc_start_error_status(&e), &e);
}

static const struct verb verbs[] = {
    {"run", run_verb_run, "NAME [EVERY] [OPTION]... -- COMMAND [ARGUMENT]...",
     "run the command of a job", run_options, VERB_DASHES, "@job, -",
     "vigil run backup 24h -- ./backup.sh"},
    {"start", run_verb_start, "NAME [EVERY]", "record the start of a job that cannot be wrapped",
     job_options, 0, "@job, -", "vigil start import 24h"},
    {"end", run_verb_end, "NAME [STATUS]", "record the end of a started job", NULL, 0, "@job, -",
     "./import.sh; vigil end import $?"},
    {"ping", run_verb_ping, "NAME [EVERY]", "record a successful run", job_options, 0, "@job, -",
     "./sync.sh && vigil ping sync 1h"},
    {"check", run_verb_check, "[OPTION]...", "print new problems; run it from cron every minute",
     check_options, VERB_NO_TRACE | VERB_REPORTS, NULL, "vigil check --remind 4h"},
    {"notify", run_verb_notify, "[--test] [OPTION]...",
     "show pending messages, or test the receivers", notify_options, VERB_REPORTS, NULL,
     "vigil notify --test"},
    {"ls", run_verb_ls, "[--json]", "list all jobs (the default)", ls_options, 0, NULL,
     "vigil ls --json | jq -r .job"},
    {"show", run_verb_show, "NAME [--failed] [--json]",
     "show everything about a job, with its last output", show_options, VERB_REPORTS, "@job, -",
     "vigil show backup"},
    {"log", run_verb_log, "[-n N] [--output | --json] [NAME]", "list the last runs", log_options, 0,
     "@job, -", "vigil log -n 5 backup"},
    {"top", run_verb_top, "", "show the table, refreshed every second", NULL, 0, NULL, "vigil top"},
    {"mute", run_verb_mute,
     "NAME DURATION\n--host HOST DURATION\n--all DURATION\n--problem ID [--host HOST] DURATION",
     "send no alerts for this time", mute_options, 0, "@job, -", "vigil mute backup 2h"},
    {"forget", run_verb_forget, "NAME\n--host HOST", "remove a job until it runs again",
     forget_options, 0, "@job, -", "vigil forget backup"},
    {"adopt", run_verb_adopt, "OLDHOST", "take over the jobs of an earlier name of this host", NULL,
     0, "-", "vigil adopt old-web1"},
    {"setup", run_verb_setup, "[OPTION]...", "let root's check watch the jobs of all users",
     setup_options, 0, NULL, "sudo vigil setup"},
    {"serve", run_verb_serve, VIGIL_SERVE_SYNOPSIS, VIGIL_SERVE_HELP, serve_options, VERB_NO_SPAN,
     NULL, VIGIL_SERVE_EXAMPLE},
    {"join", run_verb_join, "URL <KEY-FILE", "let this host report to a server", join_options, 0,
     NULL, "sudo vigil join http://mon:8520 <hosts.key"},
    {"keygen", keygen_run, "[FILE]\n--tls HOST...", "create a key for the hosts of a server",
     key_options, 0, "file", "vigil keygen hosts.key"},
    {"crontab", run_verb_crontab, "[--wrap] [FILE|-]", "list jobs that are not monitored",
     crontab_options, 0, "file", "vigil crontab --wrap >crontab.new"},
    {0},
};

static const struct verb_group groups[] = {
    {"record the runs of jobs", "run ping start end"},
    {"inspect jobs", "ls show log top"},
    {"get and silence alerts", "check notify mute forget"},
    {"set up a host", "crontab setup adopt"},
    {"watch many hosts", "serve join keygen"},
    {0},
};

static const struct opt options[] = {
    {'s', "store", "DIR", "dir",
     "where runs are kept; some verbs accept a URL; default: $VIGIL_STORE"},
    {0},
};

static const struct name_list names[] = {
    {"job", "ls --json", ".job"},
    {0},
};

static const struct error_status statuses[] = {
    {PROC_NOT_FOUND, TOOL_NOCOMMAND}, {PROC_NOT_EXECUTABLE, TOOL_NOEXEC},
    {DIR_LOCK_BUSY, TOOL_TEMPFAIL},   {EVLOG_DAMAGED, TOOL_DATA},
    {EVLOG_POISONED, TOOL_IOERR},     {EVLOG_FOREIGN, TOOL_CONFIG},
    {EVLOG_READ_ONLY, TOOL_NOPERM},   {0},
};

static const struct hint hints[] = {
    {NULL, "status", "use 'ls' for all jobs, or 'show NAME' for one"},
    {NULL, "unmute|resume", "use 'mute NAME 0'"},
    {NULL, "pause|silence|disable", "use 'mute NAME DURATION'"},
    {NULL, "rm|del|remove|delete", "use 'forget'"},
    {NULL, "add|create", "a job is created by its first 'run'"},
    {NULL, "test", "use 'notify --test'"},
    {"run", "--every", "the period follows the name, as in 'vigil run NAME 1h -- COMMAND'"},
    {0},
};

int main(int argc, char **argv)
{
	static const struct tool_spec spec = {
	    .name = "vigil",
	    .synopsis = "[VERB] [ARGUMENT]...",
	    .summary = "alert someone when a cron job failed, hangs, or did not run",
	    .verbs = verbs,
	    .groups = groups,
	    .usual = "ls",
	    .options = options,
	    .names = names,
	    .statuses = statuses,
	    .has_span = true,
	    .only_watches = true,
	    .has_verb_pages = true,
	    .hints = hints,
	};

	return tool_main(&spec, argc, argv);
}
