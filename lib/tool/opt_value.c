/* opt_value: checks the number of operands and the arguments of options, for tool/opt.h. */
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "os/proc/sig.h"
#include "tool/opt.h"
#include "tool/out.h"
#include "tool/spelling.h"

void opts_need(const struct opts *o, int min, int max, const char *what)
{
	if (o->operand_count < min)
		tool_usage("missing %s", what);
	if (max >= 0 && o->operand_count > max)
		tool_usage("unexpected operand '%s'", o->operands[max]);
}

void opts_bad(const struct opts *o, const char *fmt, ...)
{
	char room[SPELLING_MAX];
	char msg[ERR_MSG_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(msg, sizeof(msg), fmt, ap);
	va_end(ap);
	tool_usage("option '%s': %s", spelling_of_option(o, room), msg);
}

const char *opts_single(const struct opts *o, const char *earlier)
{
	if (earlier != NULL && strcmp(earlier, o->arg) != 0)
		opts_bad(o, "it can have only one value; run the command once for each");
	return o->arg;
}

uint64_t opts_u64(const struct opts *o, uint64_t min, uint64_t max)
{
	uint64_t value;
	struct err e;

	if (text_u64(o->arg, min, max, &value, &e) < 0)
		opts_bad(o, "%s", e.msg);
	return value;
}

int64_t opts_duration_ns(const struct opts *o)
{
	uint64_t value;
	struct err e;

	if (text_duration_ns(o->arg, &value, &e) < 0)
		opts_bad(o, "%s", e.msg);
	if (value > OPT_DURATION_MAX_NS)
		opts_bad(o, "'%s' is too long", o->arg);
	return (int64_t)value;
}

static bool has_time_unit(const char *word)
{
	return word[strspn(word, "0123456789.")] != '\0';
}

int64_t opts_removal_age_ns(const struct opts *o)
{
	const int64_t age = opts_duration_ns(o);

	if (age > 0 && !has_time_unit(o->arg))
		opts_bad(o, "the age '%s' needs a unit; write '%sd' for days, or '%ss' for seconds",
		         o->arg, o->arg, o->arg);
	return age;
}

const char *opts_peek_duration(const struct opts *o)
{
	const char *word = optind < o->argc ? o->argv[optind] : "";
	struct err ignored;
	uint64_t ns;

	return has_time_unit(word) && text_duration_ns(word, &ns, &ignored) == 0 ? word : NULL;
}

int opts_signal(const struct opts *o)
{
	const char *name = strncasecmp(o->arg, "SIG", 3) == 0 ? o->arg + 3 : o->arg;
	int signal = sig_by_name(name);
	struct err ignored;
	uint64_t number;

	if (signal != 0)
		return signal;
	if (text_u64(o->arg, 1, NSIG - 1, &number, &ignored) < 0)
		opts_bad(o, "'%s' is not a signal", o->arg);
	return (int)number;
}

uint64_t opts_size(const struct opts *o, uint64_t min, uint64_t max)
{
	uint64_t value;
	struct err e;

	if (text_size(o->arg, &value, &e) < 0)
		opts_bad(o, "%s", e.msg);
	if (value < min || value > max)
		opts_bad(o, "'%s' is not between %ju and %ju bytes", o->arg, (uintmax_t)min,
		         (uintmax_t)max);
	return value;
}

int opts_value_position(const struct opts *o)
{
	if ((o->verb->flags & VERB_VALUE_SECOND) != 0)
		return 1;
	return (o->verb->flags & VERB_VALUE_THIRD) != 0 ? 2 : -1;
}

bool opts_value_is_literal(const struct opts *o)
{
	return opts_value_position(o) >= o->operands_before_dashes;
}

struct span opts_value_start(const struct opts *o, size_t max, struct buf *storage)
{
	const char *word = o->operands[opts_value_position(o)];

	/* In `put -- KEY -`, the "--" only protects the key. */
	if (word != NULL &&
	    (strcmp(word, "-") != 0 || opts_value_position(o) == o->operands_before_dashes))
		return span_str(word);
	read_stdin_start(storage, max);
	/* Empty input usually means that the command before the pipe has failed. */
	if (storage->len == 0)
		tool_dief(TOOL_DATA, "nothing was written, because standard input is empty; to "
		                     "store an empty value, give '' as the value");
	return buf_span(storage);
}

struct span opts_value(const struct opts *o, size_t max, struct buf *storage)
{
	const struct span value = opts_value_start(o, max, storage);

	if (storage->len > max)
		tool_dief(TOOL_DATA, "stdin: input is larger than %zu bytes", max);
	return value;
}
