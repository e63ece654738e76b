#include "sagarun/environment/snapshot.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/patterns.h"
#include "sagarun/definition/def.h"

#define PASSWORD "PGPASSWORD"

/*
 * Shells, make, systemd and shoal's wrappers set these variables for one process, or they name
 * the store and keys of sagarun.  They are never saved.
 */
static const char process_variables[] =
    "_ OLDPWD SHLVL MAKEFLAGS MAKELEVEL MAKEOVERRIDES MFLAGS MAKE_TERM* "
    "NOTIFY_SOCKET LISTEN_FDS LISTEN_FDNAMES LISTEN_PID WATCHDOG_PID WATCHDOG_USEC JOURNAL_STREAM "
    "SAGA_* SAGARUN_* TRACEPARENT TRACESTATE DEADLINE BACKOFF_TRY BACKOFF_RETRY_AFTER "
    "DCACHE_ANSWERS DCACHE_NOTICE DLOCK_HELD* DLOCK_OWNER DLOCK_TOKEN DLOCK_TURNS "
    "EVLOG_CONSUMER EVLOG_NOTICE VIGIL_JOB VIGIL_NOTICE SHOAL_GUARD* "
    "SHOAL_BREAKER_PROBES SHOAL_DEADLINE_SIGNAL SHOAL_TIMEOUT";

/*
 * The values of these variables end with a login or a CI job.  The patterns CI_* and SSH_* would
 * also match variables that select a target, such as CI_ENVIRONMENT_SLUG and SSH_HOST.
 */
static const char session_variables[] =
    "SSH_AUTH_SOCK SSH_AGENT_PID KRB5CCNAME TERM GPG_TTY DISPLAY DBUS_SESSION_BUS_ADDRESS "
    "CREDENTIALS_DIRECTORY CI_JOB_TOKEN CI_REGISTRY_PASSWORD CI_REPOSITORY_URL GITHUB_TOKEN "
    "GH_TOKEN ACTIONS_* RUNNER_TEMP RUNNER_TRACKING_ID GITHUB_ENV GITHUB_OUTPUT "
    "GITHUB_STEP_SUMMARY";

/* ---- Saving. */

/* The commands of a job may begin a saga whose undos use the job's parameters. */
static bool is_saved_variable(const char *entry)
{
	const struct span name = saga_env_name(entry);

	return name.len > 0 && entry[name.len] == '=' &&
	       (span_has_prefix(name, span_str("SAGA_PARAM_")) ||
	        !patterns_match(process_variables, name));
}

static int compare_names(const char *a, const char *b)
{
	while (*a == *b && *a != '=' && *a != '\0')
		a++, b++;
	return (unsigned char)*a - (unsigned char)*b;
}

/* Compares positions in a list of variables.  Entries with the same name keep their order. */
static int compare_positions(const void *a, const void *b)
{
	char *const *x = *(char *const *const *)a, *const *y = *(char *const *const *)b;
	const int order = compare_names(*x, *y);

	return order != 0 ? order : (x > y) - (x < y);
}

void snapshot_put(struct buf *to, char *const *variables, mode_t mask)
{
	char *const **sorted =
	    calloc(saga_env_count((const char *const *)variables) + 1, sizeof(*sorted));
	size_t count = 0;

	to->failed |= sorted == NULL;
	if (sorted == NULL)
		return;
	for (char *const *v = variables; *v != NULL; v++)
		if (is_saved_variable(*v))
			sorted[count++] = v;
	qsort(sorted, count, sizeof(*sorted), compare_positions);
	buf_printf(to, "%03o%c", (unsigned)mask, '\0');
	/* If a name occurs several times, getenv(3) returns its first value. */
	for (size_t i = 0; i < count; i++)
		if (i == 0 || compare_names(*sorted[i - 1], *sorted[i]) != 0)
			buf_add(to, *sorted[i], strlen(*sorted[i]) + 1);
	free(sorted);
}

mode_t snapshot_get_umask(struct span snapshot)
{
	return (mode_t)strtoul(snapshot.p, NULL, 8) & 0777;
}

/* ---- Restoring. */

/* Returns the entry after `entry`, or NULL.  The umask comes before the first entry. */
static const char *next_entry(struct span snapshot, const char *entry)
{
	return span_next_name(snapshot, &entry) ? entry : NULL;
}

/* Returns the entry of a variable, or "" if the snapshot lacks it. */
static const char *find_entry(struct span snapshot, struct span name)
{
	for (const char *entry = snapshot.p; (entry = next_entry(snapshot, entry)) != NULL;)
		if (span_is(saga_env_name(entry), name))
			return entry;
	return "";
}

/* Returns the next entry for libpq other than its password, or NULL. */
static const char *next_pg_setting(struct span snapshot, const char *entry)
{
	do
		entry = next_entry(snapshot, entry);
	while (entry != NULL &&
	       (strncmp(entry, "PG", 2) != 0 || span_is(saga_env_name(entry), span_str(PASSWORD))));
	return entry;
}

static bool is_inherited_by_script(const struct snapshot_restore *r, struct span name)
{
	return r->run.len == 0 || strcmp(find_entry(r->run, name), find_entry(r->saved, name)) == 0;
}

static bool has_known_role(const struct snapshot_restore *r)
{
	return (r->has_store_password && is_inherited_by_script(r, span_str(PASSWORD))) ||
	       (*find_entry(r->saved, span_str("PGHOST")) != '\0' &&
	        *find_entry(r->saved, span_str("PGUSER")) != '\0');
}

/*
 * Another password of the same role on the same server must be the newer one.  For other passwords
 * the account is unknown, and the password may even be the data that a command writes.
 */
static bool is_rotated_password(const struct snapshot_restore *r, struct span name)
{
	const char *saved = r->saved.p, *own = r->own.p;

	if (!span_is(name, span_str(PASSWORD)) || !has_known_role(r))
		return false;
	do {
		saved = next_pg_setting(r->saved, saved);
		own = next_pg_setting(r->own, own);
	} while (saved != NULL && own != NULL && strcmp(saved, own) == 0);
	return saved == NULL && own == NULL;
}

/* A value that the script has chosen, such as the token of a bot, is not that of its session. */
static bool is_session_variable(const struct snapshot_restore *r, struct span name)
{
	return patterns_match(session_variables, name) && is_inherited_by_script(r, name);
}

static bool is_fresh_variable(const struct snapshot_restore *r, struct span name)
{
	return r->fresh != NULL && (is_session_variable(r, name) || patterns_match(r->fresh, name));
}

/* Either entry is NULL if its snapshot lacks the variable. */
static void put_change(struct snapshot_restore *r, const char *saved, const char *own)
{
	const struct span name = saga_env_name(saved != NULL ? saved : own);

	if (saved != NULL && own != NULL) {
		if (strcmp(saved, own) == 0 || is_fresh_variable(r, name) ||
		    (r->fresh != NULL && is_rotated_password(r, name)))
			return;
		if (!patterns_match("PWD SHOAL_PASSWORDS", name))
			buf_printf(&r->replaced, " %.*s", (int)name.len, name.p);
	}
	if (saved != NULL)
		buf_add(&r->changes, saved, strlen(saved) + 1);
	else if (!is_fresh_variable(r, name))
		buf_printf(&r->changes, "%.*s%c", (int)name.len, name.p, '\0');
}

void snapshot_list_changes(struct snapshot_restore *r)
{
	const char *saved = next_entry(r->saved, r->saved.p), *own = next_entry(r->own, r->own.p);

	while (saved != NULL || own != NULL) {
		const int order = saved == NULL ? 1 : own == NULL ? -1 : compare_names(saved, own);

		put_change(r, order <= 0 ? saved : NULL, order >= 0 ? own : NULL);
		if (order <= 0)
			saved = next_entry(r->saved, saved);
		if (order >= 0)
			own = next_entry(r->own, own);
	}
}
