/* budget: reads and updates the file of a retry budget. */
#include "guard/budget.h"

#include <errno.h>
#include <string.h>

#include "guard.h"
#include "os/file.h"
#include "os/lock/state_file.h"

void parse_budget_option(struct budget_option *b, const struct opts *o)
{
	const char *colon = strrchr(o->arg, ':');
	size_t len = colon != NULL ? (size_t)(colon - o->arg) : 0;
	struct err e;

	if (colon == NULL || len >= sizeof(b->name))
		opts_bad(o, "'%s' is not NAME:SHARE, such as api:0.2", o->arg);
	memcpy(b->name, o->arg, len);
	b->name[len] = '\0';
	if (guard_name_check(b->name, &e) < 0 || percent_parse(colon + 1, &b->share, &e) < 0)
		opts_bad(o, "%s", e.msg);
}

static int open_budget(const struct budget_option *b, struct err *e)
{
	struct state_store store;
	int fd = -1;

	if (state_store_try_open(&store, "backoff", b->store, STORE_DIR, e) == 0)
		fd = guard_file_open(store.dir, b->name, BUDGET_SUFFIX, true, e);
	state_store_close(&store);
	if (fd < 0 && e->code == EOPNOTSUPP)
		tool_fail(e);
	return fd;
}

/* If the budget cannot be read or written, the retry is allowed with a warning. */
bool use_budget(const struct chain *c, const struct budget_option *b, bool is_first)
{
	struct budget now;
	struct err e;
	int fd = open_budget(b, &e);
	bool may_retry = true;
	int n =
	    fd < 0 ? -1 : state_file_lock(fd, &now, sizeof(now), chain_request_deadline_ns(c), &e);

	if (n >= 0) {
		if (n < (int)sizeof(now) || !budget_is_valid(&now))
			budget_init(&now);
		if (is_first)
			budget_earn(&now, b->share);
		else
			may_retry = budget_spend(&now);
		budget_update_crc(&now);
		n = state_file_unlock(fd, &now, sizeof(now), &e);
	}
	if (n < 0)
		tool_warn("continuing without the retry budget '%s': %s", b->name, e.msg);
	file_close(&io_os, fd);
	return may_retry || n < 0;
}
