/* meta: attributes that are added to every event of an append, from -m and from the environment. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "append.h"
#include "base/trace.h"
#include "util.h"

void meta_parse_option(struct event_parser *p, const struct opts *o)
{
	const char *equals = strchr(o->arg, '=');
	char *name;
	struct err e;

	if (equals == NULL)
		opts_bad(o, "'%s' is not NAME=VALUE", o->arg);
	name = copy_string_or_die(o->arg, (size_t)(equals - o->arg));
	if (event_add_common_attr(p, name, equals + 1, strlen(equals + 1), &e) < 0)
		opts_bad(o, "%s", e.msg);
	free(name);
}

/*
 * Sets an attribute from an environment variable.  Returns false if the variable is unset, or if -m
 * has already set the attribute.
 */
static bool add_attribute_from_env(struct event_parser *p, const char *attribute,
                                   const char *variable)
{
	const char *value = tool_env(variable);
	struct err e;

	if (value == NULL)
		return false;
	if (event_add_common_attr(p, attribute, value, strlen(value), &e) == 0)
		return true;
	if (e.code != EEXIST)
		tool_dief(TOOL_CONFIG, "%s: %s", variable, e.msg);
	return false;
}

void meta_add_from_env(struct event_parser *p)
{
	const char *parent = tool_env("TRACEPARENT");

	add_attribute_from_env(p, "correlationid", "EVLOG_CORRELATION");
	add_attribute_from_env(p, "causationid", "EVLOG_CAUSATION");
	if (parent != NULL && trace_context_parse(&(struct trace_context){0}, parent) &&
	    add_attribute_from_env(p, "traceparent", "TRACEPARENT"))
		add_attribute_from_env(p, "tracestate", "TRACESTATE");
}
