#include "fold.h"

#include <errno.h>
#include <string.h>

#include "evlog.h"
#include "evlog/read/removed.h"
#include "handle.h"
#include "os/clock.h"
#include "read/read.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "util.h"

/* Number of versions whose sequences are held in memory at a time. */
#define VERSIONS_AT_ONCE 65536u

const struct opt fold_options[] = {
    {'e', "evolve", "FILE", "file", "the jq program that defines init and evolve($e)"},
    {OPT_INIT, "init", "JSON", NULL, "the initial state, in place of init"},
    {OPT_AT, "at", "VERSION", NULL, "print the state after this version"},
    {OPT_SNAPSHOT_EVERY, "snapshot-every", "N", NULL,
     "save a snapshot after replaying N events (1000)"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "time limit for the jq program (60s)"},
    {0},
};

/* ---- The command line. */

void fold_spec_init(struct fold_spec *spec)
{
	*spec = (struct fold_spec){.evolve = {.timeout_ms = FOLD_TIMEOUT_MS},
	                           .snapshot_every = FOLD_SNAPSHOT_EVERY};
}

void fold_spec_done(struct fold_spec *spec)
{
	buf_done(&spec->init);
}

/* Parses the JSON value of --init and stores it in compact form for jq. */
static void parse_init_option(struct fold_spec *spec, const struct opts *o)
{
	struct json_doc doc;
	struct err e;

	if (json_scan(o->arg, strlen(o->arg), &doc, &e) < 0)
		opts_bad(o, "%s", e.msg);
	buf_clear(&spec->init);
	json_compact(&spec->init, &doc.value);
	buf_add_char(&spec->init, '\0');
	out_check_memory(&spec->init);
	spec->evolve.init = spec->init.data;
}

bool fold_parse_option(struct fold_spec *spec, const struct opts *o, int id)
{
	switch (id) {
	case 'e':
		spec->evolve.file = o->arg;
		return true;
	case OPT_INIT:
		parse_init_option(spec, o);
		return true;
	case OPT_SNAPSHOT_EVERY:
		spec->snapshot_every = opts_u64(o, 0, UINT32_MAX);
		return true;
	case OPT_TIMEOUT:
		spec->evolve.timeout_ms = opts_duration_ns(o) / CLOCK_NS_PER_MS;
		return true;
	default:
		return false;
	}
}

void fold_check_options(const struct fold_spec *spec)
{
	if (spec->evolve.file == NULL)
		tool_usage("missing -e FILE: the jq program that computes the state");
}

/* ---- The fold. */

/* Exits if the evolve program failed or timed out, or if a signal interrupted it. */
static void exit_if_evolve_failed(const struct fold *f, enum coproc_result r, const struct err *e)
{
	const struct evolve_spec *spec = &f->spec->evolve;
	struct sig_received got = {0};

	switch (r) {
	case COPROC_READY:
		return;
	case COPROC_TIMEOUT:
		tool_dief(TOOL_TIMEOUT, "'%s' took longer than %jd ms", spec->file,
		          (intmax_t)spec->timeout_ms);
	case COPROC_SIGNAL:
		(void)sig_next(spec->sig, &got);
		tool_exit(TOOL_SIGNAL + got.signal);
	default:
		tool_die(evolve_exit_status(e), e);
	}
}

void fold_open(struct fold *f, struct evlog *s, struct span stream, const struct fold_spec *spec)
{
	*f = (struct fold){.s = s, .stream = stream, .spec = spec, .key = {.stream = stream}};
	f->writer.source = default_event_source(&f->source, s);
	f->evolve = spec->opened != NULL ? spec->opened : evolve_open(&spec->evolve);
	f->uses_snapshots = evolve_hash(f->evolve, f->key.program) && spec->snapshot_every > 0;
	sync_other_writers(s);
}

void fold_close(struct fold *f)
{
	evolve_close(f->evolve);
	seqs_done(&f->seqs);
	buf_done(&f->source);
}

/* Returns the version of the stream's first event that is neither deleted nor hidden. */
static uint32_t first_visible_version(const struct fold *f, uint64_t end)
{
	uint32_t first = 0;
	struct err e;

	if (evlog_first_version(f->s, f->stream, end, &first, &e) < 0)
		tool_fail(&e);
	return first;
}

/*
 * Restarts the fold from the newest valid snapshot, or from the first event if there is no such
 * snapshot.
 */
static void restart_fold(struct fold *f, uint32_t up_to, uint64_t end)
{
	struct buf state = {0};
	uint32_t version;
	struct err e;
	int found = 0;

	f->begun = true;
	f->next = f->key.first;
	if (f->uses_snapshots)
		found = snapshot_load(f->s, &f->key, up_to, end, &version, &state, &e);
	if (found < 0)
		tool_fail(&e);
	if (found > 0) {
		evolve_set_state(f->evolve, buf_span(&state));
		f->next = version + 1;
	} else {
		evolve_reset(f->evolve);
	}
	f->base = f->next;
	buf_done(&state);
}

/*
 * Returns true if the stream's first version has changed during the fold.  In that case missing
 * events were deleted, hidden or compacted in the meantime.  Otherwise they are damaged, and no
 * state can be computed.
 */
static bool has_stream_start_moved(const struct fold *f, uint64_t end)
{
	return first_visible_version(f, end) != f->key.first;
}

[[noreturn]] static void exit_with_stream_gap(const struct fold *f, uint32_t to)
{
	tool_dief(STATUS_DAMAGED,
	          "stream '%.*s': events between versions %u and %u are missing, so its state "
	          "cannot be computed",
	          (int)f->stream.len, f->stream.p, f->next, to);
}

static enum coproc_result send_event_to_evolve(struct fold *f, const struct frame *ev,
                                               struct err *e)
{
	event_put_json(evolve_begin_event(f->evolve), &f->writer, ev);
	return evolve_end_event(f->evolve, e);
}

/* Passes one event to the evolve program.  Returns false if the event is missing. */
static bool fold_one_event(struct fold *f, uint64_t seq)
{
	struct frame ev;
	struct err e;
	int r = evlog_get(f->s, seq, &ev, &e);

	if (r < 0)
		tool_fail(&e);
	if (r == 0)
		return false;
	progress_at(ev.version);
	exit_if_evolve_failed(f, send_event_to_evolve(f, &ev, &e), &e);
	return true;
}

/*
 * Folds the events up to version `last`.  Returns false if the start of the stream was removed in
 * the meantime, in which case the fold must restart.
 */
static bool fold_events_up_to(struct fold *f, uint32_t last, uint64_t end)
{
	struct err e;

	while (f->next <= last) {
		uint32_t to =
		    last - f->next < VERSIONS_AT_ONCE ? last : f->next + VERSIONS_AT_ONCE - 1;
		bool complete;

		f->seqs.len = 0;
		if (evlog_stream_seqs(f->s, f->stream, f->next, to, end, &f->seqs, &e) < 0)
			tool_fail(&e);
		complete = f->seqs.len == (size_t)to - f->next + 1;
		for (size_t i = 0; i < f->seqs.len && complete; i++)
			complete = fold_one_event(f, f->seqs.v[i]);
		if (!complete && has_stream_start_moved(f, end))
			return false;
		if (!complete)
			exit_with_stream_gap(f, to);
		f->next = to + 1;
	}
	return true;
}

static void require_whole_stream(const struct fold *f, uint64_t end)
{
	struct err e;
	const int r = evolve_program(f->evolve)->accepts_partial
	                  ? 0
	                  : evlog_is_stream_cut(f->s, f->stream, f->key.first, end, &e);

	if (r < 0)
		tool_fail(&e);
	if (r > 0)
		tool_dief(
		    TOOL_CONFIG,
		    "cannot compute the state of '%.*s', because its versions before %u have "
		    "expired; remove the retention rule if they are not compacted yet, or add "
		    "'def partial: true;' to '%s' if the remaining events are enough",
		    (int)f->stream.len, f->stream.p, f->key.first, f->spec->evolve.file);
}

void fold_update(struct fold *f, uint32_t up_to)
{
	uint64_t end = evlog_durable(f->s);
	uint32_t last;
	struct frame head;
	struct err e;
	int r = evlog_stream_head(f->s, f->stream, end, &head, &e);

	if (r < 0)
		tool_fail(&e);
	f->exists = r > 0;
	if (r == 0) {
		if (f->begun)
			evolve_reset(f->evolve); /* The stream was deleted since the last update. */
		f->begun = false;
		return;
	}
	f->head = head.version;
	f->seq = head.seq;
	f->version = last = f->head < up_to ? f->head : up_to;
	do {
		uint32_t first = first_visible_version(f, end);

		if (!f->begun || first != f->key.first || last + 1 < f->next) {
			f->key.first = first;
			require_whole_stream(f, end);
			restart_fold(f, last, end);
		}
	} while (!fold_events_up_to(f, last, end));
}

/*
 * Saves a snapshot if the state is current and took enough events to compute.  Missing write
 * permission is normal and is ignored.  Other errors, such as a full disk, cause a warning.
 */
static void save_snapshot_if_due(struct fold *f, struct span state)
{
	struct frame at;
	struct err e;

	if (!f->uses_snapshots || !f->exists || f->version != f->head ||
	    f->next - f->base < f->spec->snapshot_every)
		return;
	f->base = f->next;
	if (evlog_get(f->s, f->seq, &at, &e) <= 0)
		return;
	if (snapshot_save(f->s, &f->key, &at, state, &e) < 0 && e.code != EACCES &&
	    e.code != EPERM && e.code != EROFS)
		tool_warn("no snapshot was saved: %s", e.msg);
}

struct span fold_state(struct fold *f)
{
	struct span state;
	struct err e;

	exit_if_evolve_failed(f, evolve_state(f->evolve, &state, &e), &e);
	save_snapshot_if_due(f, state);
	/* A state from --init or a snapshot needs no jq, but the handler's events will. */
	if (f->spec->is_for_decision)
		evolve_start_early(f->evolve);
	return state;
}

/* ---- Events that are not in the store yet. */

static void exit_if_try_failed(const struct fold *f, enum coproc_result r, struct err *e)
{
	if (r == COPROC_FAILED && e->code == EBADMSG)
		err_wrap(e, "nothing was appended, because evolve fails for the new events");
	exit_if_evolve_failed(f, r, e);
}

void fold_try_event(struct fold *f, const struct frame *ev)
{
	struct err e;

	exit_if_try_failed(f, send_event_to_evolve(f, ev, &e), &e);
}

void fold_end_try(struct fold *f, struct span state)
{
	struct span new_state;
	struct err e;

	exit_if_try_failed(f, evolve_state(f->evolve, &new_state, &e), &e);
	evolve_set_state(f->evolve, state);
}

/* ---- evlog fold */

static int print_folded_state(struct fold *f, bool has_at, uint32_t at)
{
	struct span state;

	progress_begin("fold", "events", 0);
	fold_update(f, has_at ? at : UINT32_MAX);
	progress_clear();
	if (has_at && (!f->exists || f->head < at || at < f->key.first))
		return TOOL_NO;
	state = fold_state(f);
	tool_show(state.p, state.len);
	tool_print("\n");
	return f->exists ? TOOL_OK : TOOL_NO;
}

int fold_run(struct opts *o)
{
	struct store_option store = {0};
	struct fold_spec spec;
	struct fold f;
	struct span stream;
	bool has_at = false;
	uint32_t at = 0;
	struct evlog *s;
	int status;

	fold_spec_init(&spec);
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_AT) {
			at = (uint32_t)opts_u64(o, 0, UINT32_MAX - 1);
			has_at = true;
		} else if (!fold_parse_option(&spec, o, id)) {
			parse_store_option(&store, o, id);
		}
	opts_need(o, 1, 1, "STREAM");
	fold_check_options(&spec);
	stream = require_stream_name(span_str(o->operands[0]));
	s = open_event_store(&store);
	fold_open(&f, s, stream, &spec);
	status = print_folded_state(&f, has_at, at);
	fold_close(&f);
	evlog_close(s);
	fold_spec_done(&spec);
	return status;
}
