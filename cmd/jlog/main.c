/* main: the entry point of jlog and the table of its verbs. */
#include "jlog.h"
#include "os/proc/proc.h"

/*
 * Implements the verbs error, warn, info and debug, which write one message at the level that the
 * verb names.
 */
static int log_single_message(struct opts *o)
{
	static struct jlog l;
	enum log_level level;
	struct buf line = {0};
	struct err e;
	int status;

	jlog_open(&l, o, JLOG_MESSAGE);
	if ((status = jlog_connect(&l, &e)) != TOOL_OK)
		tool_die(status, &e);
	if (log_level_of(o->verb->name, &level, &e) < 0)
		tool_fail(&e);
	if (level > l.level)
		return TOOL_OK;
	sig_survive_file_limit();
	jlog_format_event(&l, &(struct jlog_event){.level = level, .msg = o->operands[0]}, &line);
	if (buf_ok(&line, &e) < 0 || jlog_write(&l, buf_span(&line), &e) < 0) {
		tool_warn("%s", e.msg);
		status = TOOL_IOERR;
	}
	buf_done(&line);
	return status;
}

#define LEVEL(name, help, example)                                                                 \
	{                                                                                          \
		name, log_single_message, "MESSAGE [KEY=VALUE]...", help, target_options, 0, NULL, \
		    example                                                                        \
	}

static const struct verb verbs[] = {
    LEVEL("error", "something has failed", "jlog error 'backup failed' host=db1"),
    LEVEL("warn", "something may go wrong", "jlog warn 'disk is nearly full' free=3%"),
    LEVEL("info", "something has happened", "jlog info 'backup started' host=db1"),
    LEVEL("debug", "a detail, written only with SHOAL_LOG=debug",
          "SHOAL_LOG=debug jlog debug 'cache miss' key=motd"),
    {"run", jlog_run, "[KEY=VALUE]... -- COMMAND [ARGUMENT]...",
     "turn the output of a command into log lines", target_options,
     VERB_DASHES | VERB_CHECKS_PLACES | VERB_HAS_SPAN, NULL, "jlog run job=backup -- ./backup.sh"},
    {0},
};

static const struct error_status statuses[] = {
    {PROC_NOT_FOUND, TOOL_NOCOMMAND},
    {PROC_NOT_EXECUTABLE, TOOL_NOEXEC},
    {0},
};

static const struct hint hints[] = {
    {NULL, "warning", "use 'warn'"},
    {NULL, "fatal|crit|critical", "use 'error'"},
    {0},
};

static const struct tool_spec spec = {
    .name = "jlog",
    .summary = "write log lines as JSON",
    .synopsis = "VERB [ARGUMENT]...",
    .verbs = verbs,
    .statuses = statuses,
    .only_watches = true,
    .hints = hints,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
