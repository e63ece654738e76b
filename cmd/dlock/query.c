#include "query.h"

#include "tool/out.h"
#include "tool/progress.h"

void lock_query_open(const char *store, const char *name, struct lock_query *ret)
{
	struct lock_options options = {.name = name, .owner = "", .on_lock_read = progress_count};
	struct err e;

	if (*name != '\0' && lock_check_name(name, &e) < 0)
		tool_usage("%s", e.msg);
	ret->holders = (struct buf){0};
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
	buf_done(&query->holders);
}

struct span lock_query_holders(struct lock_query *query)
{
	struct err e;

	buf_clear(&query->holders);
	if (lock_holders(query->lock, &query->holders, lock_reply_deadline(), &e) < 0)
		tool_fail(&e);
	return buf_span(&query->holders);
}

bool lock_query_find_enclosing(struct lock_query *query, struct holder *ret)
{
	for (struct span rest = lock_query_holders(query); holder_parse_next(&rest, ret);)
		if (ret->is_enclosing)
			return true;
	return false;
}

struct verb_options parse_verb_options(struct opts *o)
{
	struct verb_options given = {0};

	for (int id; (id = opts_next(o)) != -1;) {
		if (id == VERB_STORE)
			given.store = o->arg;
		if (id == VERB_TEXT)
			given.text = o->arg;
		given.json |= id == VERB_JSON;
		given.is_forced |= id == VERB_FORCE;
		given.is_quiet |= id == 'q';
	}
	return given;
}

const char *need_lock_name(const struct opts *o)
{
	opts_need(o, 1, 1, "NAME");
	if (o->operands[0][0] == '\0')
		tool_usage("the name of a lock is empty");
	return o->operands[0];
}

void print_verb_table(struct table *rows, const char *headings)
{
	struct table table = {0};

	for (struct span rest = span_str(headings); rest.len > 0; table.columns++) {
		const struct span heading = span_cut(&rest, ' ');

		table_add(&table, heading.p, heading.len);
	}
	out_check_memory(&rows->cells);
	buf_add(&table.cells, rows->cells.data, rows->cells.len);
	if (rows->cells.len > 0)
		table_print(&table);
	buf_done(&table.cells);
	buf_done(&rows->cells);
}
