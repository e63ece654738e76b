/*
 * run: implements `jlog run`, which logs each line of a command's output and finally its exit
 * status.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/le.h"
#include "base/utf8_cut.h"
#include "jlog.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tally/log_record.h"
#include "tool/wrap/wrapped.h"

#define LINE_MAX_BYTES 32768 /* A longer line of output is split into several log records. */
/*
 * Limit for the held-back records.  When it is reached, the oldest are dropped until half of it is
 * left.
 */
#define HELD_MAX_BYTES (1u << 20)
#define HELD_HEADER    8

struct logged_command {
	struct relay relay;
	struct jlog log;
	struct command command;
	/* For each stream, the output that does not form a complete line yet. */
	struct buf partial_line[RELAY_STREAMS];
	struct buf line; /* The formatted record that is being written. */
	struct log_record inner;
	bool has_ended, has_failed; /* Whether the command has ended, and whether it has failed. */

	/*
	 * Records of stderr lines that the log level suppresses, each preceded by its length.  They
	 * are written only if the command fails.
	 */
	struct buf held;
	int64_t held_dropped;

	bool has_diverted_lines, has_lost_lines;
	uint64_t unreported_losses;
};

/* ---- Writing records. */

/*
 * Returns true if log lines must go through the relay, which does not block.  That is the case when
 * they go to a standard error that is not a regular file, because its reader may stall.
 */
static bool logs_through_relay(const struct jlog *l)
{
	return l->fd == STDERR_FILENO && !S_ISREG(l->opened.st_mode);
}

static void count_lost_line(struct logged_command *r, struct err *e)
{
	r->has_lost_lines = true;
	if (r->unreported_losses++ > 0)
		return;
	err_wrap(e, "lines of the log are lost");
	relay_warn(&r->relay, e);
}

static void report_lost_lines(struct logged_command *r)
{
	struct err e;

	if (r->unreported_losses == 0)
		return;
	err_set(&e, EIO, "number of lost lines: %" PRIu64, r->unreported_losses);
	relay_warn(&r->relay, &e);
	r->unreported_losses = 0;
}

/*
 * Sends a record that the log file did not accept to standard error.  The next record tries the
 * file again, because a disk may be full only for a moment.
 */
static void divert_log_record(struct logged_command *r, struct span record, struct err *e)
{
	if (r->log.is_journal || r->log.fd == STDERR_FILENO || S_ISFIFO(r->log.opened.st_mode) ||
	    r->relay.stream[RELAY_ERR].to < 0) {
		count_lost_line(r, e);
		return;
	}
	if (!r->has_diverted_lines)
		tool_warn("the log goes to standard error: %s", e->msg);
	r->has_diverted_lines = true;
	relay_send(&r->relay, record);
}

static void write_log_record(struct logged_command *r, struct span record)
{
	struct err e;

	/*
	 * After a stop request, limit the waits even if the reader is part of the caller's
	 * pipeline.
	 */
	r->log.limits_stalls |= r->command.stop_request != 0;
	if (logs_through_relay(&r->log))
		relay_send(&r->relay, record);
	else if (jlog_write(&r->log, record, &e) < 0)
		divert_log_record(r, record, &e);
}

static bool format_log_event(struct logged_command *r, const struct jlog_event *event)
{
	struct err e;

	buf_clear(&r->line);
	jlog_format_event(&r->log, event, &r->line);
	if (buf_ok(&r->line, &e) == 0)
		return true;
	count_lost_line(r, &e);
	return false;
}

static void write_log_event(struct logged_command *r, const struct jlog_event *event)
{
	if (format_log_event(r, event))
		write_log_record(r, buf_span(&r->line));
}

/* ---- Standard error that is held back. */

static struct span get_held_record(const struct logged_command *r, size_t at)
{
	return (struct span){r->held.data + at + HELD_HEADER, (size_t)le_get64(r->held.data + at)};
}

static void drop_oldest_held(struct logged_command *r)
{
	size_t at = 0;

	for (; r->held.len - at > HELD_MAX_BYTES / 2; r->held_dropped++)
		at += HELD_HEADER + get_held_record(r, at).len;
	buf_consume(&r->held, at);
}

static void hold_back_event(struct logged_command *r, const struct jlog_event *event)
{
	char *room;

	if (!format_log_event(r, event))
		return;
	if (r->held.len + r->line.len > HELD_MAX_BYTES)
		drop_oldest_held(r);
	if ((room = buf_reserve(&r->held, HELD_HEADER + r->line.len)) == NULL) {
		r->held_dropped++;
		return;
	}
	le_put64(room, r->line.len);
	memcpy(room + HELD_HEADER, r->line.data, r->line.len);
	r->held.len += HELD_HEADER + r->line.len;
}

static void write_held_records(struct logged_command *r)
{
	const struct log_field count = {"lines", NULL, r->held_dropped};

	if (r->held_dropped > 0)
		write_log_event(r, &(struct jlog_event){LOG_WARN,
		                                        "earlier lines of stderr were omitted",
		                                        &count, 1});
	for (size_t at = 0; at < r->held.len; at += HELD_HEADER + get_held_record(r, at).len)
		write_log_record(r, get_held_record(r, at));
}

/* ---- The command's output. */

/*
 * Writes an event for a line of output, holds it back, or drops it, depending on the log level.  An
 * inner jlog may have a different SHOAL_LOG, so its debug lines are treated like any other output.
 */
static void log_output_event(struct logged_command *r, size_t stream,
                             const struct jlog_event *event)
{
	if (r->log.level >= LOG_INFO || event->level <= r->log.level ||
	    (stream == RELAY_ERR && r->has_failed))
		write_log_event(r, event);
	else if (stream == RELAY_ERR && !r->has_ended)
		hold_back_event(r, event);
}

/*
 * Logs the line with its original level and fields if it is a record from an inner jlog.  Returns
 * false if it is not such a record.
 */
static bool log_inner_record(struct logged_command *r, struct span line, struct log_field stream)
{
	struct log_record *inner = &r->inner;
	size_t at = 0;

	if (!log_record_parse(inner, r->log.format, line))
		return false;
	while (at < inner->count && strcmp(inner->fields[at].name, stream.name) != 0)
		at++;
	/* The array has room, because ts, level and msg were removed from it. */
	if (at == inner->count)
		inner->fields[inner->count++] = stream;
	log_output_event(
	    r, RELAY_ERR,
	    &(struct jlog_event){inner->level, inner->msg, inner->fields, inner->count});
	return true;
}

static void log_output_line(struct logged_command *r, size_t stream, struct span line)
{
	const struct log_field name = {"stream", stream == RELAY_OUT ? "stdout" : "stderr", 0};
	char text[LINE_MAX_BYTES + 1];

	line.len -= line.len > 0 && line.p[line.len - 1] == '\r';
	if (stream == RELAY_ERR && log_inner_record(r, line, name))
		return;
	/* Replace each NUL with a byte that is invalid in UTF-8. */
	for (size_t i = 0; i < line.len; i++)
		text[i] = line.p[i] != '\0' ? line.p[i] : (char)'\xff';
	text[line.len] = '\0';
	log_output_event(r, stream, &(struct jlog_event){LOG_INFO, text, &name, 1});
}

static void log_complete_lines(struct logged_command *r, size_t stream, bool is_end)
{
	struct buf *rest = &r->partial_line[stream];
	size_t at = 0;

	while (at < rest->len) {
		const char *line = rest->data + at;
		const char *end = memchr(line, '\n', rest->len - at);
		size_t len = end != NULL ? (size_t)(end - line) : rest->len - at;

		if (end == NULL && len <= LINE_MAX_BYTES && !is_end)
			break;
		if (len > LINE_MAX_BYTES) {
			len =
			    utf8_head((struct span){line, LINE_MAX_BYTES + 1}, LINE_MAX_BYTES).len;
			end = NULL;
		}
		log_output_line(r, stream, (struct span){line, len});
		at += len + (end != NULL);
	}
	buf_consume(rest, at);
}

static void log_output(struct relay *relay, enum relay_index stream, struct span data)
{
	struct logged_command *r = container_of(relay, struct logged_command, relay);
	struct err e;

	buf_add(&r->partial_line[stream], data.p, data.len);
	if (buf_ok(&r->partial_line[stream], &e) < 0)
		count_lost_line(r, &e);
	r->partial_line[stream].failed = false;
	log_complete_lines(r, stream, data.len == 0);
	if (data.len == 0 && r->has_ended)
		report_lost_lines(r);
}

/* Returns true if standard output is the command's data, such as a dump, and not a log. */
static bool is_stdout_data(const struct jlog *l)
{
	const enum relay_target target = relay_target_of(STDOUT_FILENO);

	return target != RELAY_TO_CLOSED && target != RELAY_TO_TERMINAL &&
	       !relay_is_same_target(STDOUT_FILENO, STDERR_FILENO) &&
	       !relay_is_same_target(STDOUT_FILENO, l->fd);
}

/*
 * Opens the relay that reads the command's output.  The command keeps running if the reader of the
 * log exits, but gets SIGPIPE if the reader of its data does.
 */
static int open_logging_relay(struct logged_command *r, struct err *e)
{
	r->relay = (struct relay){.stream = {{.mode = RELAY_CONSUME, .to = -1},
	                                     {.mode = RELAY_CONSUME, .to = STDERR_FILENO}},
	                          .locks_lines = true,
	                          .on_data = log_output,
	                          .warn = wrapped_warn,
	                          .callback_fd = r->log.fd};
	if (is_stdout_data(&r->log))
		r->relay.stream[RELAY_OUT] =
		    (struct relay_stream){.mode = RELAY_PASS, .to = STDOUT_FILENO};
	return relay_open(&r->relay, e);
}

/* ---- The end of the command. */

static struct wrapped_end log_command_end(struct logged_command *r, const struct command *command)
{
	struct wrapped_end end = wrapped_end_of(command);
	const struct log_field fields[] = {{"status", NULL, end.status},
	                                   {"took_ms", NULL, command->took_ns / CLOCK_NS_PER_MS}};
	const enum log_level level = end.status == 0 ? LOG_INFO : LOG_ERROR;
	const int signal =
	    relay_collect(&r->relay, command->sig, wait_deadline_ms(RELAY_LINGER_MS));

	r->has_ended = true;
	r->log.limits_stalls |= signal != 0;
	r->has_failed = end.status != 0;
	if (r->has_failed)
		write_held_records(r);
	buf_done(&r->held);
	if (level <= r->log.level)
		write_log_event(r, &(struct jlog_event){level, "ended", fields, 2});
	wrapped_set_signal(&end, signal);
	return end;
}

/*
 * Changes a successful exit status to TOOL_IOERR if log lines for standard error were lost, because
 * a warning probably cannot be written either.  EPIPE and EBADF are ignored: a caller that has
 * closed the stream or stopped reading it does not want the log.
 */
static void report_stderr_failure(struct logged_command *r, struct wrapped_end *end)
{
	const int code = r->relay.stream[RELAY_ERR].error;
	const bool has_failed = code != 0 && code != EPIPE && code != EBADF;

	if (has_failed)
		tool_warn("lines of the log are lost: write to standard error: %s", strerror(code));
	if ((has_failed || (r->log.fd == STDERR_FILENO && r->has_lost_lines)) &&
	    end->status == TOOL_OK)
		end->status = TOOL_IOERR;
}

int jlog_run(struct opts *o)
{
	static struct logged_command r;
	struct wrapped_end end;
	struct sig sig;
	struct err e;

	wrapped_ignore_write_signals();
	jlog_open(&r.log, o, JLOG_COMMAND);
	if (jlog_connect(&r.log, &e) != TOOL_OK)
		tool_warn("the log goes to standard error: %s", e.msg);
	if (command_open_signals(&sig, &e) < 0 || open_logging_relay(&r, &e) < 0)
		tool_fail(&e);
	r.command = wrapped_command(o->command, &sig);
	r.command.relay = &r.relay;
	if (command_run(&r.command, &e) == 0) {
		end = log_command_end(&r, &r.command);
	} else {
		write_log_event(&r, &(struct jlog_event){.level = LOG_ERROR, .msg = e.msg});
		end = (struct wrapped_end){.status = tool_status_of(&e)};
	}
	command_done(&r.command);
	report_lost_lines(&r);
	/* A daemon must not keep a reader of standard error, such as cron, waiting. */
	if (r.log.fd != STDERR_FILENO && !r.has_diverted_lines)
		r.relay.stream[RELAY_ERR].to = -1;
	wrapped_flush(&r.relay, &sig, WAIT_FOREVER, &end);
	report_stderr_failure(&r, &end);
	return wrapped_status(end);
}
