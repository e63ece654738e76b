/* grants: the verb grants, which prints the SQL that lets a role use the stores in PostgreSQL. */
#include <string.h>

#include "base/count.h"
#include "evlog/pg/pg_create.h"
#include "host/store.h"
#include "net/pg/pg.h"
#include "shoal.h"
#include "tool/control_chars.h"

#define ROLE_NAME_MAX 63

enum role_kind { ROLE_WORKER, ROLE_APP, ROLE_READER, ROLE_KINDS };

static const char *const role_words[ROLE_KINDS] = {"worker", "app", "reader"};

/* In these lists, each line is a grant, and '@' stands for the schema. */
#define TOOL_RIGHTS                                                               \
	"EXECUTE ON ALL ROUTINES IN SCHEMA @\nSELECT ON ALL TABLES IN SCHEMA @\n" \
	"SELECT, UPDATE ON ALL SEQUENCES IN SCHEMA @\n"
#define CHANGE_LOCKS "INSERT, UPDATE, DELETE ON @.lock_holds, @.lock_names, @.lock_waits"
#define READ_LOG                                                                      \
	"SELECT ON @.events, @.parts, @.store, @.log, @.marks, @.frames, @.cursors, " \
	"@.lock_holds\n"                                                              \
	"EXECUTE ON FUNCTION @.log_end, @.read_stream, @.lock_is_held\n"

static const struct tool_rights {
	const char *variable, *default_schema;
	const char *rights[ROLE_KINDS];
} tools[] = {
    {"EVLOG_STORE",
     "shoal_evlog",
     {TOOL_RIGHTS CHANGE_LOCKS ", @.cursors, @.snapshots\n", "EXECUTE ON FUNCTION @.append\n",
      READ_LOG}},
    {"SAGARUN_STORE",
     "shoal_sagarun",
     {TOOL_RIGHTS CHANGE_LOCKS "\n", "EXECUTE ON FUNCTION @.submit, @.schedule\n",
      "SELECT ON @.jobs\n"}},
    {"DLOCK_STORE",
     "shoal_dlock",
     {TOOL_RIGHTS CHANGE_LOCKS ", @.lock_forced\nUPDATE ON @.lock_floor\n"}},
    {"RATELIMIT_STORE",
     "shoal_ratelimit",
     {TOOL_RIGHTS "INSERT, UPDATE, DELETE ON @.rate_limits\n"}},
};

/* Returns the schema that the tool uses on this host, or NULL if its store is of another kind. */
static const char *find_tool_schema(const struct tool_rights *t)
{
	const char *text = location_env(t->variable), *schema;
	struct pg *pg;
	struct err e;

	if (text == NULL || !url_is_postgresql(text))
		return NULL;
	if ((pg = pg_log_new_client(text, t->default_schema, &e)) == NULL)
		tool_dief(TOOL_CONFIG, "%s: %s", t->variable, e.msg);
	schema = format_permanent("%s", pg_schema(pg));
	pg_free(pg);
	return schema;
}

static void print_grants(const char *rights, const char *schema, const char *role)
{
	for (const char *p = rights; *p != '\0'; p++) {
		if (p == rights || p[-1] == '\n')
			tool_print("GRANT ");
		if (*p == '@')
			tool_printf("\"%s\"", schema);
		else if (*p == '\n')
			tool_printf(" TO \"%s\";\n", role);
		else
			tool_write(p, 1);
	}
}

int shoal_grants(struct opts *o)
{
	const char *schemas[COUNT(tools)], *role;
	bool has_settings = false;
	size_t kind = 0;

	while (opts_next(o) != -1)
		;
	opts_need(o, 1, 2, "worker, app or reader");
	while (kind < ROLE_KINDS && strcmp(o->operands[0], role_words[kind]) != 0)
		kind++;
	if (kind == ROLE_KINDS)
		tool_usage("'%s' is not a kind of role: give worker, app or reader, and then the "
		           "role's name",
		           o->operands[0]);
	role = o->operands[o->operand_count - 1];
	if (strlen(role) > ROLE_NAME_MAX)
		tool_usage("'%s' is not the name of a role: PostgreSQL allows at most %d bytes",
		           role, ROLE_NAME_MAX);
	/* PostgreSQL treats the name "public" as everybody, even in quotes. */
	if (role[0] == '\0' || strpbrk(role, "\"\n\r") != NULL || strcmp(role, "public") == 0)
		tool_usage("'%s' is not the name of a role", role);
	for (size_t i = 0; i < COUNT(tools); i++) {
		schemas[i] = find_tool_schema(&tools[i]);
		has_settings |= schemas[i] != NULL;
	}
	for (size_t i = 0; i < COUNT(tools); i++) {
		if (!has_settings)
			schemas[i] = tools[i].default_schema;
		if (tools[i].rights[kind] == NULL || schemas[i] == NULL)
			continue;
		print_grants("USAGE ON SCHEMA @\n", schemas[i], role);
		print_grants(tools[i].rights[kind], schemas[i], role);
	}
	return TOOL_OK;
}
