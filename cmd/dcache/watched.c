/*
 * watched: decides whether the result of a command depends only on its cache key.
 *
 * Files are compared only before and after the run.  A file that exists for just a part of the run
 * goes unnoticed, such as an --optional-file or a file below a temporarily replaced directory.
 *
 * A change of a file in the key during the run may be a user's edit, which the command may or may
 * not have seen.  It may also be the command's own work, and then it happens in every run.
 *
 * - If a file that git does not ignore, or the program, has changed, the result is not stored.
 * - If such a file was rewritten with its old contents, or git has changed the checkout, the result
 *   is stored only after a second run has done the same.
 * - If ignored files or those of arguments were only added, the result is stored for the files as
 *   the run left them.  With --git they are a build's leftovers, so it also serves a clean clone.
 * - If any of those was changed or removed, the result is stored for the files as the run left
 *   them, but only if the run before did the same.  A hit for the old state would leave a
 *   compiler's record of its last build outdated.
 */

#include "cached.h"
#include "git.h"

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
 * Returns true if the previous run with our key has recorded the same evidence.  Records it for the
 * run that will have the id `next_id`.
 */
static bool has_happened_before(struct cache_run *r, const char *kind, struct span evidence,
                                const char next_id[CACHE_ID_LEN])
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	const struct span sum = {(const char *)hash, sizeof(hash)};
	struct buf earlier = cached_load_note(r, kind, r->cache_key.id, BUDGET_NS);
	struct hash_blake2b h;
	bool is_repeated;

	hash_blake2b_init(&h);
	hash_blake2b_update(&h, &r->end.status, sizeof(r->end.status));
	hash_length_prefixed(&h, evidence);
	hash_blake2b_final(&h, hash);
	is_repeated = span_is(buf_span(&earlier), sum);
	buf_done(&earlier);
	cached_save_note(r, kind, next_id, sum, NOTE_TTL_NS);
	return is_repeated;
}

/* The log of a build has times in it, so lists of names serve as the evidence of a repetition. */
struct source_changes {
	struct buf rewritten, changed;
	bool has_altered_file; /* A file that the command may write was changed or removed. */
};

static int note_source_change(struct cache_run *r, const struct file_diff *d,
                              struct source_changes *to, struct err *e)
{
	const bool is_fixed = (d->change != FILE_ADDED && d->old.kind == SOURCE_FIXED) ||
	                      (d->change != FILE_REMOVED && d->now.kind == SOURCE_FIXED);

	if (is_fixed && d->change >= FILE_CHANGED)
		return err_set(
		    e, ESTALE,
		    "'%.200s' is part of the key, and was %s while the command ran; make "
		    "that change before the run, add an --output, or let git ignore it",
		    d->name, file_change_name(d->change));
	if (is_fixed ? d->change == FILE_REWRITTEN : d->change == FILE_CHANGED)
		buf_add(is_fixed ? &to->rewritten : &to->changed, d->name, strlen(d->name) + 1);
	if (d->change == FILE_ADDED && r->source_writes == WRITES_NONE)
		r->source_writes = r->cache_key.git_count > 0 ? WRITES_OPTIONAL : WRITES_NEEDED;
	if (d->change != FILE_CHANGED && d->change != FILE_REMOVED)
		return 0;
	r->source_writes = WRITES_NEEDED;
	to->has_altered_file = true;
	if (r->unstable_source == NULL && d->old.kind == SOURCE_IGNORED)
		r->unstable_source = d->name;
	return 0;
}

static int confirm_source_changes(struct cache_run *r, const struct source_changes *c,
                                  bool has_moved, struct err *e)
{
	const struct cache_key *k = &r->cache_key;
	char next_id[CACHE_ID_LEN];

	if ((has_moved || c->rewritten.len > 0) &&
	    !has_happened_before(r, "git-rewrite", buf_span(&c->rewritten), k->id))
		return err_set(e, ESTALE,
		               "'%.200s' was written while the command ran, and may have had other "
		               "contents; if the next run does the same, its result is cached",
		               c->rewritten.len > 0 ? c->rewritten.data : ".git/HEAD");
	if (!c->has_altered_file)
		return 0;
	cache_key_vary_id(k, &r->sources_after, SCOPE_SHARED, next_id);
	/* Each incremental build after an edit ends here, so the code 0 suppresses the warning. */
	if (!has_happened_before(r, "change", buf_span(&c->changed), next_id))
		return err_set(e, 0, "the command has changed a file of the key");
	r->unstable_source = NULL;
	return 0;
}

/* `checkouts` is the result of git_count_checkouts() before the run. */
static int check_sources_after_run(struct cache_run *r, struct cache *lease, uint64_t checkouts,
                                   struct err *e)
{
	const struct cache_key *k = &r->cache_key;
	struct file_diff d = {.before = &k->sources, .after = &r->sources_after};
	struct source_changes changes = {0};
	int result =
	    sources_scan(&(struct source_scan){k, &k->sources, lease}, &r->sources_after, e);

	while (result == 0 && file_diff_next(&d))
		result = note_source_change(r, &d, &changes, e);
	/* A stash or another branch may also have added a file for a part of the run. */
	if (result == 0 && lease != NULL && r->is_ok[r->end.status])
		result = confirm_source_changes(
		    r, &changes, k->git_count > 0 && git_count_checkouts() != checkouts, e);
	buf_done(&changes.rewritten);
	buf_done(&changes.changed);
	return result;
}

/*
 * Updates the kind of standard input after the run.  If the writer of a pipe has closed it
 * meanwhile, the command may have read empty input.  A background refresh has /dev/null in place of
 * a pipe, so it restricts its result to empty input only if the old result was.
 */
static void update_stdin_state(struct cache_run *r)
{
	if (r->stdin_state.kind == STDIN_IDLE)
		r->stdin_state = stdin_examine(&r->cache_key);
	if (r->stdin_state.kind == STDIN_EMPTY && r->state.rules.background &&
	    r->cached.a.input == RESULT_INPUT_ANY)
		r->stdin_state.kind = STDIN_IGNORED;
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
		else if (check_sources_after_run(r, spec->lease, checkouts, &r->not_cached) < 0)
			reason = r->not_cached.msg;
		else
			files = cache_key_check_files(&r->cache_key);
	}
	if (files == FILES_CHANGED)
		reason =
		    "a file given with --file or --optional-file changed while the command ran";
	r->used_other_input = reason != NULL;
	/* A skip that looks like a success must not be stored.  Any other skip is a failure. */
	if (r->end.skipped && r->is_ok[r->end.status])
		r->end.uncacheable = "a guard, dlock or dcache has skipped the command";
	if (r->end.uncacheable != NULL)
		return;
	if (files == FILES_REWRITTEN && spec->lease != NULL &&
	    !has_happened_before(r, "rewrite", r->end.out, r->cache_key.id))
		reason = "a file given with --file or --optional-file was written while the "
			 "command ran, and may have had other contents; if the next run does the "
			 "same and has the same output, its result is cached";
	r->end.uncacheable = reason;
}
