/*
 * token: implements `raftctl token`, which adds, lists and removes the access tokens of a cluster,
 * or those in a daemon's token file.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text_file.h"
#include "cluster.h"
#include "daemon/tokens.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "raftctl.h"
#include "raftd/client/token.h"
#include "tool/report/json_row.h"
#include "tool/store/key.h"

const struct opt token_options[] = {
    {OPT_WRITE, "write", "PREFIX", NULL, "allow reading and writing below PREFIX, such as shop/"},
    {OPT_READ, "read", "PREFIX", NULL, "allow reading below PREFIX"},
    {OPT_ADMIN, "admin", NULL, NULL, "allow everything, including snapshots, members and tokens"},
    {OPT_FILE, "file", "FILE", "file", "use the file of --token-file instead of the cluster"},
    {0},
};

/* ---- The token file */

struct token_file {
	const char *path;
	char *copy;
	const char *name;
	int dir;
	bool exists;
	struct buf text;
	struct tokens tokens;
};

/*
 * Reads and checks the token file.  Exits on error; a missing file is accepted if `may_be_missing`
 * is true.
 */
static void token_file_load(struct token_file *f, bool may_be_missing)
{
	const char *slash = strrchr(f->path, '/');
	struct err e;

	f->copy = strdup(f->path);
	if (f->copy == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	f->name = slash != NULL ? slash + 1 : f->path;
	f->dir = file_open_dir(&io_os, AT_FDCWD, dirname(f->copy), &e);
	if (f->dir < 0)
		tool_die(TOOL_NOINPUT, &e);
	if (file_read(f->dir, f->name, TOKENS_FILE_MAX, &f->text, &e) < 0) {
		if (e.code != ENOENT || !may_be_missing)
			tool_die(TOOL_NOINPUT, &e);
		return;
	}
	f->exists = true;
	/* Do not edit a file that raftd would refuse to load. */
	if (tokens_parse(&f->tokens, buf_span(&f->text), &e) < 0)
		tool_dief(TOOL_DATA, "'%s': %s", f->path, e.msg);
}

static void token_file_save(const struct token_file *f, const struct buf *text)
{
	struct err e;
	int r;

	out_check_memory(text);
	/*
	 * Keep the owner and mode of an existing file, because raftd may run as another user and
	 * must still be able to read it.
	 */
	r = f->exists ? file_rewrite(f->path, buf_span(text), &e)
	              : file_create(&io_os, f->dir, f->name, text->data, text->len, 0600, &e);
	if (r < 0)
		tool_die(TOOL_CANTCREAT, &e);
}

static void token_file_free(struct token_file *f)
{
	file_close(&io_os, f->dir);
	buf_done(&f->text);
	tokens_done(&f->tokens);
	free(f->copy);
}

/* Copies the lines of the file except those of the name.  Returns true if it had such a line. */
static bool copy_other_lines(const struct token_file *f, struct span name, struct buf *to)
{
	struct span text = buf_span(&f->text);
	bool exists = false;

	for (struct span whole; span_next_line(&text, &whole);) {
		struct span rest = whole, line = span_str("");
		struct tokens_line parsed;
		struct err ignored;

		(void)text_file_next_line(&rest, &line, &(size_t){0});
		if (tokens_parse_line(line, &parsed, &ignored) > 0 &&
		    span_is(parsed.grant.name, name)) {
			exists = true;
			continue;
		}
		buf_add(to, whole.p, whole.len);
		buf_add_char(to, '\n');
	}
	return exists;
}

static void add_to_token_file(struct token_file *f, const struct tokens_line *line)
{
	struct buf text = {0};

	token_file_load(f, true);
	if (copy_other_lines(f, line->grant.name, &text))
		tool_dief(TOOL_NO, "'%s' has a token '%s' already", f->path, line->grant.name.p);
	tokens_put_line(&text, line);
	buf_add_char(&text, '\n');
	token_file_save(f, &text);
	buf_done(&text);
}

static bool remove_from_token_file(struct token_file *f, const char *name)
{
	struct buf kept = {0};
	bool exists;

	token_file_load(f, false);
	exists = copy_other_lines(f, span_str(name), &kept);
	if (exists)
		token_file_save(f, &kept);
	buf_done(&kept);
	return exists;
}

/* ---- The cluster's tokens */

static struct span request_tokens(struct daemon_client *st, const char *method, const char *name,
                                  struct span body)
{
	struct remote_request q = {
	    .body = body, .writes = *name != '\0', .idempotent = strcmp(method, "DELETE") != 0};
	const struct http_in *reply;
	struct span text;

	raftd_open(st);
	remote_request_begin(&q, method, "/v1/tokens/", span_str(name));
	reply = client_request_or_die(st, &q);
	remote_request_done(&q);
	text = remote_reply_text(reply);
	if (http_in_status(reply) == 409)
		tool_dief(
		    TOOL_NO,
		    "cannot add '%s': %.*s; if a redirection has emptied its file, restore the "
		    "file from a copy, or run 'raftctl token rm %s' and add the token again",
		    name, (int)text.len, text.p, name);
	if (http_in_status(reply) != 200)
		tool_dief(TOOL_CONFIG, "'%s' stores no tokens: upgrade raftd, or use --file FILE",
		          httpc_host(st->remote.http));
	/* A host that lags would refuse a new token, or serve stale reads to a removed token. */
	if (q.writes)
		cluster_await_hosts(st);
	return q.writes ? text : http_in_body(reply);
}

/* ---- The token verb */

struct token_call {
	struct token_file file; /* Its path is NULL for the cluster's tokens. */
	struct daemon_client client;
	enum grant_right right;
	struct buf prefixes;
};

/* The tools refuse a token file that others can read, which `>FILE` usually creates. */
static void make_output_private(void)
{
	struct stat st;

	if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0 &&
	    (st.st_mode & S_IRWXO) != 0)
		(void)fchmod(STDOUT_FILENO, S_IRUSR | S_IWUSR);
}

static int add_access_token(struct token_call *t, const char *name)
{
	struct tokens_line line = {.grant = {.right = t->right,
	                                     .name = span_str(name),
	                                     .prefixes = buf_span(&t->prefixes)}};
	struct buf token = {0}, text = {0};
	struct err e;

	if (t->file.path != NULL && (*name == '\0' || strpbrk(name, " \t\r\n") != NULL))
		tool_usage("NAME must be one word");
	if (t->file.path == NULL && !raftd_token_name_is_valid(line.grant.name))
		tool_usage("NAME must have 1 to %d letters, digits, dots, underscores or hyphens",
		           RAFTD_TOKEN_NAME_MAX);
	if (grant_check(&line.grant, &e) < 0)
		tool_usage("%s", e.msg);
	if (t->file.path == NULL)
		buf_printf(&token, RAFTD_TOKEN_PREFIX "%s-", name);
	key_append_random(&token);
	hash_blake2b_256(token.data, token.len, line.hash);
	tokens_put_line(&text, &line);
	out_check_memory(&text);
	if (t->file.path != NULL)
		add_to_token_file(&t->file, &line);
	else
		(void)request_tokens(&t->client, "PUT", name, buf_span(&text));
	make_output_private();
	buf_add_char(&token, '\n');
	if (write(STDOUT_FILENO, token.data, token.len) != (ssize_t)token.len)
		tool_dief(TOOL_IOERR,
		          "cannot print the token: %s; remove it with 'raftctl token rm %s'",
		          strerror(errno), name);
	secret_done(&token);
	buf_done(&text);
	return TOOL_OK;
}

static void print_grant(const struct grant *g, bool json)
{
	struct buf row = {0};

	if (json) {
		json_row_text(&row, "name", g->name);
		json_row_text(&row, "access", span_str(grant_right_name(g->right)));
		if (g->prefixes.len > 0)
			json_row_text(&row, "prefixes", g->prefixes);
		json_row_print(&row);
		return;
	}
	tool_write(g->name.p, g->name.len);
	tool_printf("\t%s%s", grant_right_name(g->right), g->prefixes.len > 0 ? "\t" : "");
	tool_write(g->prefixes.p, g->prefixes.len);
	tool_write("\n", 1);
}

static int compare_token_names(const void *a, const void *b)
{
	return span_compare(((const struct tokens_line *)a)->grant.name,
	                    ((const struct tokens_line *)b)->grant.name);
}

static int list_access_tokens(struct token_call *t, bool json)
{
	struct tokens *tokens = &t->file.tokens;
	struct err e;

	if (t->file.path != NULL)
		token_file_load(&t->file, false);
	else if (tokens_parse(tokens, request_tokens(&t->client, "GET", "", span_str("")), &e) < 0)
		tool_die(TOOL_DATA, &e);
	else if (tokens->count > 0)
		qsort(tokens->lines, tokens->count, sizeof(*tokens->lines), compare_token_names);
	if (tokens->of_key.right != GRANT_NOTHING)
		print_grant(&tokens->of_key, json);
	for (size_t i = 0; i < tokens->count; i++)
		print_grant(&tokens->lines[i].grant, json);
	return TOOL_OK;
}

static int remove_access_token(struct token_call *t, const char *name)
{
	if (t->file.path != NULL
	        ? remove_from_token_file(&t->file, name)
	        : raftd_token_name_is_valid(span_str(name)) &&
	              span_is(request_tokens(&t->client, "DELETE", name, span_str("")),
	                      span_str("true")))
		return TOOL_OK;
	tool_warn("no token '%s'%s", name,
	          t->file.path != NULL ? "" : "; for a token in a --token-file, add --file FILE");
	return TOOL_NO;
}

static void add_right_option(struct token_call *t, const struct opts *o, int id)
{
	const enum grant_right right = id == OPT_ADMIN   ? GRANT_ADMIN
	                               : id == OPT_WRITE ? GRANT_WRITE
	                                                 : GRANT_READ;

	t->right = right > t->right ? right : t->right;
	if (id == OPT_ADMIN)
		return;
	if (strpbrk(o->arg, " \t") != NULL || strstr(o->arg, "/,") != NULL)
		opts_bad(o, "takes one prefix, without spaces; repeat the option for each prefix");
	buf_printf(&t->prefixes, "%s%s:%s", t->prefixes.len > 0 ? " " : "", grant_right_name(right),
	           o->arg);
	out_check_memory(&t->prefixes);
}

static void read_right_operand(struct token_call *t, const struct opts *o)
{
	if (o->operand_count == 2 && t->right == GRANT_NOTHING)
		tool_usage(
		    "missing rights: add --write PREFIX or --read PREFIX, or read or write for "
		    "all keys");
	if (o->operand_count == 2)
		return;
	if (t->right != GRANT_NOTHING)
		tool_usage("unexpected '%s'; repeat --write or --read for each prefix",
		           o->operands[2]);
	t->right = grant_right_by_name(span_str(o->operands[2]));
	if (t->right != GRANT_READ && t->right != GRANT_WRITE)
		tool_usage("'%s' is neither read nor write", o->operands[2]);
}

int raftctl_token(struct opts *o)
{
	struct token_call t = {.file.dir = -1};
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_FILE)
			t.file.path = o->arg;
		else if (id == OPT_ADMIN || id == OPT_READ || id == OPT_WRITE)
			add_right_option(&t, o, id);
		else
			client_option(&t.client, o, id);
	opts_need(o, 1, 3, "add, ls or rm");
	if (t.file.path != NULL && (t.client.given != NULL || t.client.has_timeout))
		tool_usage("--file cannot be combined with --store or --timeout");
	if (strcmp(o->operands[0], "add") == 0) {
		opts_need(o, 2, 3, "NAME");
		read_right_operand(&t, o);
		status = add_access_token(&t, o->operands[1]);
	} else if (t.right != GRANT_NOTHING) {
		tool_usage("--read, --write and --admin apply only to add");
	} else if (strcmp(o->operands[0], "ls") == 0) {
		opts_need(o, 1, 1, NULL);
		status = list_access_tokens(&t, o->json);
	} else {
		opts_need(o, 2, 2, "NAME");
		status = remove_access_token(&t, o->operands[1]);
	}
	if (t.client.kind != NULL)
		client_close(&t.client);
	token_file_free(&t.file);
	buf_done(&t.prefixes);
	return status;
}
