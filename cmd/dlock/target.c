#include "target.h"

#include <errno.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "dlock/dir/file_floor.h"
#include "tool/control_chars.h"
#include "tool/service_dir.h"
#include "tool/store/key.h"

void create_lock_store_parents(const struct store_target *target)
{
	const char *path = target->url.path;
	/* The parents of a store that the user named must already exist. */
	const bool is_missing = target->is_default && access(path, F_OK) < 0 && errno == ENOENT;
	struct err e;

	if (is_missing && tool_make_parents(path, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
	/* The service may have received tokens from the user's directory while it was writable. */
	if (target->is_default && service_dir_is_new_lock_store(path) &&
	    file_floor_start_at_clock(path, &e) < 0)
		tool_fail(&e);
}

void find_lock_store(const char *given, struct store_target *ret)
{
	static const struct store_rules rules = {.variable = "DLOCK_STORE",
	                                         .inherited = "DLOCK_OUTER_STORE",
	                                         .kinds = STORE_ANY,
	                                         .has_no_letter = true};

	store_target_find(ret, &rules, given);
	if (ret->is_default)
		warn_if_all_can_write(ret->url.path);
}

struct lock *open_lock_at(const struct store_target *target, const struct lock_options *options,
                          struct err *e)
{
	struct lock_options all = *options;

	all.restores_file = true;
	all.locks_path = true;
	all.credentials = store_target_credentials(target);
	all.ca = location_env("SHOAL_CA_FILE");
	return lock_open(&target->url, &all, e);
}

struct lock *open_own_lock(const struct store_target *target, const char *name, struct err *e)
{
	static char owner[ID_HEX_LEN + 1];
	static struct buf holder;

	buf_clear(&holder);
	buf_add_char(&holder, '{');
	json_add_str(&holder, "name", name);
	buf_add_char(&holder, '}');
	if (buf_ok(&holder, e) < 0 || lock_make_owner(owner, e) < 0)
		return NULL;
	return open_lock_at(
	    target,
	    &(struct lock_options){
		.name = name, .owner = owner, .ttl_ns = LOCK_TTL_NS, .holder = buf_span(&holder)},
	    e);
}

void treat_refusal_as_outage(struct err *e)
{
	if (e->code == EPERM || e->code == LOCK_NO_SERVER)
		e->code = e->code == EPERM ? LOCK_BUSY : LOCK_UNREACHABLE;
}
