/* block: reads that wait for a change, and outlive a store that goes and comes back. */
#include <errno.h>

#include "dlock/error.h"
#include "os/clock.h"
#include "os/wait.h"
#include "raftctl.h"

void store_block_begin(const struct daemon_client *st, struct block *b)
{
	b->deadline_ns = st->has_timeout ? st->remote.deadline_ns : WAIT_FOREVER;
	store_retry_begin(&b->retry, clock_mono_ns(), b->deadline_ns);
}

static bool is_over(const struct block *b)
{
	return clock_mono_ns() >= b->deadline_ns;
}

/* As raftd_wait(), sent once: what to do next is decided here. */
static int ask_once(struct daemon_client *st, struct remote_request *a, struct block *b,
                    const struct http_in **ret, struct err *e)
{
	int64_t deadline_ns = b->deadline_ns;
	int64_t least_ns = clock_mono_ns() + st->remote.kind->hold_ns;
	int n;

	/* The store has the time to say why it cannot. */
	if (!b->answered && deadline_ns < least_ns)
		deadline_ns = least_ns;
	st->remote.is_single = true;
	if (b->tells_changes) {
		b->asked = b->since;
		n = raftd_changes(&st->remote, a, &b->since, deadline_ns, ret, e) < 0 ? -1 : 1;
	} else {
		n = raftd_wait(&st->remote, a, &b->index, deadline_ns, ret, e);
	}
	st->remote.is_single = false;
	return n;
}

/* A name that does not exist, and another key, are there for good. */
static bool is_silent_for_now(const struct remote *r, const struct err *e)
{
	return e->code == REMOTE_UNREACHABLE && r->silence != ENXIO && r->silence != EKEYREJECTED;
}

/* The store cannot answer: go on, or not. */
static void endure(struct daemon_client *st, struct block *b, const struct err *e)
{
	struct err why = *e;
	struct err unused;
	int64_t next_ns;

	if (e->code == REMOTE_BUSY)
		why.code = LOCK_BUSY;
	else if (is_silent_for_now(&st->remote, e))
		why.code = LOCK_UNREACHABLE;
	next_ns = store_retry_next(&b->retry, &why, clock_mono_ns(), remote_random());
	if (next_ns == 0 && why.code == LOCK_BUSY)
		tool_die(TOOL_TEMPFAIL, &why);
	if (next_ns == 0)
		tool_die(why.code == LOCK_UNREACHABLE ? TOOL_UNAVAILABLE : client_exit_status(e),
		         &why);
	if (!b->lost)
		tool_warn("%s; trying again", e->msg);
	b->lost = true;
	b->since.waits = false;
	(void)wait_ready(NULL, 0, next_ns, &unused);
}

/* The store was made anew at the same address: what was known of the old one tells nothing. */
static bool begin_anew(struct daemon_client *st, struct block *b, const struct err *e)
{
	if (e->code != EXDEV || !b->answered || b->anew)
		return false;
	tool_warn("%s; beginning anew", e->msg);
	httpc_forget_cluster(st->remote.http);
	b->anew = true;
	b->index = 0;
	b->since = (struct raftd_since){.is_known = true};
	return true;
}

static void heard(struct daemon_client *st, struct block *b)
{
	if (b->lost)
		tool_warn("'%s': it is back", httpc_host(st->remote.http));
	b->lost = false;
	b->answered = true;
	b->anew = false;
	store_retry_succeeded(&b->retry);
}

bool store_block(struct daemon_client *st, struct remote_request *a, struct block *b,
                 const struct http_in **ret)
{
	do {
		struct err e;
		int n = ask_once(st, a, b, ret, &e);

		if (n >= 0) {
			heard(st, b);
			if (n > 0)
				return true;
		} else if (b->tells_changes && e.code == REMOTE_UNSUITED) {
			b->is_unsuited = true;
			return false;
		} else if (b->answered && is_over(b)) {
			return false;
		} else if (!begin_anew(st, b, &e)) {
			endure(st, b, &e);
		}
	} while (!b->answered || !is_over(b));
	return false;
}
