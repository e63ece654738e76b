/* options: parses the options, environment variables and fields that all verbs of jlog accept. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/trace.h"
#include "jlog.h"
#include "tally/log_record.h"

enum { OPT_FILE = OPT_LONG, OPT_JOURNAL };

const struct opt target_options[] = {
    {OPT_FILE, "file", "FILE", "file", "append the lines to a file instead of stderr"},
    {OPT_JOURNAL, "journal", "[SOCKET]", NULL, "send the lines to systemd's journal"},
    {0},
};

static bool is_in_jlog_word_list(const char *word, const char *const *list)
{
	while (*list != NULL && strcmp(word, *list) != 0)
		list++;
	return *list != NULL;
}

/* ---- Fields. */

/*
 * Adds a field to the logger.  The first *defaults fields were set by jlog, and the user may
 * override each of them once.  Any other duplicate is an error.
 */
static int add_logger_field(struct jlog *l, struct log_field field, size_t *defaults, struct err *e)
{
	for (size_t i = 0; i < l->count; i++) {
		if (strcmp(l->fields[i].name, field.name) != 0)
			continue;
		if (i >= *defaults)
			return err_set(e, EINVAL, "the field '%s' is given twice", field.name);
		memmove(l->fields + i, l->fields + i + 1, (--l->count - i) * sizeof(field));
		--*defaults;
		break;
	}
	if (l->count == JLOG_FIELDS_MAX)
		return err_set(e, EINVAL, "'%s': a line can have at most %d fields", field.name,
		               JLOG_FIELDS_MAX);
	l->fields[l->count++] = field;
	return 0;
}

/*
 * Parses an argument such as "user=eve" into a field, splitting it in place.  Fails if the key is
 * invalid or reserved.
 */
static int parse_log_field_arg(const struct jlog *l, char *word, struct log_field *ret,
                               struct err *e)
{
	static const char *const of_lines[] = {"ts", "level", "msg", NULL};
	static const char *const of_commands[] = {"stream", "status", "took_ms", NULL};
	char *sign = strchr(word, '=');

	if (sign == NULL)
		return err_set(e, EINVAL, "'%s' is not a field of the form KEY=VALUE", word);
	*sign = '\0';
	*ret = (struct log_field){word, sign + 1, 0};
	if (!log_record_is_key(span_str(word)))
		return err_set(e, EINVAL,
		               "'%s' is not a key: use a letter or '_', and then letters, digits, "
		               "'_', '.' and '-', up to %d in all",
		               word, LOG_RECORD_KEY_MAX);
	if (is_in_jlog_word_list(word, of_lines) ||
	    (l->mode == JLOG_COMMAND && is_in_jlog_word_list(word, of_commands)))
		return err_set(e, EINVAL, "the field '%s' is reserved for jlog", word);
	return 0;
}

static void add_given_fields(struct jlog *l, char **words)
{
	size_t defaults = l->count;
	struct log_field field = {"", NULL, 0};
	struct err e;

	for (; *words != NULL; words++)
		if (parse_log_field_arg(l, *words, &field, &e) < 0 ||
		    add_logger_field(l, field, &defaults, &e) < 0)
			tool_warn("a field is ignored: %s", e.msg);
}

/*
 * Adds the host name and the trace ids as default fields.  The human-readable format omits them,
 * because its reader knows where the line comes from.
 */
static void add_default_fields(struct jlog *l)
{
	static struct trace_context place;
	static char host[256];

	if (l->format == LOG_HUMAN)
		return;
	if (l->journal == NULL && gethostname(host, sizeof(host) - 1) == 0)
		l->fields[l->count++] = (struct log_field){"host", host, 0};
	if (!trace_context_parse(&place, tool_env("TRACEPARENT")))
		return;
	l->fields[l->count++] = (struct log_field){"trace_id", place.trace, 0};
	l->fields[l->count++] = (struct log_field){"span_id", place.span, 0};
}

/* ---- Options and environment variables. */

static void report_bad_variable(const struct jlog *l, const struct err *e)
{
	if (l->mode == JLOG_MESSAGE)
		tool_die(TOOL_CONFIG, e);
	tool_warn("%s; the default is used", e->msg);
}

static void read_jlog_environment(struct jlog *l)
{
	const char *level = tool_env("SHOAL_LOG");
	const char *format = tool_env("SHOAL_LOG_FORMAT");
	struct err e;

	if (level != NULL && log_level_of(level, &l->level, &e) < 0)
		report_bad_variable(l, &e);
	if (format != NULL && log_format_of(format, &l->format, &e) < 0)
		report_bad_variable(l, &e);
}

/*
 * Returns the position of the message, which is the first argument that is not a jlog option.
 * Returns NULL if there is no such argument before "--".
 */
static char **find_message_argument(char **words)
{
	static const char *const flags[] = {"--journal", "-h", "--help", "--version", NULL};

	for (; *words != NULL && strcmp(*words, "--") != 0; words++)
		if (strcmp(*words, "--file") == 0)
			words += words[1] != NULL;
		else if (!is_in_jlog_word_list(*words, flags) &&
		         strncmp(*words, "--file=", strlen("--file=")) != 0 &&
		         strncmp(*words, "--journal=", strlen("--journal=")) != 0)
			return words;
	return NULL;
}

/*
 * Parses the options.  The message is hidden from the option parser, which would mistake a message
 * such as "--- begin ---" for an option.
 */
static void parse_jlog_options(struct jlog *l, struct opts *o)
{
	static char placeholder[] = "MESSAGE";
	char **place = l->mode == JLOG_MESSAGE ? find_message_argument(o->argv + 1) : NULL;
	char *message = place != NULL ? *place : NULL;

	if (message != NULL)
		*place = placeholder;
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_FILE)
			l->file = o->arg;
		else
			l->journal = o->arg != NULL ? o->arg : JLOG_JOURNAL;
	if (message != NULL)
		o->operands[0] = message;
}

void jlog_open(struct jlog *l, struct opts *o, enum jlog_mode mode)
{
	const int first_field = mode == JLOG_MESSAGE ? 1 : 0;

	*l = (struct jlog){.mode = mode, .level = LOG_INFO, .format = LOG_JSON};
	parse_jlog_options(l, o);
	opts_need(o, first_field, -1, "MESSAGE");
	if (mode == JLOG_COMMAND)
		opts_need_command(o);
	if (l->file != NULL && l->journal != NULL)
		tool_usage("--file cannot be combined with --journal");
	read_jlog_environment(l);
	add_default_fields(l);
	add_given_fields(l, o->operands + first_field);
}
