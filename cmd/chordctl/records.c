/* records: the verbs that read and write single records: put, add, del, get and cat. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "chordctl.h"
#include "chordd/record.h"
#include "os/file.h"
#include "os/wait.h"
#include "tool/exit_status.h"
#include "tool/spelling.h"

#define INPUT_WAIT_MS 2000 /* An idle pipe, as under ssh, must not block a put. */

const struct opt put_options[] = {
    {OPT_TTL, "ttl", "DURATION", NULL, "expire after this time"},
    {OPT_W, "w", "N", NULL, "number of copies that must be on disk"},
    {OPT_IF_VERSION, "if-version", "VERSION", "none", "write only if the record has this version"},
    {0},
};
const struct opt add_options[] = {
    {OPT_TTL, "ttl", "DURATION", NULL, "expire after this time"},
    {OPT_W, "w", "N", NULL, "number of copies that must be on disk"},
    {0},
};
const struct opt get_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print a line of JSON, with the version"},
    {0},
};
const struct opt del_options[] = {
    {OPT_ID, "id", "ID", NULL, "delete the value with this id"},
    {OPT_IF_VERSION, "if-version", "VERSION", NULL, "delete only if it has this version"},
    {0},
};

struct record_command {
	struct daemon_client st;
	const char *ttl, *w, *version, *id;
	bool json;
	struct remote_request request;
	struct buf value;
	/* Storage for the If-Match header: a version in double quotes. */
	char if_match[CHORD_VERSION_TEXT + 3];
};

/* Frees the command's resources and returns `status`. */
static int finish_record_command(struct record_command *w, int status)
{
	remote_request_done(&w->request);
	buf_done(&w->value);
	client_close(&w->st);
	return status;
}

static void parse_record_options(struct opts *o, struct record_command *w)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_TTL:
			(void)opts_duration_ns(o);
			w->ttl = o->arg;
			break;
		case OPT_W:
			(void)opts_u64(o, 1, 8);
			w->w = o->arg;
			break;
		case OPT_IF_VERSION:
			w->version = o->arg;
			break;
		case OPT_ID:
			w->id = opts_single(o, w->id);
			break;
		case OPT_JSON:
			w->json = true;
			break;
		default:
			client_option(&w->st, o, id);
		}
}

/* ---- Writing. */

static void add_version_condition(struct record_command *w)
{
	struct chord_version v;

	if (w->version == NULL)
		return;
	if (strcmp(w->version, "none") == 0) {
		w->request.field = (struct http_field){span_str("If-None-Match"), span_str("*")};
		return;
	}
	if (chord_version_parse(span_str(w->version), &v) < 0)
		tool_usage("--if-version: '%s' is not a valid version; 'get --json' prints the "
		           "current version",
		           w->version);
	snprintf(w->if_match, sizeof(w->if_match), "\"%s\"", w->version);
	w->request.field = (struct http_field){span_str("If-Match"), span_str(w->if_match)};
}

/*
 * Sends a write with the command's options and returns the reply.  The request has an idempotency
 * key, so it is applied only once even if it is retried.
 */
static const struct http_in *send_record_write(struct record_command *w)
{
	if (w->ttl != NULL)
		remote_request_param(&w->request, "ttl", w->ttl);
	if (w->w != NULL)
		remote_request_param(&w->request, "w", w->w);
	add_version_condition(w);
	w->request.writes = w->request.has_idempotency_key = true;
	return client_request_or_die(&w->st, &w->request);
}

/*
 * Returns the exit status for a reply: TOOL_NO for 404 and 409, and TOOL_OK otherwise (200 and
 * 201).
 */
static int record_reply_exit_status(const struct http_in *in, const char *what)
{
	if (http_in_status(in) == 409)
		explain_no("'%s': the stored version does not match", what);
	else if (http_in_status(in) == 404)
		explain_no("'%s': no such record", what);
	else
		return TOOL_OK;
	return TOOL_NO;
}

/* Text that was typed ahead at a terminal is meant for the shell, and is not input. */
static bool has_waiting_input(void)
{
	struct err ignored;
	int bytes;

	return !tool_is_terminal(STDIN_FILENO) &&
	       wait_readable(STDIN_FILENO, wait_deadline_ms(INPUT_WAIT_MS), &ignored) > 0 &&
	       ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 && bytes > 0;
}

/* The value is optional, so an unknown option would otherwise be stored instead of the input. */
static void refuse_mistyped_option(const struct opts *o, const char *word)
{
	if (*word == '-' && spelling_similar_option(o->verb, o->spec->options, word) != NULL)
		spelling_refuse_option(o->verb, o->spec->options, word, word);
	if (fnmatch("--[a-z]*", word, 0) == 0 && has_waiting_input())
		tool_usage("unknown option '%.*s'; to store that word instead of the input, put "
		           "'--' before it",
		           (int)strcspn(word, "="), word);
}

int chordctl_put(struct opts *o)
{
	struct record_command w = {0};
	struct chord_put large;

	parse_record_options(o, &w);
	opts_need(o, 1, 2, "NAME");
	if (*o->operands[0] == '\0')
		tool_usage("the name is empty");
	if (o->operand_count == 2 && !opts_value_is_literal(o))
		refuse_mistyped_option(o, o->operands[1]);
	add_version_condition(&w);
	large = (struct chord_put){.name = span_str(o->operands[0]),
	                           .ttl = w.ttl,
	                           .copies = w.w,
	                           .condition = w.request.field};
	chordd_open(&w.st);
	if (o->operand_count == 1 || strcmp(o->operands[1], "-") == 0)
		begin_put_of_slow_input(&w.st, &large);
	w.request.body = opts_value_start(o, CHORD_VALUE_MAX, &w.value);
	if (w.request.body.len > CHORD_VALUE_MAX)
		return finish_record_command(&w, put_large_input(&w.st, large, w.request.body));
	client_restart_timeout(&w.st);
	remote_request_begin(&w.request, "PUT", "/v1/kv/", span_str(o->operands[0]));
	return finish_record_command(
	    &w, record_reply_exit_status(send_record_write(&w), o->operands[0]));
}

static struct span read_file_operand(const char *path, struct buf *b)
{
	struct err e;
	const int r = strcmp(path, "-") == 0
	                  ? file_read_fd(STDIN_FILENO, "stdin", CHORD_VALUE_MAX, b, &e)
	                  : file_read(AT_FDCWD, path, CHORD_VALUE_MAX, b, &e);

	if (r < 0 && e.code == EFBIG)
		tool_dief(TOOL_DATA, "%s; store a larger value under a name, with 'chordctl put'",
		          e.msg);
	if (r < 0)
		tool_fail(&e);
	return buf_span(b);
}

int chordctl_add(struct opts *o)
{
	struct record_command w = {0};
	struct chord_id_text line;
	struct chord_id want;

	parse_record_options(o, &w);
	opts_need(o, 0, 1, NULL);
	w.request.body = read_file_operand(o->operand_count == 1 ? o->operands[0] : "-", &w.value);
	chordd_open(&w.st);
	remote_request_begin(&w.request, "POST", "/v1/values", span_str(""));
	want = chord_id_of_value(w.request.body);
	line = chord_id_format(&want);
	line.text[CHORD_ID_TEXT] = '\n';
	if (!span_is(http_in_body(send_record_write(&w)),
	             (struct span){line.text, sizeof(line.text)}))
		tool_dief(STATUS_MISMATCH,
		          "'%s': the node returned an id that does not match the hash of the value",
		          httpc_host(w.st.remote.http));
	tool_write(line.text, sizeof(line.text));
	return finish_record_command(&w, TOOL_OK);
}

/* Returns false if the record does not exist or has another version. */
static bool delete_record(struct record_command *w, const char *path, const char *name)
{
	client_restart_timeout(&w->st);
	remote_request_begin(&w->request, "DELETE", path, span_str(name));
	return record_reply_exit_status(send_record_write(w), name) == TOOL_OK;
}

int chordctl_del(struct opts *o)
{
	struct record_command w = {0};
	bool has_deleted = false;

	parse_record_options(o, &w);
	opts_need(o, w.id == NULL, w.id == NULL ? -1 : 0, "NAME, or --id ID");
	if (o->operand_count > 1 && w.version != NULL)
		tool_usage("unexpected operand '%s': --if-version applies to one name",
		           o->operands[1]);
	chordd_open(&w.st);
	if (w.id != NULL)
		has_deleted = delete_record(&w, "/v1/values/", w.id);
	for (int i = 0; i < o->operand_count; i++)
		has_deleted |= delete_record(&w, "/v1/kv/", o->operands[i]);
	return finish_record_command(&w, has_deleted ? TOOL_OK : TOOL_NO);
}

/* ---- Reading. */

static void print_record_json(const char *name, const struct http_in *in,
                              const struct chord_head *head)
{
	struct span version = http_in_header(in, "ETag");
	struct span expires = http_in_header(in, "X-Chordd-Expires");
	struct span value = http_in_body(in);
	struct buf b = {0};

	buf_add_char(&b, '{');
	json_add_str(&b, "name", name);
	json_add_span(&b, "version",
	              (struct span){version.len > 2 ? version.p + 1 : "",
	                            version.len > 2 ? version.len - 2 : 0});
	if (expires.len > 0)
		json_add_span(&b, "expires", expires);
	/* A script needs the version of a large value for --if-version, but not its bytes. */
	if (!chord_version_is_none(&head->upload)) {
		json_add_u64(&b, "size", head->size);
	} else if (text_is_utf8(value.p, value.len)) {
		json_add_span(&b, "value", value);
	} else {
		json_out_key(&b, "value_base64");
		buf_add_char(&b, '"');
		base64_encode(&b, value.p, value.len);
		buf_add_char(&b, '"');
	}
	buf_add_char(&b, '}');
	out_line(&b, '\n');
	buf_done(&b);
}

int chordctl_get(struct opts *o)
{
	struct record_command w = {0};
	struct chord_client client;
	struct chord_head head;
	struct err e;
	const struct http_in *in;
	int status;

	parse_record_options(o, &w);
	opts_need(o, 1, 1, "NAME");
	chordd_open(&w.st);
	client = chordd_transfer_client(&w.st);
	(void)client_check(chord_client_find(&client, span_str(o->operands[0]), &in, &head, &e),
	                   &e);
	status = record_reply_exit_status(in, o->operands[0]);
	if (status == TOOL_OK && w.json)
		print_record_json(o->operands[0], in, &head);
	else if (!chord_version_is_none(&head.upload))
		print_large_value(&w.st, o->operands[0], &head);
	else if (status == TOOL_OK)
		tool_write(http_in_body(in).p, http_in_body(in).len);
	return finish_record_command(&w, status);
}

int chordctl_cat(struct opts *o)
{
	struct record_command w = {0};
	struct chord_id id;
	struct chord_id actual;
	const struct http_in *in;
	int status;

	parse_record_options(o, &w);
	opts_need(o, 1, 1, "ID");
	if (chord_id_parse(span_str(o->operands[0]), &id) < 0)
		tool_usage("'%s' is not an id of 64 hex digits", o->operands[0]);
	chordd_open(&w.st);
	remote_request_begin(&w.request, "GET", "/v1/values/", span_str(o->operands[0]));
	in = client_request_or_die(&w.st, &w.request);
	status = record_reply_exit_status(in, o->operands[0]);
	if (status == TOOL_OK) {
		actual = chord_id_of_value(http_in_body(in));
		if (!chord_id_equal(&actual, &id))
			tool_dief(
			    STATUS_MISMATCH,
			    "'%s': the node returned a value whose hash does not match the id",
			    httpc_host(w.st.remote.http));
		tool_write(http_in_body(in).p, http_in_body(in).len);
	}
	return finish_record_command(&w, status);
}
