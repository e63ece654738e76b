/* A snapshot must be used only while it is intact and agrees with the log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "evlog/admin/admin.h"
#include "evlog/read/read.h"
#include "evlog/read/snapshot.h"
#include "evlog/write/append.h"
#include "evlog_check.h"
#include "fault_io.h"
#include "record_io.h"
#include "seeded.h"
#include "shell.h"
#include "tmp_dir.h"

struct snapshot_place {
	char *dir, store[300];
	struct evlog *s;
	struct buf state; /* the result of the last load() */
	uint32_t version;
	struct err e;
};

static const struct snapshot_key key = {.stream = {"a", 1}, .program = "the program...."};

static void must(struct snapshot_place *p, int r)
{
	if (r < 0)
		fail_msg("%s", p->e.msg);
}

static void open_store(struct snapshot_place *p, const struct io *io)
{
	p->s = check_open(p->store, io, &p->e);
	if (p->s == NULL)
		fail_msg("%s", p->e.msg);
}

/* Creates a store where stream a has the versions 0 to 4, interleaved with events of b. */
static struct snapshot_place make_place(void)
{
	struct snapshot_place p = {.dir = tmp_dir_new()};

	snprintf(p.store, sizeof(p.store), "%s/s", p.dir);
	must(&p, check_create(p.store, 0, NULL, &p.e));
	open_store(&p, NULL);
	for (int i = 0; i < 5; i++)
		must(&p, check_append(p.s, "a b", NULL, &p.e));
	return p;
}

static void close_place(struct snapshot_place *p)
{
	evlog_close(p->s);
	buf_done(&p->state);
	tmp_dir_free(p->dir);
}

static int save(struct snapshot_place *p, uint32_t version, const char *state)
{
	struct frame f;

	if (evlog_get_version(p->s, key.stream, version, evlog_durable(p->s), &f, &p->e) <= 0)
		fail_msg("no version %u", version);
	return snapshot_save(p->s, &key, &f, span_str(state), &p->e);
}

static int load_by(struct snapshot_place *p, const struct snapshot_key *k, uint32_t at_most)
{
	return snapshot_load(p->s, k, at_most, evlog_durable(p->s), &p->version, &p->state, &p->e);
}

static int load(struct snapshot_place *p)
{
	return load_by(p, &key, UINT32_MAX);
}

static void assert_state(const struct snapshot_place *p, uint32_t version, const char *state)
{
	assert_int_equal(p->version, version);
	assert_int_equal(p->state.len, strlen(state));
	assert_memory_equal(p->state.data, state, p->state.len);
}

static int note_name(const struct snapshot_info *info, void *arg, struct err *e)
{
	(void)e;
	snprintf(arg, 200, "%s", info->name);
	return 0;
}

/* Gets the path of the only file in snap/. */
static void file_of(struct snapshot_place *p, char to[600])
{
	char name[200] = "";

	must(p, snapshot_each(p->s, note_name, name, &p->e));
	snprintf(to, 600, "%s/snap/%s", p->store, name);
}

/* Runs a shell command with `from` and `to` as $1 and $2. */
static void run(const char *command, const char *from, const char *to)
{
	char script[2000];

	snprintf(script, sizeof(script), "set -- '%s' '%s'; %s", from, to, command);
	shell_expect(script, 0, "", NULL);
}

/* ---- Saving and loading. */

static void loading_a_snapshot_returns_the_saved_state_and_version(void **state)
{
	struct snapshot_place p = make_place();

	(void)state;
	assert_int_equal(load(&p), 0);
	must(&p, save(&p, 3, "{\"n\":[1,\"\\u0000\"]}"));
	assert_int_equal(load(&p), 1);
	assert_state(&p, 3, "{\"n\":[1,\"\\u0000\"]}");
	must(&p, save(&p, 4, "null"));
	assert_int_equal(load(&p), 1);
	assert_state(&p, 4, "null");
	close_place(&p);
}

static void a_snapshot_applies_only_to_its_stream_program_and_first_event(void **state)
{
	struct snapshot_place p = make_place();
	struct snapshot_key other;

	(void)state;
	must(&p, save(&p, 3, "1"));
	other = key;
	other.stream = span_str("b");
	assert_int_equal(load_by(&p, &other, UINT32_MAX), 0);
	other = key;
	other.program[15] ^= 1;
	assert_int_equal(load_by(&p, &other, UINT32_MAX), 0);
	other = key;
	other.first = 2;
	assert_int_equal(load_by(&p, &other, UINT32_MAX), 0);
	assert_int_equal(load(&p), 1);
	close_place(&p);
}

static void a_snapshot_newer_than_the_requested_version_is_not_used(void **state)
{
	struct snapshot_place p = make_place();
	struct frame f;

	(void)state;
	must(&p, save(&p, 3, "1"));
	assert_int_equal(load_by(&p, &key, 2), 0);
	assert_int_equal(load_by(&p, &key, 3), 1);
	assert_int_equal(evlog_get_version(p.s, key.stream, 3, UINT64_MAX, &f, &p.e), 1);
	assert_int_equal(snapshot_load(p.s, &key, 3, f.seq - 1, &p.version, &p.state, &p.e), 0);
	close_place(&p);
}

static void a_state_over_the_limit_is_not_kept(void **state)
{
	struct snapshot_place p = make_place();
	char *big = malloc(SNAPSHOT_STATE_MAX + 2);

	(void)state;
	memset(big, '1', SNAPSHOT_STATE_MAX + 1);
	big[SNAPSHOT_STATE_MAX + 1] = '\0';
	assert_int_equal(save(&p, 3, big), -1);
	assert_int_equal(p.e.code, EFBIG);
	big[SNAPSHOT_STATE_MAX] = '\0';
	must(&p, save(&p, 3, big));
	assert_int_equal(load(&p), 1);
	assert_state(&p, 3, big);
	free(big);
	close_place(&p);
}

/* ---- Invalid snapshots. */

static void a_snapshot_is_ignored_after_the_log_has_diverged(void **state)
{
	struct snapshot_place p = make_place();
	char backup[300];
	uint64_t last;

	(void)state;
	/* The store is restored from a backup, and then gets different events. */
	snprintf(backup, sizeof(backup), "%s/backup", p.dir);
	must(&p, evlog_backup(p.s, backup, true, &last, &p.e));
	must(&p, check_append(p.s, "a a a", NULL, &p.e));
	must(&p, save(&p, 7, "\"of a future that is gone\""));
	assert_int_equal(load(&p), 1);
	evlog_close(p.s);
	run("cp -a $1/s/snap $1/kept && rm -r $1/s", p.dir, "");
	must(&p, evlog_restore(backup, p.store, &io_os, &p.e));
	run("cp -a $1/kept $1/s/snap", p.dir, "");
	open_store(&p, NULL);
	assert_int_equal(load(&p), 0); /* there is no version 7 */
	must(&p, check_append(p.s, "a", NULL, &p.e));
	must(&p, check_append(p.s, "a", NULL, &p.e));
	must(&p, check_append(p.s, "a", NULL, &p.e));
	assert_int_equal(load(&p), 0); /* version 7 is a different event */
	must(&p, save(&p, 7, "1"));
	assert_int_equal(load(&p), 1);
	close_place(&p);
}

static void a_snapshot_of_another_store_is_ignored(void **state)
{
	struct snapshot_place p = make_place();
	struct snapshot_place q = {.dir = tmp_dir_new()};
	struct evlog_init init = {.uuid = "another store..", .now_ns = CHECK_TIME_NS};

	(void)state;
	must(&p, save(&p, 3, "1"));
	snprintf(q.store, sizeof(q.store), "%s/s", q.dir);
	must(&q, evlog_create(q.store, &init, &q.e));
	open_store(&q, NULL);
	for (int i = 0; i < 5; i++)
		must(&q, check_append(q.s, "a b", NULL, &q.e));
	run("cp -a $1/snap $2/snap", p.store, q.store);
	assert_int_equal(load(&q), 0);
	close_place(&q);
	close_place(&p);
}

static void a_snapshot_with_any_bit_flipped_is_ignored(void **state)
{
	struct snapshot_place p = make_place();
	char path[600];
	struct buf file = {0};
	int fd;

	(void)state;
	must(&p, save(&p, 3, "{\"total\":3}"));
	file_of(&p, path);
	must(&p, file_read(AT_FDCWD, path, 1000, &file, &p.e));
	fd = open(path, O_RDWR | O_CLOEXEC);
	for (size_t bit = 0; bit < 8 * file.len; bit++) {
		char byte = (char)(file.data[bit / 8] ^ (1 << bit % 8));

		assert_int_equal(pwrite(fd, &byte, 1, (off_t)(bit / 8)), 1);
		if (load(&p) != 0)
			fail_msg("bit %zu is flipped, and it is used", bit);
		assert_int_equal(pwrite(fd, file.data + bit / 8, 1, (off_t)(bit / 8)), 1);
	}
	assert_int_equal(load(&p), 1);
	for (size_t len = 0; len < file.len; len++) {
		assert_int_equal(ftruncate(fd, (off_t)len), 0);
		if (load(&p) != 0)
			fail_msg("it is used with %zu bytes", len);
	}
	assert_int_equal(pwrite(fd, file.data, file.len, 0), (ssize_t)file.len);
	assert_int_equal(pwrite(fd, "\n", 1, (off_t)file.len), 1);
	assert_int_equal(load(&p), 0);
	close(fd);
	buf_done(&file);
	close_place(&p);
}

static void a_directory_in_place_of_a_snapshot_is_ignored(void **state)
{
	struct snapshot_place p = make_place();
	char path[600];

	(void)state;
	must(&p, save(&p, 3, "1"));
	file_of(&p, path);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(mkdir(path, 0700), 0);
	assert_int_equal(load(&p), 0);
	assert_int_equal(save(&p, 3, "1"), -1);
	assert_int_equal(rmdir(path), 0);
	close_place(&p);
}

/* ---- Failures and power loss. */

static void a_failed_save_keeps_the_previous_snapshot(void **state)
{
	unsigned n = 1;

	(void)state;
	for (;; n++) {
		struct snapshot_place p = make_place();
		unsigned hits;
		int r;

		must(&p, save(&p, 3, "\"old\""));
		evlog_close(p.s);
		open_store(&p, fault_io_start(&io_os));
		fault_io_add((struct fault){.call = FAULT_ANY, .nth = n, .error = ENOSPC});
		r = save(&p, 4, "\"new\"");
		hits = fault_io_hits();
		fault_io_start(&io_os);
		assert_int_equal(load(&p), 1);
		if (r < 0)
			assert_state(&p, 3, "\"old\"");
		else
			assert_state(&p, 4, "\"new\"");
		close_place(&p);
		if (hits == 0)
			break;
	}
	assert_true(n > 4);
}

static int check_image(const struct record_image *im, void *arg, struct err *e)
{
	struct evlog *s = check_open(im->dir, NULL, e);
	struct buf state = {0};
	uint32_t version;
	int r;

	(void)arg;
	if (s == NULL)
		return -1;
	r = snapshot_load(s, &key, UINT32_MAX, evlog_durable(s), &version, &state, e);
	buf_add_char(&state, '\0');
	if (r > 0 && (state.len != 401 || strspn(state.data, version == 3 ? "3" : "4") < 400))
		r = err_set(e, EIO, "a state that was never kept");
	buf_done(&state);
	evlog_close(s);
	return r < 0 ? -1 : 0;
}

static bool is_mapped(const char *path)
{
	return strcmp(path, "ctl") == 0 || strcmp(path, "index/active") == 0;
}

static void after_a_power_loss_a_snapshot_is_correct_or_absent(void **state)
{
	struct snapshot_place p = make_place();
	struct record_setup setup = {.root = p.store, .mapped = is_mapped};
	struct record_options options = RECORD_OPTIONS_DEFAULT;
	struct record_io *r;
	const struct io *io;
	char text[401] = "";

	(void)state;
	evlog_close(p.s);
	r = record_io_start(&setup, &io, &p.e);
	assert_non_null(r);
	open_store(&p, io);
	memset(text, '3', 400);
	must(&p, save(&p, 3, text));
	memset(text, '4', 400);
	must(&p, save(&p, 4, text));
	options.seed = seeded();
	must(&p, (int)record_io_images(r, &options, check_image, NULL, &p.e));
	record_io_free(r);
	close_place(&p);
}

/* ---- Listing and removing. */

struct seen_snapshot {
	unsigned sound, other;
	char name[SNAPSHOT_NAME_LEN + 1];
	uint32_t version;
	size_t state_len;
};

static int see(const struct snapshot_info *info, void *arg, struct err *e)
{
	struct seen_snapshot *seen = arg;

	(void)e;
	if (info->stream.len == 0) {
		seen->other++;
		return 0;
	}
	seen->sound++;
	assert_true(span_is(info->stream, key.stream));
	assert_true(info->time_ns > 0);
	assert_string_equal(info->program, "7468652070726f6772616d2e2e2e2e00");
	snprintf(seen->name, sizeof(seen->name), "%s", info->name);
	seen->version = info->version;
	seen->state_len = info->state_len;
	return 0;
}

static void snapshots_can_be_listed_and_removed(void **state)
{
	struct snapshot_place p = make_place();
	struct seen_snapshot seen = {0};
	char path[400];

	(void)state;
	must(&p, snapshot_each(p.s, see, &seen, &p.e));
	assert_int_equal(seen.sound + seen.other, 0);
	must(&p, save(&p, 3, "[1,2]"));
	snprintf(path, sizeof(path), "%s/snap/stray", p.store);
	assert_int_equal(symlink("/dev/zero", path), 0);
	must(&p, snapshot_each(p.s, see, &seen, &p.e));
	assert_int_equal(seen.sound, 1);
	assert_int_equal(seen.other, 1);
	assert_int_equal(seen.version, 3);
	assert_int_equal(seen.state_len, 5);
	must(&p, snapshot_remove(p.s, seen.name, &p.e));
	must(&p, snapshot_remove(p.s, seen.name, &p.e));
	must(&p, snapshot_remove(p.s, "stray", &p.e));
	assert_int_equal(load(&p), 0);
	seen = (struct seen_snapshot){0};
	must(&p, snapshot_each(p.s, see, &seen, &p.e));
	assert_int_equal(seen.sound + seen.other, 0);
	close_place(&p);
}

/* ---- Other store functions that `evlog handle` uses. */

static void an_event_is_found_by_its_id(void **state)
{
	struct snapshot_place p = make_place();
	struct span id = span_str("order-1");
	struct frame f;

	(void)state;
	assert_int_equal(evlog_find_by_id(p.s, key.stream, id, UINT64_MAX, &f, &p.e), 0);
	must(&p, check_append(p.s, "a=order-1 b=order-2", NULL, &p.e));
	assert_int_equal(evlog_find_by_id(p.s, key.stream, id, UINT64_MAX, &f, &p.e), 1);
	assert_int_equal(f.version, 5);
	assert_int_equal(evlog_find_by_id(p.s, key.stream, id, f.seq, &f, &p.e), 1);
	assert_int_equal(evlog_find_by_id(p.s, key.stream, id, f.seq - 1, &f, &p.e), 0);
	assert_int_equal(evlog_find_by_id(p.s, span_str("b"), id, UINT64_MAX, &f, &p.e), 0);
	assert_int_equal(evlog_find_by_id(p.s, span_str("none"), id, UINT64_MAX, &f, &p.e), 0);
	close_place(&p);
}

static void unsynced_events_of_a_dead_writer_can_be_synced(void **state)
{
	struct snapshot_place p = make_place();
	uint64_t before = evlog_durable(p.s);

	(void)state;
	must(&p, check_commit(p.s, "a", NULL, &p.e));
	assert_int_equal(evlog_durable(p.s), before);
	assert_int_equal(evlog_written(p.s), before + 1);
	must(&p, evlog_sync(p.s, evlog_written(p.s), &p.e));
	assert_int_equal(evlog_durable(p.s), before + 1);
	close_place(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(loading_a_snapshot_returns_the_saved_state_and_version),
	    cmocka_unit_test(a_snapshot_applies_only_to_its_stream_program_and_first_event),
	    cmocka_unit_test(a_snapshot_newer_than_the_requested_version_is_not_used),
	    cmocka_unit_test(a_state_over_the_limit_is_not_kept),
	    cmocka_unit_test(a_snapshot_is_ignored_after_the_log_has_diverged),
	    cmocka_unit_test(a_snapshot_of_another_store_is_ignored),
	    cmocka_unit_test(a_snapshot_with_any_bit_flipped_is_ignored),
	    cmocka_unit_test(a_directory_in_place_of_a_snapshot_is_ignored),
	    cmocka_unit_test(a_failed_save_keeps_the_previous_snapshot),
	    cmocka_unit_test(after_a_power_loss_a_snapshot_is_correct_or_absent),
	    cmocka_unit_test(snapshots_can_be_listed_and_removed),
	    cmocka_unit_test(an_event_is_found_by_its_id),
	    cmocka_unit_test(unsynced_events_of_a_dead_writer_can_be_synced),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
