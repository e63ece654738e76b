#include "verbs.h"

#include "base/count.h"
#include "command_line.h"
#include "query.h"
#include "tool/store_variable.h"

static const struct opt common_options[] = {
    {VERB_STORE, "store", "URL", "dir", "where locks are kept; default: $DLOCK_STORE"},
    {0},
};

static const struct opt json_options[] = {
    {VERB_JSON, "json", NULL, NULL, "print JSON objects instead of a table"},
    {0},
};

/* `dlock hold` cannot pass the store's password on, so it is taken from the variable again. */
const char *find_held_store(const char *name)
{
	static const char *const names[] = {"SHOAL_STORE", "DLOCK_STORE"};
	const char *held = tool_env("DLOCK_NAME");

	if (held == NULL || (name != NULL && strcmp(name, held) != 0))
		return NULL;
	for (size_t i = 0; i < COUNT(names); i++)
		if (tool_env(names[i]) != NULL)
			(void)hide_store_password(tool_env(names[i]));
	return tool_env("DLOCK_HELD_STORE");
}

static int run_assert(struct opts *o)
{
	const char *list = tool_env("DLOCK_NAME");
	const char *store = parse_verb_options(o).store;
	struct lock_names names;
	bool ours = true;
	struct err e;

	opts_need(o, 0, 1, "NAME");
	if (store == NULL)
		store = find_held_store(o->operands[0]);
	if (o->operand_count > 0)
		list = o->operands[0];
	if (list == NULL)
		tool_usage("missing NAME: this command is not running under dlock");
	if (lock_names_parse(&names, list, &e) < 0)
		tool_usage("%s", e.msg);
	for (size_t i = 0; ours && i < names.count; i++) {
		struct lock_query query;

		lock_query_open(store, names.name[i], &query);
		ours = lock_query_find_enclosing(&query, &(struct holder){0});
		lock_query_close(&query);
	}
	lock_names_done(&names);
	return ours ? TOOL_OK : TOOL_NO;
}

static const struct opt fence_options[] = {
    {VERB_TEXT, "token", "N", NULL, "the fencing token; default: $DLOCK_TOKEN"},
    {0},
};

static const struct opt release_options[] = {
    {VERB_FORCE, "force", NULL, NULL, "take the lock away from its current holders"},
    {VERB_TEXT, "why", "TEXT", NULL, "the reason, for the audit record"},
    {0},
};

static const struct opt jobs_options[] = {
    {VERB_JSON, "json", NULL, NULL, "print JSON objects instead of a table"},
    {VERB_TEXT, "name", "NAME", NULL, "list the last 32 runs of this job"},
    {0},
};

static const struct opt doctor_options[] = {
    {VERB_JSON, "json", NULL, NULL, "a JSON object for each finding"},
    {'q', "quiet", NULL, NULL, "print only problems"},
    {0},
};

static const struct verb verbs[] = {
    {"who", run_who, "NAME [--json]", "show who holds a lock, and who waits for it", json_options,
     0, "@lock", "dlock who deploy"},
    {"ls", run_ls, "[--json]", "list all locks that are held", json_options, 0, NULL,
     "dlock ls --json | jq -r .name"},
    {"watch", run_dlock_watch, "NAME", "report each change of a lock", NULL, VERB_PRINTS_JSON,
     "@lock", "dlock watch deploy"},
    {"hold", run_hold, "[OPTION]... --pid PID NAME\n[OPTION]... --job NAME",
     "hold a lock for the rest of a script or CI job", hold_options, 0, "@lock",
     "eval \"$(dlock hold --pid $$ deploy || echo exit 75)\""},
    {"release", run_release, "NAME\n--force NAME --why TEXT",
     "release a lock, or take it away from its holders", release_options, 0, "@lock",
     "dlock release --force deploy --why 'the host is gone'"},
    {"audit", run_audit, "[NAME] [--json]", "list forced releases", json_options, 0, "@lock",
     "dlock audit deploy"},
    {"jobs", run_jobs, "[--json] [--name NAME]", "list the --once jobs and where they ran",
     jobs_options, 0, NULL, "dlock jobs --name report"},
    {"export", run_dlock_export, "", "print the --once records and the last token", NULL,
     VERB_PRINTS_JSON, NULL, "dlock export >locks.json"},
    {"import", run_dlock_import, "", "add the output of export, from stdin, to this store", NULL, 0,
     NULL, "dlock import --store new-locks <locks.json"},
    {"doctor", run_doctor, "[--json] [-q]", "check whether locks are reliable here", doctor_options,
     0, NULL, "dlock doctor"},
    {"assert", run_assert, "[NAME]", "check whether the lock is still held", NULL, 0, "@lock",
     "dlock deploy -c './build.sh && dlock assert && ./deploy.sh'"},
    {"fence", run_fence, "[--token N] STATEFILE [COMMAND [ARGUMENT]...]",
     "refuse holders with an older token", fence_options, VERB_COMMAND, "file",
     "dlock deploy dlock fence deploy.fence ./deploy.sh"},
    {0},
};

const struct tool_spec dlock_verbs = {
    .name = "dlock",
    .synopsis = "VERB [ARGUMENT]...",
    .summary = "manage locks",
    .verbs = verbs,
    .options = common_options,
    .has_verb_pages = true,
};
