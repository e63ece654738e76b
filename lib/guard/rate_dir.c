/*
 * rate_dir: stores rate limits in a directory, one file per limit, for the processes of one user.
 */
#include <errno.h>

#include "guard/rate_impl.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/lock/state_file.h"

#define RATE_SUFFIX ".rate"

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
	int fd = guard_file_open(s->options.dir, t->name, RATE_SUFFIX, true, e);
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
	const struct guard_file f = guard_file_of(name, RATE_SUFFIX);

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
	unsigned char boot_id[RATE_BOOT_ID];
	struct rate rate;
	struct err ignored;

	if (guard_file_read(s->options.dir, name, RATE_SUFFIX, &rate, sizeof(rate)) &&
	    clock_boot_id(boot_id, &ignored) == 0 &&
	    rate_validate(&rate, boot_id, &at, &ignored) == 0)
		show(arg, &(struct rate_turn){.name = name,
		                              .rules = {rate.interval_ns, rate.burst},
		                              .wait_ns = rate_wait_ns(&rate, at.boot_ns)});
}

static int rate_dir_list(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
                         struct err *e)
{
	struct buf names = {0};
	const int r = guard_file_list(s->options.dir, RATE_SUFFIX, &names, e);

	(void)deadline_ns;
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		rate_dir_show_limit(s, name, show, arg);
	buf_done(&names);
	return r;
}

const struct rate_backend rate_dir = {.schemes = 1u << URL_FILE,
                                      .reserve = rate_dir_reserve,
                                      .remove = rate_dir_remove,
                                      .list = rate_dir_list};
