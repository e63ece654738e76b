/*
 * service: a child process runs a minimal daemon that only defines routes, and the test is its
 * client.
 */
#include "tool/main/service.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/hash.h"
#include "net/client/httpc.h"
#include "os/clock.h"
#include "os/file.h"
#include "tmp_dir.h"

#define WAIT_NS (60 * CLOCK_NS_PER_SEC)

/* A real daemon gets this from cmd/NAME/page.html. */
const struct span page_html = {"<html>", 6};

/* ---- The daemon. */

static void greet(const struct api_request *r)
{
	struct buf name = {0};

	if (dispatch_get_param(r, NULL, &name) >= 0)
		api_send_json(r->call, &name);
	buf_done(&name);
}

static struct pending_call pending;

static void on_cancel(struct pending_call *p)
{
	p->call = NULL; /* /pending reports this */
}

static void wait_for_ever(const struct api_request *r)
{
	pending = (struct pending_call){.call = r->call, .cancel = on_cancel};
	http_call_set_user(r->call, &pending);
}

static void count_pending(const struct api_request *r)
{
	api_reply_text(r->call, 200, pending.call != NULL ? "1" : "0");
}

static const struct route routes[] = {
    {"greet/", "GET", ROUTE_READ, greet},
    {"greet/", "PUT", ROUTE_WRITE, greet},
    {"wait", "GET", ROUTE_OPEN, wait_for_ever},
    {"pending", "GET", ROUTE_OPEN, count_pending},
    DISPATCH_ROUTES,
    {NULL, NULL, ROUTE_CLOSED, NULL},
};
static const struct route_group groups[] = {{"", routes, 0}, {NULL, NULL, 0}};
static const struct api_spec api = {
    .name = "greetd", .routes = groups, .page = &page_html, .greeting = "greetd: greets"};

static const struct service_spec service = {.listen = "unix:socket", .api = &api};
static const struct opt options[] = {SERVICE_OPTIONS("unix:socket"), {0}};

static int run_greetd(struct opts *o)
{
	static struct service s;

	service_parse_options(&s, &service, o, NULL);
	return service_run(&s, NULL, NULL);
}

static const struct tool_spec spec = {
    .name = "greetd", .summary = "greets", .synopsis = "", .options = options, .run = run_greetd};

/* ---- The test. */

static char *dir;
static pid_t greetd;

static pid_t start_daemon(const char *option)
{
	char words[][16] = {"greetd", "--port-file", "port", "--token-file", "tokens", ""};
	char *argv[] = {words[0], words[1], words[2], words[3], words[4], words[5], NULL};
	pid_t child = fork();

	if (child != 0)
		return child;
	snprintf(words[5], sizeof(words[5]), "%s", option);
	if (option[0] == '\0')
		argv[5] = NULL;
	exit(tool_main(&spec, option[0] == '\0' ? 5 : 6, argv));
}

static int wait_for_exit(pid_t child)
{
	int status;

	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

/* Returns the status of the reply, and appends its text to `body` as a C string. */
static unsigned send_request(const char *method, const char *target, const char *token,
                             struct buf *body)
{
	char bearer[80];
	struct http_field field = {span_str("Authorization"), {bearer, 0}};
	struct httpc_request r = {.method = method,
	                          .target = span_str(target),
	                          .fields = &field,
	                          .count = 1,
	                          .deadline_ns = clock_mono_ns() + WAIT_NS};
	enum httpc_outcome outcome;
	const struct http_in *in;
	struct url url = {0};
	unsigned status;
	struct httpc *c;
	struct err e;

	field.value.len = (size_t)snprintf(bearer, sizeof(bearer), "Bearer %s", token);
	assert_int_equal(url_parse(&url, "unix:socket", &e), 0);
	c = httpc_new(&(struct httpc_config){.url = &url}, &e);
	assert_non_null(c);
	assert_int_equal(httpc_call(c, &r, &in, &outcome, &e), 0);
	status = http_in_status(in);
	buf_add(body, http_in_body(in).p, http_in_body(in).len);
	buf_add_char(body, '\0');
	assert_int_equal(buf_ok(body, &e), 0);
	httpc_free(c);
	url_done(&url);
	return status;
}

static unsigned status_of(const char *method, const char *target, const char *token)
{
	struct buf body = {0};
	unsigned status = send_request(method, target, token, &body);

	buf_done(&body);
	return status;
}

static bool reply_contains(const char *target, const char *part)
{
	struct buf body = {0};
	bool has =
	    send_request("GET", target, "read", &body) == 200 && strstr(body.data, part) != NULL;

	buf_done(&body);
	return has;
}

static void wait_for_reply(const char *target, const char *part)
{
	int64_t end = clock_mono_ns() + WAIT_NS;

	while (!reply_contains(target, part)) {
		assert_true(clock_mono_ns() < end);
		usleep(1000);
	}
}

static void put_token(struct buf *to, const char *right)
{
	unsigned char hash[HASH_BLAKE2B_LEN];

	hash_blake2b_256(right, strlen(right), hash);
	buf_printf(to, "%s ", right);
	for (size_t i = 0; i < sizeof(hash); i++)
		buf_printf(to, "%02x", hash[i]);
	buf_add_str(to, " test\n");
}

static int start_group(void **state)
{
	int64_t end = clock_mono_ns() + WAIT_NS;
	struct buf tokens = {0};
	struct err e;
	int fd;

	(void)state;
	dir = tmp_dir_new();
	if (chdir(dir) < 0)
		return -1;
	put_token(&tokens, "read");
	put_token(&tokens, "write");
	fd = file_open_dir(&io_os, AT_FDCWD, ".", &e);
	if (fd < 0 || file_create(&io_os, fd, "tokens", tokens.data, tokens.len, 0600, &e) < 0)
		return -1;
	file_close(&io_os, fd);
	buf_done(&tokens);
	greetd = start_daemon("");
	while (access("port", F_OK) < 0 && clock_mono_ns() < end)
		usleep(1000);
	return access("port", F_OK);
}

static int end_group(void **state)
{
	(void)state;
	if (greetd > 0)
		kill(greetd, SIGKILL);
	if (chdir("/") < 0)
		return -1;
	tmp_dir_free(dir);
	return 0;
}

static void routes_require_their_access_rights(void **state)
{
	(void)state;
	assert_true(reply_contains("/greet/Ann%20B", "Ann B\n"));
	assert_int_equal(status_of("GET", "/greet/Ann", "other"), 403);
	assert_int_equal(status_of("PUT", "/greet/Ann", "read"), 403);
	assert_int_equal(status_of("PUT", "/greet/Ann", "write"), 200);
	assert_int_equal(status_of("DELETE", "/greet/Ann", "write"), 405);
	assert_int_equal(status_of("GET", "/greet/%zz", "read"), 400);
	assert_int_equal(status_of("GET", "/other", "other"), 404);
}

static void every_daemon_has_metrics_health_and_a_page(void **state)
{
	(void)state;
	assert_true(reply_contains("/metrics", "\ngreetd_requests_total "));
	assert_true(reply_contains("/metrics", "\nprocess_start_time_seconds "));
	assert_int_equal(status_of("GET", "/metrics", "other"), 403);
	assert_int_equal(status_of("GET", "/healthz", "other"), 200);
	assert_true(reply_contains("/readyz?verbose", "[+] process: ok"));
	assert_true(reply_contains("/", "greetd: greets"));
}

static void a_client_that_hangs_up_cancels_its_call(void **state)
{
	pid_t client = fork();
	struct buf body = {0};

	(void)state;
	assert_true(client >= 0);
	if (client == 0)
		_exit((int)send_request("GET", "/wait", "read", &body));
	wait_for_reply("/pending", "1");
	kill(client, SIGKILL);
	waitpid(client, NULL, 0);
	wait_for_reply("/pending", "0");
}

static void the_check_option_validates_the_other_options_and_exits(void **state)
{
	(void)state;
	assert_int_equal(wait_for_exit(start_daemon("--check")), 0);
	assert_int_equal(wait_for_exit(start_daemon("--data")), TOOL_USAGE);
}

static void sigterm_stops_the_daemon_and_removes_its_socket(void **state)
{
	pid_t child = greetd;

	(void)state;
	kill(greetd, SIGTERM);
	greetd = 0;
	assert_int_equal(wait_for_exit(child), 0);
	assert_int_equal(access("socket", F_OK), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(routes_require_their_access_rights),
	    cmocka_unit_test(every_daemon_has_metrics_health_and_a_page),
	    cmocka_unit_test(a_client_that_hangs_up_cancels_its_call),
	    cmocka_unit_test(the_check_option_validates_the_other_options_and_exits),
	    cmocka_unit_test(sigterm_stops_the_daemon_and_removes_its_socket),
	};

	return cmocka_run_group_tests(tests, start_group, end_group);
}
