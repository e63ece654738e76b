#include "query.h"

#include "holder.h"
#include "os/wait.h"
#include "target.h"
#include "tool/progress.h"

void lock_query_open(const char *store, const char *name, struct lock_query *ret)
{
	struct lock_options options = {.name = name, .owner = "", .on_lock_read = progress_count};
	struct err e;

	if (*name != '\0' && lock_check_name(name, &e) < 0)
		tool_usage("%s", e.msg);
	find_lock_store(store, &ret->target);
	if (*name == '\0')
		progress_begin("reading the store", "locks", 0);
	ret->lock = open_lock_at(&ret->target, &options, &e);
	if (ret->lock == NULL)
		tool_fail(&e);
}

void lock_query_close(struct lock_query *query)
{
	lock_close(query->lock);
	store_target_done(&query->target);
}

int lock_query_holders(struct lock_query *query, struct buf *lines)
{
	struct err e;
	int n = lock_holders(query->lock, lines, wait_deadline_ms(REPLY_TIMEOUT_MS), &e);

	if (n < 0)
		tool_fail(&e);
	return n;
}

bool lock_query_find_enclosing(struct lock_query *query, struct buf *lines, struct holder *ret)
{
	(void)lock_query_holders(query, lines);
	for (struct span rest = buf_span(lines); holder_parse_next(&rest, ret);)
		if (ret->is_enclosing)
			return true;
	return false;
}

bool lock_query_parse_options(struct opts *o, const char **ret_store)
{
	bool json = false;

	*ret_store = NULL;
	for (int id; (id = opts_next(o)) != -1;)
		if (id == VERB_STORE)
			*ret_store = o->arg;
		else
			json = true;
	return json;
}
