/* dlock: runs a command under a lock.  This file has the synopsis and the exit statuses. */
#include <errno.h>

#include "command_line.h"
#include "dlock/error.h"
#include "dlock/fence.h"
#include "os/proc/proc.h"
#include "tool/opt.h"
#include "verbs.h"

static const struct error_status statuses[] = {
    {LOCK_UNSUPPORTED, TOOL_CONFIG},
    {LOCK_WRONG_STORE, TOOL_CONFIG},
    {LOCK_STORE_REPLACED, TOOL_CONFIG},
    {FENCE_STALE, TOOL_NOPERM},
    {LOCK_UNREACHABLE, TOOL_UNAVAILABLE},
    {LOCK_NO_SERVER, TOOL_UNAVAILABLE},
    {LOCK_NO_STORE, TOOL_NOINPUT},
    {LOCK_BUSY, TOOL_TEMPFAIL},
    {ETIME, TOOL_UNAVAILABLE}, /* The store is too slow for --ttl. */
    {LOCK_DAMAGED, TOOL_IOERR},
    {EBADMSG, TOOL_IOERR},
    {ENOENT, TOOL_CANTCREAT},
    {ENOTDIR, TOOL_CANTCREAT},
    {PROC_NOT_FOUND, TOOL_NOCOMMAND},
    {PROC_NOT_EXECUTABLE, TOOL_NOEXEC},
    {0},
};

static const struct name_list names[] = {
    {"lock", "ls --json", ".name"},
    {0},
};

static const struct hint hints[] = {
    {NULL, "status|show|info", "to see locks, use 'dlock ls' or 'dlock who NAME'"},
    {NULL, "unlock|break|-u|--unlock", "to free a lock, use 'dlock release'"},
    {NULL, "lock|acquire|run", "no verb is needed: write 'dlock NAME COMMAND'"},
    {NULL, "[3-9]|[1-9][0-9][0-9]",
     "dlock does not lock descriptors; in a script, use 'dlock hold'"},
    {NULL, "--nb|--nonblocking", "use -n"},
    {NULL, "-e", "use -x"},
    {NULL, "run '-*", "options belong before the name of the lock"},
    {0},
};

int main(int argc, char **argv)
{
	static const struct tool_spec spec = {
	    .name = "dlock",
	    .synopsis =
		"[OPTION]... NAME COMMAND [ARGUMENT]...\n[OPTION]... NAME -c STRING\n"
		"who NAME [--json]\nls [--json]\nwatch NAME\n"
		"hold [OPTION]... --pid PID|--job NAME\nrelease NAME\nrelease --force NAME --why "
		"TEXT\naudit [NAME] [--json]\n"
		"jobs [--json] [--name NAME]\nexport\nimport\n"
		"doctor [--json] [-q]\nassert [NAME]\n"
		"fence [--token N] STATEFILE [COMMAND [ARGUMENT]...]\nhelp [VERB]",
	    .summary = "run a command under a lock",
	    .options = dlock_options,
	    .run = dlock_run_command_line,
	    .flags = VERB_COMMAND,
	    .complete =
		"who ls watch hold release audit jobs export import doctor assert fence help",
	    .instead = &dlock_verbs,
	    .names = names,
	    .statuses = statuses,
	    .has_span = true,
	    .example = "dlock -w 5m deploy ./deploy.sh",
	    .hints = hints,
	};

	sig_survive_file_limit();
	return tool_main(&spec, argc, argv);
}
