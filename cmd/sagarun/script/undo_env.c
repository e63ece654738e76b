#include "script/undo_env.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "sagarun/definition/shell_text.h"
#include "script/channel.h"
#include "tool/out.h"

/*
 * These variables select the database or account on which a command acts, without appearing in the
 * command's text.  Do not extend STEP_TARGETS, because existing scripts would then have their undos
 * refused.
 */
#define STEP_TARGETS " AWS_PROFILE PGDATABASE PGHOST PGPORT PGSERVICE "
#define ALL_TARGETS \
	STEP_TARGETS "AWS_REGION DOCKER_HOST TF_WORKSPACE CHORDD_STORE EVLOG_STORE RAFTD_STORE "
#define DATABASE_URL "DATABASE_URL"

/* ---- Checksums.  They have only 16 bits, since they are stored and a value may be a password. */

static unsigned checksum_of_variable(struct span name)
{
	const char *entry = find_own_variable(name);

	return entry == NULL ? 0 : crc32c(0, entry, strlen(entry)) % UINT16_MAX + 1;
}

/* The login and the options of DATABASE_URL are ignored, because a password may be rotated. */
static unsigned checksum_of_database(void)
{
	const struct span selecting_keys = span_str(" host hostaddr port dbname database service ");
	const char *at = getenv(DATABASE_URL), *login_end;
	uint32_t checksum = 0;

	if (at == NULL)
		return 0;
	if (strstr(at, "://") != NULL) {
		login_end = memrchr(at, '@', strcspn(at, "?"));
		at = login_end != NULL ? login_end + 1 : strstr(at, "://") + strlen("://");
	}
	for (size_t len; *at != '\0'; at += len + (at[len] != '\0')) {
		const struct span key = saga_env_name(at);

		len = strcspn(at, "?&; ");
		if (key.len >= len || shell_text_lists_name(selecting_keys, key))
			checksum = crc32c(checksum, at, len);
	}
	return checksum % UINT16_MAX + 1;
}

static void put_variable_checksum(struct buf *to, struct span name)
{
	/* Scripts and launchers often set these, which select programs and languages, not data. */
	static const char *const prefixes[] = {"LC_",   "PYENV_", "RBENV_",
	                                       "ASDF_", "npm_",   "DLOCK_"};
	static const char names[] = " PATH LANG COLOR EDITOR INIT_CWD NODE VIRTUAL_ENV_PROMPT "
				    "VIGIL_JOB VIGIL_NOTICE DCACHE_ANSWERS DCACHE_NOTICE ";

	for (size_t i = 0; i < COUNT(prefixes); i++)
		if (span_has_prefix(name, span_str(prefixes[i])))
			return;
	if (!shell_text_lists_name(span_str(names), name))
		buf_printf(to, " %.*s=%x", (int)name.len, name.p, checksum_of_variable(name));
}

/* This word has "@" instead of "NAME=", because it covers only a part of the variable. */
static void put_database_checksum(struct buf *to)
{
	buf_printf(to, " @%x", checksum_of_database());
}

void undo_env_put_targets(struct buf *to)
{
	struct span name;

	for (const char *at = ALL_TARGETS; next_listed_word(&at, &name) && name.len > 0;)
		put_variable_checksum(to, name);
	put_database_checksum(to);
}

struct listed_checksum {
	struct span name;
	unsigned long recorded, present;
	bool is_database;
};

static bool next_checksum(const char **at, struct listed_checksum *ret)
{
	struct span word;

	if (!next_listed_word(at, &word))
		return false;
	ret->is_database = *word.p == '@';
	ret->name = ret->is_database ? span_str(DATABASE_URL) : span_cut(&word, '=');
	ret->recorded = word.len > 0 ? strtoul(word.p + ret->is_database, NULL, 16) : 0;
	ret->present = ret->is_database ? checksum_of_database() : checksum_of_variable(ret->name);
	return true;
}

void undo_env_list_changes(struct buf *to, const struct saga_step_def *step, struct span accepted)
{
	struct listed_checksum c;

	for (const char *at = step->checksums; next_checksum(&at, &c);) {
		/* Operators may rely on undoing a step from a shell that has no DATABASE_URL. */
		if (c.is_database && c.present == 0 && !saga_step_is_registration(step))
			continue;
		if (c.recorded != c.present && saga_env_find(step->env, c.name) == NULL &&
		    !shell_text_lists_name(accepted, c.name) &&
		    !shell_text_lists_name(buf_span(to), c.name))
			buf_printf(to, "%s%.*s ", to->len == 0 ? " " : "", (int)c.name.len,
			           c.name.p);
	}
	out_check_memory(to);
}

void undo_env_put_unset(struct buf *to, const struct saga_step_def *step)
{
	struct listed_checksum c;

	for (const char *at = step->checksums; next_checksum(&at, &c);)
		if (c.recorded == 0)
			buf_printf(to, "%.*s%c", (int)c.name.len, c.name.p, '\0');
	out_check_memory(to);
}

/* ---- The script's variables. */

/* Shells, make, Python and shoal's wrappers set these by themselves, for one process. */
static bool is_automatic_variable(const char *entry)
{
	static const char *const patterns[] = {"_=*",
	                                       "PWD=*",
	                                       "OLDPWD=*",
	                                       "SHLVL=*",
	                                       "MAKEFLAGS=*",
	                                       "MAKELEVEL=*",
	                                       "MAKEOVERRIDES=*",
	                                       "MFLAGS=*",
	                                       "MAKE_TERM*",
	                                       "LC_CTYPE=*",
	                                       "SAGA_*",
	                                       "TRACEPARENT=*",
	                                       "DEADLINE=*",
	                                       "BACKOFF_TRY=*",
	                                       "DLOCK_HELD=*",
	                                       "DLOCK_OWNER=*",
	                                       "SHOAL_GUARD*",
	                                       "SHOAL_STEP_SHELL=*",
	                                       "SHOAL_TIMEOUT=*"};

	for (size_t i = 0; i < COUNT(patterns); i++)
		if (fnmatch(patterns[i], entry, 0) == 0)
			return true;
	return !is_variable_name(saga_env_name(entry));
}

static const char *find_original_entry(struct span original, struct span name)
{
	for (const char *entry = NULL; span_next_name(original, &entry);)
		if (span_is(saga_env_name(entry), name))
			return entry;
	return NULL;
}

void undo_env_collect(struct undo_env *ret, struct span named, bool is_registration)
{
	const struct span targets = span_str(is_registration ? ALL_TARGETS : STEP_TARGETS);
	const struct span original = channel_get_environment();

	*ret = (struct undo_env){0};
	for (char **v = environ; *v != NULL; v++) {
		const struct span name = saga_env_name(*v);
		const char *old = find_original_entry(original, name);
		const bool is_same = old != NULL && strcmp(old, *v) == 0;

		/* An undo without its function fails by itself, so a checksum is not needed. */
		if (is_registration && span_has_prefix(name, span_str("BASH_FUNC_")))
			buf_add(&ret->entries, *v, strlen(*v) + 1);
		if ((is_same && !shell_text_lists_name(named, name) &&
		     !shell_text_lists_name(targets, name)) ||
		    is_automatic_variable(*v))
			continue;
		buf_add(&ret->entries, *v, strlen(*v) + 1);
		put_variable_checksum(&ret->checksums, name);
	}
	for (const char *old = NULL; span_next_name(original, &old);) {
		const struct span name = saga_env_name(old);

		if (find_own_variable(name) != NULL || is_automatic_variable(old))
			continue;
		buf_printf(&ret->entries, "%.*s%c", (int)name.len, name.p, '\0');
		put_variable_checksum(&ret->checksums, name);
	}
	if (is_registration)
		undo_env_put_targets(&ret->checksums);
	else if (getenv(DATABASE_URL) != NULL)
		put_database_checksum(&ret->checksums);
	out_check_memory(&ret->entries);
	out_check_memory(&ret->checksums);
}

void undo_env_done(struct undo_env *u)
{
	buf_done(&u->entries);
	buf_done(&u->checksums);
}
