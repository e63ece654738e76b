/* store: finds and opens the store. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "dcache.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "tool/control_chars.h"
#include "tool/out.h"
#include "tool/store/location.h"

enum { OPT_HASH = OPT_LONG + 100, OPT_PREFIX }; /* Above the option ids of the verbs. */

const struct opt store_options[] = {
    {'s', "store", "STORE", "dir", "a directory, or the URL of servers; default: $DCACHE_STORE"},
    {OPT_HASH, "hash", "NAME", "rendezvous ketama ketama-plain modula",
     "how keys are placed on servers; same as ?hash=NAME"},
    {OPT_PREFIX, "prefix", "TEXT", NULL, "put this before all keys; default: $DCACHE_PREFIX"},
    {0},
};

static const struct store_rules rules = {
    .variable = "DCACHE_STORE", .kinds = STORE_ANY, .allows_size = true};
static const char *chosen_store, *chosen_hash, *chosen_prefix;

static void parse_prefix_option(const struct opts *o)
{
	struct err e;

	if (cache_check_prefix(span_str(o->arg), &e) < 0)
		opts_bad(o, "%s", e.msg);
	chosen_prefix = o->arg;
}

struct span key_prefix(void)
{
	struct err e;

	if (chosen_prefix == NULL) {
		const char *text = tool_env("DCACHE_PREFIX");

		chosen_prefix = text != NULL ? text : "";
		if (cache_check_prefix(span_str(chosen_prefix), &e) < 0)
			tool_dief(TOOL_CONFIG, "DCACHE_PREFIX: %s", e.msg);
	}
	return span_str(chosen_prefix);
}

bool parse_cache_store_option(const struct opts *o, int id)
{
	if (id == 's')
		chosen_store = o->arg;
	else if (id == OPT_HASH)
		chosen_hash = o->arg;
	else if (id == OPT_PREFIX)
		parse_prefix_option(o);
	return id == 's' || id == OPT_HASH || id == OPT_PREFIX;
}

/* Applies --hash, which overrides the parameter in the URL. */
static void apply_hash_option(struct url *url)
{
	size_t i = 0;

	while (i < url->params && strcmp(url->param[i].name, "hash") != 0)
		i++;
	if (i == URL_PARAMS_MAX)
		tool_dief(TOOL_CONFIG, "the store URL has too many parameters");
	url->param[i] = (struct url_param){"hash", chosen_hash};
	url->params += i == url->params;
}

/* ---- The user's private directory on this host. */

#define SUBDIRECTORY "/dcache"

struct own_dir {
	bool is_found;
	struct buf path; /* Empty if there is no such directory, and `error` has the reason. */
	struct err error;
};

/* A service keeps its own data in $STATE_DIRECTORY, so the store is a subdirectory. */
static int use_subdirectory(struct own_dir *d)
{
	const char *name = strrchr(d->path.data, '/'), *named = getenv(rules.variable);
	struct buf parent = d->path;
	int r = 0;

	if (name != NULL && strcmp(name, SUBDIRECTORY) == 0)
		return 0;
	d->path = (struct buf){0};
	buf_printf(&d->path, "%s" SUBDIRECTORY "%c", parent.data, '\0');
	out_check_memory(&d->path);
	/* If the variable names a directory, that may be the parent, whose files must then stay. */
	if (named == NULL || named[0] != '/')
		r = cache_dir_move(parent.data, d->path.data, &d->error);
	buf_done(&parent);
	return r;
}

static const struct own_dir *find_own_dir(void)
{
	static struct own_dir d;

	if (!d.is_found &&
	    (tool_state_dir(tool_name(), &d.path, &d.error) < 0 || use_subdirectory(&d) < 0))
		buf_done(&d.path);
	d.is_found = true;
	return &d;
}

static int create_cache_dir(const char *path, bool with_parents, struct err *e)
{
	if (untrusted_check_path(path, -1, e) < 0 && e->code == EPERM)
		return -1;
	if (with_parents && tool_make_parents(path, e) < 0)
		return -1;
	if (io_os.mkdirat(AT_FDCWD, path, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s'", path);
	return 0;
}

struct cache *open_private_cache(bool create)
{
	const struct cache_options options = {.needs = CACHE_NEEDS_VALUES};
	struct url url = {.scheme = URL_FILE};
	struct cache *own;
	struct err e;

	if (store_directory() != NULL)
		return open_cache(CACHE_NEEDS_RESULTS, &e);
	url.path = find_own_dir()->path.data;
	if (url.path == NULL)
		return NULL;
	own = cache_open(&url, &options, &e);
	if (own == NULL && create && e.code == ENOENT && create_cache_dir(url.path, true, &e) == 0)
		own = cache_open(&url, &options, &e);
	return own;
}

void execute_note_request(struct cache *c, const char *kind, const char *id, struct cache_op *op,
                          int64_t timeout_ns)
{
	char key[64];

	snprintf(key, sizeof(key), CACHE_OWN_KEY "%s:%.*s", kind, CACHE_ID_LEN, id);
	op->key = span_str(key);
	c->store->values(c, op, 1, clock_mono_ns() + timeout_ns);
	op->key = (struct span){0};
}

static void execute_privately(const char *kind, const char *id, struct cache_op *op)
{
	struct cache *own = open_private_cache(op->verb == CACHE_SET);

	if (own != NULL)
		execute_note_request(own, kind, id, op, BUDGET_NS);
	cache_close(own);
}

void load_private_note(const char *kind, const char *id, struct buf *ret)
{
	struct cache_op op = {.verb = CACHE_GET};

	execute_privately(kind, id, &op);
	*ret = op.value_got;
}

void save_private_note(const char *kind, const char *id, struct span note)
{
	struct cache_op op = {.verb = CACHE_SET, .value = note, .ttl_ns = NOTE_TTL_NS};

	execute_privately(kind, id, &op);
}

/* ---- The store. */

static struct store_target target; /* The cache borrows this URL until the process exits. */

static int find_target(struct err *e)
{
	static bool is_found;

	if (is_found)
		return 0;
	if (chosen_store == NULL && location_env(rules.variable) == NULL &&
	    find_own_dir()->path.data == NULL)
		return err_set(e, DCACHE_NO_STORE, "%s (choose a store with -s or %s)",
		               find_own_dir()->error.msg, rules.variable);
	store_target_find(&target, &rules, chosen_store);
	if (target.is_default && find_own_dir()->path.data != NULL)
		target.url.path = find_own_dir()->path.data;
	if (chosen_hash != NULL)
		apply_hash_option(&target.url);
	is_found = true;
	return 0;
}

const char *store_name(void)
{
	return target.text;
}

const char *store_directory(void)
{
	struct err ignored;

	return find_target(&ignored) == 0 && target.url.scheme == URL_FILE ? target.url.path : NULL;
}

enum url_scheme store_scheme(void)
{
	struct err ignored;

	return find_target(&ignored) == 0 ? target.url.scheme : URL_FILE;
}

struct cache *open_cache(unsigned needs, struct err *e)
{
	struct cache_options options = {.needs = needs, .prefix = key_prefix()};
	struct cache *c;

	if (find_target(e) < 0)
		return NULL;
	options.credentials = store_target_credentials(&target);
	if (target.url.scheme != URL_FILE)
		options.host_dir = find_own_dir()->path.data;
	c = cache_open(&target.url, &options, e);
	if (c != NULL || e->code != ENOENT || needs == CACHE_NEEDS_KEYS ||
	    needs == CACHE_NEEDS_LIST || target.url.scheme != URL_FILE)
		return c;
	/*
	 * Create missing parents for `run` too.  It works without its store, so a missing parent
	 * would disable the cache unnoticed.
	 */
	if (create_cache_dir(target.url.path,
	                     target.is_default || (needs & CACHE_NEEDS_RESULTS) != 0, e) < 0)
		return NULL;
	return cache_open(&target.url, &options, e);
}

struct cache *open_cache_or_exit(unsigned needs)
{
	struct err e;
	struct cache *c = open_cache(needs, &e);

	if (c == NULL)
		tool_fail(&e);
	return c;
}

int64_t parse_ttl_operand(const char *text)
{
	uint64_t ns;
	struct err e;

	if (text_duration_ns(text, &ns, &e) < 0)
		tool_usage("%s", e.msg);
	if (ns > OPT_DURATION_MAX_NS)
		tool_usage("the TTL '%s' is too long", text);
	return (int64_t)ns;
}
