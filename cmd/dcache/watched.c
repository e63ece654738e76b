/*
 * watched: decides whether the result of a command depends only on its cache key.
 *
 * Files are compared only before and after the run.  A file that exists for just a part of the run
 * goes unnoticed, such as an --optional-file or a file below a temporarily replaced directory.
 *
 * A file that was rewritten with its old contents may have had other contents in between.  The
 * result is then stored only after a second run has rewritten the file and printed the same output.
 * With --git, the second run must rewrite the same files.  A CI job needs no second run, unless a
 * terminal suggests a developer's machine.  A stash or checkout in git's reflog always requires the
 * second run.
 *
 * CI is treated differently because `npm install` and code generators rewrite files in every build,
 * and a runner does not last until a second run.  The price is a wrong result if a parallel step
 * edits a source and reverts it during the build.
 */
#include <unistd.h>

#include "cached.h"
#include "git.h"
#include "os/clock.h"
#include "tool/ci.h"

#define REWRITE_TTL_NS (CLOCK_NS_PER_SEC * 86400 * 7)

static const char *const input_reasons[] = {
    [INPUT_UNUSED] = NULL,
    [INPUT_STDIN_READ] = "standard input was read, but is not part of the key: add --stdin, "
			 "or </dev/null if the command does not need it",
    [INPUT_OTHER_READ] = "an inherited descriptor was read, but is not part of the key: add "
			 "--file or --key",
    [INPUT_PART_READ] = "only a part of a --file was read through an inherited descriptor, whose "
			"offset is not part of the key: use --stdin, or pass the file by name",
    [INPUT_UNKNOWN] = "standard input or an inherited descriptor may have been read, but is not "
		      "part of the key: add --stdin or --key, or </dev/null if the command does "
		      "not need it"};

/*
 * Decides about a run during which a file of the cache key was rewritten with the same contents.
 * The file may have been changed and restored, or may be a lock file that the command itself
 * rewrites.  Only the latter happens in every run, so a second such run with the same `evidence`
 * is trusted.  Returns true for that second run, and otherwise records this run.
 */
static bool confirm_input_rewrite_is_harmless(struct cache_run *r, const char *kind,
                                              struct span evidence)
{
	char key[OWN_KEY_SIZE];
	unsigned char hash[HASH_BLAKE2B_LEN];
	const struct span output = {(const char *)hash, sizeof(hash)};
	struct cache_op get = {.verb = CACHE_GET,
	                       .key = format_own_key(key, kind, r->cache_key.id)};
	struct cache_op set = {
	    .verb = CACHE_SET, .key = get.key, .value = output, .ttl_ns = REWRITE_TTL_NS};
	struct hash_blake2b h;
	bool is_confirmed;

	hash_blake2b_init(&h);
	hash_blake2b_update(&h, &r->end.status, sizeof(r->end.status));
	hash_length_prefixed(&h, evidence);
	hash_blake2b_final(&h, hash);
	is_confirmed =
	    cached_execute_own(r, &get, BUDGET_NS) && span_is(buf_span(&get.value_got), output);
	buf_done(&get.value_got);
	if (!is_confirmed)
		(void)cached_execute_own(r, &set, BUDGET_NS);
	return is_confirmed;
}

/*
 * Returns true in a CI job in which no user can edit the checkout.  Developers also set CI, to turn
 * off watch modes.  Some CI systems provide a terminal, but they also name the job's page.
 */
static bool is_unattended_job(void)
{
	struct buf url = {0};
	bool has_url;

	ci_put_job_url(&url);
	has_url = url.len > 0;
	buf_done(&url);
	return ci_is_job() &&
	       (has_url || !(tool_is_terminal(STDIN_FILENO) || tool_is_terminal(STDERR_FILENO)));
}

/*
 * Fails if a file of --git was written during the run.  The log of a build has times in it, so the
 * names of the rewritten files serve as the evidence that the command always rewrites them.  A CI
 * runner may not last until a second run, so it needs no evidence unless git has changed the
 * checkout.  `checkouts` is the result of git_count_checkouts() before the run.
 */
static int check_sources_after_run(struct cache_run *r, struct cache *lease, uint64_t checkouts,
                                   struct err *e)
{
	const struct cache_key *k = &r->cache_key;
	const struct source_scan scan = {k->git_paths, buf_span(&k->git_exclusions), &k->outputs,
	                                 &k->sources, lease};
	struct source_table after = {0};
	struct source_diff d = {.before = &k->sources, .after = &after};
	struct buf rewritten = {0};
	int result = source_table_scan(&scan, &after, e);
	bool has_moved;

	while (result == 0 && source_diff_next(&d, SOURCE_REWRITTEN))
		if (d.change == SOURCE_REWRITTEN)
			buf_add(&rewritten, d.name, strlen(d.name) + 1);
		else
			result = err_set(
			    e, ESTALE,
			    "'%.200s' is part of the key, and was %s while the command ran; "
			    "make that change before the run, add an --output, or let git ignore "
			    "it",
			    d.name, source_change_name(d.change));
	/* A stash or another branch may also have added a file for a part of the run. */
	has_moved = result == 0 && git_count_checkouts() != checkouts;
	if (result == 0 && lease != NULL &&
	    (has_moved || (rewritten.len > 0 && !is_unattended_job())) &&
	    !confirm_input_rewrite_is_harmless(r, "git-rewrite", buf_span(&rewritten)))
		result =
		    err_set(e, ESTALE,
		            "'%.200s' was written while the command ran, and may have had other "
		            "contents; if the next run does the same, its result is cached",
		            rewritten.len > 0 ? rewritten.data : ".git/HEAD");
	buf_done(&rewritten);
	source_table_done(&after);
	return result;
}

/*
 * Updates the kind of standard input after the run.  If the writer of a pipe has closed it
 * meanwhile, the command may have read empty input.  A background refresh has /dev/null in place of
 * a pipe, so it keeps the old result's restriction to empty input.
 */
static void update_stdin_state(struct cache_run *r)
{
	if (r->stdin_state.kind == STDIN_IDLE)
		r->stdin_state = stdin_examine(&r->cache_key);
	if (r->stdin_state.kind == STDIN_IGNORED && r->state.rules.background &&
	    r->cached.a.input == RESULT_INPUT_EMPTY)
		r->stdin_state.kind = STDIN_EMPTY;
}

void run_with_input_watch(struct cache_run *r, const struct command_spec *spec)
{
	const uint64_t checkouts = r->cache_key.git_count > 0 ? git_count_checkouts() : 0;
	enum files_state files = FILES_UNTOUCHED;
	const char *reason = NULL;

	if (r->cache_key.key == NULL) {
		inputs_list(&r->inputs, &r->cache_key);
		inputs_watch(&r->inputs);
	}
	r->stdin_state = stdin_examine(&r->cache_key);
	run_cached_command(spec, &r->end);
	update_stdin_state(r);
	if (r->cache_key.key == NULL)
		reason = input_reasons[inputs_find_use(&r->inputs, &r->end.spare_watchdog)];
	/*
	 * Skip the check after a signal or at the deadline, since nothing is stored and time is
	 * short.
	 */
	if (reason == NULL && r->end.ran && !r->end.stopped && !r->end.timed_out) {
		if (cache_key_has_new_mtime(&r->cache_key))
			reason = "a file given with --mtime changed while the command ran";
		else if (r->cache_key.git_count > 0 &&
		         check_sources_after_run(r, spec->lease, checkouts, &r->not_cached) < 0)
			reason = r->not_cached.msg;
		else
			files = cache_key_check_files(&r->cache_key);
	}
	if (files == FILES_CHANGED)
		reason =
		    "a file given with --file or --optional-file changed while the command ran";
	r->used_other_input = reason != NULL;
	/* A skip with a failing status is shared with waiting processes, like any failure. */
	if (r->end.skipped && r->is_ok[r->end.status])
		r->end.uncacheable = "a guard or dlock has skipped the command";
	if (r->end.uncacheable != NULL)
		return;
	if (files == FILES_REWRITTEN && spec->lease != NULL &&
	    !confirm_input_rewrite_is_harmless(r, "rewrite", r->end.out))
		reason = "a file given with --file or --optional-file was written while the "
			 "command ran, and may have had other contents; if the next run does the "
			 "same and has the same output, its result is cached";
	r->end.uncacheable = reason;
}
