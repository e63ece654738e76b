#include "environ.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/clock.h"
#include "slot.h"
#include "tool/out.h"
#include "tool/wrap/due_env.h"

/*
 * If the store issues no fencing tokens, DLOCK_TOKEN is removed, so that the token of an enclosing
 * lock is not mistaken for ours.
 */
static void put_names_and_tokens(struct buf *env, const struct lock_set *set)
{
	for (size_t i = 0; i < set->count; i++)
		buf_printf(env, "%s%s", i == 0 ? "DLOCK_NAME=" : ",",
		           lock_absolute_name(set->locks[i].lock));
	buf_printf(env, "%cDLOCK_TOKEN", '\0');
	for (size_t i = 0; set->locks[0].token != 0 && i < set->count; i++)
		buf_printf(env, "%c%" PRIu64, i == 0 ? '=' : ',', set->locks[i].token);
	buf_add_char(env, '\0');
}

/* DLOCK_HELD has the owner ids of all locks that enclose the command. */
static void put_owners(struct buf *env, const struct lock_set *set)
{
	const char *inherited = tool_env("DLOCK_HELD");

	buf_printf(env, "DLOCK_HELD=%s", inherited != NULL ? inherited : set->owner);
	if (inherited != NULL && strstr(inherited, set->owner) == NULL)
		buf_printf(env, " %s", set->owner);
	buf_add_char(env, '\0');
}

/* The variable is set only if we inherit a lock.  It also has our mark, if DLOCK_HELD lacks it. */
static void put_turns(struct buf *env, const struct lock_set *set)
{
	struct buf own = {0};

	for (size_t i = 0; i < set->count; i++)
		if (set->locks[i].state == LOCK_STATE_INHERITED)
			turn_put(&own, &set->locks[i].turn, set->job->pid > 0 ? getpid() : 0,
			         set->mark);
	out_check_memory(&own);
	if (own.len == 0)
		return;
	buf_add_str(env, TURN_VARIABLE "=");
	turn_put_variable(env, buf_span(&own));
	buf_add_char(env, '\0');
	buf_done(&own);
}

/*
 * Inner locks inherit our store only if no store is configured.  They would otherwise stop
 * excluding the callers that use the configured store.  A directory gets its absolute path, so that
 * an inner dlock finds it from any working directory.
 */
void lock_environ_put(struct buf *env, const struct lock_set *set, int64_t end_ns)
{
	const struct url *url = &set->target->url;
	char *dir =
	    url->scheme == URL_FILE && !set->job->no_export ? realpath(url->path, NULL) : NULL;
	const char *store = dir != NULL ? dir : set->target->text;

	if (end_ns != 0 && set->job->pid == 0)
		tool_put_boot_timeout(env, end_ns, set->job->kill_after_ns);
	if (!set->job->no_export) {
		put_names_and_tokens(env, set);
		buf_printf(env, "DLOCK_OWNER=%s%c", set->owner, '\0');
		buf_printf(env, "DLOCK_TTL_MS=%jd%c",
		           (intmax_t)(set->job->ttl_ns / CLOCK_NS_PER_MS), '\0');
		if (store != NULL)
			buf_printf(env, "DLOCK_HELD_STORE=%s%c", store, '\0');
		if (store != NULL && !set->job->keeps_store)
			buf_printf(env, "DLOCK_OUTER_STORE=%s%c", store, '\0');
		if (dir != NULL && set->job->store == NULL && tool_env("DLOCK_STORE") != NULL)
			buf_printf(env, "DLOCK_STORE=%s%c", dir, '\0');
	}
	put_owners(env, set);
	if (set->slot != 0)
		buf_printf(env, "DLOCK_SLOT=%jd%c", (intmax_t)slot_start(set), '\0');
	if (set->listener.variable[0] != '\0')
		buf_printf(env, "%s%c", set->listener.variable, '\0');
	put_turns(env, set);
	out_check_memory(env);
	free(dir);
}
