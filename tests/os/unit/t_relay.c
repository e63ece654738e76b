/*
 * relay: a command's output arrives complete and in order, or an error is reported.  In most tests,
 * the test itself writes the output in place of a command.
 */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/proc/command.h"
#include "os/wait.h"
#include "seeded.h"

#define LONG_MS 60000 /* reached only if there is a bug */

static int reader, writer; /* the destination */

static int open_destination(void **state)
{
	int ends[2];

	(void)state;
	assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
	reader = ends[0];
	writer = ends[1];
	return fcntl(reader, F_SETFL, O_NONBLOCK);
}

static int close_destination(void **state)
{
	(void)state;
	file_close(&io_os, reader);
	file_close(&io_os, writer);
	return 0;
}

static void close_end(int *fd)
{
	close(*fd);
	*fd = -1;
}

static struct relay start_relay(enum relay_mode mode, int to, struct relay r)
{
	struct err e;

	r.stream[RELAY_OUT] = r.stream[RELAY_ERR] = (struct relay_stream){.mode = mode, .to = to};
	assert_int_equal(relay_open(&r, &e), 0);
	return r;
}

/* Returns false if the relay has nothing to do. */
static bool serve_once(struct relay *r)
{
	struct pollfd fds[RELAY_FDS_MAX];
	const int ready = poll(fds, relay_poll_fds(r, fds), 0);

	relay_serve(r, fds);
	return ready > 0;
}

static void write_output(struct relay *r, enum relay_index index, const char *text)
{
	assert_int_equal(write(relay_command_fd(r, index), text, strlen(text)), strlen(text));
	while (serve_once(r))
		;
}

static void expect_output(int fd, const char *text)
{
	char got[200] = "";
	struct err e;

	assert_int_equal(wait_readable(fd, *text != '\0' ? wait_deadline_ms(LONG_MS) : 0, &e),
	                 *text != '\0');
	assert_true(*text == '\0' || read(fd, got, sizeof(got) - 1) > 0);
	assert_string_equal(got, text);
}

static void read_to_end(int fd, struct buf *got)
{
	struct err e;

	for (ssize_t n = 1; n > 0; got->len += n) {
		assert_int_equal(wait_readable(fd, wait_deadline_ms(LONG_MS), &e), 1);
		n = read(fd, buf_reserve(got, 65536), 65536);
		assert_true(n >= 0);
	}
}

/* The command, the relay and the reader take steps in a random order. */
static void take_random_step(struct relay *r, struct buf *sent, struct buf *got, uint64_t *rand)
{
	const size_t len = 1 + seeded_below(rand, 30000);
	const uint64_t step = seeded_below(rand, 4);
	ssize_t n;

	if (step == 0) {
		char *room = buf_reserve(sent, len);

		for (size_t i = 0; i < len; i++)
			room[i] = (char)seeded_next(rand);
		n = write(relay_command_fd(r, (enum relay_index)seeded_below(rand, 2)), room, len);
		sent->len += n > 0 ? n : 0;
	} else if (step == 1) {
		n = read(reader, buf_reserve(got, len), len);
		got->len += n > 0 ? n : 0;
	} else {
		(void)serve_once(r);
	}
}

static void every_relay_mode_delivers_all_output_in_order(void **state)
{
	static const enum relay_mode modes[] = {RELAY_PASS, RELAY_KEEP, RELAY_HOLD};
	uint64_t rand = seeded();

	for (unsigned round = 0; round < seeded_rounds(60); round++) {
		const uint64_t keep_max = round % 2 * seeded_below(&rand, 300000);
		struct relay r = start_relay(modes[round % 3], writer,
		                             (struct relay){.joins = true, .keep_max = keep_max});
		struct buf sent = {0}, got = {0};

		assert_int_equal(fcntl(relay_command_fd(&r, RELAY_OUT), F_SETFL, O_NONBLOCK), 0);
		for (uint64_t steps = seeded_below(&rand, 200); steps > 0; steps--)
			take_random_step(&r, &sent, &got, &rand);
		assert_int_equal(relay_collect(&r, NULL, WAIT_FOREVER), 0);
		if (modes[round % 3] != RELAY_PASS && r.overflow.code == 0)
			assert_int_equal(r.stream[RELAY_OUT].kept.size, sent.len);
		assert_int_equal(relay_flush(&r, NULL, wait_deadline_ms(round % 5 == 0)), 0);
		relay_close(&r);
		close_end(&writer);
		read_to_end(reader, &got);
		assert_int_equal(got.len, sent.len);
		assert_true(sent.len == 0 || memcmp(got.data, sent.data, sent.len) == 0);
		buf_done(&sent);
		buf_done(&got);
		close_destination(state);
		open_destination(state);
	}
}

static void held_output_waits_for_the_flush(void **state)
{
	struct relay r = start_relay(RELAY_HOLD, writer, (struct relay){0});

	(void)state;
	write_output(&r, RELAY_ERR, "error\n");
	write_output(&r, RELAY_OUT, "result\n");
	assert_int_equal(relay_collect(&r, NULL, WAIT_FOREVER), 0);
	expect_output(reader, "");
	assert_int_equal(relay_flush(&r, NULL, WAIT_FOREVER), 0);
	expect_output(reader, "result\nerror\n");
	relay_close(&r);
}

static void discarded_output_never_arrives(void **state)
{
	struct relay r = start_relay(RELAY_HOLD, writer, (struct relay){0});
	const int daemon = dup(relay_command_fd(&r, RELAY_OUT));
	struct buf got = {0};

	(void)state;
	write_output(&r, RELAY_OUT, "early");
	relay_discard(&r);
	relay_close(&r);
	assert_int_equal(write(daemon, "late", 4), 4);
	close_end(&writer);
	read_to_end(reader, &got);
	assert_int_equal(got.len, 0);
	close(daemon);
	buf_done(&got);
}

static void exceeding_the_buffer_limit_flushes_held_stdout_and_stderr(void **state)
{
	struct relay r = start_relay(RELAY_HOLD, writer, (struct relay){.keep_max = 8});

	(void)state;
	write_output(&r, RELAY_ERR, "1234");
	write_output(&r, RELAY_OUT, "5678");
	expect_output(reader, "");
	write_output(&r, RELAY_OUT, "9");
	assert_int_equal(r.overflow.code, EMSGSIZE);
	expect_output(reader, "567891234");
	relay_close(&r);
}

static void stalled_reader_blocks_the_command_but_not_the_relay(void **state)
{
	static const int signals[] = {SIGTERM, 0};
	static const char block[4096];
	struct relay r = start_relay(RELAY_PASS, writer, (struct relay){0});
	const int command = relay_command_fd(&r, RELAY_OUT);
	struct sig sig;
	struct err e;

	(void)state;
	assert_int_equal(fcntl(command, F_SETFL, O_NONBLOCK), 0);
	for (int i = 0; write(command, block, sizeof(block)) > 0; i++) {
		assert_true(i < 1000);
		(void)serve_once(&r);
	}
	assert_int_equal(relay_flush(&r, NULL, wait_deadline_ms(1)), 0);
	assert_true(relay_has_pending(&r));
	assert_int_equal(sig_open(&sig, signals, &e), 0);
	raise(SIGTERM);
	assert_int_equal(relay_flush(&r, &sig, wait_deadline_ms(LONG_MS)), SIGTERM);
	sig_close(&sig);
	close_end(&reader);
	relay_close(&r);
}

static void the_commands_output_pipe_closes_a_grace_period_after_the_reader_exits(void **state)
{
	(void)state;
	close_end(&reader);
	for (int grace_ms = -1; grace_ms <= 0; grace_ms++) {
		struct relay r =
		    start_relay(RELAY_KEEP, writer, (struct relay){.reader_grace_ms = grace_ms});

		write_output(&r, RELAY_OUT, "x");
		assert_int_equal(r.stream[RELAY_OUT].error, EPIPE);
		assert_int_equal(r.stream[RELAY_OUT].from < 0, grace_ms == 0);
		assert_int_equal(r.overflow.code, grace_ms == 0 ? EPIPE : 0);
		relay_close(&r);
	}
}

static void expect_write_error(enum relay_mode mode, int to, int code)
{
	struct relay r = start_relay(mode, to, (struct relay){0});

	write_output(&r, RELAY_OUT, "x");
	write_output(&r, RELAY_OUT, "the command goes on");
	assert_int_equal(relay_flush(&r, NULL, wait_deadline_ms(LONG_MS)), 0);
	assert_int_equal(r.stream[RELAY_OUT].error, code);
	relay_close(&r);
}

static void a_full_or_read_only_destination_is_an_error(void **state)
{
	const int full = open("/dev/full", O_WRONLY | O_CLOEXEC);

	(void)state;
	expect_write_error(RELAY_PASS, full, ENOSPC);
	expect_write_error(RELAY_HOLD, full, ENOSPC);
	expect_write_error(RELAY_PASS, reader, EBADF);
	expect_write_error(RELAY_HOLD, reader, EBADF);
	close(full);
}

static void flushing_large_output_through_two_nested_relays_does_not_deadlock(void **state)
{
	static char text[30000];
	struct relay outer = start_relay(RELAY_HOLD, writer, (struct relay){0});
	struct relay inner = start_relay(RELAY_HOLD, relay_command_fd(&outer, RELAY_OUT),
	                                 (struct relay){.outer = &outer});

	(void)state;
	memset(text, 'x', sizeof(text) - 1);
	for (int i = 0; i < 10; i++)
		write_output(&inner, RELAY_OUT, text);
	assert_int_equal(relay_flush(&inner, NULL, wait_deadline_ms(LONG_MS)), 0);
	relay_close(&inner);
	assert_int_equal(relay_collect(&outer, NULL, wait_deadline_ms(LONG_MS)), 0);
	assert_int_equal(outer.stream[RELAY_OUT].kept.size, 10 * strlen(text));
	relay_discard(&outer);
	relay_close(&outer);
}

/* ---- The forwarding process. */

static void print_warning(void *relay, const struct err *e)
{
	(void)relay;
	(void)wait_write(STDERR_FILENO, e->msg, strlen(e->msg));
}

/* The forwarder has the test's pipe as its standard error, and may write 4 bytes to a file. */
static int start_limited_forwarder(int file)
{
	struct relay r = start_relay(RELAY_PASS, file, (struct relay){.warn = print_warning});
	const int daemon = dup(relay_command_fd(&r, RELAY_OUT)), own_stderr = dup(STDERR_FILENO);
	struct rlimit before;

	assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
	dup2(writer, STDERR_FILENO);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){4, before.rlim_max});
	relay_close(&r);
	setrlimit(RLIMIT_FSIZE, &before);
	dup2(own_stderr, STDERR_FILENO);
	close(own_stderr);
	return daemon;
}

static void output_forwarding_continues_after_a_reported_write_error(void **state)
{
	const int64_t deadline_ns = wait_deadline_ms(LONG_MS);
	struct buf got = {0};
	char text[8] = "";
	struct err e;
	const int file = file_open_unnamed(NULL, &e), daemon = start_limited_forwarder(file);

	(void)state;
	assert_int_equal(write(daemon, "too long", 8), 8);
	expect_output(reader, "later output of the command is lost: "
	                      "write to standard output: File too large");
	assert_int_equal(ftruncate(file, 0), 0);
	assert_int_equal(write(daemon, "ok", 2), 2);
	while (pread(file, text, sizeof(text) - 1, 0) < 2 && clock_mono_ns() < deadline_ns)
		(void)poll(NULL, 0, 1);
	assert_string_equal(text, "ok");
	/* The forwarder still runs, and a reader of standard error does not wait for it. */
	close_end(&writer);
	read_to_end(reader, &got);
	buf_done(&got);
	close(daemon);
	close(file);
}

/* ---- With a command. */

static struct command start_script(const char *script, struct command c)
{
	const char *argv[] = {"sh", "-c", script, NULL};
	struct err e;

	c.spec.argv = (char *const *)(uintptr_t)argv;
	c.spec.kill_after_ms = LONG_MS;
	c.kind = COMMAND_WORKER;
	if (command_start(&c, &e) < 0)
		fail_msg("%s", e.msg);
	return c;
}

static void descendants_can_write_large_output_while_they_handle_term(void **state)
{
	struct relay r = start_relay(RELAY_HOLD, -1, (struct relay){0});
	struct command c = start_script("(trap 'head -c 3000000 /dev/zero; exit' TERM; echo; "
	                                "while :; do sleep 0.1; done) & wait",
	                                (struct command){.relay = &r});
	struct err e;

	(void)state;
	while (r.stream[RELAY_OUT].kept.size == 0)
		assert_int_equal(command_wait(&c, NULL, 0, wait_deadline_ms(LONG_MS), &e),
		                 COMMAND_READY);
	assert_int_equal(command_stop(&c, &e), 0);
	assert_int_equal(relay_collect(&r, NULL, 0), 0);
	assert_int_equal(r.stream[RELAY_OUT].kept.size, 3000001);
	command_done(&c);
	relay_close(&r);
}

static void the_wait_times_out_even_if_only_descendants_still_run(void **state)
{
	struct pollfd idle = {.fd = reader, .events = POLLIN};
	struct command c;
	struct err e;

	(void)state;
	c = start_script("sleep 600 &",
	                 (struct command){.spec = {.mark = "unused-mark", .tracks_leftovers = true},
	                                  .awaits_descendants = true});
	assert_int_equal(command_wait(&c, NULL, 0, wait_deadline_ms(LONG_MS), &e), COMMAND_READY);
	assert_true(c.has_exited);
	idle.revents = POLLIN;
	assert_int_equal(command_wait(&c, &idle, 1, 0, &e), COMMAND_TIMEOUT);
	assert_int_equal(idle.revents, 0);
	command_done(&c);
	proc_stop_adopting();
}

#define RELAY_TEST(name) cmocka_unit_test_setup_teardown(name, open_destination, close_destination)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    RELAY_TEST(every_relay_mode_delivers_all_output_in_order),
	    RELAY_TEST(held_output_waits_for_the_flush),
	    RELAY_TEST(discarded_output_never_arrives),
	    RELAY_TEST(exceeding_the_buffer_limit_flushes_held_stdout_and_stderr),
	    RELAY_TEST(stalled_reader_blocks_the_command_but_not_the_relay),
	    RELAY_TEST(the_commands_output_pipe_closes_a_grace_period_after_the_reader_exits),
	    RELAY_TEST(a_full_or_read_only_destination_is_an_error),
	    RELAY_TEST(flushing_large_output_through_two_nested_relays_does_not_deadlock),
	    RELAY_TEST(output_forwarding_continues_after_a_reported_write_error),
	    RELAY_TEST(descendants_can_write_large_output_while_they_handle_term),
	    RELAY_TEST(the_wait_times_out_even_if_only_descendants_still_run),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
