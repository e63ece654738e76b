/* values: the verbs for plain values. */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "dcache.h"
#include "os/clock.h"
#include "tool/out.h"

bool parse_value_verb_options(struct opts *o)
{
	bool json = false;

	for (int id; (id = opts_next(o)) != -1;)
		json |= !parse_cache_store_option(o, id);
	time_limit_whole_verb();
	return json;
}

struct span parse_key_operand(const char *text)
{
	struct err e;

	if (cache_check_prefixed_key(key_prefix(), span_str(text), &e) < 0)
		tool_usage("%s", e.msg);
	return span_str(text);
}

struct cache_op *parse_key_operands(const struct opts *o, enum cache_verb verb)
{
	struct cache_op *ops = tool_alloc(o->operand_count, sizeof(*ops));

	for (int i = 0; i < o->operand_count; i++)
		ops[i] = (struct cache_op){.verb = verb, .key = parse_key_operand(o->operands[i])};
	return ops;
}

int execute_ops_or_exit(unsigned needs, struct cache_op *ops, size_t count)
{
	struct cache *c = open_cache_or_exit(CACHE_NEEDS_VALUES | needs);
	struct err e;
	int found = 0;

	if (cache_execute(c, ops, count, clock_mono_ns() + STORE_TIMEOUT_NS, &e) < 0)
		tool_fail(&e);
	for (size_t i = 0; i < count; i++) {
		if (ops[i].result < 0)
			tool_fail(&ops[i].err);
		found += ops[i].result;
	}
	cache_close(c);
	return found;
}

int dcache_get(struct opts *o)
{
	struct cache_op op = {.verb = CACHE_GET};

	(void)parse_value_verb_options(o);
	opts_need(o, 1, 1, "KEY");
	op.key = parse_key_operand(o->operands[0]);
	if (execute_ops_or_exit(0, &op, 1) == 0) {
		explain_no("no such key '%s'", o->operands[0]);
		return TOOL_NO;
	}
	tool_write(op.value_got.data, op.value_got.len);
	buf_done(&op.value_got);
	return TOOL_OK;
}

int dcache_set(struct opts *o)
{
	struct cache_op op = {.verb = CACHE_SET};
	struct buf storage = {0};

	(void)parse_value_verb_options(o);
	opts_need(o, 1, 3, "KEY");
	op.key = parse_key_operand(o->operands[0]);
	if (o->operand_count > 1)
		op.ttl_ns = parse_ttl_operand(o->operands[1]);
	if (o->operand_count == 2 && o->operands[1][strspn(o->operands[1], "0123456789.")] == '\0')
		tool_usage(
		    "'%s' could be the value or the TTL; put a TTL before the value, or write "
		    "'%ss' to store standard input",
		    o->operands[1], o->operands[1]);
	op.value = read_value_operand(o->operand_count > 2 ? o->operands[2] : "-", CACHE_VALUE_MAX,
	                              &storage);
	(void)execute_ops_or_exit(0, &op, 1);
	buf_done(&storage);
	return TOOL_OK;
}

int dcache_del(struct opts *o)
{
	struct cache_op *ops;
	int found;

	(void)parse_value_verb_options(o);
	opts_need(o, 1, -1, "KEY");
	ops = parse_key_operands(o, CACHE_DEL);
	found = execute_ops_or_exit(0, ops, (size_t)o->operand_count);
	free(ops);
	return found > 0 ? TOOL_OK : TOOL_NO;
}

int dcache_touch(struct opts *o)
{
	struct cache_op op = {.verb = CACHE_TOUCH};

	(void)parse_value_verb_options(o);
	opts_need(o, 2, 2, o->operand_count == 0 ? "KEY" : "TTL");
	op.key = parse_key_operand(o->operands[0]);
	op.ttl_ns = parse_ttl_operand(o->operands[1]);
	return execute_ops_or_exit(0, &op, 1) > 0 ? TOOL_OK : TOOL_NO;
}

int dcache_incr(struct opts *o)
{
	struct cache_op op = {.verb = CACHE_INCR, .add = 1};
	struct err e;

	(void)parse_value_verb_options(o);
	opts_need(o, 1, 3, "KEY");
	op.key = parse_key_operand(o->operands[0]);
	if (o->operand_count > 1 && text_u64(o->operands[1], 0, UINT64_MAX, &op.add, &e) < 0)
		tool_usage("%s", e.msg);
	if (o->operand_count > 2)
		op.ttl_ns = parse_ttl_operand(o->operands[2]);
	(void)execute_ops_or_exit(CACHE_NEEDS_INCR, &op, 1);
	tool_printf("%ju\n", (uintmax_t)op.number);
	return TOOL_OK;
}
