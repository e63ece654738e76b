/*
 * bulkhead_loan: lends a command's place in a bulkhead to one command inside it, as make lends its
 * job slot.
 *
 * Without the loan, a nested bulkhead of the same name could wait forever for the place that its
 * own parent holds.  All borrowers descend from the holder, so they run on one machine whatever the
 * store is.  The loan is therefore the name of an abstract socket, which needs no file and which
 * the kernel frees when the borrower dies.  A borrower can lend the place again; BULKHEAD_LOANS
 * counts these levels, and each level has its own socket name.
 */
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/count.h"
#include "base/hash.h"
#include "bulkhead.h"
#include "os/clock.h"
#include "os/linux.h"

#define LOANS_VARIABLE "BULKHEAD_LOANS"
#define PAUSE_MIN_NS   (2 * CLOCK_NS_PER_MS)
#define PAUSE_MAX_NS   (250 * CLOCK_NS_PER_MS)
#define PAUSE_DIVISOR  8 /* The pause is the time waited so far divided by this number. */

bool may_have_enclosing_holder(const struct chain *c, const struct bulkhead_link *b)
{
	return c->first != &b->link || tool_env("SHOAL_GUARDS") != NULL ||
	       tool_env("DLOCK_HELD") != NULL;
}

/*
 * Returns the last (innermost) id in the space-separated list `ids` that occurs among the holders
 * of the lock, or NULL.
 */
static const char *find_enclosing_holder_id(const char *ids, const struct buf *holders)
{
	const char *found = NULL;

	while (ids != NULL && *ids != '\0') {
		const size_t len = strcspn(ids, " ");

		if (len == ID_HEX_LEN && memmem(holders->data, holders->len, ids, len) != NULL)
			found = ids;
		ids += len + (ids[len] == ' ');
	}
	return found;
}

bool loan_find(struct place_loan *loan, const struct chain *c, const struct bulkhead_link *b,
               struct lock *lock)
{
	const char *const lists[] = {c->id, tool_env("SHOAL_GUARDS"), tool_env("DLOCK_HELD")};
	const char *holder = NULL;
	struct buf holders = {0};
	struct err ignored;

	*loan = PLACE_LOAN_NONE;
	if (may_have_enclosing_holder(c, b) &&
	    lock_holders(lock, &holders, chain_request_deadline_ns(c), &ignored) > 0 &&
	    holders.len > 0)
		for (size_t i = 0; holder == NULL && i < COUNT(lists); i++)
			holder = find_enclosing_holder_id(lists[i], &holders);
	if (holder != NULL)
		snprintf(loan->key, sizeof(loan->key), "%.*s-%08x", (int)ID_HEX_LEN, holder,
		         crc32c(0, b->name, strlen(b->name)));
	buf_done(&holders);
	return holder != NULL;
}

static unsigned count_loan_levels(const struct place_loan *loan)
{
	unsigned levels = 0;

	for (const char *p = tool_env(LOANS_VARIABLE);
	     p != NULL && (p = strstr(p, loan->key)) != NULL; p++)
		levels++;
	return levels;
}

/*
 * If sockets are unavailable, every command may borrow the place, because waiting could deadlock.
 */
bool loan_try_borrow(struct place_loan *loan)
{
	struct sockaddr_un at;
	const socklen_t size =
	    linux_abstract_address(&at, "shoal-loan-%s-%u", loan->key, count_loan_levels(loan));

	loan->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (loan->fd < 0 || bind(loan->fd, (struct sockaddr *)&at, size) == 0 ||
	    errno != EADDRINUSE)
		return true;
	close(loan->fd);
	loan->fd = -1;
	return false;
}

int64_t loan_pause_ns(int64_t from_ns)
{
	const int64_t pause_ns = (clock_mono_ns() - from_ns) / PAUSE_DIVISOR;

	if (pause_ns < PAUSE_MIN_NS)
		return PAUSE_MIN_NS;
	return pause_ns < PAUSE_MAX_NS ? pause_ns : PAUSE_MAX_NS;
}

static void export_loans(const struct buf *loans)
{
	struct err e;

	if (buf_ok(loans, &e) < 0 || setenv(LOANS_VARIABLE, loans->data, 1) < 0)
		tool_dief(TOOL_OSERR, "out of memory");
}

void loan_run(struct place_loan *loan, struct chain *c, const struct bulkhead_link *b,
              struct guard_result *ret)
{
	const char *inherited = tool_env(LOANS_VARIABLE);
	const size_t inherited_len = inherited != NULL ? strlen(inherited) : 0;
	struct buf loans = {0};

	buf_printf(&loans, "%s%s%s%c", inherited != NULL ? inherited : "",
	           inherited != NULL ? " " : "", loan->key, '\0');
	export_loans(&loans);
	if (b->link.ends_chain && !b->is_strict)
		run_in_server_place(c, b, ret);
	else
		chain_run_inner(c, &b->link, ret);
	/* Restore the variable, because an enclosing backoff may run this guard again. */
	loans.data[inherited_len] = '\0';
	export_loans(&loans);
	buf_done(&loans);
	file_close(&io_os, loan->fd);
	loan->fd = -1;
}
