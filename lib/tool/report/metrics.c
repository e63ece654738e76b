#include "tool/report/metrics.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/prometheus.h"
#include "os/access/untrusted.h"
#include "os/local_path.h"
#include "tool/out.h"

#define FILE_MAX (4u << 20)

struct metric_sample {
	char *key; /* The series in the form NAME{LABELS}. */
	double value;
};

struct family {
	char *name, *help;
};

static const char *path; /* The metrics file, or NULL if no metrics are written. */
static struct metric_sample *samples;
static size_t count;
static struct family *families;
static size_t family_count;

void metrics_option(const struct opts *o)
{
	const char *slash = strrchr(o->arg, '/');
	const char *name = slash != NULL ? slash + 1 : o->arg;

	if (*name == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		tool_usage("'%s' is not a file name", o->arg);
	path = o->arg;
}

const char *metrics_path(void)
{
	return path;
}

static char *copy_string(const char *text)
{
	return memcpy(tool_alloc(strlen(text) + 1, 1), text, strlen(text));
}

/* ---- Collecting values */

static const char *find_help(const char *name, size_t len)
{
	for (size_t i = 0; i < family_count; i++)
		if (strlen(families[i].name) == len && memcmp(families[i].name, name, len) == 0)
			return families[i].help;
	return NULL;
}

static void remember_metric_help(const char *name, const char *help)
{
	if (find_help(name, strlen(name)) != NULL)
		return;
	families = tool_grow_array(families, family_count, family_count + 1, sizeof(*families));
	families[family_count++] = (struct family){copy_string(name), copy_string(help)};
}

/* Returns true if the metric name in key ends in _total, as in "breaker_calls_total{name=...". */
static bool is_counter(const char *key)
{
	return span_has_suffix((struct span){key, strcspn(key, "{")}, span_str("_total"));
}

/* Returns the series with this key, or NULL if it does not exist. */
static struct metric_sample *find_sample(const char *key)
{
	for (size_t i = 0; i < count; i++)
		if (strcmp(samples[i].key, key) == 0)
			return &samples[i];
	return NULL;
}

/* Adds to a counter.  A gauge that already has a value changes only if `is_newer` is set. */
static void record_sample(const char *key, double value, bool is_newer)
{
	struct metric_sample *sample = find_sample(key);

	if (sample == NULL) {
		samples = tool_grow_array(samples, count, count + 1, sizeof(*samples));
		samples[count++] = (struct metric_sample){copy_string(key), value};
	} else if (is_counter(key)) {
		sample->value += value;
	} else if (is_newer) {
		sample->value = value;
	}
}

void metrics_add(const struct metric_name *m, double value, const char *const *labels)
{
	struct buf key = {0};

	if (path == NULL)
		return;
	remember_metric_help(m->name, m->help);
	buf_add_str(&key, m->name);
	for (const char *const *l = labels; *l != NULL; l += 2) {
		buf_add_char(&key, l == labels ? '{' : ',');
		prometheus_put_label(&key, l[0], l[1]);
	}
	buf_add_str(&key, *labels != NULL ? "}" : "");
	buf_add_char(&key, '\0');
	out_check_memory(&key);
	record_sample(key.data, value, true);
	buf_done(&key);
}

/* ---- The file. */

/*
 * Parses a "# HELP NAME TEXT" or "# TYPE NAME TYPE" line.  Returns NAME for a TYPE line with the
 * expected type, so that the following samples are accepted, and "" otherwise.
 */
static const char *store_help_or_accept_type(char *line)
{
	char *name = line + strlen("# HELP ");
	char *space = strlen(line) > strlen("# HELP ") ? strchr(name, ' ') : NULL;

	if (space == NULL)
		return "";
	*space = '\0';
	if (strncmp(line, "# HELP ", strlen("# HELP ")) == 0)
		remember_metric_help(name, space + 1);
	else if (strncmp(line, "# TYPE ", strlen("# TYPE ")) == 0 &&
	         strcmp(space + 1, is_counter(name) ? "counter" : "gauge") == 0)
		return name;
	return "";
}

static void merge_metrics_text(char *text)
{
	const char *family = "";

	for (char *line; (line = strsep(&text, "\n")) != NULL;) {
		const size_t len = strlen(family);
		char *space = strrchr(line, ' ');

		if (*line == '#') {
			family = store_help_or_accept_type(line);
		} else if (len > 0 && strncmp(line, family, len) == 0 && space != NULL &&
		           (line[len] == '{' || line[len] == ' ')) {
			*space = '\0';
			record_sample(line, strtod(space + 1, NULL), false);
		}
	}
}

static int by_key(const void *a, const void *b)
{
	return strcmp(((const struct metric_sample *)a)->key,
	              ((const struct metric_sample *)b)->key);
}

/* Formats all series.  Those of one metric are grouped below its HELP and TYPE lines. */
static void put_lines(struct buf *to)
{
	size_t last = 0;

	if (count > 0)
		qsort(samples, count, sizeof(*samples), by_key);
	for (size_t i = 0; i < count; i++) {
		const char *key = samples[i].key;
		size_t len = strcspn(key, "{");
		const char *help = find_help(key, len);

		if (i == 0 || len != last || strncmp(key, samples[i - 1].key, len) != 0) {
			if (help != NULL)
				buf_printf(to, "# HELP %.*s %s\n", (int)len, key, help);
			buf_printf(to, "# TYPE %.*s %s\n", (int)len, key,
			           is_counter(key) ? "counter" : "gauge");
		}
		last = len;
		buf_printf(to, "%s %.15g\n", key, samples[i].value);
	}
}

static int update_file(int dir, const char *name, struct err *e)
{
	struct buf text = {0};
	char lock[300];
	int fd;
	int r;

	snprintf(lock, sizeof(lock), ".%.250s.lock", name);
	fd = untrusted_open(&io_os, dir, lock, O_RDWR | O_CREAT, 0600, e);
	if (fd < 0)
		return -1;
	r = file_lock(fd, 0, FILE_LOCK_EXCLUSIVE, -1, e);
	if (r == 0)
		r = untrusted_check(dir, name, e);
	if (r == 0 && untrusted_read(dir, name, FILE_MAX, &text, e) == 0) {
		buf_add_char(&text, '\0');
		merge_metrics_text(text.data);
	}
	buf_clear(&text);
	put_lines(&text);
	if (r == 0)
		r = buf_ok(&text, e);
	/*
	 * The file is not synced.  A crash may lose some counts, which Prometheus treats as a
	 * counter reset.
	 */
	if (r == 0)
		r = file_replace_unsynced(&io_os, dir, name, text.data, text.len, 0644, e);
	buf_done(&text);
	close(fd);
	return r;
}

void metrics_write(void)
{
	const char *slash = path != NULL ? strrchr(path, '/') : NULL;
	struct err e;
	char *copy;
	int dir = -1;

	if (path == NULL || count == 0)
		return;
	copy = copy_string(path);
	if (local_path_check(path, &e) == 0)
		dir = file_open_dir(&io_os, AT_FDCWD, dirname(copy), &e);
	if (dir < 0 || update_file(dir, slash != NULL ? slash + 1 : path, &e) < 0)
		tool_warn("metrics: %s", e.msg);
	file_close(&io_os, dir);
	free(copy);
	while (count > 0)
		free(samples[--count].key);
}
