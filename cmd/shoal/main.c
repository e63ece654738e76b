/* shoal: checks, backs up and restores the stores of all tools on this host; see shoal(1). */
#include "shoal.h"

#include "os/lock/dir_lock.h"
#include "os/proc/proc.h"
#include "tool/helper.h"

/* Runs `dlock jobs`, because the lock store records which host ran each job of `dlock --once`. */
static int shoal_jobs(struct opts *o)
{
	char verb[] = "jobs", json[] = "--json";
	char *argv[] = {NULL, verb, NULL, NULL};
	const struct proc_spec spec = {.argv = argv};
	struct buf path = {0};
	struct err e;

	while (opts_next(o) != -1)
		argv[2] = json;
	opts_need(o, 0, 0, NULL);
	if (tool_sibling_path("dlock", &path, &e) < 0)
		tool_fail(&e);
	argv[0] = path.data;
	(void)proc_exec(&spec, &e);
	tool_die(proc_start_error_status(&e), &e);
}

static const struct verb verbs[] = {
    {"status", shoal_status, "[--json]", "show a table of all parts (the default)", status_options,
     0, NULL, "shoal status"},
    {"doctor", shoal_doctor, "[--json] [--max-lag N]", "print a line for each problem",
     doctor_options, 0, NULL, "shoal doctor --max-lag 1000"},
    {"metrics", shoal_metrics, "[--textfile DIR]", "print the state of the stores for Prometheus",
     metrics_options, 0, NULL, "shoal metrics >shoal.prom"},
    {"backup", shoal_backup, "[--keep N] [--keys] [--shared] DIR",
     "back up the stores of this host", backup_options, 0, "dir", "shoal backup --keep 7 backups"},
    {"restore", shoal_restore, "[OPTION]... DIR", "restore the stores of this host from a backup",
     restore_options, VERB_REPORTS, "dir", "shoal restore --list backups"},
    {"fleet", shoal_fleet,
     "new HOST... [--receivers FILE]\n"
     "join [--client] [--dry-run] <FILE\n"
     "show [HOST]... [--receivers FILE]\n"
     "retire HOST",
     "set up hosts that share locks and alerts", fleet_options, 0, "new join show retire, -",
     "shoal fleet new 10.0.0.1 10.0.0.2 10.0.0.3 >fleet.secret"},
    {"init", shoal_init, "[URL]", "create the schemas of all stores in PostgreSQL", NULL, 0, NULL,
     "shoal init postgresql://db1/shop"},
    {"upgrade", shoal_upgrade, "[--sql] [-w DURATION] [URL]...",
     "upgrade the schemas of stores in PostgreSQL", upgrade_options, 0, NULL,
     "shoal upgrade --sql postgresql://db1/shop >upgrade.sql"},
    {"grants", shoal_grants, "KIND [ROLE]", "print the SQL grants for a worker, app or reader",
     NULL, 0, "worker app reader, -", "shoal grants app shop_web >grants.sql"},
    {"jobs", shoal_jobs, "[--json]", "list which host ran each job of dlock --once", status_options,
     0, NULL, "shoal jobs"},
    {0},
};

static const struct error_status statuses[] = {{DIR_LOCK_BUSY, TOOL_TEMPFAIL}, {0}};

static const struct hint hints[] = {
    {NULL, "check|health", "use 'doctor'"},
    {0},
};

static const char tools[] =
    "The other tools of shoal, each with --help and a man page:\n"
    "  raftd, raftctl     a key-value store that Raft replicates\n"
    "  chordd, chordctl   a distributed hash table; chordsim simulates it\n"
    "  evlog              an event log, with command handlers and read models\n"
    "  sagarun            sagas that finish or roll back, and a job queue\n"
    "  dlock              locks, and jobs that run on only one host\n"
    "  dcache             a cache of commands' output and files\n"
    "  backoff, deadline  retries and time limits\n"
    "  breaker            a circuit breaker\n"
    "  ratelimit          a limit on how often commands start\n"
    "  bulkhead           a limit on how many commands run at once\n"
    "  vigil              monitoring of cron jobs, with alerts and a dashboard\n"
    "  tally, span, jlog  metrics, traces and structured logs\n";

int main(int argc, char **argv)
{
	static const struct tool_spec spec = {
	    .name = "shoal",
	    .synopsis = "[VERB] [ARGUMENT]...",
	    .summary = "check, back up and restore the stores of this host",
	    .verbs = verbs,
	    .usual = "status",
	    .has_span = true,
	    .statuses = statuses,
	    .hints = hints,
	    .more_help = tools,
	};

	return tool_main(&spec, argc, argv);
}
