#include "tool/wrap/turn.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/proc_pipes.h"
#include "os/wait.h"
#include "tool/tool.h"

#define PID_RANGE     ((off_t)1 << 22) /* The kernel's limit for pids. */
#define LENDERS       (UINT64_C(1) << 40)
#define PAUSE_MIN_NS  (2 * CLOCK_NS_PER_MS)
#define PAUSE_MAX_NS  (250 * CLOCK_NS_PER_MS)
#define PAUSE_DIVISOR 8 /* The pause is the time waited so far divided by this number. */
#define SEARCH_MAX_NS (5 * CLOCK_NS_PER_SEC)

static off_t range_of_lender(uint64_t lender, const char *name)
{
	uint64_t key[2] = {lender};

	return (off_t)(hash_sip((void *)key, name, strlen(name)) % LENDERS) * PID_RANGE;
}

/* Cuts the next word off *rest, and returns false at the end.  *ret is -1 if its turn has ended. */
static bool next_turn(int root, struct span *rest, struct span *ret_word, off_t *ret)
{
	if (rest->len == 0)
		return false;
	*ret_word = span_cut(rest, ' ');
	*ret = (off_t)strtoll(ret_word->p, NULL, 16);
	if (*ret < 0 || *ret == INT64_MAX || !file_is_locked(root, *ret))
		*ret = -1;
	return true;
}

static struct span get_enclosing_turns(void)
{
	const char *text = tool_env(TURN_VARIABLE);

	return span_str(text != NULL ? text : "");
}

/* Returns the first byte of the turns that the innermost lender can give, and its `hold`. */
static off_t find_lender(int root, const char *owner, const char *name, pid_t *ret_hold)
{
	off_t range = range_of_lender(hash_sip((const void *)owner, owner, ID_HEX_LEN), name);
	struct span word;
	off_t byte;

	*ret_hold = -1;
	for (struct span rest = get_enclosing_turns(); next_turn(root, &rest, &word, &byte);) {
		const char *colon = memchr(word.p, ':', word.len);

		if (byte >= range && byte - range < PID_RANGE && colon != NULL) {
			*ret_hold = (pid_t)strtol(colon + 1, NULL, 10);
			range = range_of_lender((uint64_t)byte, name);
		}
	}
	return range;
}

/* Returns true if a call in [from, to) has a turn that `user` cannot share. */
/* NOLINTNEXTLINE(misc-no-recursion): each level needs a call that shares the turn. */
static bool has_rival(int root, off_t from, off_t to, pid_t user)
{
	const off_t byte = file_find_locked(root, from, to);

	if (byte < 0)
		return false;
	return user == 0 || !proc_pipes_join(user, (pid_t)(byte % PID_RANGE)) ||
	       has_rival(root, from, byte, user) || has_rival(root, byte + 1, to, user);
}

/* Two calls that lock their bytes at once both step back, and their pids decide which is first. */
static int lock_unless_rival(struct turn *t, int root, off_t range, pid_t user, struct err *e)
{
	const int64_t now_ns = clock_mono_ns();
	const int64_t waited_ns = now_ns - t->since_ns;
	const pid_t joiner = now_ns >= t->search_ns ? user : 0;

	if (joiner != 0)
		t->search_ns = now_ns + (waited_ns < SEARCH_MAX_NS ? waited_ns : SEARCH_MAX_NS);
	while (!has_rival(root, range, range + PID_RANGE, joiner)) {
		if (file_try_lock(root, t->byte, FILE_LOCK_SHARED, e) < 0)
			return -1;
		if (!has_rival(root, range, range + PID_RANGE, joiner))
			return 1;
		file_unlock(root, t->byte);
		if (wait_ready(NULL, 0, clock_mono_ns() + user % 64 * (50 * CLOCK_NS_PER_US), e) <
		    0)
			return -1;
	}
	return 0;
}

int turn_try_take(struct turn *t, const char owner[ID_HEX_LEN], const char *name, pid_t user,
                  struct err *e)
{
	const int root = file_open_dir(&io_os, AT_FDCWD, "/", e);
	off_t range;
	int n;

	if (root < 0)
		return -1;
	if (t->since_ns == 0)
		t->since_ns = clock_mono_ns();
	range = find_lender(root, owner, name, &(pid_t){0});
	t->byte = range + user % PID_RANGE;
	n = lock_unless_rival(t, root, range, user, e);
	if (n > 0)
		t->fd = root;
	else
		close(root);
	return n;
}

int64_t turn_next_attempt_ns(const struct turn *t)
{
	const int64_t now_ns = clock_mono_ns();
	const int64_t pause_ns = PAUSE_MIN_NS + (now_ns - t->since_ns) / PAUSE_DIVISOR;

	return now_ns + (pause_ns < PAUSE_MAX_NS ? pause_ns : PAUSE_MAX_NS);
}

void turn_done(struct turn *t)
{
	if (t->fd > 0)
		close(t->fd);
	*t = (struct turn){0};
}

/* A script that repeats hold and release gets the same byte each time. */
void turn_put_variable(struct buf *to, struct span list)
{
	const int root = file_open_dir(&io_os, AT_FDCWD, "/", &(struct err){0});
	struct span word;
	off_t byte;

	for (struct span rest = get_enclosing_turns(); next_turn(root, &rest, &word, &byte);)
		if (byte >= 0 && memmem(list.p, list.len, word.p, strcspn(word.p, ":")) == NULL)
			buf_printf(to, "%.*s ", (int)word.len, word.p);
	buf_add(to, list.p, list.len);
	file_close(&io_os, root);
}

void turn_put(struct buf *list, const struct turn *t, pid_t hold, const char *mark)
{
	buf_printf(list, "%jx:%d:%s ", (uintmax_t)t->byte, (int)hold, mark);
}

pid_t turn_find_hold(const char owner[ID_HEX_LEN], const char *name)
{
	const int root = file_open_dir(&io_os, AT_FDCWD, "/", &(struct err){0});
	pid_t hold;

	(void)find_lender(root, owner, name, &hold);
	file_close(&io_os, root);
	return hold;
}
