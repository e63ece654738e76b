/*
 * series: random updates of a metric match a simple model for any layout of the pages, and
 * concurrent processes lose no updates.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "metrics/series_file.h"
#include "os/clock.h"
#include "seeded.h"

#define LABELS 1100

struct model_series {
	bool is_there;
	double value;
};

static struct buf labels_of(unsigned n)
{
	char word[600];
	char *words[] = {word};
	struct buf b = {0};
	struct err e;

	/* Labels of varying length make the records reach the ends of pages at many offsets. */
	snprintf(word, sizeof(word), "n=%0*u", 1 + (int)(n * 37 % 500), n);
	assert_int_equal(metric_parse_labels(words, 1, &b, &e), 0);
	return b;
}

static unsigned number_of(struct span labels)
{
	if (span_is(labels, (struct span){SERIES_OVERFLOW, sizeof(SERIES_OVERFLOW)}))
		return LABELS;
	return (unsigned)strtoul(labels.p + 2, NULL, 10);
}

/* Copies one reported change to the simulated disk.  The next process sees only these writes. */
static void write_part(struct buf *disk, const struct buf *file, struct series_part part)
{
	assert_true(part.at / SERIES_PAGE == (part.at + part.len - (part.len > 0)) / SERIES_PAGE);
	while (disk->len < part.at + part.len)
		buf_add_char(disk, '\0');
	if (part.len > 0)
		memcpy(disk->data + part.at, file->data + part.at, part.len);
}

static void compare_all(const struct buf *file, const struct model_series *model)
{
	bool seen[LABELS + 1] = {false};
	size_t count = 0;

	for (struct series_item it = {0}; series_next(file, &it); count++) {
		unsigned n = number_of(it.labels);

		assert_true(n <= LABELS && !seen[n] && model[n].is_there);
		assert_true(it.values[0] >= model[n].value && it.values[0] <= model[n].value);
		seen[n] = true;
	}
	for (unsigned n = 0; n <= LABELS; n++)
		count -= model[n].is_there;
	assert_int_equal(count, 0);
}

static void remove_one(struct buf *disk, unsigned n, struct model_series *model)
{
	struct buf labels = labels_of(n);
	size_t removed = 0;

	for (size_t page = 0; page * SERIES_PAGE < disk->len; page++)
		removed += series_remove(disk, page, (struct span){labels.data, labels.len});
	assert_int_equal(removed, model[n].is_there);
	model[n].is_there = false;
	buf_done(&labels);
}

static void add_one(struct buf *disk, unsigned n, struct model_series *model)
{
	struct buf labels = labels_of(n);
	const struct series_change c = {
	    .type = METRIC_COUNTER, .labels = {labels.data, labels.len}, .value = 1 + n % 3};
	struct series_result result;
	struct buf file = {0};
	unsigned there = 0;
	struct err e;

	for (unsigned i = 0; i < LABELS; i++)
		there += model[i].is_there;
	if (!model[n].is_there && there + model[LABELS].is_there >= SERIES_MAX)
		n = LABELS;
	buf_add(&file, disk->data, disk->len);
	assert_int_equal(series_check(&file, &e), 0);
	assert_int_equal(series_apply(&file, &c, &result, &e), 0);
	model[n].value = model[n].is_there ? model[n].value + c.value : c.value;
	model[n].is_there = true;
	write_part(disk, &file, result.head);
	write_part(disk, &file, result.record);
	buf_done(&file);
	buf_done(&labels);
}

static void random_series_changes_match_a_reference_model(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(4); round > 0; round--) {
		static struct model_series model[LABELS + 1];
		unsigned range = 1 + (unsigned)seeded_below(&rand, LABELS);
		struct buf disk = {0};
		struct err e;

		memset(model, 0, sizeof(model));
		for (unsigned i = 0; i < 3000; i++) {
			unsigned n = (unsigned)seeded_below(&rand, range);

			if (i > 0 && seeded_below(&rand, 10) == 0)
				remove_one(&disk, n, model);
			else
				add_one(&disk, n, model);
		}
		assert_int_equal(series_check(&disk, &e), 0);
		compare_all(&disk, model);
		buf_done(&disk);
	}
}

static void a_damaged_series_is_skipped_and_a_damaged_header_is_rejected(void **state)
{
	const struct series_change c = {.type = METRIC_GAUGE, .labels = {"a\0b", 4}, .value = 1};
	struct series_result result;
	struct buf file = {0};
	struct err e;

	(void)state;
	assert_int_equal(series_apply(&file, &c, &result, &e), 0);
	file.data[sizeof(struct series_head) + 25] ^= 1; /* in the labels */
	assert_int_equal(series_check(&file, &e), 0);
	compare_all(&file, (const struct model_series[LABELS + 1]){{false, 0}});
	file.data[0] ^= 1;
	assert_int_equal(series_check(&file, &e), -1);
	assert_int_equal(e.code, SERIES_DAMAGED);
	buf_done(&file);
}

/* ---- Files. */

static int64_t change_at(int dir, int64_t boot_ns)
{
	const struct series_change c = {.type = METRIC_GAUGE, .value = 1};
	struct series_file f;
	int64_t synced_ns;
	struct err e;

	assert_int_equal(series_file_open(&f, dir, "a", true, &e), 0);
	assert_int_equal(series_file_change(&f, &c, &e), 0);
	assert_int_equal(series_file_close(&f, boot_ns, &e), 0);
	assert_int_equal(series_file_open(&f, dir, "a", false, &e), 0);
	synced_ns = series_head_of(&f.bytes)->synced_ns;
	assert_int_equal(series_file_close(&f, boot_ns, &e), 0);
	return synced_ns;
}

/*
 * The file stores the time of its last sync.  A power cut loses only the changes that were made
 * within 5 s after that sync.
 */
static void an_update_is_synced_to_disk_if_the_last_sync_is_five_seconds_old(void **state)
{
	const int64_t s = 1000000000;
	char path[] = "/tmp/t_tally.XXXXXX";
	int dir;

	(void)state;
	assert_non_null(mkdtemp(path));
	dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	assert_int_equal(change_at(dir, 100 * s), 100 * s);
	assert_int_equal(change_at(dir, 105 * s - 1), 100 * s);
	assert_int_equal(change_at(dir, 105 * s), 105 * s);
	assert_int_equal(change_at(dir, 3 * s), 3 * s); /* the machine has restarted */
	unlinkat(dir, "a.tally", 0);
	close(dir);
	rmdir(path);
}

/* ---- Processes. */

#define PROCESSES 8

static void count_to(int dir, unsigned times)
{
	const struct series_change c = {.type = METRIC_COUNTER, .value = 1};
	struct series_file f;
	struct err e;

	while (times-- > 0)
		if (series_file_open(&f, dir, "a_total", true, &e) < 0 ||
		    series_file_change(&f, &c, &e) < 0 ||
		    series_file_close(&f, clock_boot_ns(), &e) < 0) {
			fprintf(stderr, "%s\n", e.msg);
			_exit(1);
		}
	_exit(0);
}

static void concurrent_processes_lose_no_updates(void **state)
{
	const unsigned times = seeded_soaks() ? 25000 : seeded_rounds(500);
	char path[] = "/tmp/t_tally.XXXXXX";
	struct buf text = {0};
	char wanted[64];
	struct err e;
	int dir;

	(void)state;
	assert_non_null(mkdtemp(path));
	dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	for (int i = 0; i < PROCESSES; i++)
		if (fork() == 0)
			count_to(dir, times);
	for (int i = 0; i < PROCESSES; i++) {
		int status;

		assert_true(wait(&status) > 0);
		assert_int_equal(status, 0);
	}
	assert_int_equal(series_files_put_text(dir, &text, &e), 0);
	buf_add_char(&text, '\0');
	snprintf(wanted, sizeof(wanted), "\na_total %u\n", PROCESSES * times);
	assert_non_null(strstr(text.data, wanted));
	buf_done(&text);
	unlinkat(dir, "a_total.tally", 0);
	close(dir);
	rmdir(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(random_series_changes_match_a_reference_model),
	    cmocka_unit_test(a_damaged_series_is_skipped_and_a_damaged_header_is_rejected),
	    cmocka_unit_test(an_update_is_synced_to_disk_if_the_last_sync_is_five_seconds_old),
	    cmocka_unit_test(concurrent_processes_lose_no_updates),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
