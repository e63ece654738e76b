/*
 * evlog: an event log that you can grep.  This file has the table of verbs and maps errors to exit
 * statuses.
 */
#include <errno.h>
#include <signal.h>

#include "admin/admin.h"
#include "append/append.h"
#include "consume/consume.h"
#include "evlog.h"
#include "handle/handle.h"
#include "os/proc/proc.h"
#include "os/proc/sig.h"
#include "project/project.h"
#include "read/read.h"

static const struct opt common_options[] = {
    {'s', "store", "STORE", "dir", "a directory or postgresql://; default: $EVLOG_STORE"},
    {'w', "wait", "DURATION", NULL, "wait no longer than this for other writers"},
    {0},
};

#define SELECTOR "STREAM|PREFIX*|--all"

static const struct verb verbs[] = {
    {"append", append_run,
     "STREAM [-t TYPE] [-x VERSION] [-i ID] [-m NAME=VALUE]... [FILE|-]...\n"
     "STREAM -t TYPE -d NAME=TEXT|NAME:=JSON... [OPTION]...\n"
     "--batch [--check STREAM=VERSION]... [FILE|-]...",
     "append events from lines of JSON", append_options, VERB_PRINTS_JSON, "@stream, file",
     "evlog append order-42 -t Placed -d user=ann -d total:=30"},
    {"read", read_verb_run, "[" SELECTOR "|-] [OPTION]...", "print events", read_options,
     VERB_PRINTS_JSON, "@stream", "evlog read 'order-*' --since 2h"},
    {"tail", tail_run, "[" SELECTOR "] [-f] [OPTION]...",
     "print the last events, or follow new ones", tail_options, VERB_PRINTS_JSON, "@stream",
     "evlog tail -f 'order-*'"},
    {"get", get_run, "SEQUENCE|STREAM@VERSION", "print one event", get_options, VERB_PRINTS_JSON,
     NULL, "evlog get order-42@0"},
    {"consume", consume_run,
     "NAME [" SELECTOR "] [-f] [-n N] [--group K/N] [--stream] [OPTION]... -- CMD [ARGUMENT]...",
     "run a command for each new event", consume_options, VERB_DASHES, "@cursor, @stream",
     "evlog consume mail 'order-*' -- ./send-mail.sh"},
    {"next", next_run, "NAME [" SELECTOR "] [-n N] [--group K/N]",
     "print the next events for a consumer", next_options, VERB_PRINTS_JSON, "@cursor, @stream",
     "evlog next billing 'order-*' -n 10"},
    {"ack", ack_run, "NAME SEQUENCE [--group K/N]", "advance the cursor of a consumer", ack_options,
     0, "@cursor, -", "evlog ack billing 1"},
    {"cursor", cursor_run,
     "ls [--json]\n"
     "set NAME SEQUENCE\n"
     "rm NAME\n"
     "lag NAME|--all [--max N] [-q] [--json]",
     "list, set and remove cursors, and show their lag", cursor_options, VERB_REPORTS,
     "ls set rm lag, @cursor, -", "evlog cursor lag mail --max 1000"},
    {"version", version_run, "STREAM [--json]", "print the last version of a stream, or none", NULL,
     VERB_REPORTS, "@stream", "evlog version order-42"},
    {"head", head_run, "[--json]", "print the last sequence", NULL, VERB_REPORTS, NULL,
     "evlog head"},
    {"streams", streams_run, "[-l] [PREFIX*] [--json]", "list the streams", streams_options,
     VERB_REPORTS, NULL, "evlog streams -l 'order-*'"},
    {"types", types_run, "[--json]", "count the events of each type", NULL, VERB_REPORTS, NULL,
     "evlog types"},
    {"handle", handle_run, "STREAM -e FILE [-i ID] [OPTION]... [-- DECIDE [ARG]...]",
     "run a command handler on a stream's state", handle_options, VERB_DASHES | VERB_PRINTS_JSON,
     "@stream, -", "evlog handle order-42 -e order.jq -i request-7 -- ./pay.sh"},
    {"fold", fold_run, "STREAM -e FILE [--init JSON] [--at VERSION] [OPTION]...",
     "print the state of a stream", fold_options, VERB_PRINTS_JSON, "@stream, -",
     "echo 'def init: 0; def evolve($e): . + $e.data.total;' >order.jq\n"
     "evlog fold order-42 -e order.jq"},
    {"test", test_run, "SPEC [-e FILE] [OPTION]... [-- DECIDE [ARG]...]",
     "test a command handler against examples", test_options, VERB_DASHES | VERB_REPORTS, "file",
     "echo '{\"given\":[{\"type\":\"Placed\",\"data\":{\"total\":30}}],\"state\":30}' >spec\n"
     "evlog test spec -e order.jq"},
    {"snapshot", snapshot_run, "ls [STREAM|PREFIX*|--all] [--json]\nrm STREAM|PREFIX*|--all",
     "list or remove snapshots of stream states", snapshot_options, VERB_REPORTS, "ls rm, @stream",
     "evlog snapshot ls 'order-*'"},
    {"rm", rm_run, "[--hard] [-x VERSION] [-q] STREAM", "delete a stream", rm_options, 0, "@stream",
     "evlog rm order-42"},
    {"retain", retain_run,
     "[STREAM|PREFIX*]\n"
     "STREAM|PREFIX* [--max-age DURATION] [--max-count N] [--before VERSION]\n"
     "STREAM|PREFIX* --none",
     "show or set how long events are kept", retain_options, VERB_PRINTS_JSON, "@stream",
     "evlog retain 'log-*' --max-age 90d"},
    {"compact", compact_run, "[--dry-run] [--force] [-q]", "remove hidden events from the log",
     compact_options, VERB_PRINTS_JSON, NULL, "evlog compact --dry-run"},
    {"project", project_run,
     "NAME [" SELECTOR "] -j FILE --into TARGET [OPTION]...\n"
     "--check -j FILE [--json]",
     "keep tables, files or anything else up to date with the log", project_options, VERB_REPORTS,
     "@cursor, @stream",
     "echo '{upsert: \"orders\", key: {id: .subject}, set: .data}' >orders.jq\n"
     "evlog project orders 'order-*' -j orders.jq --into file:model"},
    {"query", query_run, "NAME [[TABLE/]KEY...] [--min-seq SEQ] [--timeout D]",
     "print rows of a projection", query_options, VERB_PRINTS_JSON, "@cursor, -",
     "evlog query orders order-42"},
    {"init", init_run, "[--shared] [DIR]", "create a store", init_options, 0, "dir",
     "evlog init events"},
    {"stat", stat_run, "[--json]", "show the size and condition of the store", NULL, VERB_REPORTS,
     NULL, "evlog stat"},
    {"verify", verify_run, "[--deep] [-q]", "check the store", verify_options, VERB_PRINTS_JSON,
     NULL, "evlog verify --deep"},
    {"repair", repair_run, "", "make a damaged or poisoned store writable again", NULL,
     VERB_PRINTS_JSON, NULL, "evlog repair"},
    {"reindex", reindex_run, "", "rebuild the index from the log", NULL, 0, NULL, "evlog reindex"},
    {"backup", backup_run, "[--copy] [-q] DIR [--json]", "back up the store while it is in use",
     backup_options, VERB_REPORTS, "dir", "evlog backup events.bak"},
    {"restore", restore_run, "[--check] DIR", "create the store from a backup", restore_options, 0,
     "dir", "evlog -s restored restore events.bak"},
    {"export", export_run, "[--move [--from SEQUENCE]] [" SELECTOR "]", "print events for import",
     export_options, VERB_PRINTS_JSON, "@stream", "evlog export 'order-*' >orders.json"},
    {"import", import_run, "[--move] [FILE|-]...",
     "append events with their ids, versions and times", import_options, VERB_PRINTS_JSON, "file",
     "evlog -s copy import orders.json"},
    {0},
};

static const struct verb_group groups[] = {
    {"append and read events", "append read tail get streams types version head"},
    {"process each event once", "consume next ack cursor"},
    {"handle commands, and keep read models", "handle fold test snapshot project query"},
    {"remove events", "rm retain compact"},
    {"manage the store", "init stat backup restore export import verify repair reindex"},
    {0},
};

static const struct name_list names[] = {
    {"stream", "streams -- %*", "%"},
    {"type", "types", "*\t%"},
    {"cursor", "cursor ls --json", ".name"},
    {0},
};

static const struct error_status statuses[] = {
    {EVLOG_DAMAGED, STATUS_DAMAGED},
    {EVLOG_GAP, STATUS_DAMAGED},
    {EVLOG_CONFLICT, STATUS_CONFLICT},
    {EVLOG_ID_REUSED, STATUS_ID_REUSED},
    {EVLOG_DELETED, STATUS_DELETED},
    {EVLOG_NO_STREAM, TOOL_NO},
    {EVLOG_BAD_EVENT, TOOL_DATA},
    {EBADMSG, TOOL_DATA},
    {EVLOG_UNKNOWN, TOOL_UNKNOWN},
    {EVLOG_LEASE_LOST, TOOL_TEMPFAIL},
    {ECONNREFUSED, TOOL_UNAVAILABLE},
    {ECONNRESET, TOOL_UNAVAILABLE},
    {EVLOG_NO_STORE, TOOL_NOINPUT},
    {ENOENT, TOOL_NOINPUT},
    {ENOTDIR, TOOL_NOINPUT},
    {EISDIR, TOOL_NOINPUT},
    {EVLOG_FOREIGN, TOOL_CONFIG},
    {EOPNOTSUPP, TOOL_CONFIG}, /* A store file is a link or a pipe. */
    {EVLOG_READ_ONLY, TOOL_NOPERM},
    {EACCES, TOOL_NOPERM},
    {EPERM, TOOL_NOPERM},
    {EROFS, TOOL_NOPERM},
    {EEXIST, TOOL_CANTCREAT},
    {ENOTEMPTY, TOOL_CANTCREAT},
    {ETIMEDOUT, TOOL_TEMPFAIL},
    {EAGAIN, TOOL_TEMPFAIL},
    /*
     * jq or an evlog helper cannot be run.  Failures to run a user's command are handled
     * separately.
     */
    {PROC_NOT_FOUND, TOOL_UNAVAILABLE},
    {PROC_NOT_EXECUTABLE, TOOL_UNAVAILABLE},
    {ENOMEM, TOOL_OSERR},
    {0, TOOL_IOERR}, /* All other errors, such as EVLOG_POISONED and disk errors. */
};

static const struct hint hints[] = {
    {NULL, "ls|list", "use 'streams'"},
    {NULL, "cat|log|show", "use 'read'"},
    {NULL, "add|write|put|publish", "use 'append'"},
    {NULL, "status|info", "use 'stat'"},
    {NULL, "delete|remove", "use 'rm'"},
    {NULL, "check|fsck", "use 'verify'"},
    {NULL, "doctor", "use 'verify', or 'shoal doctor' for all stores and their consumers"},
    {NULL, "gc|prune", "use 'retain' and 'compact'"},
    {NULL, "follow|watch", "use 'tail -f'"},
    {"read", "-f|--follow", "use 'evlog tail -f'"},
    {0},
};

static const struct tool_spec spec = {
    .name = "evlog",
    .summary = "An event log that you can grep.",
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
	 * Make a write beyond the file size limit fail with EFBIG, which is reported like a full
	 * disk, instead of killing the process.
	 */
	sig_survive_file_limit();
	tool_catch_bus_error();
	return tool_main(&spec, argc, argv);
}
