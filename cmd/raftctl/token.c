/*
 * token: implements `raftctl token`, which adds, lists and removes the access tokens in raftd's
 * token file.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "daemon/tokens.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "raftctl.h"
#include "tool/ci.h"
#include "tool/report/json_row.h"
#include "tool/store/key.h"

const struct opt token_options[] = {
    {OPT_FILE, "file", "FILE", "file", "the file of raftd --token-file"},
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
};

/*
 * Reads and checks the token file.  Exits on error; a missing file is accepted if `may_be_missing`
 * is true.
 */
static void token_file_load(struct token_file *f, bool may_be_missing)
{
	const char *slash = strrchr(f->path, '/');
	struct tokens t = {0};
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
	if (tokens_parse(&t, buf_span(&f->text), &e) < 0)
		tool_dief(TOOL_DATA, "'%s': %s", f->path, e.msg);
	tokens_done(&t);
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
	free(f->copy);
}

struct token_line {
	/*
	 * The whole line, and its access right and name.  `right` is empty if the line is blank or
	 * a comment.
	 */
	struct span all, right, name;
};

static struct span next_token_word(struct span *line)
{
	struct span w;

	while (line->len > 0 && (*line->p == ' ' || *line->p == '\t'))
		*line = (struct span){line->p + 1, line->len - 1};
	w = (struct span){line->p, 0};
	while (w.len < line->len && line->p[w.len] != ' ' && line->p[w.len] != '\t')
		w.len++;
	*line = (struct span){line->p + w.len, line->len - w.len};
	return w;
}

/*
 * Splits off the next line of a valid token file into *ret.  Returns false at the end of the text.
 */
static bool next_token_line(struct span *text, struct token_line *ret)
{
	struct span rest;

	if (!span_next_line(text, &ret->all))
		return false;
	rest = ret->all;
	ret->right = next_token_word(&rest);
	if (ret->right.len > 0 && *ret->right.p == '#')
		ret->right.len = 0;
	(void)next_token_word(&rest);
	ret->name = next_token_word(&rest);
	return true;
}

static bool token_file_has_name(const struct token_file *f, const char *name)
{
	struct span text = {f->text.data, f->text.len};
	struct token_line line;

	while (next_token_line(&text, &line))
		if (line.right.len > 0 && span_is(line.name, span_str(name)))
			return true;
	return false;
}

/* ---- The token verb */

static int add_access_token(struct token_file *f, const char *name, const char *right)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct buf token = {0};

	if (strcmp(right, "read") != 0 && strcmp(right, "write") != 0)
		tool_usage("'%s' is neither read nor write", right);
	if (*name == '\0' || strpbrk(name, " \t\r\n") != NULL)
		tool_usage("NAME must be one word");
	token_file_load(f, true);
	if (token_file_has_name(f, name))
		tool_dief(TOOL_NO, "'%s' has a token '%s' already", f->path, name);
	key_append_random(&token);
	hash_blake2b_256(token.data, token.len, hash);
	if (f->text.len > 0 && f->text.data[f->text.len - 1] != '\n')
		buf_add_char(&f->text, '\n');
	buf_printf(&f->text, "%s ", right);
	for (size_t i = 0; i < sizeof(hash); i++)
		buf_printf(&f->text, "%02x", hash[i]);
	buf_printf(&f->text, " %s\n", name);
	token_file_save(f, &f->text);
	buf_add_char(&token, '\n');
	tool_write(token.data, token.len);
	secret_done(&token);
	return TOOL_OK;
}

static int list_access_tokens(struct token_file *f, bool json)
{
	struct token_line line;
	struct span text;

	token_file_load(f, false);
	text = buf_span(&f->text);
	while (next_token_line(&text, &line)) {
		struct buf row = {0};

		if (line.right.len == 0)
			continue;
		if (json) {
			json_row_text(&row, "name", line.name);
			json_row_text(&row, "access", line.right);
			json_row_print(&row);
			continue;
		}
		tool_write(line.name.p, line.name.len);
		tool_write("\t", 1);
		tool_write(line.right.p, line.right.len);
		tool_write("\n", 1);
	}
	return TOOL_OK;
}

static int remove_access_token(struct token_file *f, const char *name)
{
	struct buf kept = {0};
	struct token_line line;
	struct span text;
	bool exists;

	token_file_load(f, false);
	exists = token_file_has_name(f, name);
	text = buf_span(&f->text);
	while (next_token_line(&text, &line))
		if (line.right.len == 0 || !span_is(line.name, span_str(name))) {
			buf_add(&kept, line.all.p, line.all.len);
			buf_add_char(&kept, '\n');
		}
	if (exists)
		token_file_save(f, &kept);
	else
		tool_warn("no token '%s'", name);
	if (exists && ci_has_log())
		tool_warn("to revoke the token, copy '%s' to all nodes and send them SIGHUP",
		          f->path);
	buf_done(&kept);
	return exists ? TOOL_OK : TOOL_NO;
}

int raftctl_token(struct opts *o)
{
	struct token_file f = {.dir = -1};
	const char *action;
	int status;

	for (int id; (id = opts_next(o)) != -1;) {
		if (id != OPT_FILE)
			opts_bad(o, "does not apply to this command");
		f.path = o->arg;
	}
	opts_need(o, 1, 3, "add, ls or rm");
	action = o->operands[0];
	if (f.path == NULL)
		tool_usage("missing --file FILE");
	if (strcmp(action, "add") == 0) {
		opts_need(o, 3, 3, "NAME read|write");
		status = add_access_token(&f, o->operands[1], o->operands[2]);
	} else if (strcmp(action, "ls") == 0) {
		opts_need(o, 1, 1, NULL);
		status = list_access_tokens(&f, o->json);
	} else {
		opts_need(o, 2, 2, "NAME");
		status = remove_access_token(&f, o->operands[1]);
	}
	token_file_free(&f);
	return status;
}
