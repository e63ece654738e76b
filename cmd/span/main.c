/* main: the entry point of span and the table of its verbs. */
#include <errno.h>

#include "os/proc/proc.h"
#include "span.h"

static const struct verb verbs[] = {
    {"run", span_run, "NAME [LABEL=VALUE]... -- COMMAND [ARGUMENT]...",
     "run a command as a span of a trace", NULL, VERB_DASHES | VERB_CHECKS_PLACES, NULL,
     "span run deploy host=web1 -- ./deploy.sh"},
    {"start", span_start, "NAME [LABEL=VALUE]... [--owner PID]",
     "start a span in a script: eval \"$(span start NAME)\"", start_options, 0, NULL,
     "eval \"$(span start deploy host=web1)\""},
    {"end", span_end, "[STATUS] [LABEL=VALUE]...", "end the span: eval \"$(span end)\"", NULL, 0,
     NULL, "eval \"$(span end $?)\""},
    {"event", span_event, "NAME [LABEL=VALUE]...", "record an event", NULL, 0, NULL,
     "span event uploaded files=3"},
    {"tree", span_tree, "[TRACE] [--json]", "show the last trace, or TRACE", tree_options, 0, NULL,
     "span tree"},
    {"send", span_send, "[URL]", "send ended spans to a collector", send_options, 0, NULL,
     "span send http://collector:4318"},
    {0},
};

static const struct opt options[] = {
    {'s', "store", "DIR", "dir", "where traces are kept; default: $SPAN_STORE"},
    {0},
};

static const struct error_status statuses[] = {
    {PROC_NOT_FOUND, TOOL_NOCOMMAND},
    {PROC_NOT_EXECUTABLE, TOOL_NOEXEC},
    {EINVAL, TOOL_USAGE},
    {0},
};

static const struct hint hints[] = {
    {NULL, "ls|list|show", "use 'tree'"},
    {NULL, "stop|finish", "use 'end'"},
    {NULL, "exec", "use 'run'"},
    {0},
};

static const struct tool_spec spec = {
    .name = "span",
    .summary = "trace the parts of a script, and the commands that they start",
    .synopsis = "[-s DIR] VERB [ARGUMENT]...",
    .verbs = verbs,
    .options = options,
    .statuses = statuses,
    .only_watches = true,
    .hints = hints,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
