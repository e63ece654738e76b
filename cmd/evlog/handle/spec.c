/* spec: reads the file of `evlog test` and compares each example with its result. */
#include "spec.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "base/text_file.h"
#include "evlog.h"
#include "handle.h"
#include "input.h"
#include "os/proc/jq_round.h"
#include "os/wait.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "util.h"

#define SPEC_MAX (64u << 20) /* Maximum size of the file in bytes. */

const struct opt test_options[] = {
    {'e', "evolve", "FILE", "file", "the jq program that defines init, evolve and decide"},
    {OPT_INIT, "init", "JSON", NULL, "the initial state, in place of init"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "time limit for the DECIDE program (60s)"},
    {0},
};

/*
 * A jq program that compares an example with its result and prints an array of the differences.
 * Only the members that an expected event specifies are compared.
 */
static const char compare_program[] =
    "def brief: map({type} + (if .data == null then {} else {data} end)) | tojson;\n"
    "def fits($w; $g): ($w | length) == ($g | length) and all(range($w | length) as $i\n"
    "  | $w[$i] as $x | $g[$i] as $y | $x | to_entries[] | $y[.key] == .value; .);\n"
    "inputs | .want as $w | .got as $g | [\n"
    "  if $g.outcome == \"failed\" then $g.why\n"
    "  elif $w.rejected then\n"
    "    if $g.outcome != \"rejected\" then \"wanted: a rejection\", \"got: \\($g.events | "
    "brief)\"\n"
    "    elif ($w.rejected | type) == \"string\" and ($g.stderr | contains($w.rejected) | not)\n"
    "    then \"wanted on stderr: \\($w.rejected)\", \"got: \\($g.stderr)\" else empty end\n"
    "  elif $g.outcome == \"rejected\" then\n"
    "    \"wanted: \\($w.then // \"no rejection\" | tojson)\", \"got: a rejection: "
    "\\($g.stderr)\"\n"
    "  elif $w.then and (fits($w.then; $g.events) | not) then\n"
    "    \"wanted: \\($w.then | tojson)\", \"got: \\($g.events | brief)\"\n"
    "  else empty end,\n"
    "  if $g.outcome != \"failed\" and ($w | has(\"state\")) and $w.state != $g.state then\n"
    "    \"wanted the state: \\($w.state | tojson)\", \"got: \\($g.state | tojson)\"\n"
    "  else empty end ], $flush\n";

/* ---- Printing the result of an example, as TAP or as JSON */

static void print_tap_comment(const char *prefix, struct span text)
{
	/* Prefix continuation lines with '#', so that multi-line text remains a TAP comment. */
	tool_print(prefix);
	for (size_t i = 0; i < text.len; i++)
		if (text.p[i] == '\n' && i + 1 < text.len)
			tool_print("\n#   ");
		else if (text.p[i] != '\n')
			tool_write(text.p + i, 1);
	tool_print("\n");
}

static void print_example_differences(struct span verdict)
{
	const struct json_value array = {.p = verdict.p, .len = verdict.len, .type = JSON_ARRAY};
	struct json_each it;
	struct json_member m;
	struct buf text = {0};
	struct err ignored;

	json_each_begin(&it, &array);
	while (json_each_next(&it, &m)) {
		buf_clear(&text);
		(void)json_unescape(&text, m.value.p + 1, m.value.len - 2, &ignored);
		print_tap_comment("#   ", buf_span(&text));
	}
	buf_done(&text);
}

/*
 * Prints the result of the current example, and returns true if it passed.  `name` may be NULL, and
 * is modified.  `verdict` is a JSON array of the differences.
 */
static bool spec_print_result(const struct spec *sp, char *name, struct span verdict)
{
	const bool ok = span_is(verdict, span_str("[]"));
	struct buf row = {0};

	if (sp->json) {
		json_row_number(&row, "number", sp->number);
		json_row_number(&row, "line", sp->line);
		if (name != NULL)
			json_row_str(&row, "name", name);
		json_row_bool(&row, "ok", ok);
		json_row_raw(&row, "problems", verdict);
		json_row_print(&row);
		return ok;
	}
	/* A '#' in the name would start a TAP directive. */
	for (char *p = name; p != NULL && *p != '\0'; p++)
		if (*p == '#' || (unsigned char)*p < ' ')
			*p = ' ';
	tool_printf("%sok %u - %s\n", ok ? "" : "not ", sp->number, name != NULL ? name : "");
	print_example_differences(verdict);
	return ok;
}

/* ---- The file. */

void spec_fail_at_line(const struct spec *sp, struct err *e)
{
	err_wrap(e, "'%s' line %ju", sp->file, (uintmax_t)sp->line);
	tool_flush();
	tool_die(TOOL_DATA, e);
}

[[noreturn]] static void fail_spec_member(const struct spec *sp, const char *what, const char *name)
{
	struct err e;

	err_set(&e, EBADMSG, "\"%s\" %s", name, what);
	spec_fail_at_line(sp, &e);
}

/*
 * Returns the unescaped text of a JSON string as a newly allocated C string.  Exits if the value is
 * not a string or contains a NUL.
 */
static char *get_spec_string(const struct spec *sp, const struct json_value *v, const char *name)
{
	struct buf b = {0};
	struct err e;

	if (v->type != JSON_STRING)
		fail_spec_member(sp, "must be a string", name);
	if (json_unescape(&b, v->p + 1, v->len - 2, &e) < 0)
		spec_fail_at_line(sp, &e);
	buf_add_char(&b, '\0');
	out_check_memory(&b);
	if (strlen(b.data) + 1 != b.len)
		fail_spec_member(sp, "contains a NUL byte", name);
	return b.data;
}

void spec_begin_array(const struct spec *sp, const struct json_value *v, const char *name,
                      struct json_each *ret)
{
	static const struct json_value empty = {.p = "[]", .len = 2, .type = JSON_ARRAY};

	if (v != NULL && v->type != JSON_ARRAY)
		fail_spec_member(sp, "must be an array", name);
	json_each_begin(ret, v != NULL ? v : &empty);
}

static void free_spec_args(struct spec_args *w)
{
	while (w->count > 0)
		free(w->v[--w->count]);
}

/* Parses a JSON array of strings into an argument list. */
static void parse_spec_args(const struct spec *sp, const struct json_value *v, const char *name,
                            struct spec_args *w)
{
	struct json_each it;
	struct json_member m;

	spec_begin_array(sp, v, name, &it);
	free_spec_args(w);
	while (json_each_next(&it, &m)) {
		if (w->count == SPEC_ARGS_MAX)
			fail_spec_member(sp, "has too many elements", name);
		w->v[w->count] = get_spec_string(sp, &m.value, name);
		w->count++;
	}
}

/* Applies a settings line, which sets evolve, init or decide for the examples that follow. */
static void apply_settings_line(struct spec *sp, const struct json_doc *doc)
{
	const struct json_value *evolve = json_find(doc, "evolve");
	const struct json_value *decide = json_find(doc, "decide");
	const struct json_value *init = json_find(doc, "init");

	evolve_close(sp->evolve);
	sp->evolve = NULL;
	if (evolve != NULL && !sp->evolve_given) {
		free(sp->evolve_file);
		sp->evolve_file = get_spec_string(sp, evolve, "evolve");
		sp->fold.evolve.file = sp->evolve_file;
	}
	if (init != NULL && !sp->init_given) {
		buf_clear(&sp->init);
		json_compact(&sp->init, init);
		buf_add_char(&sp->init, '\0');
		sp->fold.evolve.init = sp->init.data;
	}
	if (decide == NULL || sp->decide_given)
		return;
	parse_spec_args(sp, decide, "decide", &sp->decide);
	if (sp->decide.count == 0)
		fail_spec_member(sp, "is empty", "decide");
}

/* ---- Comparing an example with its result. */

static void put_optional_spec_member(struct buf *b, const char *name, const struct json_value *v)
{
	if (v == NULL)
		return;
	json_out_key(b, name);
	json_compact(b, v);
}

/* Builds the input of the comparison program in sp->report: {"want":{...},"got":{...}}. */
static void build_comparison_input(struct spec *sp, const struct json_doc *doc)
{
	struct buf *b = &sp->report;

	buf_clear(b);
	buf_add_str(b, "{\"want\":{");
	put_optional_spec_member(b, "then", json_find(doc, "then"));
	put_optional_spec_member(b, "rejected", json_find(doc, "rejected"));
	put_optional_spec_member(b, "state", json_find(doc, "state"));
	buf_add_str(b, "},\"got\":{");
	json_add_str(b, "outcome", sp->outcome);
	json_add_str(b, "why", sp->why.msg);
	json_add_span(b, "stderr",
	              (struct span){sp->decided.err.len > 0 ? sp->decided.err.data : "",
	                            sp->decided.err.len});
	json_add_optional(b, "events", buf_span(&sp->got));
	json_add_optional(b, "state", sp->state.len > 0 ? buf_span(&sp->state) : span_str("null"));
	buf_add_str(b, "}}");
}

static struct span compare_example_result(struct spec *sp)
{
	int64_t deadline = wait_deadline_ms(sp->fold.evolve.timeout_ms);
	struct buf exact = {0};
	struct span verdict;
	enum coproc_result r;
	struct err e;

	jq_put_exact(&exact, buf_span(&sp->report));
	if (buf_ok(&sp->report, &e) < 0 || buf_ok(&exact, &e) < 0)
		tool_fail(&e);
	jq_put(&sp->comparer, exact.data, exact.len);
	buf_done(&exact);
	r = jq_line(&sp->comparer, &verdict, deadline, &e);
	if (r == COPROC_FAILED)
		tool_fail(&e);
	if (r != COPROC_READY)
		tool_dief(TOOL_TIMEOUT,
		          "jq timed out while comparing the result with the expected result");
	return verdict;
}

/*
 * Returns true for a settings line and false for an example.  Exits if the line mixes the two or
 * has an unknown member, because an example with a misspelled "then" would test nothing.
 */
static bool is_settings_line(const struct spec *sp, const struct json_doc *doc)
{
	static const char *const names[] = {"name",     "given", "when",   "args",   "then",
	                                    "rejected", "state", "evolve", "decide", "init"};
	size_t settings = 0;
	struct err e;

	if (doc->value.type != JSON_OBJECT) {
		err_set(&e, EBADMSG, "an example must be an object: {\"given\":...}");
		spec_fail_at_line(sp, &e);
	}
	for (size_t i = 0; i < doc->members && i < JSON_MEMBERS_MAX; i++) {
		size_t k = 0;

		while (k < 10 && !json_key_is(&doc->member[i], names[k]))
			k++;
		if (k == 10)
			fail_spec_member(
			    sp, "is not a known key",
			    copy_string_or_die(doc->member[i].key, doc->member[i].key_len));
		settings += k >= 7;
	}
	if (settings > 0 && settings < doc->members)
		fail_spec_member(sp, "must be on a separate line, not in an example",
		                 "evolve, decide or init");
	return settings > 0;
}

static void check_example_expectations(const struct spec *sp, const struct json_doc *doc)
{
	const struct json_value *rejected = json_find(doc, "rejected");
	const struct json_value *then = json_find(doc, "then");
	struct json_each it;
	struct json_member m;

	if (rejected != NULL && rejected->type != JSON_BOOL && rejected->type != JSON_STRING)
		fail_spec_member(sp, "must be a boolean or a string", "rejected");
	/* Reject this combination, because one of the two expectations would be ignored. */
	if (rejected != NULL && then != NULL && rejected->p[0] != 'f')
		fail_spec_member(sp, "cannot be used together with \"rejected\"", "then");
	spec_begin_array(sp, then, "then", &it);
	while (json_each_next(&it, &m))
		if (m.value.type != JSON_OBJECT)
			fail_spec_member(sp, "must be an array of events", "then");
}

static void run_and_report_example(struct spec *sp, const struct json_doc *doc)
{
	const struct json_value *args = json_find(doc, "args");
	const struct json_value *name = json_find(doc, "name");
	struct span verdict;
	char *title;

	check_example_expectations(sp, doc);
	parse_spec_args(sp, args, "args", &sp->args);
	if (sp->evolve == NULL && sp->fold.evolve.file != NULL)
		sp->evolve = evolve_open(&sp->fold.evolve);
	if ((args != NULL || json_find(doc, "when") != NULL) && sp->decide.count == 0 &&
	    (sp->evolve == NULL || !decide_may_be_defined(evolve_program(sp->evolve))))
		fail_spec_member(
		    sp,
		    "requires a DECIDE program: give it after --, or in a line with \"decide\", "
		    "or define decide in the jq file",
		    "when");
	example_run(sp, doc);
	build_comparison_input(sp, doc);
	verdict = compare_example_result(sp);
	sp->number++;
	title = name != NULL ? get_spec_string(sp, name, "name") : NULL;
	sp->failed += !spec_print_result(sp, title, verdict);
	free(title);
	tool_flush();
}

static void process_spec_line(struct spec *sp, struct span line)
{
	struct json_doc doc;
	struct err e;
	size_t blank = 0;

	sp->line++;
	while (blank < line.len && memchr(" \t\n\r,", line.p[blank], 5) != NULL)
		blank++;
	if (blank == line.len || line.p[blank] == '#')
		return;
	if (json_scan(line.p, line.len, &doc, &e) < 0) {
		json_lines_explain(&e, line, sp->line);
		spec_fail_at_line(sp, &e);
	}
	if (is_settings_line(sp, &doc))
		apply_settings_line(sp, &doc);
	else
		run_and_report_example(sp, &doc);
}

/* ---- The verb. */

/*
 * Returns a newly allocated absolute path.  Paths on the command line are relative to the current
 * directory, but we later change to the spec file's directory, to which paths in the file are
 * relative.
 */
static char *resolve_command_line_path(const char *name)
{
	char *path = realpath(name, NULL);

	return path != NULL ? path : copy_string_or_die(name, strlen(name));
}

static void parse_test_command_line(struct spec *sp, struct opts *o)
{
	struct store_option ignored = {0};

	for (int id; (id = opts_next(o)) != -1;)
		if (!fold_parse_option(&sp->fold, o, id))
			parse_store_option(&ignored, o, id);
	opts_need(o, 1, 1, "SPEC");
	sp->json = o->json;
	sp->file = o->operands[0];
	sp->evolve_given = sp->fold.evolve.file != NULL;
	sp->init_given = sp->fold.evolve.init != NULL;
	sp->decide_given = o->command_count > 0;
	if (o->command_count > SPEC_ARGS_MAX)
		tool_usage("DECIDE has more than %d arguments", SPEC_ARGS_MAX - 1);
	if (sp->evolve_given)
		sp->fold.evolve.file = sp->evolve_file =
		    resolve_command_line_path(sp->fold.evolve.file);
	for (; (int)sp->decide.count < o->command_count; sp->decide.count++) {
		const char *word = o->command[sp->decide.count];
		bool is_path = sp->decide.count == 0 && strchr(word, '/') != NULL;

		sp->decide.v[sp->decide.count] = is_path ? resolve_command_line_path(word)
		                                         : copy_string_or_die(word, strlen(word));
	}
}

static void read_spec(const struct spec *sp, struct input *in, struct span *ret)
{
	char *files[] = {(char *)(uintptr_t)sp->file, NULL};
	struct err e;
	char *dir;

	input_open(in, files);
	if (input_read_all(in, SPEC_MAX, ret, &e) != INPUT_LINE)
		tool_fail(&e);
	*ret = text_file_skip_bom(*ret);
	if (strchr(sp->file, '/') == NULL)
		return;
	dir = directory_of_path(sp->file);
	if (chdir(dir) < 0) {
		err_sys(&e, "change to directory '%s'", dir);
		tool_fail(&e);
	}
	free(dir);
}

static void start_spec_run(struct spec *sp)
{
	struct jq_spec judge = {.program = compare_program};
	struct err e;

	sp->parser = (struct event_parser){.form = EVENT_OBJECT, .stream = {"test", 4}};
	sp->writer.source = (struct span){"/evlog/test", 11};
	if (jq_start(&sp->comparer, &judge, &e) < 0)
		tool_die(evolve_exit_status(&e), &e);
}

static void free_spec_run(struct spec *sp)
{
	jq_done(&sp->comparer);
	evolve_close(sp->evolve);
	event_parser_done(&sp->parser);
	decide_result_done(&sp->decided);
	fold_spec_done(&sp->fold);
	free_spec_args(&sp->decide);
	free_spec_args(&sp->args);
	free(sp->evolve_file);
	buf_done(&sp->init);
	buf_done(&sp->report);
	buf_done(&sp->input);
	buf_done(&sp->command);
	buf_done(&sp->state);
	buf_done(&sp->got);
}

int test_run(struct opts *o)
{
	struct spec *sp = tool_alloc(1, sizeof(*sp));
	struct input in;
	struct span text;
	int status;

	fold_spec_init(&sp->fold);
	parse_test_command_line(sp, o);
	read_spec(sp, &in, &text);
	start_spec_run(sp);
	while (text.len > 0) {
		struct json_lines record = {0};
		const char *lf = json_lines_end(&record, text);
		size_t len = lf != NULL ? (size_t)(lf - text.p) : text.len;

		process_spec_line(sp, (struct span){text.p, len});
		sp->line += record.more;
		span_take(&text, len + (lf != NULL));
	}
	if (sp->number == 0)
		tool_dief(TOOL_DATA, "'%s' contains no examples", sp->file);
	if (!sp->json)
		tool_printf("1..%u\n", sp->number);
	status = sp->failed > 0 ? TOOL_NO : TOOL_OK;
	free_spec_run(sp);
	input_close(&in);
	free(sp);
	return status;
}
