/*
 * output: relays the output of a command for the guards that hold it back or keep a copy.
 *
 * The command writes to pipes, because it would truncate a file if it opened /dev/stdout.
 */
#include <string.h>

#include "os/clock.h"
#include "os/wait.h"
#include "streams.h"
#include "tool/wrap/wrapped.h"

#define CHUNK 65536

struct relay chain_new_relay(const struct chain *c)
{
	return (struct relay){.stream = {{.to = relay_command_fd(c->relay, RELAY_OUT)},
	                                 {.to = relay_command_fd(c->relay, RELAY_ERR)}},
	                      .joins = true,
	                      .reader_grace_ms = RELAY_RESULT_LINGER_MS,
	                      .outer = c->relay};
}

static void record_stop_signal(struct guard_result *end, int signal)
{
	if (signal == 0)
		return;
	end->stopped = true;
	end->signal = signal;
	end->status = TOOL_SIGNAL + signal;
}

void chain_run_with_relay(struct chain *c, const struct chain_link *l, struct relay *r,
                          struct guard_result *ret)
{
	struct relay *outer = c->relay;

	if (r->is_open)
		c->relay = r;
	chain_run_inner(c, l, ret);
	c->relay = outer;
	record_stop_signal(ret, relay_collect(r, &c->sig, wait_deadline_ms(RELAY_LINGER_MS)));
}

void chain_flush_output(const struct chain *c, struct relay *r, struct guard_result *end)
{
	struct wrapped_end result = {.status = end->status, .signal = end->signal};

	wrapped_flush(r, &c->sig, chain_deadline_ns(c), &result);
	end->stopped |= result.signal != end->signal;
	end->status = result.status;
	end->signal = result.signal;
	if (!result.is_output_late)
		return;
	end->timed_out = end->is_output_late = true;
	guard_result_set_message(
	    end, deadline_spec.name,
	    "the deadline has passed, and the output of '%s' is still waiting for its reader",
	    c->command[0]);
}

void read_error_tail(const struct relay *r, bool only_held, char ret[ERROR_TAIL_SIZE])
{
	const struct relay_stream *s = &r->stream[r->has_one_target ? RELAY_OUT : RELAY_ERR];
	const uint64_t at = s->kept.size < ERROR_TAIL_SIZE ? 0 : s->kept.size - ERROR_TAIL_SIZE + 1;
	struct err ignored;
	const ssize_t n = s->mode == RELAY_HOLD || (s->mode == RELAY_KEEP && !only_held)
	                      ? spool_read(&s->kept, at, ret, ERROR_TAIL_SIZE - 1, &ignored)
	                      : 0;
	const char *line_end;

	ret[n > 0 ? n : 0] = '\0';
	if (at > 0 && (line_end = strchr(ret, '\n')) != NULL && line_end[1] != '\0')
		memmove(ret, line_end + 1, strlen(line_end));
}

/* ---- Searching the output */

void parse_on_output_option(struct line_patterns *patterns, const struct opts *o)
{
	char why[128];
	int r;

	if (patterns->list == NULL)
		patterns->list = tool_alloc((size_t)o->argc, sizeof(*patterns->list));
	r = regcomp(&patterns->list[patterns->count], o->arg, REG_EXTENDED | REG_NEWLINE);
	if (r != 0) {
		regerror(r, &patterns->list[patterns->count], why, sizeof(why));
		opts_bad(o, "'%s': %s", o->arg, why);
	}
	patterns->count++;
}

/*
 * Returns true if the text matches the pattern.  regexec(3) stops at a NUL, so the parts between
 * NULs are searched one by one.  Consecutive empty parts are all alike, so only the first of them
 * is tried.  text[len] must be writable.
 */
static bool text_matches_pattern(const regex_t *pattern, char *text, size_t len)
{
	char after = text[len];
	size_t at = 0, end;
	bool found;

	text[len] = '\0';
	do {
		end = at + strlen(text + at);
		found = regexec(pattern, text + at, 0, NULL,
		                (at > 0 ? REG_NOTBOL : 0) | (end < len ? REG_NOTEOL : 0)) == 0;
		if (end == at && at > 0)
			while (end + 1 < len && text[end + 1] == '\0')
				end++;
		at = end + 1;
	} while (!found && at <= len);
	text[len] = after;
	return found;
}

static bool text_matches_any(const struct line_patterns *patterns, char *text, size_t len)
{
	for (size_t i = 0; i < patterns->count; i++)
		if (text_matches_pattern(&patterns->list[i], text, len))
			return true;
	return false;
}

/*
 * Returns true if a signal or the deadline must end the search for a pattern in the command's
 * output, and records the reason in *end.
 */
static bool should_stop_output_search(const struct chain *c, struct guard_result *end)
{
	record_stop_signal(end, sig_next_termination(&c->sig));
	if (!end->stopped && clock_mono_ns() >= chain_deadline_ns(c))
		guard_result_set_timeout(end);
	return end->stopped || clock_mono_ns() >= chain_deadline_ns(c);
}

static int search_spool(const struct chain *c, const struct spool *s,
                        const struct line_patterns *patterns, struct guard_result *end,
                        struct err *e)
{
	char chunk[CHUNK + 1];
	size_t len = 0;

	for (uint64_t at = 0; at < CHUNK || !should_stop_output_search(c, end);) {
		ssize_t n = spool_read(s, at, chunk + len, CHUNK - len, e);
		const char *lf;

		if (n < 0)
			return err_wrap(e, "read the output of the command");
		at += (uint64_t)n;
		len += (size_t)n;
		lf = memrchr(chunk, '\n', len);
		if ((lf != NULL || n == 0 || len == CHUNK) &&
		    text_matches_any(patterns, chunk,
		                     lf != NULL && n > 0 ? (size_t)(lf - chunk) : len))
			return 1;
		if (n == 0)
			return 0;
		if (lf != NULL) {
			len -= (size_t)(lf + 1 - chunk);
			memmove(chunk, lf + 1, len);
		} else if (len == CHUNK) {
			len = 0;
		}
	}
	return 0;
}

int chain_search_output(const struct chain *c, const struct relay *r,
                        const struct line_patterns *patterns, struct guard_result *end,
                        struct err *e)
{
	int found = 0;

	for (size_t i = 0; found == 0 && i < RELAY_STREAMS; i++)
		if (r->stream[i].mode != RELAY_OFF)
			found = search_spool(c, &r->stream[i].kept, patterns, end, e);
	return found;
}
