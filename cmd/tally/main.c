/* main: the entry point of tally and the table of its verbs. */
#include <errno.h>

#include "os/proc/proc.h"
#include "tally.h"

static const struct verb verbs[] = {
    {"inc", tally_inc, "NAME [N] [LABEL=VALUE]...", "add to a counter", change_options, 0,
     "@counter, -", "tally inc orders_total shop=berlin"},
    {"set", tally_set, "NAME VALUE [LABEL=VALUE]...", "set a gauge", change_options, 0, "@gauge, -",
     "tally set queue_length 17"},
    {"observe", tally_observe, "NAME VALUE [LABEL=VALUE]...", "add a value to a histogram",
     observe_options, 0, "@histogram, -", "tally observe upload_seconds 2.5"},
    {"time", tally_time, "NAME [LABEL=VALUE]... -- COMMAND [ARGUMENT]...",
     "run a command, and record how many seconds it took", observe_options,
     VERB_DASHES | VERB_CHECKS_PLACES | VERB_HAS_SPAN, "@histogram, -",
     "tally time backup_seconds -- ./backup.sh"},
    {"get", tally_get, "NAME [LABEL=VALUE]... [--max-age D]",
     "print the value of a counter or gauge", get_options, 0, "@metric, -",
     "tally get queue_length --max-age 10m"},
    {"show", tally_show, "[NAME]... [--json]", "print metrics in Prometheus' text format",
     show_options, VERB_REPORTS, "@metric", "tally show orders_total"},
    {"rm", tally_rm, "NAME [LABEL=VALUE]...", "remove a metric, or some of its series",
     show_options, 0, "@metric, -", "tally rm orders_total shop=berlin"},
    {"push", tally_push, "[URL] [NAME]...", "send metrics to a server", push_options,
     VERB_HAS_SPAN | VERB_NO_TRACE, NULL, "tally push http://gateway:9091/metrics/job/nightly"},
    {0},
};

static const struct opt options[] = {
    {'s', "store", "DIR", "dir", "where metrics are kept; default: $TALLY_STORE"},
    {0},
};

/*
 * Shell completion finds the names of metrics in the "# TYPE" lines that `tally show` prints once
 * per metric.
 */
static const struct name_list names[] = {
    {"counter", "show", "# TYPE % counter"},
    {"gauge", "show", "# TYPE % gauge"},
    {"histogram", "show", "# TYPE % histogram"},
    {"metric", "show", "# TYPE % *"},
    {0},
};

static const struct error_status statuses[] = {
    {PROC_NOT_FOUND, TOOL_NOCOMMAND},
    {PROC_NOT_EXECUTABLE, TOOL_NOEXEC},
    {SERIES_MISMATCH, TOOL_CONFIG},
    {SERIES_DAMAGED, TOOL_DATA},
    {SERIES_FULL, TOOL_DATA},
    {TEXTFILE_FAILED, TOOL_CANTCREAT},
    {EOPNOTSUPP, TOOL_CONFIG},
    {ETIMEDOUT, TOOL_TEMPFAIL},
    {EINVAL, TOOL_USAGE},
    {0},
};

static const struct hint hints[] = {
    {NULL, "add", "use 'inc NAME N'"},
    {NULL, "dec|decr", "counters only increase; use 'set' for a gauge"},
    {NULL, "ls|list|status", "use 'show'"},
    {NULL, "reset|delete|remove", "use 'rm'"},
    {0},
};

static const struct tool_spec spec = {
    .name = "tally",
    .summary = "count and measure from scripts, for Prometheus and similar systems",
    .synopsis = "[-s DIR] VERB [ARGUMENT]...",
    .verbs = verbs,
    .options = options,
    .names = names,
    .statuses = statuses,
    .only_watches = true,
    .hints = hints,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
