/*
 * month_clock: moves the time of the simulated hosts of tests/month forward, minute by minute.
 *
 * usage: month_clock FIRST FROM UNTIL [HOST:SKEW:BOOTED]...
 *
 * FIRST is the start of day 1.  The minutes from FROM up to UNTIL are run, and the clocks end at
 * UNTIL.  The wall clock of HOST is SKEW seconds ahead.  Its boot clock counts from BOOTED, or is
 * the real one if BOOTED is 0.  All times are in seconds since 1970.
 *
 * The current directory has the files `clock`, with the true time, `shared/now`, with the same as
 * "day 2 03:10", and hosts/HOST/run/month/, with the clock of the host and the pipes to its cron.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <error.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "month_clock.h"

#define HOSTS_MAX   16
#define SERVER_PORT 8520
#define WAITING     "\nvigil_messages_waiting "

/*
 * The second of each minute at which each phase runs.  A real cron starts jobs and checks together,
 * so a check sees a short job either now or a minute later.  A fixed order makes the time of each
 * message deterministic.
 */
enum second {
	SECOND_JOBS = 1,
	SECOND_CHECKS = 25,
	SECOND_SERVER_NOTICES = 35,
	SECOND_SERVER_SENDS = 50, /* after the 10 seconds of --gather have passed */
};

struct month_host {
	struct month_offsets *offsets;
	int64_t skew_s, booted_s;
	int to_cron, from_cron;
};

static struct month_host hosts[HOSTS_MAX];
static size_t host_count;
static struct month_offsets *true_time;

static int open_file(const char *host, const char *name, int flags)
{
	char path[256];
	int fd;

	if (host != NULL)
		snprintf(path, sizeof(path), "hosts/%s/run/month/%s", host, name);
	fd = open(host != NULL ? path : name, flags | O_CLOEXEC, 0644);
	if (fd < 0)
		error(1, errno, "open '%s' of %s", name, host != NULL ? host : "the test");
	return fd;
}

static struct month_offsets *map_clock(const char *host)
{
	int fd = open_file(host, "clock", O_RDWR | O_CREAT);
	void *p = MAP_FAILED;

	if (ftruncate(fd, sizeof(struct month_offsets)) == 0)
		p = mmap(NULL, sizeof(struct month_offsets), PROT_READ | PROT_WRITE, MAP_SHARED, fd,
		         0);
	if (p == MAP_FAILED)
		error(1, errno, "map a clock");
	close(fd);
	return p;
}

static void add_host(char *word, bool needs_cron)
{
	struct month_host *h = &hosts[host_count];
	char *at = strchr(word, ':');

	if (at == NULL || host_count++ == HOSTS_MAX)
		error(64, 0, "too many hosts, or '%s' is not HOST:SKEW:BOOTED", word);
	*at = '\0';
	h->skew_s = strtoll(at + 1, &at, 10);
	h->booted_s = strtoll(at + 1, NULL, 10);
	h->offsets = map_clock(word);
	if (!needs_cron)
		return;
	h->to_cron = open_file(word, "start", O_WRONLY | O_NONBLOCK);
	h->from_cron = open_file(word, "ended", O_RDONLY);
}

/* Never moves the true time back, even if a slow machine has already passed this second. */
static void set_clocks(time_t minute, int second)
{
	struct timespec real;
	int64_t offset_ns;

	clock_gettime(CLOCK_MONOTONIC, &real);
	offset_ns = (minute + second - real.tv_sec) * MONTH_NS_PER_SEC - real.tv_nsec;
	if (offset_ns > true_time->wall_ns)
		true_time->wall_ns = offset_ns;
	offset_ns = true_time->wall_ns;
	if (real.tv_sec + offset_ns / MONTH_NS_PER_SEC >= minute + 60)
		error(1, 0, "a simulated minute took longer than a real one");
	for (struct month_host *h = hosts; h < hosts + host_count; h++) {
		h->offsets->wall_ns = offset_ns + h->skew_s * MONTH_NS_PER_SEC;
		if (h->booted_s != 0)
			h->offsets->boot_ns = offset_ns - h->booted_s * MONTH_NS_PER_SEC;
	}
}

static void write_label(int fd, time_t first, time_t minute)
{
	struct tm start, now;
	char text[32];
	int len;

	localtime_r(&first, &start);
	localtime_r(&minute, &now);
	len = snprintf(text, sizeof(text), "day %2d %02d:%02d\n", now.tm_yday - start.tm_yday + 1,
	               now.tm_hour, now.tm_min);
	if (pwrite(fd, text, len, 0) != len)
		error(1, errno, "write the time");
}

static void run_phase(enum month_phase phase)
{
	char byte = (char)phase;

	for (size_t i = 0; i < host_count; i++)
		if (write(hosts[i].to_cron, &byte, 1) != 1)
			error(1, errno, "write to cron");
	for (size_t i = 0; i < host_count; i++)
		if (read(hosts[i].from_cron, &byte, 1) != 1)
			error(1, 0, "the cron of a host has ended");
}

/* Returns the reply of vigil serve, or NULL if the server is not running. */
static const char *get_page(const char *path)
{
	static struct buf reply;
	const struct sockaddr_in to = {.sin_family = AF_INET,
	                               .sin_port = htons(SERVER_PORT),
	                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char bytes[65536];
	ssize_t n;

	if (connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0) {
		if (errno != ECONNREFUSED)
			error(1, errno, "connect to the server");
		close(fd);
		return NULL;
	}
	dprintf(fd, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n", path);
	buf_clear(&reply);
	while ((n = read(fd, bytes, sizeof(bytes))) > 0)
		buf_add(&reply, bytes, n);
	buf_add_char(&reply, '\0');
	close(fd);
	return reply.data;
}

static bool has_waiting_messages(void)
{
	const char *page = get_page("/metrics");
	const char *line = page != NULL ? strstr(page, WAITING) : NULL;

	if (line == NULL)
		error(1, 0, "the server does not report its waiting messages");
	return line != NULL && line[strlen(WAITING)] != '0';
}

/* A request wakes the server, which does its periodic work after it has sent the reply. */
static void run_server(time_t minute)
{
	set_clocks(minute, SECOND_SERVER_NOTICES);
	if (get_page("/healthz") == NULL)
		return;
	get_page("/healthz");
	set_clocks(minute, SECOND_SERVER_SENDS);
	get_page("/healthz");
	while (has_waiting_messages())
		usleep(1000);
}

int main(int argc, char **argv)
{
	time_t first, from, until;
	int label;

	if (argc < 4)
		error(64, 0, "usage: month_clock FIRST FROM UNTIL [HOST:SKEW:BOOTED]...");
	first = strtoll(argv[1], NULL, 10);
	from = strtoll(argv[2], NULL, 10);
	until = strtoll(argv[3], NULL, 10);
	true_time = map_clock(NULL);
	label = open_file(NULL, "shared/now", O_WRONLY | O_CREAT);
	for (int i = 4; i < argc; i++)
		add_host(argv[i], from < until);
	for (time_t minute = from; minute < until; minute += 60) {
		alarm(120); /* An unexpected hang of a job ends the test. */
		write_label(label, first, minute);
		set_clocks(minute, SECOND_JOBS);
		run_phase(MONTH_JOBS);
		set_clocks(minute, SECOND_CHECKS);
		run_phase(MONTH_CHECKS);
		run_server(minute);
	}
	write_label(label, first, until);
	set_clocks(until, 0);
	return 0;
}
