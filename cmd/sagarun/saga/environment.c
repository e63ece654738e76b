#include "saga/environment.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/patterns.h"
#include "os/access/secret.h"
#include "sagarun/environment/snapshot.h"
#include "tool/out.h"

/* SAGA_ENV_MAX also has to cover the variables that the later process must unset. */
#define VARIABLES_MAX 8000u

#define OWN_ADVICE                                                                  \
	"; to use your own variables, check that they select the same target, and " \
	"set " FRESH_VARIABLE "='*'"

/* The variables of this process that the last opened environment has replaced. */
static struct buf replaced_names;

static mode_t get_own_umask(void)
{
	const mode_t mask = umask(0);

	umask(mask);
	return mask;
}

/* ---- Saving. */

void environment_encrypt_with(struct buf *to, const struct cipher_key *key)
{
	struct buf snapshot = {0};

	snapshot_put(&snapshot, environ, get_own_umask());
	out_check_memory(&snapshot);
	if (snapshot.len > SNAPSHOT_MAX ||
	    saga_env_count((const char *const *)environ) > VARIABLES_MAX)
		tool_dief(
		    TOOL_DATA,
		    "cannot save the variables: the limit is %u variables with %u bytes in all; "
		    "unset some, or pass large values in files",
		    VARIABLES_MAX, SNAPSHOT_MAX);
	cipher_encrypt(to, key, buf_span(&snapshot));
	out_check_memory(to);
	buf_done(&snapshot);
}

void environment_encrypt(struct buf *to, struct saga_store *p)
{
	struct cipher_key key;

	secret_get_own_key(p, &key);
	environment_encrypt_with(to, &key);
}

/* ---- Restoring. */

bool environment_names_own(struct span name)
{
	const char *at = tool_env(FRESH_VARIABLE);

	for (struct span word; patterns_next(&at, &word);)
		if (span_is(word, name))
			return true;
	return false;
}

/* Returns true if the user has chosen to run later work with the variables of this process. */
static bool environment_accepts_own(void)
{
	return environment_names_own(span_str("*"));
}

bool environment_can_open(struct saga_store *p, struct span encrypted)
{
	return environment_accepts_own() || secret_find_key(p, encrypted, &(struct cipher_key){0});
}

static int fail_missing_key(struct err *e)
{
	return err_set(e, ENOKEY,
	               "its variables are encrypted with another key; set the " SECRET_VARIABLE
	               " that it began with, or use its host and user" OWN_ADVICE);
}

static int decrypt_environment(struct buf *to, struct saga_store *p, struct span encrypted,
                               struct err *e)
{
	struct cipher_key key;

	return secret_find_key(p, encrypted, &key) ? cipher_decrypt(to, &key, encrypted, e)
	                                           : fail_missing_key(e);
}

static void put_fresh_patterns(struct buf *to, const struct saga_store *p)
{
	const char *fresh = tool_env(FRESH_VARIABLE);

	buf_add_str(to, fresh != NULL ? fresh : "");
	/* If this URL has led us to the saga, it names the same server with a working password. */
	if (evlog_dir_path(p->log) == NULL && !p->is_named_by_option &&
	    tool_env("SAGARUN_STORE") == NULL)
		buf_add_str(to, " SHOAL_STORE");
	buf_add_char(to, '\0');
	out_check_memory(to);
}

static void compare_with_own(struct opened_environment *o, const struct saga_store *p,
                             struct span saved, bool is_later)
{
	struct buf own = {0}, fresh = {0};
	struct snapshot_restore r;

	snapshot_put(&own, environ, 0);
	out_check_memory(&own);
	put_fresh_patterns(&fresh, p);
	r = (struct snapshot_restore){.saved = saved,
	                              .own = buf_span(&own),
	                              .run = o->run,
	                              .fresh = is_later ? fresh.data : NULL,
	                              .changes = o->changes};
	r.has_store_password = evlog_dir_path(p->log) == NULL && !p->is_named_by_option &&
	                       getenv(SECRET_PASSWORDS) == NULL;
	snapshot_list_changes(&r);
	out_check_memory(&r.changes);
	o->changes = r.changes;
	o->umask = snapshot_get_umask(saved);
	if (is_later) {
		buf_clear(&replaced_names);
		buf_add(&replaced_names, r.replaced.data, r.replaced.len);
	}
	buf_done(&r.replaced);
	buf_done(&fresh);
	buf_done(&own);
}

int environment_open(struct opened_environment *o, struct saga_store *p, struct span encrypted,
                     bool is_later, struct err *e)
{
	struct buf saved = {0};
	const int r = decrypt_environment(&saved, p, encrypted, e);

	buf_clear(&o->changes);
	o->umask = get_own_umask();
	if (r == 0)
		compare_with_own(o, p, buf_span(&saved), is_later);
	buf_done(&saved);
	return r < 0 && !environment_accepts_own() ? -1 : 0;
}

/* The values of the key `env` and of --env are already in the list, and take precedence. */
static void add_changes(const struct opened_environment *o, struct saga_def *def,
                        const char *const **env)
{
	struct err e;

	if (saga_env_add(def, env, buf_span(&o->changes), &e) < 0)
		tool_fail(&e);
}

void environment_apply_to_step(const struct opened_environment *o, struct saga_def *def,
                               size_t step)
{
	struct saga_step_def *d = &def->steps[step];

	if (d->env == NULL)
		d->env = def->env;
	add_changes(o, def, &d->env);
	if (!d->has_umask)
		d->umask = o->umask;
	d->has_umask = true;
}

[[noreturn]] static void exit_unchanged(const struct saga_journal *j, struct err *e)
{
	err_wrap(e, "'%s' was not changed", j->id);
	tool_die(e->code == ENOKEY ? TOOL_CONFIG : TOOL_IOERR, e);
}

/* Journals of format 1 have no environments. */
static int check_older_script(struct err *e)
{
	return environment_accepts_own()
	           ? 0
	           : err_set(e, ENOKEY,
	                     "an older sagarun ran its script, and did not save all "
	                     "variables" OWN_ADVICE);
}

int environment_check_saga(struct saga_store *p, const struct saga_journal *j, struct err *e)
{
	if (j->environment.len > 0)
		return environment_can_open(p, j->environment) ? 0 : fail_missing_key(e);
	if (j->def->script)
		return j->saga->state == SAGA_FORWARD ? 0 : check_older_script(e);
	if (j->def->format > 1 && j->worker == NULL && !environment_accepts_own())
		return err_set(e, ENOKEY,
		               "it is a step of a job, so a worker continues it" OWN_ADVICE);
	return 0;
}

void environment_copy(struct buf *to, struct saga_store *p, const struct saga_journal *j)
{
	struct err e;

	if (environment_check_saga(p, j, &e) < 0)
		exit_unchanged(j, &e);
	buf_add(to, j->environment.p, j->environment.len);
	out_check_memory(to);
}

void environment_restore_saga(struct saga_store *p, struct saga_journal *j)
{
	struct opened_environment o = {0};
	struct err e;

	if (environment_check_saga(p, j, &e) < 0)
		exit_unchanged(j, &e);
	if (j->environment.len == 0)
		return;
	if (environment_open(&o, p, j->environment, true, &e) < 0)
		exit_unchanged(j, &e);
	add_changes(&o, j->def, &j->def->env);
	umask(o.umask);
	buf_done(&o.changes);
}

void environment_restore_steps(struct saga_store *p, struct saga_journal *j, uint64_t own_after)
{
	struct opened_environment o = {0};
	const char *opened = NULL;
	struct buf run = {0};
	struct err e;

	if (j->environment.len > 0 && decrypt_environment(&run, p, j->environment, &e) == 0)
		o.run = buf_span(&run);
	for (size_t i = 0; i < j->def->count; i++) {
		const struct span encrypted = j->steps[i].environment;

		if (encrypted.len == 0 ||
		    (saga_step_is_settled(j->saga, i) && !saga_has_to_undo(j->saga, i)))
			continue;
		/* Most steps share the environment of the step before them. */
		if (encrypted.p != opened &&
		    environment_open(&o, p, encrypted, j->saga->steps[i].seq <= own_after, &e) < 0)
			exit_unchanged(j, &e);
		opened = encrypted.p;
		environment_apply_to_step(&o, j->def, i);
	}
	buf_done(&run);
	buf_done(&o.changes);
}

void environment_require_own(const struct saga_journal *j)
{
	struct err e;

	if (check_older_script(&e) < 0)
		exit_unchanged(j, &e);
}

void environment_report_replaced(const char *id)
{
	if (replaced_names.len > 0)
		tool_warn("'%s' uses its saved values of%.*s; to use one of yours, such as a new "
		          "token, set " FRESH_VARIABLE "=NAME",
		          id, (int)replaced_names.len, replaced_names.data);
	buf_done(&replaced_names);
}
