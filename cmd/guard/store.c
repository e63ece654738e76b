/*
 * store: handles the options about a guard's store, and dispatches verbs, which may be preceded by
 * --store.
 */
#include <string.h>

#include "guard.h"
#include "tool/opt_command.h"
#include "tool/spelling.h"
#include "tool/store/location.h"

int next_guard_option(struct opts *o)
{
	struct chain *c = current_chain();
	int id;

	while ((id = opts_next(o)) != -1) {
		c->option_count++;
		if (id == OPT_METRICS)
			metrics_option(o);
		else if (id == OPT_STATUS_FD)
			status_option(&c->status, o);
		else
			break;
	}
	return id;
}

bool is_guard_verb(const struct opts *o)
{
	const struct tool_spec *verbs = o->spec->instead;

	if (o->dashes || o->operand_count == 0)
		return false;
	if (spelling_find_verb(verbs->verbs, o->operands[0]) != NULL ||
	    strcmp(o->operands[0], "help") == 0)
		return true;
	opts_check_verb_typo(o, verbs);
	return false;
}

/* The verb reads the store from a variable, which may contain a password, unlike an option. */
static void pass_store_to_verb(const char *variable, const char *store)
{
	struct store_target checked;

	if (*store == '\0')
		tool_usage("the name of the store is empty");
	if (url_is_redis(store) || url_is_postgresql(store)) {
		store_target_find(&checked, &(struct store_rules){.kinds = STORE_ANY}, store);
		store_target_done(&checked);
	}
	set_guard_variable(variable, store);
}

int run_guard_verb(const struct opts *o, const char *store)
{
	if (current_chain()->option_count > (store != NULL))
		tool_usage("'%s' is a verb: put its options after it", o->operands[0]);
	if (store != NULL)
		pass_store_to_verb(state_store_variable(o->spec->name), store);
	return opts_run_verb(o, o->spec->instead);
}

bool parse_on_away_option(const struct opts *o)
{
	bool runs = strcmp(o->arg, "run") == 0;

	if (!runs && strcmp(o->arg, "refuse") != 0)
		opts_bad(o, "'%s' is neither 'refuse' nor 'run'", o->arg);
	return runs;
}

const char *parse_store_and_name(struct opts *o)
{
	const char *store = NULL;

	while (next_guard_option(o) != -1)
		store = o->arg;
	opts_need(o, 1, 1, "NAME");
	return store;
}
