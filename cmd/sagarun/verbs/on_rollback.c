/*
 * on_rollback: the verb `on-rollback`, which registers a command as an undo of the script.
 *
 * A registration is stored as an ordinary step that is already done.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "script/channel.h"
#include "script/step_json.h"
#include "script/undo_check.h"
#include "script/undo_env.h"
#include "script/undo_files.h"
#include "tool/ci.h"
#include "tool/out.h"
#include "verbs/verbs.h"

struct registration {
	char *const *command;
	char dir[PATH_MAX];
	char name[SAGA_NAME_MAX + 1];
	struct undo_env env;
	mode_t umask;
	bool has_pipe;
};

/* Appends the beginning of the step's definition. */
static void put_registration(struct buf *to, const struct registration *r)
{
	buf_printf(to, "{\"id\":\"%s\",\"run\":[\"true\"],\"undo\":[", r->name);
	/*
	 * The program would otherwise be looked up in the runner's PATH, and not in the script's.
	 */
	if (strchr(r->command[0], '/') == NULL)
		buf_add_str(to, "\"env\",");
	step_json_put_words(to, r->command);
	buf_add_char(to, ']');
}

/*
 * Collects the variables, and chooses the name.  The Nth call with the same command, directory and
 * variables always gets the same name, so a run that continues another run adds only new undos.
 */
static void identify_registration(struct registration *r)
{
	const char *slash = strrchr(r->command[0], '/');
	struct buf text = {0}, named = {0};
	struct saga_def *def;
	struct span word;
	uint64_t hash;

	put_registration(&text, r);
	def = step_json_parse(&text);
	list_saga_variables(&named, def, NULL);
	undo_env_collect(&r->env, buf_span(&named), true);
	buf_add_str(&text, r->dir);
	buf_add_char(&r->env.checksums, '\0');
	out_check_memory(&text);
	out_check_memory(&r->env.checksums);
	hash = saga_name_hash(buf_span(&text));
	/* A shell passes on its variables in any order. */
	for (const char *at = r->env.checksums.data; next_listed_word(&at, &word);)
		hash += saga_name_hash(word);
	saga_name_make(r->name, slash != NULL ? slash + 1 : r->command[0],
	               hash + channel_count_registration(hash));
	saga_def_free(def);
	buf_done(&named);
	buf_done(&text);
}

/* Returns the name of the file.  The variables rarely change, which saves most of the syncs. */
static const char *save_variables(struct saga_script *s, const struct registration *r)
{
	struct channel_registry *registry = channel_get_registry();
	const struct span entries = buf_span(&r->env.entries);
	unsigned char digest[HASH_BLAKE2B_LEN];

	if (entries.len == 0)
		return "";
	hash_blake2b_256(entries.p, entries.len, digest);
	if (memcmp(digest, registry->saved_digest, sizeof(digest)) != 0) {
		undo_files_save_variables(&s->store, s->id, r->name, entries);
		memcpy(registry->saved_name, r->name, sizeof(r->name));
		memcpy(registry->saved_digest, digest, sizeof(digest));
	}
	return registry->saved_name;
}

static void try_to_register(struct saga_script *s, const struct registration *r)
{
	struct buf text = {0};
	struct saga_def *def;

	if (s->journal.saga->state != SAGA_FORWARD)
		tool_dief(TOOL_NO,
		          "cannot register '%s', because '%s' is %s; if its work was done, undo it "
		          "by hand",
		          r->command[0], s->id, saga_state_name(s->journal.saga));
	script_require_room(s);
	put_registration(&text, r);
	step_json_put_origin(&text, s, span_str(r->env.checksums.data));
	json_add_str(&text, "x-saved", save_variables(s, r));
	json_add_u64(&text, "x-umask", r->umask);
	if (r->has_pipe)
		json_add_bool(&text, "x-piped", true);
	def = step_json_parse(&text);
	buf_add_char(&text, '}');
	out_check_memory(&text);
	script_try_to_add_done_step(s, def, buf_span(&text));
	saga_def_free(def);
	buf_done(&text);
}

/*
 * The script may have done the work already, so neither a failed step nor a signal prevents this.
 */
static void store_registration(const struct registration *r, const char *store_url)
{
	struct saga_script s = {.is_registration = true, .step = r->name, .own_step = r->name};
	struct sig stops;
	struct err e;

	if (sig_open(&stops, (const int[]){SIGINT, SIGTERM, SIGHUP, 0}, &e) < 0)
		tool_fail(&e);
	script_open_from_env(&s, store_url);
	/* A lost attempt must have its end recorded before another step follows it. */
	script_await_steps(&s);
	s.journal.on_record = NULL;
	channel_send_variables(r->name, buf_span(&r->env.entries));
	undo_files_sync(&s.store, s.id);
	while (saga_def_find_step(s.journal.def, span_str(r->name)) == SAGA_NO_STEP)
		try_to_register(&s, r);
	if (journal_sync(&s.journal, &e) < 0)
		tool_fail(&e);
	/* If GitLab is cancelling the job, the script must not go on to its next command. */
	(void)ci_await_gitlab_term();
	sig_close(&stops);
	undo_check_advise(&s, r->command);
	/*
	 * This is only a warning, because in dash a here-document looks like the input of a loop.
	 */
	if (r->has_pipe && ci_has_log())
		script_input_warn(&s);
	channel_require_no_fault();
	(void)script_close(&s, TOOL_OK);
}

int sagarun_on_rollback(struct opts *o)
{
	struct registration r = {.name = "unnamed"};
	const char *store_url;

	channel_join();
	store_url = parse_saga_store_option(o);
	if (o->rest == NULL)
		tool_usage("missing COMMAND");
	r.command = o->rest;
	if (!channel_has_registry())
		tool_dief(TOOL_USAGE,
		          "cannot register '%s', because no 'sagarun run' of this user is running "
		          "the script; start it with 'sagarun run NAME -- SCRIPT'",
		          r.command[0]);
	if (getcwd(r.dir, sizeof(r.dir)) == NULL)
		tool_dief(TOOL_OSERR, "get the current directory: %s", strerror(errno));
	undo_check_command(r.command, r.dir);
	r.has_pipe = own_input_is_possible();
	r.umask = umask(0);
	umask(r.umask);
	identify_registration(&r);
	store_registration(&r, store_url);
	undo_env_done(&r.env);
	return TOOL_OK;
}
