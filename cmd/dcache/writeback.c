/*
 * writeback: stores the result of the command, or a note about its failure.
 *
 * dcache waits for the store, because a CI job, a container or a systemd unit ends with its
 * command, and an upload in the background would be lost.
 */
#include <errno.h>

#include "cached.h"
#include "last_run.h"
#include "os/clock.h"
#include "os/fast_hash.h"
#include "os/rand.h"

/* Minimum time to keep a result or note, so that waiting processes can read it. */
#define KEEP_NS (60 * CLOCK_NS_PER_SEC)

static struct cached_result describe_command_result(const struct cache_run *r)
{
	const struct command_end *end = &r->end;
	struct cached_result a = {.status = end->status,
	                          .signal = end->signal,
	                          .made_ns = clock_wall_ns(),
	                          .took_ns = end->took_ns,
	                          .ttl_ns = r->state.rules.ttl_ns,
	                          .stale_ns = r->state.rules.stale_ns,
	                          .out = end->out,
	                          .err = end->err};
	struct err ignored;

	(void)rand_bytes(&a.spread, sizeof(a.spread), &ignored);
	if (r->stdin_state.kind == STDIN_EMPTY)
		a.input = RESULT_INPUT_EMPTY;
	if (r->stdin_state.kind == STDIN_WHOLE_FILE) {
		a.input = RESULT_INPUT_FILE;
		a.spread = r->stdin_state.file_hash;
	}
	fast_hash_enable_for(a.out.len + a.err.len);
	return a;
}

/* The status 0 tells the waiting processes to run the command themselves. */
static void write_note_for_waiters(struct cache_run *r, bool is_shared_failure)
{
	char id[CACHE_ID_LEN];
	struct cached_result a = describe_command_result(r);
	struct buf blob = {0};
	struct err ignored;

	cached_make_note_id(r, id);
	a.id = (struct span){id, sizeof(id)};
	if (!is_shared_failure) {
		a.status = 0;
		a.out = a.err = (struct span){0};
	}
	if (r->cache->store->wait != NULL &&
	    result_encode(&blob, &a, signing_key(&r->signing), &ignored) == 0)
		cached_save_note(r, "end", r->cache_key.id, buf_span(&blob), KEEP_NS);
	buf_done(&blob);
}

/* We hold the lease for the key's own id.  For another id, the write first acquires that lease. */
static int write_under_id(struct cache_run *r, const struct cached_result *a,
                          const struct cache_archive *archive, struct err *e)
{
	const int64_t keep_ns = r->local_ns != 0 ? 0 : a->ttl_ns + a->stale_ns;
	struct cache *c = r->cache;
	struct buf blob = {0};
	int n = result_encode(&blob, a, signing_key(&r->signing), e) < 0 ? -1 : 1;

	if (n == 1 && memcmp(a->id.p, r->cache_key.id, CACHE_ID_LEN) != 0) {
		c->store->release(c);
		n = c->store->acquire(c, a->id.p, clock_mono_ns() + STORE_TIMEOUT_NS, e);
	}
	if (n == 1)
		n = c->store->write(c, &blob, archive, keep_ns > KEEP_NS ? keep_ns : KEEP_NS,
		                    clock_mono_ns() + STORE_TIMEOUT_NS, e);
	else if (n == 0)
		n = err_set(e, CACHE_LOST, "another process is now computing this result");
	buf_done(&blob);
	return n;
}

/* watched.c explains for which states of the sources a result is stored. */
static int write_result_and_alias(struct cache_run *r, const struct cached_result *a,
                                  const struct cache_archive *archive, enum result_scope scope,
                                  struct err *e)
{
	const struct cache_key *k = &r->cache_key;
	char id[CACHE_ID_LEN], alias_id[CACHE_ID_LEN];
	const struct cached_result alias = {.id = {alias_id, sizeof(alias_id)},
	                                    .made_ns = a->made_ns,
	                                    .ttl_ns = a->ttl_ns,
	                                    .stale_ns = a->stale_ns,
	                                    .alias_of = {id, sizeof(id)}};
	struct cached_result named = *a;

	cache_key_vary_id(k, r->source_writes == WRITES_NEEDED ? &r->sources_after : &k->sources,
	                  scope, id);
	named.id = alias.alias_of;
	if (write_under_id(r, &named, archive, e) < 0)
		return -1;
	memcpy(r->stored_id, id, sizeof(id));
	if (r->source_writes != WRITES_OPTIONAL)
		return 0;
	cache_key_vary_id(k, &r->sources_after, scope, alias_id);
	return write_under_id(r, &alias, &(struct cache_archive){0}, e);
}

/*
 * A result that needs this checkout's old outputs must not evict a result that serves the others,
 * so it too is stored with the checkout's path.
 */
static int write_command_result(struct cache_run *r, struct err *e)
{
	struct output_list *outputs = &r->cache_key.outputs;
	const struct scope_texts *scopes = &r->cache_key.scopes;
	struct output_changes changes = {0};
	struct packed_outputs packed = {0};
	int n = 0;

	if (r->output_error.code != 0)
		n = err_set(e, EIO, "%s", r->output_error.msg);
	else if (outputs->count > 0)
		n = outputs_find_changes(outputs, r->cache, scopes, &changes, e) < 0
		        ? -1
		        : outputs_pack(outputs, &changes, r->cache, &packed, e);
	if (n == 0) {
		struct cached_result a = describe_command_result(r);

		if (changes.scope == SCOPE_SHARED && changes.needs_old_file &&
		    r->has_foreign_result && scopes->of[SCOPE_CHECKOUT].len > 0)
			changes.scope = SCOPE_CHECKOUT;
		a.archive = packed.description;
		a.manifest = buf_span(&changes.manifest);
		for (; a.tag_count < r->tag_count; a.tag_count++)
			a.tags[a.tag_count] = (struct result_tag){span_str(r->tags[a.tag_count]),
			                                          r->tag_numbers[a.tag_count]};
		n = write_result_and_alias(r, &a, &packed.archive, changes.scope, e);
	}
	cache_archive_close(&packed.archive);
	buf_done(&changes.manifest);
	buf_done(&changes.stored);
	return n;
}

void writeback_result(struct cache_run *r, bool succeeded)
{
	const char *reason = r->end.uncacheable;
	/* A skip is routine for a cron job, and a warning would be mailed each time. */
	const bool is_routine =
	    r->end.skipped || (reason == r->not_cached.msg && r->not_cached.code == 0);
	struct err e = {0};

	/* Write no note at the deadline: the waiting processes may have more time. */
	if (!r->end.ran || r->end.timed_out) {
		r->cache->store->release(r->cache);
		return;
	}
	if (succeeded && reason == NULL && write_command_result(r, &e) < 0 && e.code != CACHE_LOST)
		reason = e.msg;
	if (reason != NULL && !is_routine && (succeeded || r->end.output.overflow.code == EPIPE))
		tool_warn("the result is not cached: %s", reason);
	if (!succeeded || reason != NULL)
		write_note_for_waiters(r, reason == NULL);
	r->cache->store->release(r->cache);
	if (succeeded && (reason != e.msg || e.code != CACHE_UNAVAILABLE))
		last_run_save(r);
	if (r->sources_after.count > 0)
		cache_key_save_stamps(&r->cache_key, &r->sources_after);
}
