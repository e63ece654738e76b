/*
 * join: sets up a host to report the jobs of all its users to a server, once a minute from cron.
 *
 *	/etc/shoal/vigil.key        the key that all hosts share, or an access token
 *	/etc/cron.d/vigil           the line that runs vigil check
 *	STORE/runs                  open to all users, for their runs
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text_file.h"
#include "base/url/url.h"
#include "client/send.h"
#include "host_files.h"
#include "os/access/keyfile.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "tool/out.h"
#include "vigil.h"

#define SECRET_MAX 4096
#define KEY_NAME   "vigil.key"

enum { JOIN_ROOT = OPT_LONG + 60 };

const struct opt join_options[] = {
    {JOIN_ROOT, "root", "DIR", "dir",
     "set up the system image in DIR, without contacting the server"},
    {0},
};

struct join_state {
	const char *root; /* Root directory of the system, or "" for this system. */
	const char *url;
	struct buf secret;
	struct buf cron; /* The complete contents of the cron file. */
};

/* ---- Checking the input */

/*
 * Exits unless the text is an HTTP(S) URL that is safe in a crontab.  cron has no way to quote its
 * special characters or to continue a line.
 */
static void check_join_url(const char *text)
{
	struct url url = {0};
	struct err e;

	if (url_parse(&url, text, &e) < 0)
		tool_usage("%s", e.msg);
	if (url.scheme != URL_HTTP && url.scheme != URL_HTTPS)
		tool_usage("the URL of the server must begin with http:// or https://");
	url_done(&url);
	for (const char *p = text; *p != '\0'; p++)
		if ((unsigned char)*p <= ' ' || strchr("%'\"\\$`;&|<>()*?#~", *p) != NULL)
			tool_usage("the URL must not contain '%c', because it goes into a crontab",
			           *p);
}

/*
 * Reads the secret from stdin.  It is a key of 64 hex digits or, for an https:// URL, an access
 * token on a single line.
 */
static void read_secret_from_stdin(struct join_state *j)
{
	unsigned char key[CRYPT_KEY_LEN];
	bool is_token = strncasecmp(j->url, "https:", 6) == 0;
	struct span line = {0};
	struct span other;
	struct span rest;
	size_t number = 0;
	bool is_one;
	struct err e;

	if (tool_is_terminal(STDIN_FILENO))
		tool_usage("the hosts' key must be given on stdin: vigil join %s <hosts.key",
		           j->url);
	if (file_read_fd(STDIN_FILENO, "stdin", SECRET_MAX, &j->secret, &e) < 0)
		tool_die(TOOL_NOINPUT, &e);
	rest = buf_span(&j->secret);
	is_one = text_file_next_line(&rest, &line, &number) &&
	         !text_file_next_line(&rest, &other, &number);
	if (is_one) {
		memmove(j->secret.data, line.p, line.len);
		j->secret.len = line.len;
		buf_add_char(&j->secret, '\n');
	}
	if (!is_one || (!is_token && !keyfile_parse(buf_span(&j->secret), key))) {
		err_set(
		    &e, EBADMSG, "%s",
		    is_token
			? "stdin has no token"
			: "stdin has no key: expected 64 hex digits, as created by 'vigil keygen'");
		text_file_explain(&e, buf_span(&j->secret));
		tool_die(TOOL_DATA, &e);
	}
	crypt_wipe(key, sizeof(key));
}

/* ---- Files. */

static int open_join_cron_dir(const struct join_state *j)
{
	struct err e;
	const int fd = j->root[0] != '\0' ? host_dir_make(j->root, HOST_CRON_DIR, &e)
	                                  : file_open_dir(&io_os, AT_FDCWD, HOST_CRON_DIR, &e);

	if (fd < 0)
		tool_dief(TOOL_CANTCREAT,
		          "%s; without cron, run this command every minute: vigil check --server "
		          "%s --key-file " HOST_KEY_DIR "/" KEY_NAME,
		          e.msg, j->url);
	return fd;
}

/*
 * Returns true if the cron file exists and was written by vigil join, or false if it is missing.
 * Exits if it exists and was written by something else.
 */
static bool has_join_cron_file(int dir)
{
	struct buf old = {0};
	struct err e;
	bool found = file_read(dir, JOIN_CRON_NAME, HOST_CRON_MAX, &old, &e) == 0;

	if (!found && e.code != ENOENT)
		tool_die(TOOL_CANTCREAT, &e);
	if (found && !span_has_prefix(buf_span(&old), span_str(JOIN_MARK)))
		tool_dief(TOOL_CANTCREAT,
		          "%s/%s was not written by 'vigil join' and will not be replaced: move it "
		          "away first",
		          HOST_CRON_DIR, JOIN_CRON_NAME);
	buf_done(&old);
	return found;
}

/*
 * Exits if a different key file exists.  On a host that has not been joined, such a key was not
 * written by vigil join and must not be replaced.
 */
static void refuse_foreign_key_file(const struct join_state *j, int dir)
{
	struct buf old = {0};
	struct err e;

	if (file_read(dir, KEY_NAME, SECRET_MAX, &old, &e) < 0) {
		if (e.code != ENOENT)
			tool_die(TOOL_CANTCREAT, &e);
		return;
	}
	if (!span_is(buf_span(&old), buf_span(&j->secret)))
		tool_dief(TOOL_CANTCREAT,
		          HOST_KEY_DIR "/" KEY_NAME " contains a different key and was not written "
		                       "by 'vigil join': move it away first");
	secret_done(&old);
}

static void write_join_file(int dir, const char *path, const char *name, const struct buf *text,
                            mode_t mode)
{
	struct err e;

	if (file_replace(&io_os, dir, name, text->data, text->len, mode, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
	tool_warn("wrote %s/%s", path, name);
}

static void build_join_crontab(struct join_state *j)
{
	const char *ca = getenv("SHOAL_CA_FILE");
	char path[PATH_MAX];
	struct buf tool = {0};
	struct err e;

	if (host_vigil_path(j->root, &tool, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	buf_add_str(&j->cron, JOIN_MARK ", which replaces this file each time.\n# It reports the "
	                                "jobs of all users: see vigil-serve(8).\n");
	/* The check needs the same certificates, and cron does not pass on our environment. */
	if (j->root[0] == '\0' && strncasecmp(j->url, "https:", 6) == 0 && ca != NULL &&
	    realpath(ca, path) != NULL && strchr(path, '\n') == NULL)
		buf_printf(&j->cron, "SHOAL_CA_FILE=%s\n", path);
	/*
	 * Test that the program exists.  The line stays when shoal is uninstalled, and cron would
	 * otherwise mail an error every minute.
	 */
	buf_printf(&j->cron,
	           "* * * * *  root  test ! -x %s || %s check --server %s --key-file " HOST_KEY_DIR
	           "/" KEY_NAME "\n",
	           tool.data, tool.data, j->url);
	buf_done(&tool);
	out_check_memory(&j->cron);
}

static void write_join_files(struct join_state *j)
{
	struct err e;
	const int cron = open_join_cron_dir(j), keys = host_dir_make(j->root, HOST_KEY_DIR, &e);

	if (keys < 0)
		tool_die(TOOL_CANTCREAT, &e);
	if (!has_join_cron_file(cron))
		refuse_foreign_key_file(j, keys);
	if (host_store_share(j->root, &e) < 0)
		tool_die(e.code == EPERM ? TOOL_CONFIG : TOOL_CANTCREAT, &e);
	write_join_file(keys, HOST_KEY_DIR, KEY_NAME, &j->secret, 0600);
	write_join_file(cron, HOST_CRON_DIR, JOIN_CRON_NAME, &j->cron, 0644);
	file_close(&io_os, keys);
	file_close(&io_os, cron);
}

/* ---- The server. */

/*
 * Checks that the server accepts reports from this host, and exits if it does not.  This happens
 * before any file is written.
 */
static void check_server_accepts_host(const struct join_state *j)
{
	const struct server_link to = {.url = j->url, .secret = {j->secret.data, j->secret.len}};
	struct err e;

	if (send_test_report(&to, own_host_name(), &e) < 0)
		tool_dief(TOOL_UNAVAILABLE, "%s: %s; nothing was written", j->url, e.msg);
}

int run_verb_join(struct opts *o)
{
	struct join_state j = {.root = ""};

	for (int c; (c = opts_next(o)) != -1;)
		if (c == JOIN_ROOT)
			j.root = o->arg;
		else
			opts_bad(o, "set VIGIL_STORE in " HOST_KEY_DIR "/env instead");
	opts_need(o, 1, 1, "URL");
	j.url = o->operands[0];
	check_join_url(j.url);
	if (j.root[0] == '\0' && geteuid() != 0)
		tool_dief(TOOL_NOPERM,
		          "only root can run join, which affects the jobs of all users");
	read_secret_from_stdin(&j);
	build_join_crontab(&j);
	if (j.root[0] == '\0')
		check_server_accepts_host(&j);
	write_join_files(&j);
	secret_done(&j.secret);
	buf_done(&j.cron);
	return TOOL_OK;
}
