#include "tool/wrap/job_notice.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "os/rand.h"
#include "tool/tool.h"

#define ADDRESS_LEN      (2 * ID_HEX_LEN + 1) /* Length of "NAME:SECRET". */
#define PIECE_BYTES      (JOB_NOTICE_MAX - 128)
#define SEND_WAIT_S      1
/* Limits one round of reading, so that a busy sender cannot delay signals and output. */
#define READ_MAX         64
#define LAST_READ_MAX    65536
#define COMMAND_LINE_MAX ((size_t)8 << 20)

enum recipient { TO_WRAPPER, TO_VIGIL, TO_CACHE, TO_CONSUMER, RECIPIENTS };

static const char *const address_variables[RECIPIENTS] = {
    [TO_WRAPPER] = JOB_NOTICE_VARIABLE,
    [TO_VIGIL] = JOB_NOTICE_VARIABLE,
    [TO_CACHE] = JOB_CACHE_VARIABLE,
    [TO_CONSUMER] = JOB_CONSUMER_VARIABLE,
};

static bool is_unreachable[RECIPIENTS];
static uint32_t problem_count;

/*
 * Returns the recipient's address within its variable (ADDRESS_LEN bytes, not terminated), or NULL
 * if there is no valid address.
 */
static const char *find_address(enum recipient to)
{
	const char *value = tool_env(address_variables[to]);

	if (value != NULL && to == TO_VIGIL && (value = strchr(value, ',')) != NULL)
		value++;
	if (value == NULL || strcspn(value, ",") != ADDRESS_LEN || value[ID_HEX_LEN] != ':')
		return NULL;
	return value;
}

static socklen_t make_sockaddr(struct sockaddr_un *ret, const char *name)
{
	return linux_abstract_address(ret, "shoal-notice-%.*s", (int)ID_HEX_LEN, name);
}

/* ---- Sending. */

/* Returns a connected socket, or -1. */
static int connect_to(const char *address)
{
	struct sockaddr_un at;
	int fd = address != NULL ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;

	if (fd >= 0 && connect(fd, (struct sockaddr *)&at, make_sockaddr(&at, address)) < 0) {
		close(fd);
		return -1;
	}
	return fd;
}

static bool is_listening(enum recipient to)
{
	const int fd = connect_to(find_address(to));

	file_close(&io_os, fd);
	return fd >= 0;
}

static void send_notice(enum recipient to, const struct job_notice *n)
{
	static const struct timeval wait = {.tv_sec = SEND_WAIT_S};
	const char *address = find_address(to);
	char datagram[JOB_NOTICE_MAX];
	ssize_t sent = -1;
	size_t len;
	int fd;

	if (address == NULL || is_unreachable[to] || (fd = connect_to(address)) < 0)
		return;
	len = job_notice_format(datagram, (struct span){address + ID_HEX_LEN + 1, ID_HEX_LEN}, n);
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof(wait)) == 0)
		while ((sent = send(fd, datagram, len, MSG_NOSIGNAL)) < 0 && errno == EINTR)
			;
	is_unreachable[to] = sent < 0;
	close(fd);
}

bool job_notice_has_listener(void)
{
	return is_listening(TO_WRAPPER) || is_listening(TO_CACHE);
}

/* Returns the job_line_hash() of this process, or 0 if it is unknown. */
static uint32_t hash_own_command_line(void)
{
	struct buf line = {0};
	struct err ignored;
	uint32_t hash = 0;

	if (file_read(AT_FDCWD, "/proc/self/cmdline", COMMAND_LINE_MAX, &line, &ignored) == 0)
		hash = job_line_hash(buf_span(&line));
	buf_done(&line);
	return hash;
}

void job_notice_own_skip(int exit_status)
{
	struct job_notice n = {.kind = JOB_OWN_SKIP};

	if (find_address(TO_CACHE) == NULL)
		return;
	n.number = job_skip_hash(hash_own_command_line(), exit_status);
	send_notice(TO_CACHE, &n);
}

void job_notice_skipped(enum skip_reason reason, int exit_status, const char *detail)
{
	send_notice(TO_WRAPPER, &(struct job_notice){.kind = JOB_SKIPPED,
	                                             .number = (uint32_t)exit_status,
	                                             .label = span_str(skip_reason_name(reason)),
	                                             .text = span_str(detail)});
	if (reason != SKIP_STALE)
		job_notice_own_skip(exit_status);
}

void job_notice_admitted(void)
{
	send_notice(TO_WRAPPER, &(struct job_notice){.kind = JOB_ADMITTED});
}

void job_notice_not_started(void)
{
	if (find_address(TO_WRAPPER) != NULL)
		send_notice(TO_WRAPPER, &(struct job_notice){.kind = JOB_NOT_STARTED,
		                                             .number = hash_own_command_line()});
}

void job_notice_verdict(const struct job_verdict *v)
{
	const struct job_notice n = job_verdict_notice(v);

	send_notice(TO_WRAPPER, &n);
}

void job_notice_failed_event(int exit_status)
{
	send_notice(TO_CONSUMER,
	            &(struct job_notice){.kind = JOB_FAILED, .number = (uint32_t)exit_status});
}

bool job_notice_wants_problems(void)
{
	return is_listening(TO_VIGIL);
}

void job_notice_problem(const char *id, const char *scope, struct span node, const char *text,
                        bool is_partial)
{
	char label[JOB_NOTICE_LABEL_MAX + 1];

	snprintf(label, sizeof(label), "%s%s%s%s%.*s", id,
	         scope[0] != '\0' || node.len > 0 ? "\n" : "", scope, node.len > 0 ? "\n" : "",
	         (int)node.len, node.len > 0 ? node.p : "");
	send_notice(TO_VIGIL,
	            &(struct job_notice){.kind = is_partial ? JOB_PARTIAL_PROBLEM : JOB_PROBLEM,
	                                 .number = problem_count++,
	                                 .label = span_str(label),
	                                 .text = span_str(text)});
}

void job_notice_problems_done(void)
{
	send_notice(TO_VIGIL,
	            &(struct job_notice){.kind = JOB_PROBLEMS_DONE, .number = problem_count});
	problem_count = 0;
}

void job_notice_once(const char *lock_id)
{
	send_notice(TO_VIGIL, &(struct job_notice){.kind = JOB_ONCE, .label = span_str(lock_id)});
}

void job_notice_overview(struct span json)
{
	for (uint32_t at = 0; at < json.len; at += PIECE_BYTES) {
		const size_t len = json.len - at < PIECE_BYTES ? json.len - at : PIECE_BYTES;

		send_notice(TO_VIGIL, &(struct job_notice){.kind = JOB_OVERVIEW,
		                                           .number = at,
		                                           .text = {json.p + at, len}});
	}
}

/* ---- Listening. */

static void put_variable(struct job_listener *l, const char *name)
{
	char own[ADDRESS_LEN + 1];
	const char *vigil = l->on_problem != NULL ? own : find_address(TO_VIGIL);

	snprintf(own, sizeof(own), "%s:%s", name, l->secret);
	if (l->direct_variable != NULL)
		snprintf(l->variable, sizeof(l->variable), "%s=%s", l->direct_variable, own);
	else
		snprintf(l->variable, sizeof(l->variable), "%s=%s%s%.*s", JOB_NOTICE_VARIABLE, own,
		         vigil != NULL ? "," : "", (int)ADDRESS_LEN, vigil != NULL ? vigil : "");
}

void job_listener_open(struct job_listener *l)
{
	unsigned char random[2 * ID_LEN];
	char name[ID_HEX_LEN + 1] = "";
	struct sockaddr_un at;
	struct err ignored;

	*l = (struct job_listener){
	    .fd = -1, .on_problem = l->on_problem, .direct_variable = l->direct_variable};
	snprintf(l->variable, sizeof(l->variable), "%s",
	         l->direct_variable != NULL ? l->direct_variable : JOB_NOTICE_VARIABLE);
	if (rand_bytes(random, sizeof(random), &ignored) < 0)
		return;
	id_put_hex(name, random);
	id_put_hex(l->secret, random + ID_LEN);
	l->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (l->fd < 0)
		return;
	if (bind(l->fd, (struct sockaddr *)&at, make_sockaddr(&at, name)) < 0) {
		file_close_and_clear(&l->fd);
		return;
	}
	put_variable(l, name);
}

static void read_notices(struct job_listener *l, size_t max)
{
	for (size_t i = 0; l->fd >= 0 && i < max; i++) {
		char datagram[JOB_NOTICE_MAX];
		const ssize_t len = recv(l->fd, datagram, sizeof(datagram), 0);
		struct job_notice n;

		if (len < 0)
			return;
		if (!job_notice_parse((struct span){datagram, (size_t)len}, span_str(l->secret),
		                      &n))
			continue;
		if (n.kind < JOB_PROBLEM)
			job_evidence_add(&l->evidence, &n);
		else if (l->on_problem != NULL)
			l->on_problem(l, &n);
	}
}

void job_listener_read(struct job_listener *l)
{
	read_notices(l, READ_MAX);
}

void job_listener_close(struct job_listener *l)
{
	if (l->fd < 0)
		return;
	/* A forked helper may still have the socket open, and senders must not wait for it. */
	(void)shutdown(l->fd, SHUT_RD);
	read_notices(l, LAST_READ_MAX);
	file_close_and_clear(&l->fd);
}
