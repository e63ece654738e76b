/* sagarun: runs jobs of many steps that either complete or are rolled back. */
#include <errno.h>

#include "os/proc/proc.h"
#include "os/proc/sig.h"
#include "store/store.h"
#include "verbs/verbs.h"

#define WRAPPER_ADVICE                                                                      \
	"remove 'begin', 'commit' and 'leave' from the script, and start it with 'sagarun " \
	"run NAME [-i ID] -- SCRIPT'"

static const struct opt common_options[] = {
    {'s', "store", "STORE", "dir", "a directory or postgresql://; default: $SAGARUN_STORE"},
    {0},
};

/*
 * A script evaluates the output of `begin` and ignores its status, so the output has to end the
 * script.  The semicolon separates it from the words of `|| echo exit 75`.
 */
static int refuse_begin(struct opts *o)
{
	(void)o;
	tool_printf("exit %d;\n", TOOL_USAGE);
	tool_flush();
	tool_dief(TOOL_USAGE, "this verb no longer exists; " WRAPPER_ADVICE);
}

static const struct verb verbs[] = {
    {"run", sagarun_run,
     "NAME [OPTION]... -- COMMAND [ARGUMENT]...\nFILE [-i ID] [-p NAME=VALUE]... [OPTION]...",
     "run a script or a definition as a saga, or continue it", run_options, VERB_DASHES, "file",
     "sagarun run site -- sh -c 'set -eu\n"
     "  dir=$(mktemp -d)  # Register after you create, and before you change.\n"
     "  sagarun on-rollback rm -rf \"$dir\"\n"
     "  ./upload.sh \"$dir\"'\n"
     "echo '{\"saga\": \"deploy\", \"steps\": [\n"
     "  {\"id\": \"upload\", \"run\": \"./upload.sh\", \"undo\": \"./remove.sh\"}\n"
     "]}' >deploy.json\n"
     "sagarun run deploy.json -i v42"},
    {"on-rollback", sagarun_on_rollback, "COMMAND [ARGUMENT]...",
     "register a command that runs if the script is rolled back", NULL, VERB_COMMAND, NULL,
     "sagarun run site -- sh -c 'set -eu\n"
     "  mkdir www; sagarun on-rollback rm -rf www; ./upload.sh www'"},
    {"resume", sagarun_resume, "ID|--due|--all [OPTION]...", "continue a saga, or all of them",
     resume_options, VERB_NO_TRACE | VERB_RUNS_STEPS, "@saga, -", "sagarun resume --due"},
    {"submit", sagarun_submit,
     "NAME [ARGUMENT | --lines] [-p NAME=VALUE]... [OPTION]...\n[OPTION]... -- COMMAND "
     "[ARGUMENT]...",
     "add jobs to the queue", submit_options, VERB_DASHES | VERB_REPORTS, "-",
     "sagarun submit resize photo.jpg -i photo-7"},
    {"work", sagarun_work, "[OPTION]... [FILE|DIR]...\n[OPTION]... NAME -- COMMAND [ARGUMENT]...",
     "run the jobs of the queue", work_options, VERB_DASHES | VERB_NO_SPAN, "file",
     "sagarun work -j 4 resize -- ./resize.sh"},
    {"wait", sagarun_wait, "[OPTION]... [ID... | -]", "wait for jobs, and print their outputs",
     wait_options, VERB_REPORTS, "@saga", "sagarun wait -w 10m photo-7"},
    {"queues", sagarun_queues, "[-f] [--json]", "count the jobs and workers of each name",
     queues_options, VERB_REPORTS, NULL, "sagarun queues"},
    {"pause", sagarun_pause, "NAME", "stop all workers from taking the jobs of a name", NULL, 0,
     "-", "sagarun pause resize"},
    {"continue", sagarun_pause, "NAME", "end the pause of a name", NULL, 0, "-",
     "sagarun continue resize"},
    {"change", sagarun_change, "[OPTION]... [ID... | -]",
     "change the priority or time of queued jobs", change_options, 0, "@saga",
     "sagarun change photo-7 --priority 10"},
    {"list", sagarun_list, "[OPTION]... [ID... | -]", "list all sagas", list_options, 0, "@saga",
     "sagarun list --state failed"},
    {"log", sagarun_log, "ID [--output] [-f] [--json]", "print a saga's journal, or a job's output",
     log_options, VERB_REPORTS, "@saga, -", "sagarun log v42"},
    {"check", sagarun_check, "FILE [--json]", "check a definition", NULL, VERB_REPORTS, "file",
     "sagarun check deploy.json"},
    {"plan", sagarun_plan, "FILE [--json]", "print the order of the steps and their undos", NULL,
     VERB_REPORTS, "file", "sagarun plan deploy.json"},
    {"test", sagarun_test, "FILE [--json]", "print what would happen if a step failed", NULL,
     VERB_REPORTS, "file", "sagarun test deploy.json"},
    {"graph", sagarun_graph, "ID|FILE [-o FORMAT] [--json]",
     "draw the steps and their dependencies", graph_options, VERB_REPORTS, "file",
     "sagarun graph deploy.json -o mermaid"},
    {"signal", sagarun_signal, "ID NAME [JSON]", "send a signal that a step waits for",
     signal_options, 0, "@saga, @signal, -", "sagarun signal v43 approved '{\"by\":\"ann\"}'"},
    {"undo", sagarun_undo, "ID --why TEXT [OPTION]...", "undo a saga, even a committed one",
     undo_options, VERB_RUNS_STEPS, "@saga, -", "sagarun undo v42 --why 'the release is broken'"},
    {"dismiss", sagarun_dismiss, "ID --why TEXT",
     "end an unfinished run of a script without undoing it", rule_options, 0, "@saga, -",
     "sagarun dismiss v45 --why 'repaired by hand'"},
    {"abort", sagarun_abort, "[OPTION]... [ID... | -] --why TEXT", "undo a saga that has not ended",
     abort_options, 0, "@saga, -", "sagarun abort v43 --why 'the release was cancelled'"},
    {"retry", sagarun_rule, "ID STEP --why TEXT\n[OPTION]... [ID | -] --why TEXT",
     "retry a step now, or failed jobs", retry_options, 0, "@saga, @step, -",
     "sagarun retry v43 upload --why 'the disk has space again'"},
    {"skip", sagarun_rule, "ID STEP --why TEXT", "continue without a step", rule_options, 0,
     "@saga, @step, -", "sagarun skip v43 upload --why 'the files are not needed'"},
    {"done", sagarun_rule, "ID STEP --why TEXT", "declare that a step was done, or undone",
     rule_options, 0, "@saga, @step, -", "sagarun done v43 upload --why 'uploaded by hand'"},
    {"fail", sagarun_rule, "ID STEP --why TEXT", "declare that a step did not happen", rule_options,
     0, "@saga, @step, -", "sagarun fail v43 upload --why 'no file has arrived'"},
    {"begin", refuse_begin, "", "fail, and name the replacement", NULL, VERB_HIDDEN, NULL, NULL},
    {"step", sagarun_step, "NAME [OPTION]... -- COMMAND [ARGUMENT]...",
     "run a step of a script, or print its earlier output", step_options, VERB_DASHES, NULL,
     "sagarun step upload --undo ./remove.sh -- ./upload.sh"},
    {"pivot", sagarun_pivot, "", "mark the point after which the saga cannot roll back", NULL, 0,
     NULL, "sagarun pivot; sagarun step announce -- ./announce.sh"},
    {"gc", sagarun_gc, "[OPTION]...", "remove old sagas", gc_options, 0, NULL,
     "sagarun gc --older 7d"},
    {"status", sagarun_status, "ID [--json]", "show the state of a saga", NULL, VERB_REPORTS,
     "@saga, -", "sagarun status v42"},
    {0},
};

static const struct verb_group groups[] = {
    {"run a saga", "run on-rollback step pivot resume signal"},
    {"queue jobs", "submit work wait queues pause continue change"},
    {"inspect sagas and jobs", "status list log"},
    {"roll back, or repair a stuck saga", "undo abort retry skip done fail dismiss"},
    {"write a definition", "check plan test graph"},
    {0},
};

static const struct name_list names[] = {
    {"saga", "list --json", ".id"},
    /* '^' stands for the word before the cursor, which is the saga's id. */
    {"step", "status --json -- ^", ".step"},
    {"signal", "status --json -- ^", ".signal"},
    {0},
};

static const struct error_status statuses[] = {
    {EVLOG_NO_STORE, TOOL_NOINPUT},
    {EVLOG_DELETED, TOOL_NOINPUT},
    {EVLOG_LEASE_LOST, TOOL_TEMPFAIL},
    {EVLOG_UNKNOWN, TOOL_UNKNOWN},
    {LOCK_UNREACHABLE, TOOL_UNAVAILABLE},
    {LOCK_BUSY, TOOL_TEMPFAIL},
    {EINTR, TOOL_TEMPFAIL}, /* A signal has ended the wait for a server. */
    {EVLOG_FOREIGN, TOOL_CONFIG},
    {LOCK_UNSUPPORTED, TOOL_CONFIG},
    {EVLOG_READ_ONLY, TOOL_NOPERM},
    {EVLOG_DAMAGED, TOOL_IOERR},
    {EVLOG_GAP, TOOL_IOERR},
    {EVLOG_POISONED, TOOL_IOERR},
    {EBADMSG, TOOL_IOERR},
    {LOCK_DAMAGED, TOOL_IOERR},
    {PROC_NOT_FOUND, TOOL_UNAVAILABLE}, /* jq or sagarun itself was not found. */
    {PROC_NOT_EXECUTABLE, TOOL_UNAVAILABLE},
    {0},
};

static const struct hint hints[] = {
    {NULL, "kill|cancel|stop", "use 'abort'"},
    {NULL, "commit|leave", WRAPPER_ADVICE},
    {"retry", "missing ID and STEP", "to repeat failed jobs, use --name or '--state failed'"},
    {"status", "missing ID", "'sagarun list' shows all sagas and jobs"},
    {0},
};

static const struct tool_spec spec = {
    .name = "sagarun",
    .summary = "Jobs of many steps that finish or undo themselves.",
    .synopsis = "[-s STORE] VERB [ARGUMENT]...",
    .verbs = verbs,
    .groups = groups,
    .options = common_options,
    .names = names,
    .statuses = statuses,
    .has_span = true,
    .has_verb_pages = true,
    .hints = hints,
};

int main(int argc, char **argv)
{
	/*
	 * With SIGXFSZ disabled, exceeding the file size limit fails with EFBIG, which is reported
	 * like a full disk.
	 */
	sig_survive_file_limit();
	tool_catch_bus_error();
	return tool_main(&spec, argc, argv);
}
