/*
 * verbs: the table of dlock's verbs, the lock handle that they share, and the verb `dlock assert`.
 */
#include "base/count.h"
#include "dlock.h"
#include "os/wait.h"
#include "tool/progress.h"
#include "tool/store_variable.h"

static const struct opt common_options[] = {
    {VERB_STORE, "store", "URL", "dir", "where locks are kept"},
    {0},
};

static const struct opt json_options[] = {
    {VERB_JSON, "json", NULL, NULL, "print JSON objects instead of a table"},
    {0},
};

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

int compare_bytes(const struct buf *a, const struct buf *b)
{
	size_t len = a->len < b->len ? a->len : b->len;
	int c = len > 0 ? memcmp(a->data, b->data, len) : 0;

	return c != 0 ? c : (a->len > b->len) - (a->len < b->len);
}

static bool is_held_by_enclosing_dlock(const char *store, const char *name)
{
	struct buf lines = {0};
	struct holder holder;
	struct lock_query query;
	bool ours;

	lock_query_open(store, name, &query);
	ours = lock_query_find_enclosing(&query, &lines, &holder);
	buf_done(&lines);
	lock_query_close(&query);
	return ours;
}

/* `dlock hold` cannot pass the store's password on, so it is taken from the variable again. */
static const char *read_held_store(void)
{
	static const char *const names[] = {"SHOAL_STORE", "DLOCK_STORE"};

	for (size_t i = 0; i < COUNT(names); i++)
		if (tool_env(names[i]) != NULL)
			(void)hide_store_password(tool_env(names[i]));
	return tool_env("DLOCK_HELD_STORE");
}

static int run_assert(struct opts *o)
{
	const char *list = tool_env("DLOCK_NAME");
	const char *store;
	struct lock_names names;
	bool ours = true;
	struct err e;

	(void)lock_query_parse_options(o, &store);
	opts_need(o, 0, 1, "NAME");
	warn_if_name_is_path(o);
	if (store == NULL && list != NULL &&
	    (o->operand_count == 0 || strcmp(o->operands[0], list) == 0))
		store = read_held_store();
	if (o->operand_count > 0)
		list = o->operands[0];
	if (list == NULL)
		tool_usage("missing NAME: this command is not running under dlock");
	if (lock_names_parse(&names, list, &e) < 0)
		tool_usage("%s", e.msg);
	for (size_t i = 0; i < names.count; i++)
		ours = ours && is_held_by_enclosing_dlock(store, names.name[i]);
	lock_names_done(&names);
	return ours ? TOOL_OK : TOOL_NO;
}

static const struct opt fence_options[] = {
    {VERB_OWN, "token", "N", NULL, "the fencing token; default: $DLOCK_TOKEN"},
    {0},
};

static const struct opt release_options[] = {
    {VERB_FORCE, "force", NULL, NULL, "take the lock away from its current holders"},
    {VERB_OWN, "why", "TEXT", NULL, "the reason, for the audit record"},
    {0},
};

static const struct opt jobs_options[] = {
    {VERB_JSON, "json", NULL, NULL, "print JSON objects instead of a table"},
    {VERB_OWN, "name", "NAME", NULL, "list the last 32 runs of this job"},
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
