/* large: copies large values between the ring and the standard streams. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/count.h"
#include "chordctl.h"
#include "tool/progress.h"

#define MIB           (UINT64_C(1) << 20)
#define SLOW_INPUT_MS 10

static volatile sig_atomic_t stop_signal;

static void on_stop_signal(int number)
{
	stop_signal = number;
}

/* Ctrl-C also ends the command before a pipe, whose output is then incomplete. */
static ssize_t read_until_stopped(void *ctx, char *to, size_t max, struct err *e)
{
	const struct chord_put *p = ctx;
	const ssize_t n = stop_signal == 0 ? p->read(p->ctx, to, max, e) : 0;

	return stop_signal == 0 ? n : err_set(e, ECANCELED, "interrupted");
}

/* The first signal lets the put delete its pieces, and the second ends the process. */
int put_large_value(struct daemon_client *st, const struct chord_put *p, struct err *e)
{
	static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
	const struct sigaction catching = {.sa_handler = on_stop_signal,
	                                   .sa_flags = (int)SA_RESETHAND};
	const struct chord_client client = chordd_transfer_client(st);
	struct chord_put original = *p, wrapped = *p;
	struct sigaction old[COUNT(numbers)];
	int n;

	wrapped.read = read_until_stopped;
	wrapped.ctx = &original;
	for (size_t i = 0; i < COUNT(numbers); i++)
		if (sigaction(numbers[i], NULL, &old[i]) == 0 && old[i].sa_handler != SIG_IGN)
			(void)sigaction(numbers[i], &catching, NULL);
	n = chord_client_put(&client, &wrapped, e);
	for (size_t i = 0; i < COUNT(numbers); i++)
		(void)sigaction(numbers[i], &old[i], NULL);
	if (stop_signal != 0) {
		progress_clear();
		(void)raise(stop_signal);
	}
	return n;
}

void begin_put_of_slow_input(struct daemon_client *st, struct chord_put *p)
{
	struct pollfd end = {.fd = STDIN_FILENO, .events = POLLRDHUP};
	struct chord_client client = chordd_transfer_client(st);
	struct err ignored;
	struct stat file;

	client.patience_ns = MIN(client.patience_ns, NODE_TIMEOUT_NS);
	if (fstat(STDIN_FILENO, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) &&
	    poll(&end, 1, SLOW_INPUT_MS) == 0)
		(void)chord_client_begin(&client, p, &ignored);
}

struct put_input {
	struct span first;
	uint64_t done;
};

static ssize_t read_input(void *ctx, char *to, size_t max, struct err *e)
{
	struct put_input *in = ctx;
	ssize_t n = (ssize_t)MIN(in->first.len, max);

	if (n > 0)
		memcpy(to, span_take(&in->first, (size_t)n).p, (size_t)n);
	else
		do
			n = read(STDIN_FILENO, to, max);
		while (n < 0 && errno == EINTR && stop_signal == 0);
	if (n < 0)
		return err_set(e, EIO, "read standard input: %s", strerror(errno));
	in->done += (uint64_t)n;
	progress_step(in->done / MIB);
	return n;
}

int put_large_input(struct daemon_client *st, struct chord_put p, struct span first)
{
	struct put_input in = {.first = first};
	struct stat file;
	struct err e;
	int n;

	p.read = read_input;
	p.ctx = &in;
	progress_begin("put", "MiB",
	               fstat(STDIN_FILENO, &file) == 0 && S_ISREG(file.st_mode)
	                   ? (uint64_t)file.st_size / MIB
	                   : 0);
	n = put_large_value(st, &p, &e);
	progress_clear();
	if (n < 0 && e.code == EIO)
		tool_die(TOOL_IOERR, &e);
	if (client_check(n, &e) > 0)
		return TOOL_OK;
	tool_warn("'%s' was not written: %s", p.name.p, e.msg);
	return TOOL_NO;
}

static int print_bytes(void *ctx, struct span data, struct err *)
{
	uint64_t *done = ctx;

	tool_write(data.p, data.len);
	*done += data.len;
	progress_step(*done / MIB);
	return 0;
}

void print_large_value(struct daemon_client *st, const char *name, const struct chord_head *head)
{
	const struct chord_client client = chordd_transfer_client(st);
	uint64_t done = 0;
	struct err e;

	/* On a terminal, the progress line would be mixed with the value. */
	if (!tool_is_terminal(STDOUT_FILENO))
		progress_begin("get", "MiB", head->size / MIB);
	if (chord_client_read(&client, span_str(name), head, print_bytes, &done, &e) == 0)
		return;
	tool_dief(e.code == CHORD_CLIENT_INCOMPLETE ? STATUS_MISMATCH : client_exit_status(&e),
	          "'%s' is incomplete after %ju of %ju bytes: %s", name, (uintmax_t)done,
	          (uintmax_t)head->size, e.msg);
}
