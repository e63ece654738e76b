#include "cached.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/deadline.h"
#include "os/clock.h"
#include "os/fast_hash.h"
#include "tool/wrap/due_env.h"

#define SKEW_NS (60 * CLOCK_NS_PER_SEC) /* Tolerated difference between the clocks of hosts. */

void cached_parse_tag_option(struct cache_run *r, const struct opts *o)
{
	struct err e;

	if (cache_check_tag(o->arg, &e) < 0)
		opts_bad(o, "%s", e.msg);
	if (r->tag_count == CACHE_TAGS_MAX)
		opts_bad(o, "given more than %d times", CACHE_TAGS_MAX);
	r->tags[r->tag_count++] = o->arg;
}

/* ---- Reading. */

static int64_t store_deadline(const struct cache_run *r)
{
	return clock_mono_ns() + r->budget_ns;
}

static int64_t compute_result_age(const struct cached_result *a)
{
	const int64_t age_ns = clock_wall_ns() - a->made_ns;

	/* A clock was wrong, so the age is unknown.  Treat the result as very old. */
	return age_ns < -SKEW_NS ? RESULT_TIME_MAX_NS : MAX(age_ns, 0);
}

static bool is_result_rejected(const struct cache_run *r, const struct cached_result *a)
{
	return r->cache_key.outputs.count > 0 && a->made_ns <= r->rejected_made_ns;
}

/* Reading the outputs takes time, so the verdict for the last result is remembered. */
static bool result_suits_outputs(struct cache_run *r, const struct cached_result *a)
{
	struct err why;

	if (a->manifest.len == 0)
		return true;
	if (a->made_ns != r->compared_made_ns)
		r->output_mismatch =
		    outputs_check_manifest(&r->cache_key.outputs, a->manifest, NULL, &why) < 0
			? why
			: (struct err){0};
	r->compared_made_ns = a->made_ns;
	r->has_foreign_result |= r->output_mismatch.code != 0;
	return r->output_mismatch.code == 0;
}

static bool is_result_fresh(const struct cache_run *r, const struct cached_result *a,
                            int64_t age_ns)
{
	return age_ns < run_jittered_ttl(r->state.rules.ttl_ns, a->spread) ||
	       age_ns < clock_boot_ns() - r->began_ns;
}

/* Decodes the blob in *k.  Returns true if it is valid, has this id, and is trusted. */
static bool decode_trusted_result(struct cache_run *r, struct loaded_result *k,
                                  const char id[CACHE_ID_LEN])
{
	struct span blob = {k->blob.data, k->blob.len};
	struct err e;

	fast_hash_enable_for(blob.len);
	if (result_decode(blob, &k->a, &e) < 0) {
		if (!r->has_reported_damage)
			tool_warn("the cache is ignored: %s", e.msg);
		r->has_reported_damage = true;
		return false;
	}
	if (is_result_rejected(r, &k->a) || !span_is(k->a.id, (struct span){id, CACHE_ID_LEN}) ||
	    !is_result_trusted(&r->signing, blob))
		return false;
	k->age_ns = compute_result_age(&k->a);
	return true;
}

/* Spares the download of an archive that will not be restored. */
static bool is_archive_wanted(void *arg, struct span blob)
{
	struct cache_run *r = arg;
	struct cached_result a;
	struct err ignored;

	if (r->command == NULL || result_decode(blob, &a, &ignored) < 0 ||
	    !is_result_trusted(&r->signing, blob) || is_result_rejected(r, &a))
		return false;
	return is_result_fresh(r, &a, compute_result_age(&a)) && result_suits_outputs(r, &a);
}

/*
 * Returns true if a result suits our --tag and --ok options.  A result without our tags would
 * survive their invalidation, and its exit status may count as a success only for other callers.
 */
static bool result_suits_options(const struct cache_run *r, const struct cached_result *a)
{
	for (size_t i = 0; i < r->tag_count; i++) {
		size_t k = 0;

		while (k < a->tag_count && !span_is(a->tags[k].name, span_str(r->tags[i])))
			k++;
		if (k == a->tag_count)
			return false;
	}
	return r->is_ok[a->status];
}

/*
 * Returns 1 if all tags of a result still have their recorded numbers, 0 if any was invalidated, or
 * -1 on error.
 */
static int are_result_tags_current(struct cache_run *r, const struct cached_result *a,
                                   struct err *e)
{
	char names[CACHE_TAGS_MAX][CACHE_TAG_MAX + 1];
	const char *list[CACHE_TAGS_MAX];
	uint64_t numbers[CACHE_TAGS_MAX];

	for (size_t i = 0; i < a->tag_count; i++) {
		snprintf(names[i], sizeof(names[i]), "%.*s", (int)a->tags[i].name.len,
		         a->tags[i].name.p);
		list[i] = names[i];
		if (cache_check_tag(names[i], e) < 0)
			return 0;
	}
	if (a->tag_count > 0 &&
	    r->cache->store->tags(r->cache, list, a->tag_count, numbers, store_deadline(r), e) < 0)
		return -1;
	for (size_t i = 0; i < a->tag_count; i++)
		if (numbers[i] != a->tags[i].number)
			return 0;
	return 1;
}

void cached_set_store_deadline(struct cache_run *r)
{
	const int64_t left_ns = deadline_left_ns(r->due_ns, clock_wall_ns());
	const int64_t least_ns = r->reserve_ns / 4;

	if (r->cache == NULL || r->due_ns == DEADLINE_NEVER)
		return;
	r->cache->limit_ns = r->reserve_ns == 0
	                         ? time_limit_end_ns()
	                         : deadline_after(clock_mono_ns(), MAX(left_ns, least_ns));
}

/*
 * Opens the store at its first use, and returns false if that fails.  Exits if the store is
 * unsupported.
 */
static bool ensure_cache_open(struct cache_run *r)
{
	const unsigned needs = CACHE_NEEDS_RESULTS | (r->tag_count > 0 ? CACHE_NEEDS_TAGS : 0);

	if (r->cache != NULL)
		return true;
	r->cache = open_cache(needs, &r->store_error);
	cached_set_store_deadline(r);
	if (r->cache == NULL && r->store_error.code == CACHE_UNSUPPORTED)
		tool_fail(&r->store_error);
	return r->cache != NULL;
}

/*
 * The local store only passes a result to callers that have waited for it.  It never serves later
 * callers, because it does not learn when the result is replaced or removed on the servers.
 */
bool cached_use_local_lock(struct cache_run *r)
{
	struct cache *own;

	if (r->store_error.code != CACHE_UNAVAILABLE || r->cache == NULL || r->local_ns != 0 ||
	    r->state.has_failed || r->state.rules.background || r->cache_key.outputs.count > 0 ||
	    is_computed_by_ancestor(r->cache_key.id) ||
	    (r->signing.trust_path != NULL && signing_key(&r->signing) == NULL))
		return false;
	own = open_private_cache(true);
	if (own == NULL)
		return false;
	cache_close(r->cache);
	r->cache = own;
	r->outage = r->store_error;
	r->local_ns = clock_boot_ns();
	cache_key_add_store(&r->cache_key, store_name());
	return true;
}

static void free_loaded_result(struct loaded_result *k)
{
	buf_done(&k->blob);
	cache_archive_close(&k->archive);
}

/* Returns 1 if the store has a trusted result with this id, 0 if not, or -1 on error. */
static int read_trusted_result(struct cache_run *r, const char id[CACHE_ID_LEN],
                               struct loaded_result *ret)
{
	int n;

	*ret = (struct loaded_result){.archive = {.is_wanted = is_archive_wanted, .arg = r}};
	n = r->cache->store->read(r->cache, id, &ret->blob,
	                          r->cache_key.outputs.count > 0 ? &ret->archive : NULL,
	                          store_deadline(r), &r->store_error);
	return n == 1 ? decode_trusted_result(r, ret, id) : n;
}

/*
 * Reads the result that this id leads to.  Returns 1 if it is usable for this call, or else frees
 * it and returns 0, or -1 on error.
 */
static int read_usable_result(struct cache_run *r, const char id[CACHE_ID_LEN],
                              struct loaded_result *k)
{
	int n = read_trusted_result(r, id, k);

	if (n == 1 && k->a.alias_of.len > 0) {
		struct loaded_result alias = *k;

		n = read_trusted_result(r, alias.a.alias_of.p, k);
		free_loaded_result(&alias);
	}
	if (n == 1 && (k->a.alias_of.len > 0 || !result_suits_options(r, &k->a) ||
	               (r->local_ns != 0 && k->age_ns >= clock_boot_ns() - r->began_ns) ||
	               !stdin_matches_result(&r->cache_key, &k->a, &r->has_waited_for_stdin) ||
	               (is_result_fresh(r, &k->a, k->age_ns) && !result_suits_outputs(r, &k->a))))
		n = 0;
	if (n == 1)
		n = are_result_tags_current(r, &k->a, &r->store_error);
	if (n != 1)
		free_loaded_result(k);
	return n;
}

/* Most results serve every checkout, so the narrower scopes are read only if that fails. */
static int read_result_of_any_scope(struct cache_run *r, struct loaded_result *k)
{
	const struct cache_key *key = &r->cache_key;
	int found = read_usable_result(r, key->id, k);

	for (enum result_scope s = SCOPE_CHECKOUT; s < SCOPE_COUNT; s++) {
		struct loaded_result own;
		char id[CACHE_ID_LEN];
		int n;

		if (found < 0 || key->scopes.of[s].len == 0 ||
		    (found == 1 && is_result_fresh(r, &k->a, k->age_ns)))
			continue;
		cache_key_vary_id(key, &key->sources, s, id);
		n = read_usable_result(r, id, &own);
		if (n != 0) {
			free_loaded_result(k);
			*k = own;
			found = n;
		}
	}
	return found;
}

/* After a store error, the result that was read earlier is kept as a fallback. */
enum run_event_kind cached_read_result(struct cache_run *r, struct run_event *ev)
{
	struct loaded_result k;
	int n;

	if (!ensure_cache_open(r))
		return RUN_STORE_ERROR;
	/*
	 * A result that was computed since this call began is fresh for us, however short the TTL
	 * is.
	 */
	r->cache->fresh_ns = MAX(clock_boot_ns() - r->began_ns, r->state.rules.ttl_ns);
	n = read_result_of_any_scope(r, &k);
	if (n <= 0)
		return n < 0 ? RUN_STORE_ERROR : RUN_ABSENT;
	free_loaded_result(&r->cached);
	r->cached = k;
	ev->age_ns = k.age_ns;
	ev->took_ns = k.a.took_ns;
	ev->spread = k.a.spread;
	return RUN_FOUND;
}

static int remove_result_and_target(struct cache_run *r, const char id[CACHE_ID_LEN], struct err *e)
{
	const int64_t deadline_ns = clock_mono_ns() + STORE_TIMEOUT_NS;
	struct loaded_result k;
	int n = 0;

	if (read_trusted_result(r, id, &k) == 1 && k.a.alias_of.len > 0)
		n = r->cache->store->remove(r->cache, k.a.alias_of.p, deadline_ns, e);
	free_loaded_result(&k);
	return n < 0 ? -1 : r->cache->store->remove(r->cache, id, deadline_ns, e);
}

int cached_remove_results(struct cache_run *r, struct err *e)
{
	const struct cache_key *key = &r->cache_key;
	int found = 0;

	for (enum result_scope s = SCOPE_SHARED; found >= 0 && s < SCOPE_COUNT; s++) {
		char id[CACHE_ID_LEN];
		int n = 0;

		cache_key_vary_id(key, &key->sources, s, id);
		if (s == SCOPE_SHARED || key->scopes.of[s].len > 0)
			n = remove_result_and_target(r, id, e);
		found = n != 0 ? n : found;
	}
	return found;
}

enum run_event_kind cached_acquire_lease(struct cache_run *r)
{
	struct cache *c;
	int n;

	/* No reader would trust our result.  That is intended, so there is no warning. */
	if (r->signing.trust_path != NULL && signing_key(&r->signing) == NULL) {
		err_set(&r->store_error, 0, "there is no key to sign the result with");
		return RUN_STORE_ERROR;
	}
	if (is_computed_by_ancestor(r->cache_key.id)) {
		err_set(&r->store_error, 0,
		        "an enclosing command is already computing this result");
		return RUN_STORE_ERROR;
	}
	if (!ensure_cache_open(r))
		return RUN_STORE_ERROR;
	c = r->cache;
	n = c->store->acquire(c, r->cache_key.id, store_deadline(r), &r->store_error);
	/*
	 * Read the tags before the command starts, so that invalidating a tag while it runs
	 * invalidates its result.
	 */
	if (n == 1 && r->tag_count > 0 &&
	    c->store->tags(c, r->tags, r->tag_count, r->tag_numbers, store_deadline(r),
	                   &r->store_error) < 0) {
		/*
		 * Release the lease, so that the waiting processes can run without the store too.
		 */
		c->store->release(c);
		n = -1;
	}
	return n < 0 ? RUN_STORE_ERROR : n == 0 ? RUN_LEASE_BUSY : RUN_ACQUIRED;
}

bool cached_fail_if_late(struct cache_run *r)
{
	if (deadline_left_ns(r->due_ns, clock_wall_ns()) > 0)
		return false;
	r->end = (struct command_end){.status = TOOL_TIMEOUT};
	err_set(&r->end.why, DCACHE_LATE,
	        "'%s' was not started: the deadline has passed" DUE_ORIGIN_ADVICE, r->command[0]);
	return true;
}

enum run_event_kind cached_wait_for_holder(struct cache_run *r)
{
	int64_t until_ns =
	    deadline_after(clock_mono_ns(), deadline_left_ns(r->due_ns, clock_wall_ns()));
	int n = r->cache->store->wait(r->cache, r->cache_key.id, until_ns, &r->store_error);

	if (n == 0 && cached_fail_if_late(r))
		return RUN_FAILED;
	return n < 0 ? RUN_STORE_ERROR : RUN_CHANGED;
}

struct buf cached_load_note(const struct cache_run *r, const char *kind, const char *id,
                            int64_t timeout_ns)
{
	struct cache_op op = {.verb = CACHE_GET};

	execute_note_request(r->cache, kind, id, &op, timeout_ns);
	if (op.result != 1)
		buf_clear(&op.value_got);
	return op.value_got;
}

void cached_save_note(const struct cache_run *r, const char *kind, const char *id, struct span note,
                      int64_t ttl_ns)
{
	struct cache_op op = {.verb = CACHE_SET, .value = note, .ttl_ns = ttl_ns};

	execute_note_request(r->cache, kind, id, &op,
	                     r->state.rules.background ? STORE_TIMEOUT_NS : BUDGET_NS);
}

/* ---- Notes, which inform waiting processes that a command produced no cacheable result. */

/* No result has such an id, so an attacker cannot pass off a signed note as a result. */
void cached_make_note_id(const struct cache_run *r, char ret[CACHE_ID_LEN])
{
	memcpy(ret, "end:", 4);
	memcpy(ret + 4, r->cache_key.id, CACHE_ID_LEN - 4);
}

/* Returns true if the store accepts a short test value, which shows that it is not full. */
static bool store_accepts_writes(struct cache_run *r)
{
	struct cache_op op = {.verb = CACHE_SET, .ttl_ns = CLOCK_NS_PER_SEC};

	/* Use a separate key, so as not to overwrite another process's note. */
	execute_note_request(r->cache, "try", r->cache_key.id, &op, r->budget_ns);
	if (op.result < 0)
		r->store_error = op.err;
	return op.result >= 0;
}

enum run_event_kind cached_read_note(struct cache_run *r, struct run_event *ev)
{
	char id[CACHE_ID_LEN];
	enum run_event_kind kind = RUN_ABSENT;

	buf_done(&r->note.blob);
	r->note.blob = cached_load_note(r, "end", r->cache_key.id, r->budget_ns);
	cached_make_note_id(r, id);
	if (r->note.blob.len > 0 && decode_trusted_result(r, &r->note, id) &&
	    (r->note.a.status == 0 ||
	     stdin_matches_result(&r->cache_key, &r->note.a, &r->has_waited_for_stdin))) {
		kind = r->note.a.status == 0 ? RUN_NOT_STORED : RUN_HOLDER_FAILED;
		ev->age_ns = r->note.age_ns;
		ev->is_final = r->is_final[r->note.a.status];
	}
	/*
	 * Without a note, the lease holder was killed, or could write neither a result nor a note.
	 */
	if (kind == RUN_ABSENT && !store_accepts_writes(r))
		kind = RUN_STORE_ERROR;
	/* There will be no result to wait for, so let all waiting processes continue at once. */
	if (kind == RUN_NOT_STORED || kind == RUN_STORE_ERROR)
		r->cache->store->release(r->cache);
	return kind;
}

void format_cache_age(char text[AGE_TEXT_SIZE], int64_t age_ns)
{
	static const struct {
		int64_t s;
		const char *unit;
	} units[] = {{86400, "d"}, {3600, "h"}, {60, "min"}, {1, "s"}};
	int64_t s = age_ns / CLOCK_NS_PER_SEC;
	size_t i = 0;

	while (i < 3 && s < units[i].s)
		i++;
	snprintf(text, AGE_TEXT_SIZE, "%jd %s", (intmax_t)(s / units[i].s), units[i].unit);
}
