#include "raftd/consul/filter.h"

#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>

static const char node[] = "{\"Node\":\"a \\\"b\\\"\",\"Address\":\"10.0.0.1\",\"Empty\":\"\","
			   "\"TaggedAddresses\":{\"lan\":\"10.0.0.1\",\"wan\":\"1.2.3.4\"},"
			   "\"Meta\":{\"rack\":\"r1\",\"a.b\":\"x\"},\"None\":{},\"Tags\":[\"x\","
			   "\"y\"],\"ModifyIndex\":7,\"Leader\":true}";

static int judge_node(const char *expression, struct err *e)
{
	struct json_doc d;

	assert_int_equal(json_scan(node, strlen(node), &d, e), 0);
	return consul_filter_matches(span_str(expression), &d.value, e);
}

static void expressions_evaluate_as_in_consul(void **state)
{
	static const struct {
		const char *expression;
		int holds;
	} cases[] = {
	    {"Node == `a \"b\"`", 1},
	    {"Address==\"10.0.0.1\"", 1},
	    {"Address != \"10.0.0.1\"", 0},
	    {"Address == 10.0.0.1", 1},
	    {"ModifyIndex == 7 and Leader == true", 1},
	    {"Meta.rack == r1", 1},
	    {"Meta[\"a.b\"] == x", 1},
	    {"Meta.none == x", 0},
	    {"Meta.none != x", 1},
	    {"Meta.none.further == x", 0},
	    {"lan in TaggedAddresses", 1},
	    {"\"lan\" not in TaggedAddresses", 0},
	    {"TaggedAddresses contains wan", 1},
	    {"Tags contains y and Tags not contains z", 1},
	    {"Address contains \"0.0\"", 1},
	    {"Node contains `a \"`", 1},
	    {"Node contains `\\`", 0},
	    {"Node contains `` and Empty contains ``", 1},
	    {"Empty contains x", 0},
	    {"Meta is empty", 0},
	    {"Meta is not empty", 1},
	    {"None is empty and Empty is empty and Meta.none is empty", 1},
	    {"not Meta is empty", 1},
	    {"not not Meta is empty", 0},
	    /* `and` binds more tightly than `or`, `not` more than both. */
	    {"Leader == true or Leader == true and Leader == false", 1},
	    {"(Leader == true or Leader == true) and Leader == false", 0},
	    {"not Leader == false and Leader == true", 1},
	    {"not (Leader == false or (Leader == true and Node != x))", 0},
	    {"((Leader == true))", 1},
	};
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		if (judge_node(cases[i].expression, &e) != cases[i].holds)
			fail_msg("%s", cases[i].expression);
}

static void invalid_expressions_are_refused(void **state)
{
	static const char *const bad[] = {"",
	                                  "Node",
	                                  "Node ==",
	                                  "== x",
	                                  "Node = x",
	                                  "Nope == x",
	                                  "Node == x and",
	                                  "(Node == x",
	                                  "Node == x)",
	                                  "Node == \"x",
	                                  "Node is x",
	                                  "Node in",
	                                  "Node == x y",
	                                  "Node not == x",
	                                  "Node matches \"a.*\"",
	                                  "not",
	                                  "()",
	                                  "x in Node Node"};
	char deep[200];
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		if (judge_node(bad[i], &e) != -1)
			fail_msg("%s", bad[i]);
		assert_int_equal(e.code, EINVAL);
	}
	memset(deep, '(', sizeof(deep));
	deep[sizeof(deep) - 1] = '\0';
	assert_int_equal(judge_node(deep, &e), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(expressions_evaluate_as_in_consul),
	    cmocka_unit_test(invalid_expressions_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
