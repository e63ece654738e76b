/*
 * Tests which steps of a cluster key rotation a daemon accepts.  The client blocks, so a child
 * process sends each request, and reports the reply in its exit status.
 */
#include "daemon/keychange.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/client/httpc.h"
#include "os/access/keyfile.h"
#include "os/clock.h"
#include "os/file.h"
#include "tmp_dir.h"

#define WAIT_NS (60 * CLOCK_NS_PER_SEC)

static const unsigned char old[CRYPT_KEY_LEN] = "the old key";
static const unsigned char new[CRYPT_KEY_LEN] = "the new key";
static const unsigned char third[CRYPT_KEY_LEN] = "a key of somebody else";

static struct serve s;
static const char *step; /* the step that the next request performs */
static char *dir;

static void on_request(void *ctx, struct http_call *c)
{
	(void)ctx;
	keychange_serve(&s, c, span_str(step));
}

static void on_gone(void *ctx, struct http_call *c)
{
	(void)ctx;
	(void)c;
}

static int begin(void **state)
{
	const struct http_server_config cfg = {.loop = &s.loop,
	                                       .key = s.access.key,
	                                       .other_key = s.access.other_key,
	                                       .request = on_request,
	                                       .gone = on_gone};
	struct buf line = {0};
	uint16_t port;
	struct err e;
	int fd;

	(void)state;
	dir = tmp_dir_new();
	keyfile_put(&line, old);
	if (chdir(dir) < 0)
		return -1;
	fd = file_open_dir(&io_os, AT_FDCWD, ".", &e);
	if (fd < 0 || file_create(&io_os, fd, "key", line.data, line.len, 0600, &e) < 0)
		return -1;
	file_close(&io_os, fd);
	buf_done(&line);
	s = (struct serve){.cfg = {.key_file = "key"}, .log = {.fd = -1}};
	if (access_open(&s.access, "key", &e) < 0 || uv_loop_init(&s.loop) != 0)
		return -1;
	s.server = http_server_new(&cfg, &e);
	return s.server != NULL ? http_server_listen(s.server, "unix:socket", &port, &e) : -1;
}

static int end(void **state)
{
	(void)state;
	http_server_close(s.server, NULL);
	uv_run(&s.loop, UV_RUN_DEFAULT);
	access_close(&s.access);
	if (uv_loop_close(&s.loop) != 0 || chdir("/") < 0)
		return -1;
	tmp_dir_free(dir);
	return 0;
}

/* Runs in the child.  Returns 2 for status 200, 4 for 4xx, 5 for 5xx, and 1 without a reply. */
static int ask(const unsigned char *by, struct span body)
{
	struct httpc_request r = {.method = body.len > 0 ? "PUT" : "GET",
	                          .target = span_str("/"),
	                          .body = body,
	                          .deadline_ns = clock_mono_ns() + WAIT_NS};
	enum httpc_outcome outcome;
	const struct http_in *in;
	struct url url = {0};
	struct err e;
	struct httpc *c;

	if (url_parse(&url, "unix:socket", &e) < 0)
		return 1;
	c = httpc_new(&(struct httpc_config){.url = &url, .key = by}, &e);
	return httpc_call(c, &r, &in, &outcome, &e) < 0 ? 1 : (int)http_in_status(in) / 100;
}

/*
 * Requests the step `what` for `key`, as a client with the key `by`. If `key` is NULL, the request
 * only reads. Returns 2 for status 200, 4 for 4xx, 5 for 5xx, and 1 without a reply.
 */
static int does(const char *what, const unsigned char *by, const unsigned char *key)
{
	struct buf line = {0};
	int status;
	pid_t child;

	step = what;
	if (key != NULL)
		keyfile_put(&line, key);
	child = fork();
	assert_true(child >= 0);
	if (child == 0)
		_exit(ask(by, (struct span){line.data, line.len}));
	buf_done(&line);
	while (waitpid(child, &status, WNOHANG) == 0)
		uv_run(&s.loop, UV_RUN_NOWAIT);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

static void file_has(const unsigned char *first, const unsigned char *second)
{
	unsigned char key[CRYPT_KEY_LEN];
	unsigned char other[CRYPT_KEY_LEN];
	struct err e;

	assert_int_equal(keyfile_read("key", key, other, &e), 0);
	assert_memory_equal(key, first, sizeof(key));
	assert_memory_equal(other, second, sizeof(other));
	assert_memory_equal(access_cluster_key(&s.access), first, sizeof(key));
	assert_memory_equal(access_other_key(&s.access), second, sizeof(other));
}

static void key_rotation_steps_are_accepted_only_in_order(void **state)
{
	(void)state;
	assert_int_equal(does("", old, NULL), 2);
	assert_int_equal(does("", NULL, NULL), 4);
	assert_int_equal(does("", new, NULL), 1);
	assert_int_equal(does("first", old, new), 4);
	assert_int_equal(does("only", old, new), 4);
	assert_int_equal(does("all", old, new), 4);
	file_has(old, old);

	assert_int_equal(does("add", old, new), 2);
	assert_int_equal(does("add", new, new), 2);
	file_has(old, new);
	/* Two concurrent rotations would lock each other out. */
	assert_int_equal(does("add", old, third), 4);
	assert_int_equal(does("only", new, new), 4);
	/* A client that has stolen the old key cannot remove the new key. */
	assert_int_equal(does("only", old, old), 4);
	file_has(old, new);

	assert_int_equal(does("first", old, new), 2);
	assert_int_equal(does("first", old, new), 2);
	file_has(new, old);
	assert_int_equal(does("first", old, old), 4);
	/* A client cannot remove the key that it is using. */
	assert_int_equal(does("only", old, new), 4);
	file_has(new, old);

	assert_int_equal(does("only", new, new), 2);
	assert_int_equal(does("only", new, new), 2);
	file_has(new, new);
	assert_int_equal(does("", old, NULL), 1);
}

static void manually_edited_key_file_is_not_overwritten(void **state)
{
	struct err e;

	(void)state;
	assert_int_equal(keyfile_replace("key", old, third, &e), 0);
	assert_int_equal(does("add", old, new), 4);
	assert_int_equal(keychange_reload(&s, &e), 0);
	file_has(old, third);
	/* Another daemon that shares the file has already done this step. */
	assert_int_equal(keyfile_replace("key", third, old, &e), 0);
	assert_int_equal(does("first", old, third), 2);
	file_has(third, old);
}

static void undoing_a_key_change_requires_editing_the_key_file(void **state)
{
	struct err e;

	(void)state;
	assert_int_equal(does("add", old, new), 2);
	assert_int_equal(does("first", old, new), 2);
	assert_int_equal(does("first", new, old), 4);
	assert_int_equal(keyfile_replace("key", old, new, &e), 0);
	assert_int_equal(keychange_reload(&s, &e), 0);
	assert_int_equal(does("only", old, old), 2);
	file_has(old, old);
	assert_int_equal(does("add", old, third), 2);
	assert_int_equal(does("first", old, third), 2);
	file_has(third, old);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(key_rotation_steps_are_accepted_only_in_order, begin,
	                                    end),
	    cmocka_unit_test_setup_teardown(manually_edited_key_file_is_not_overwritten, begin,
	                                    end),
	    cmocka_unit_test_setup_teardown(undoing_a_key_change_requires_editing_the_key_file,
	                                    begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
