#include "daemon/prometheus.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "os/proc/proc_fs.h"

void prometheus_put_seconds(struct buf *to, uint64_t ns)
{
	buf_printf(to, "%llu.%09llu", (unsigned long long)(ns / TEXT_NS_PER_S),
	           (unsigned long long)(ns % TEXT_NS_PER_S));
}

void prometheus_put_value(struct buf *to, const char *name, const char *type, const char *help,
                          uint64_t v)
{
	prometheus_put_head(to, name, type, help);
	buf_printf(to, "%s %" PRIu64 "\n", name, v);
}

/* ---- Histograms */

/* The upper bound of each bucket, in nanoseconds and as the text of its "le" label. */
static const struct bound {
	uint64_t ns;
	const char *text;
} bounds[PROMETHEUS_BUCKETS] = {
    {50000, "5e-05"},    {100000, "0.0001"},  {250000, "0.00025"}, {500000, "0.0005"},
    {1000000, "0.001"},  {2500000, "0.0025"}, {5000000, "0.005"},  {10000000, "0.01"},
    {25000000, "0.025"}, {50000000, "0.05"},  {100000000, "0.1"},  {250000000, "0.25"},
    {500000000, "0.5"},  {1000000000, "1"},   {2500000000, "2.5"}, {5000000000, "5"},
    {10000000000, "10"},
};

void prometheus_add_time(struct prometheus_times *t, uint64_t ns)
{
	size_t i = 0;

	while (i < PROMETHEUS_BUCKETS && ns > bounds[i].ns)
		i++;
	t->bucket[i]++;
	t->sum_ns += ns;
}

void prometheus_put_times(struct buf *to, const char *name, const char *help,
                          const struct prometheus_times *t)
{
	unsigned long long count = 0;

	prometheus_put_head(to, name, "histogram", help);
	for (size_t i = 0; i <= PROMETHEUS_BUCKETS; i++) {
		count += t->bucket[i];
		buf_printf(to, "%s_bucket{le=\"%s\"} %llu\n", name,
		           i < PROMETHEUS_BUCKETS ? bounds[i].text : "+Inf", count);
	}
	buf_printf(to, "%s_sum ", name);
	prometheus_put_seconds(to, t->sum_ns);
	buf_printf(to, "\n%s_count %llu\n", name, count);
}

/* ---- Process metrics */

static uint64_t timeval_to_ns(struct timeval t)
{
	return (uint64_t)t.tv_sec * TEXT_NS_PER_S + (uint64_t)t.tv_usec * 1000;
}

static void put_process_gauge(struct buf *to, const char *name, const char *help, uint64_t v)
{
	prometheus_put_value(to, name, "gauge", help, v);
}

/*
 * Values from /proc/self/statm: the size of the address space, its resident part, and the resident
 * part that is backed by files.
 */
struct memory_use {
	uint64_t virtual, resident, shared; /* All in bytes. */
};

static bool read_memory_use(struct memory_use *ret)
{
	uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
	struct buf text = {0};
	char *end = NULL;
	struct err e;
	bool ok = file_read(AT_FDCWD, "/proc/self/statm", 4096, &text, &e) == 0;

	buf_add_char(&text, '\0');
	ok = ok && !text.failed;
	if (ok) {
		ret->virtual = strtoull(text.data, &end, 10) * page;
		ret->resident = strtoull(end, &end, 10) * page;
		ret->shared = strtoull(end, NULL, 10) * page;
	}
	buf_done(&text);
	return ok;
}

uint64_t prometheus_allocated_bytes(void)
{
	struct memory_use m;

	return read_memory_use(&m) && m.resident > m.shared ? m.resident - m.shared : 0;
}

static void put_memory_metrics(struct buf *to)
{
	struct memory_use m;

	if (!read_memory_use(&m))
		return;
	put_process_gauge(to, "process_virtual_memory_bytes", "Virtual memory size in bytes.",
	                  m.virtual);
	put_process_gauge(to, "process_resident_memory_bytes", "Resident memory size in bytes.",
	                  m.resident);
}

static void put_fd_metrics(struct buf *to)
{
	struct proc_scan fds = proc_scan_open("/proc/self/fd");
	struct rlimit limit;
	unsigned long long count = 0;

	/* Do not count the descriptor that is open only to list this directory. */
	while (proc_scan_next(&fds))
		count += fds.number != fds.dir;
	if (fds.stream != NULL)
		put_process_gauge(to, "process_open_fds", "Number of open file descriptors.",
		                  count);
	proc_scan_close(&fds);
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
		put_process_gauge(to, "process_max_fds", "Maximum number of open file descriptors.",
		                  limit.rlim_cur);
}

void prometheus_put_process(struct buf *to, int64_t started_ns)
{
	struct rusage usage;

	if (getrusage(RUSAGE_SELF, &usage) == 0) {
		prometheus_put_head(to, "process_cpu_seconds_total", "counter",
		                    "Total user and system CPU time spent in seconds.");
		buf_add_str(to, "process_cpu_seconds_total ");
		prometheus_put_seconds(to, timeval_to_ns(usage.ru_utime) +
		                               timeval_to_ns(usage.ru_stime));
		buf_add_char(to, '\n');
	}
	put_memory_metrics(to);
	put_fd_metrics(to);
	prometheus_put_head(to, "process_start_time_seconds", "gauge",
	                    "Start time of the process since unix epoch in seconds.");
	buf_add_str(to, "process_start_time_seconds ");
	prometheus_put_seconds(to, (uint64_t)started_ns);
	buf_add_char(to, '\n');
}
