/*
 * rate_dir: stores rate limits in a directory, one file per limit, for the processes of one user.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "guard/rate_impl.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/lock/state_file.h"

#define RATE_SUFFIX ".rate"

/*
 * A limit's file is NAME.rate, with '+' in place of each '/'.  state_file accepts only the first
 * part as a name, so the other parts belong to the ending.
 */
struct rate_file {
	char name[STATE_NAME_MAX + sizeof(RATE_SUFFIX)];
	char first_part[STATE_NAME_MAX + 1];
	size_t ending_at;
};

static void replace_char(char *text, char from, char to)
{
	while ((text = strchr(text, from)) != NULL)
		*text = to;
}

static struct rate_file rate_file_of(const char *name)
{
	struct rate_file f = {.ending_at = strcspn(name, "/")};

	snprintf(f.first_part, sizeof(f.first_part), "%.*s", (int)f.ending_at, name);
	snprintf(f.name, sizeof(f.name), "%s" RATE_SUFFIX, name);
	replace_char(f.name, '/', '+');
	return f;
}

struct rate_time rate_time_now(void)
{
	return (struct rate_time){clock_boot_ns(), clock_wall_ns()};
}

/*
 * Reserves a turn in *rate, of which `size` bytes were read from the locked file.  The results are
 * those of rate_store_reserve(); after 1 the caller must write *rate back.
 */
static int reserve_turn_in_state(struct rate *rate, int size, struct rate_turn *t,
                                 const unsigned char boot_id[RATE_BOOT_ID], struct err *e)
{
	const struct rate_time at = rate_time_now();

	if (size < (int)sizeof(*rate) || rate_validate(rate, boot_id, &at, e) < 0) {
		t->was_damaged = size > 0;
		rate_init(rate, &t->rules, boot_id);
	}
	rate_set_rules(rate, &t->rules, &at);
	t->wait_ns = rate_wait_ns(rate, at.boot_ns);
	if (t->wait_ns > t->max_ns)
		return 0;
	rate_reserve(rate, &at);
	rate_update_crc(rate);
	return 1;
}

static int rate_dir_reserve(struct rate_store *s, struct rate_turn *t, int64_t deadline_ns,
                            struct err *e)
{
	unsigned char boot_id[RATE_BOOT_ID];
	struct rate rate = {0};
	const struct rate_file f = rate_file_of(t->name);
	int fd = state_file_open(s->options.dir, f.first_part, f.name + f.ending_at, true, e);
	int taken = -1;
	int n;

	if (fd < 0)
		return -1;
	n = clock_boot_id(boot_id, e) < 0
	        ? -1
	        : state_file_lock(fd, &rate, sizeof(rate), deadline_ns, e);
	if (n >= 0) {
		taken = reserve_turn_in_state(&rate, n, t, boot_id, e);
		n = state_file_unlock(fd, taken == 1 ? &rate : NULL, sizeof(rate), e);
	}
	file_close(&io_os, fd);
	return n < 0 ? -1 : taken;
}

static int rate_dir_remove(struct rate_store *s, const char *name, int64_t deadline_ns,
                           struct err *e)
{
	const struct rate_file f = rate_file_of(name);

	(void)deadline_ns;
	if (io_os.unlinkat(s->options.dir, f.name) == 0)
		return 1;
	return errno == ENOENT ? 0 : err_sys(e, "remove '%s'", f.name);
}

/*
 * Calls show() for one limit.  A limit that cannot be read is skipped, because the next process
 * that uses it reports the problem.
 */
static void rate_dir_show_limit(struct rate_store *s, const char *name, rate_show *show, void *arg)
{
	const struct rate_time at = rate_time_now();
	const struct rate_file f = rate_file_of(name);
	unsigned char boot_id[RATE_BOOT_ID];
	struct rate rate;
	struct err ignored;

	if (state_file_read(s->options.dir, f.first_part, f.name + f.ending_at, &rate,
	                    sizeof(rate)) &&
	    clock_boot_id(boot_id, &ignored) == 0 &&
	    rate_validate(&rate, boot_id, &at, &ignored) == 0)
		show(arg, &(struct rate_turn){.name = name,
		                              .rules = {rate.interval_ns, rate.burst},
		                              .wait_ns = rate_wait_ns(&rate, at.boot_ns)});
}

static int rate_dir_list(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
                         struct err *e)
{
	struct buf files = {0}, names = {0};
	struct err ignored;
	int r = file_list(&io_os, s->options.dir, &files, e);

	(void)deadline_ns;
	for (const char *file = NULL; r == 0 && span_next_name(buf_span(&files), &file);)
		if (span_has_suffix(span_str(file), span_str(RATE_SUFFIX)))
			buf_printf(&names, "%.*s%c", (int)(strlen(file) - strlen(RATE_SUFFIX)),
			           file, 0);
	buf_sort_names(&names);
	r = r < 0 ? -1 : buf_ok(&names, e);
	for (size_t at = 0; r == 0 && at < names.len; at += strlen(names.data + at) + 1) {
		replace_char(names.data + at, '+', '/');
		if (rate_name_check(names.data + at, &ignored) == 0)
			rate_dir_show_limit(s, names.data + at, show, arg);
	}
	buf_done(&files);
	buf_done(&names);
	return r;
}

const struct rate_backend rate_dir = {.schemes = 1u << URL_FILE,
                                      .reserve = rate_dir_reserve,
                                      .remove = rate_dir_remove,
                                      .list = rate_dir_list};
