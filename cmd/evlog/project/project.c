/*
 * project: the verb project, which keeps a read model up to date with the log.  This file parses
 * the options, locks the cursor, and checks and advances the model's checkpoint.
 */
#include "project_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/id.h"
#include "base/text.h"
#include "base/text_file.h"
#include "evlog.h"
#include "evlog/cursor/modelref.h"
#include "evlog/projection/jq_lint.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "os/wait.h"
#include "postgres.h"
#include "project.h"
#include "read/read.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "tool/report/json_row.h"
#include "util.h"

#define COUNT_DEFAULT 1000
#define SCHEMA_MAX    (16u << 20)

const struct opt project_options[] = {
    {OPT_ALL, "all", NULL, NULL, "events of all streams (the default)"},
    {'j', "jq", "FILE", "file", "the jq program that maps events to changes of the model"},
    {OPT_INTO, "into", "TARGET",
     "sqlite: postgresql: file: cmd:", "sqlite:DB, postgresql://HOST/DB, file:DIR or cmd:COMMAND"},
    {OPT_SCHEMA, "schema", "FILE", "file", "SQL that creates the tables of a new database"},
    {'n', "count", "N", NULL, "maximum number of events in a batch (1000)"},
    {'f', "follow", NULL, NULL, "continue with new events"},
    {OPT_ONCE, "once", NULL, NULL, "exit when all present events are processed (the default)"},
    {OPT_REBUILD, "rebuild", NULL, NULL, "rebuild the model, and then replace the present one"},
    {OPT_ACCEPT, "accept", NULL, NULL, "continue with a changed program, without a rebuild"},
    {OPT_FROM, "moved-from", "STORE", "dir", "keep a model of this store after import --move"},
    {OPT_PARK, "park", NULL, NULL, "set aside events that cannot be processed, and continue"},
    {OPT_SKIP_DAMAGED, "skip-damaged", NULL, NULL,
     "continue after damage in the log, and exit with 8 at the end"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL,
     "time limit for a batch; exit with 124 if it is exceeded"},
    {'E', "conflict-exit-code", "N", NULL,
     "exit silently with N if the cursor is still held after -w"},
    {OPT_STATUS_FD, "status-fd", "N", NULL, "write a line of JSON for each batch"},
    {OPT_CHECK, "check", NULL, NULL, "only compile the program, and list what is slow in it"},
    {0},
};

/* ---- The command line. */

static void parse_project_option(struct project *p, struct opts *o, int id, const char **file,
                                 bool *all, bool *once)
{
	switch (id) {
	case OPT_ALL:
		*all = true;
		break;
	case 'j':
		*file = o->arg;
		break;
	case OPT_INTO:
		p->into = o->arg;
		break;
	case OPT_SCHEMA:
		p->schema_file = o->arg;
		break;
	case 'n':
		p->count = (size_t)opts_u64(o, 1, FEED_BATCH_MAX);
		break;
	case 'f':
		p->follow = true;
		break;
	case OPT_ONCE:
		*once = true;
		break;
	case OPT_REBUILD:
		p->rebuild = true;
		break;
	case OPT_ACCEPT:
		p->accept = true;
		break;
	case OPT_FROM:
		p->moved_from.url = o->arg;
		break;
	case OPT_PARK:
		p->park = true;
		break;
	case OPT_SKIP_DAMAGED:
		p->skip_damaged = true;
		break;
	case OPT_TIMEOUT:
		p->timeout_ns = opts_duration_ns(o);
		break;
	case OPT_STATUS_FD:
		status_option(&p->status, o);
		break;
	case OPT_CHECK:
		p->check = true;
		break;
	default:
		parse_store_option(&p->option, o, id);
	}
}

static void parse_project_target(struct project *p)
{
	static const struct target *const targets[] = {&target_sqlite, &target_file, &target_cmd,
	                                               &target_postgres};
	const char *rest;

	if (p->into == NULL)
		tool_usage("missing --into TARGET");
	p->kind = target_parse(p->into, &rest);
	p->target = targets[p->kind];
	if (p->kind == TARGET_CMD)
		buf_add(&p->path, rest, strlen(rest) + 1);
	else if (p->kind == TARGET_POSTGRES)
		pg_model_put_location(&p->path, rest);
	if (p->schema_file != NULL && p->kind != TARGET_SQLITE && p->kind != TARGET_POSTGRES)
		tool_usage("--schema is for sqlite: and postgresql:// targets");
	if (!p->rebuild)
		return;
	if (p->kind == TARGET_CMD)
		tool_usage("--rebuild is not for cmd: targets; run 'evlog cursor set %s 0' to send "
		           "all events to COMMAND again",
		           p->name);
	if (p->kind == TARGET_SQLITE && p->schema_file == NULL)
		tool_usage("--rebuild needs --schema FILE for the tables of the new database");
}

static void parse_project_options(struct project *p, struct opts *o)
{
	const char *file = NULL;
	bool all = false;
	bool once = false;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		parse_project_option(p, o, id, &file, &all, &once);
	if (once && p->follow)
		tool_usage("--once and -f exclude each other");
	if (p->rebuild && (p->accept || p->moved_from.url != NULL))
		tool_usage("--rebuild and --%s exclude each other",
		           p->accept ? "accept" : "moved-from");
	opts_need(o, p->check ? 0 : 1, all ? 1 : 2, "NAME");
	if (file == NULL)
		tool_usage("missing -j FILE: the jq program");
	mapper_load_program(&p->map, file);
	if (p->check)
		return;
	p->name = require_cursor_name(o->operands[0]);
	p->operand = o->operands[1];
	p->selector = claim_parse_selector(p->operand, &p->q);
	parse_project_target(p);
	if (p->schema_file != NULL &&
	    file_read(AT_FDCWD, p->schema_file, SCHEMA_MAX, &p->schema, &e) < 0)
		tool_fail(&e);
	if (p->schema.len > 0)
		buf_consume(&p->schema,
		            p->schema.len - text_file_skip_bom(buf_span(&p->schema)).len);
	if (p->schema_file != NULL && p->schema.len == 0)
		tool_dief(TOOL_DATA, "'%s' is empty", p->schema_file);
	if (p->schema.len > 0 && !text_is_utf8(p->schema.data, p->schema.len))
		tool_dief(TOOL_DATA, "'%s' is not valid UTF-8", p->schema_file);
	if (p->schema.len > 0 && memchr(p->schema.data, '\0', p->schema.len) != NULL)
		tool_dief(TOOL_DATA, "'%s' contains a NUL byte", p->schema_file);
}

/* ---- Helpers for the pipeline and the targets. */

bool project_read_signals(struct project *p)
{
	struct sig_received got;

	while (sig_next(&p->sig, &got) > 0) {
		p->must_exit_now = p->must_exit_now || p->signal != 0;
		if (p->signal == 0)
			p->signal = got.signal;
	}
	return p->must_exit_now;
}

int64_t project_deadline(const struct project *p)
{
	return p->timeout_ns == 0 ? WAIT_FOREVER : clock_mono_ns() + p->timeout_ns;
}

int project_check_wait_result(struct project *p, enum coproc_result r, const char *child_name,
                              const struct err *e)
{
	switch (r) {
	case COPROC_TIMEOUT:
		p->must_exit_now = true;
		tool_warn("%s took longer than --timeout for a batch", child_name);
		return TOOL_TIMEOUT;
	case COPROC_SIGNAL:
		return project_read_signals(p) ? TOOL_SIGNAL + p->signal : PROJECT_CONTINUE;
	default:
		tool_warn("%s: %s", child_name, e->msg);
		return e->code == EMSGSIZE ? TOOL_DATA : tool_status_of(e);
	}
}

/* ---- The checkpoint. */

struct checkpoint project_checkpoint_at(struct project *p, uint64_t seq)
{
	struct checkpoint m = p->checkpoint;
	struct frame f;
	struct err e;

	m.sequence = seq;
	m.event_ns = seq > 0 && evlog_get(p->s, seq, &f, &e) > 0 ? f.time_ns : 0;
	return m;
}

/* Copies the model's checkpoint to the cursor, and saves the cursor. */
static int project_save_cursor(struct project *p)
{
	struct cursor_state *state = cursor_state(p->cursor);
	struct err e;

	state->sequence = p->checkpoint.sequence;
	memcpy(state->program, p->checkpoint.program, sizeof(state->program));
	memcpy(state->selector, p->checkpoint.selector, sizeof(state->selector));
	if (cursor_save(p->cursor, evlog_clock_ns(p->s), &e) < 0)
		return claim_error_status(&e);
	p->saved_ns = clock_mono_ns();
	return PROJECT_CONTINUE;
}

int project_write_status(struct project *p)
{
	struct err e;

	return status_end(&p->status, &e) < 0 ? report_error_status(&e) : PROJECT_CONTINUE;
}

int project_update_cursor(struct project *p)
{
	if (p->has_buffered_batches || p->checkpoint.sequence == cursor_state(p->cursor)->sequence)
		return PROJECT_CONTINUE;
	return project_save_cursor(p);
}

/* A cmd: target stores no checkpoint of its own, so its cursor is saved after every change. */
int project_record_progress(struct project *p, const struct target_change *c)
{
	int status = PROJECT_CONTINUE;

	p->checkpoint = c->to;
	progress_step(c->to.sequence);
	if (p->rebuild)
		return PROJECT_CONTINUE;
	p->unreported_count += c->count;
	p->has_buffered_batches = c->to.sequence < p->buffers_until;
	if (p->has_buffered_batches)
		return PROJECT_CONTINUE;
	if (p->kind == TARGET_CMD || clock_mono_ns() - p->saved_ns >= PROJECT_CURSOR_SAVE_NS)
		status = project_save_cursor(p);
	if (status != PROJECT_CONTINUE)
		return status;
	status_begin(&p->status, "applied");
	status_seq(&p->status, "last", p->checkpoint.sequence);
	status_u64(&p->status, "count", p->unreported_count);
	p->unreported_count = 0;
	return project_write_status(p);
}

/* ---- Opening. */

/* Appends the target with its absolute path, such as "sqlite:/path/to/model.db", as a C string. */
static void put_absolute_target(const struct project *p, struct buf *b)
{
	if (p->kind != TARGET_POSTGRES)
		buf_add(b, p->into, (size_t)(strchr(p->into, ':') + 1 - p->into));
	buf_add_str(b, p->path.data);
	buf_add_char(b, '\0');
	out_check_memory(b);
}

/*
 * Returns true if the cursor matches the model and events are waiting.  Saving such a cursor would
 * look like progress, and hide a projection that fails on every run.
 */
static bool is_resuming_backlog(const struct project *p)
{
	const struct cursor_state *state = cursor_state(p->cursor);

	return state->sequence == p->checkpoint.sequence && state->sequence < evlog_durable(p->s) &&
	       strcmp(state->program, p->checkpoint.program) == 0 &&
	       strcmp(state->selector, p->checkpoint.selector) == 0 &&
	       cursor_matches_log(p->s, state);
}

int project_register_model(struct project *p)
{
	struct buf target = {0};
	struct err e;
	int status = is_resuming_backlog(p) ? PROJECT_CONTINUE : project_save_cursor(p);

	if (status != PROJECT_CONTINUE)
		return status;
	put_absolute_target(p, &target);
	if (modelref_save(p->s, p->name, target.data, &e) < 0)
		status = report_error_status(&e);
	buf_done(&target);
	p->is_registered = p->is_registered || status == PROJECT_CONTINUE;
	return status;
}

/*
 * Exits if the name belongs to a consumer or a consumer group.  Consumers and projections share one
 * namespace.
 */
static void reject_consumer_cursor(const struct project *p)
{
	const struct cursor_state *state = cursor_state(p->cursor);
	struct group g = {.has_plain = false};

	cursor_group_load(p->s, p->name, &g);
	if (g.members > 0 ||
	    (strcmp(state->program, "-") == 0 && strcmp(state->selector, "-") != 0 &&
	     !claim_is_provisional(&(struct cursor_id){.name = p->name}, state)))
		tool_dief(TOOL_CONFIG, "'%s' is the name of a consumer; use another name", p->name);
}

/* Exits if the model is in SQLite or files on another host, unless it is to be rebuilt here. */
static void reject_model_of_other_host(const struct project *p)
{
	struct buf target = {0};
	struct err e;

	if (!p->rebuild && modelref_read(p->s, p->name, &target, &e) < 0)
		tool_fail(&e);
	buf_done(&target);
}

static int reject_incompatible_model(const struct project *p, const char *why)
{
	if (p->kind == TARGET_CMD)
		tool_warn("%s: %s; run 'evlog cursor rm %s' to start over", p->name, why, p->name);
	else
		tool_warn("%s: %s; use --rebuild to recreate the model", p->name, why);
	return TOOL_CONFIG;
}

/*
 * Converts the checkpoint to the sequences of the new store, in which `export --move` has numbered
 * the remaining events consecutively.  The moved cursor cannot be used, because it may differ from
 * the model's position after a crash or a restore.  Returns false if the stores do not match.
 */
static bool translate_moved_checkpoint(struct project *p)
{
	struct scan *sc = scan_new_or_die(p->old, 1);
	struct damage_report damage = {0};
	uint64_t count = 0, applied = 0, last = 0;
	struct frame old, now;
	struct err ignored;

	for (; scan_next_skipping_damage(&damage, sc, evlog_durable(p->old), &old); count++) {
		last = old.seq;
		applied += last <= p->checkpoint.sequence;
	}
	scan_free(sc);
	p->sequence_before_move = p->checkpoint.sequence;
	p->checkpoint = project_checkpoint_at(p, applied);
	/*
	 * The last event shows whether the copy is complete and the numbering still agrees.  A move
	 * changes the ids of parked records, so their times are compared, in microseconds.
	 */
	return count == 0 ||
	       (evlog_get(p->old, last, &old, &ignored) > 0 &&
	        evlog_get(p->s, count, &now, &ignored) > 0 && span_is(old.stream, now.stream) &&
	        old.version == now.version &&
	        (span_is(old.id, now.id) || old.time_ns / 1000 == now.time_ns / 1000));
}

/*
 * Checks that the model's checkpoint matches the log, the selector and the program.  With --accept,
 * a changed program is recorded instead of rejected.
 */
static int check_model_checkpoint(struct project *p)
{
	const struct cursor_state at = {.sequence = p->checkpoint.sequence,
	                                .event_ns = p->checkpoint.event_ns};
	const bool moves = p->checkpoint.is_of_old_store;

	if (!cursor_matches_log(moves ? p->old : p->s, &at))
		return reject_incompatible_model(p,
		                                 "the store has lost events that are in the model");
	if (strcmp(p->checkpoint.selector, p->selector) != 0) {
		tool_warn("%s: the model was built from %s, not from %s", p->name,
		          p->checkpoint.selector, p->selector);
		return reject_incompatible_model(p, "the selector has changed since the last run");
	}
	if (moves && !translate_moved_checkpoint(p)) {
		tool_warn("%s: the store does not match that of --moved-from; complete the move, "
		          "and compact neither store before this step",
		          p->name);
		return TOOL_CONFIG;
	}
	if (strcmp(p->checkpoint.program, p->map.hash) == 0)
		return moves ? p->target->accept(p) : PROJECT_CONTINUE;
	if (!p->accept)
		return reject_incompatible_model(p, "the program has changed since the last run "
		                                    "(--accept applies it to new events only)");
	memcpy(p->checkpoint.program, p->map.hash, sizeof(p->checkpoint.program));
	/* A cmd: target saves the hash of the program with its cursor. */
	return p->kind == TARGET_CMD ? PROJECT_CONTINUE : p->target->accept(p);
}

/*
 * Fails if --into differs from the model's recorded location.  Otherwise a typo would silently
 * create a second model and abandon the first.
 */
static int check_model_location(const struct project *p)
{
	struct buf old = {0};
	struct buf now = {0};
	struct err e;
	int status = PROJECT_CONTINUE;
	int r = modelref_read(p->s, p->name, &old, &e);

	if (r < 0)
		return report_error_status(&e);
	/*
	 * The target may change while the cursor is at 0, because the old model has no data yet.
	 * That is not assumed if the old and the new target may both be in PostgreSQL.
	 */
	if (cursor_state(p->cursor)->sequence == 0 &&
	    (p->kind != TARGET_POSTGRES || (r > 0 && !url_is_postgresql(old.data))))
		r = 0;
	put_absolute_target(p, &now);
	if (r > 0 && !target_is_same_location(p->kind, old.data, now.data)) {
		tool_warn("%s: its model is %s", p->name, old.data);
		status = reject_incompatible_model(
		    p, "the --into target has changed since the last run");
	}
	buf_done(&old);
	buf_done(&now);
	return status;
}

/* Opens and checks the model. */
static int open_model(struct project *p, bool is_new)
{
	bool exists = p->kind == TARGET_POSTGRES ||
	              (p->kind != TARGET_CMD && access(p->path.data, F_OK) == 0);
	int status = PROJECT_CONTINUE;

	if (!is_new && !p->rebuild && !exists)
		status = check_model_location(p);
	if (status == PROJECT_CONTINUE)
		status = p->target->open(p);
	if (status == PROJECT_CONTINUE && !is_new && !p->rebuild && exists &&
	    p->checkpoint.program[0] == '\0')
		status = check_model_location(p);
	if (status != PROJECT_CONTINUE)
		return status;
	if (p->has_other_schema && !p->rebuild) {
		tool_warn("%s: '%s' has changed since it created the model; use --rebuild to apply "
		          "it, or omit --schema if you have altered the tables yourself",
		          p->name, p->schema_file);
		return TOOL_CONFIG;
	}
	if (p->checkpoint.program[0] != '\0')
		return check_model_checkpoint(p);
	if (p->old != NULL) {
		tool_warn("%s: --moved-from found no model to keep; check --into", p->name);
		return TOOL_CONFIG;
	}
	memcpy(p->checkpoint.program, p->map.hash, sizeof(p->checkpoint.program));
	memcpy(p->checkpoint.selector, p->selector, strlen(p->selector) + 1);
	return p->map.running ? PROJECT_CONTINUE : pipeline_check_program(p);
}

static int update_read_model(struct project *p, bool is_new)
{
	struct feed_spec spec = {.query = &p->q,
	                         .count_max = p->count > 0 ? p->count : COUNT_DEFAULT,
	                         .follow = p->follow,
	                         .skip_damaged = p->skip_damaged,
	                         .sig = &p->sig};
	const uint64_t reached = cursor_state(p->cursor)->sequence;
	int status = open_model(p, is_new);

	/* No cursor has kept the events for a model that was restored, or has lost its cursor. */
	if (status == PROJECT_CONTINUE &&
	    (p->checkpoint.sequence == 0 || p->checkpoint.sequence < reached || reached == 0))
		status = pipeline_require_whole_streams(p);
	if (status == PROJECT_CONTINUE && !p->rebuild)
		status = project_register_model(p);
	if (status != PROJECT_CONTINUE)
		return status;
	status_begin(&p->status, "taken");
	status_seq(&p->status, "last", p->checkpoint.sequence);
	status = project_write_status(p);
	if (status != PROJECT_CONTINUE)
		return status;
	spec.after = p->checkpoint.sequence;
	/* A model that starts empty must not get data that compaction is about to erase. */
	spec.skip_erased = spec.after == 0;
	/* Replacing a file for each change would make a first run far slower than a rebuild. */
	if (p->kind == TARGET_FILE && spec.after == 0 && p->count == 0 && !p->rebuild)
		p->buffers_until = evlog_durable(p->s);
	p->feed = feed_open(p->s, &spec);
	if (!p->follow && p->kind == TARGET_CMD)
		progress_begin_lines("project", "events", evlog_durable(p->s));
	else if (!p->follow)
		progress_begin("project", "events", evlog_durable(p->s));
	status = pipeline_run(p);
	progress_clear();
	feed_close(p->feed);
	return status;
}

static bool has_no_model_yet(const struct project *p)
{
	struct buf target = {0};
	struct err ignored;
	const bool is_new = cursor_state(p->cursor)->sequence == 0 &&
	                    modelref_read(p->s, p->name, &target, &ignored) == 0;

	buf_done(&target);
	return is_new;
}

/*
 * Saves the cursor of a projection that has no model yet, so that monitoring and compaction know it
 * even if the target cannot be opened.
 */
static void register_first_attempt(struct project *p)
{
	struct cursor_state *state = cursor_state(p->cursor);

	memcpy(state->program, p->map.hash, sizeof(state->program));
	memcpy(state->selector, p->selector, strlen(p->selector) + 1);
	claim_save_attempt(p->cursor);
}

/*
 * Locks the cursor and updates the model.  `known` is the state of the cursor whose lease was lost,
 * or NULL at the start.  Returns CLAIM_LOST or an exit status.
 */
static int claim_and_update_model(struct project *p, const struct cursor_state *known)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, 0};
	const struct cursor_id id = {.name = p->name};
	bool is_new;
	struct err e;
	int status;
	int saved;

	reject_model_of_other_host(p);
	p->cursor = claim_lock_cursor(p->s, &p->option, &id, &is_new);
	reject_model_of_other_host(p); /* The previous holder may have just created the model. */
	reject_consumer_cursor(p);
	if (known != NULL)
		claim_resume(p->s, p->cursor, p->name, known);
	is_new = is_new || has_no_model_yet(p);
	tool_propagate_ctrl_c();
	if (sig_open(&p->sig, signals, &e) < 0)
		tool_fail(&e);
	/*
	 * A new program is compiled first, so that an error in it is reported even without events,
	 * and leaves neither a model nor a cursor that would hold back compaction.
	 */
	status = is_new || p->rebuild || p->accept ? pipeline_check_program(p) : PROJECT_CONTINUE;
	if (is_new && status != TOOL_DATA)
		register_first_attempt(p);
	/* This exits if the directory is missing, so the cursor must already be saved. */
	if (known == NULL && (p->kind == TARGET_SQLITE || p->kind == TARGET_FILE))
		target_absolute_path(strchr(p->into, ':') + 1, &p->path);
	if (status == PROJECT_CONTINUE)
		status = update_read_model(p, is_new);
	p->target->close(p);
	/*
	 * Save the cursor even after an error, since the applied changes are already in the model.
	 */
	saved = p->is_registered ? project_update_cursor(p) : PROJECT_CONTINUE;
	return saved != PROJECT_CONTINUE && status == TOOL_OK ? saved : status;
}

/* Another process may have changed the model since the lease was lost, so it is opened again. */
static int resume_projection(struct project *p)
{
	struct cursor_state known;

	mapper_stop(&p->map);
	sig_close(&p->sig); /* As at the start, a signal ends the wait for the cursor at once. */
	known = claim_close_lost(p->s, p->cursor);
	p->checkpoint = (struct checkpoint){.sequence = 0};
	p->is_registered = p->accept = p->has_buffered_batches = false;
	p->buffers_until = p->unreported_count = 0;
	return claim_and_update_model(p, &known);
}

static int run_projection(struct project *p)
{
	int status;
	int saved;

	p->s = open_event_store_in_mode(&p->option, p->follow ? OPEN_TO_FOLLOW : OPEN_NORMALLY);
	if (p->follow)
		evlog_set_outage_policy(p->s, -1, NULL);
	id_put_hex(p->store, evlog_uuid(p->s));
	if (p->moved_from.url != NULL) {
		p->old = open_event_store(&p->moved_from);
		id_put_hex(p->old_store, evlog_uuid(p->old));
	}
	if (strcmp(p->old_store, p->store) == 0)
		tool_usage("--moved-from names the current store; select the new store with -s");
	status = claim_and_update_model(p, NULL);
	while (status == CLAIM_LOST && p->follow && p->signal == 0)
		status = resume_projection(p);
	if (status == CLAIM_LOST)
		status = claim_report_loss(p->name);
	status_begin(&p->status, "ended");
	status_u64(&p->status, "status", (uint64_t)status);
	status_seq(&p->status, "last", p->checkpoint.sequence);
	saved = project_write_status(p);
	mapper_done(&p->map);
	sig_close(&p->sig);
	cursor_close(p->cursor);
	evlog_close(p->old);
	evlog_close(p->s);
	return saved != PROJECT_CONTINUE && status == TOOL_OK ? saved : status;
}

/* ---- --check */

static void print_slow_idiom(const struct jq_lint_finding *found, void *arg)
{
	struct project *p = arg;
	struct buf row = {0};

	p->status_of_check = TOOL_NO;
	if (p->json) {
		json_row_str(&row, "file", p->map.file);
		json_row_number(&row, "line", found->line);
		json_row_text(&row, "word", found->word);
		json_row_str(&row, "text", found->what);
		json_row_print(&row);
		return;
	}
	tool_printf("%s:%u: %.*s: %s\n", p->map.file, found->line, (int)found->word.len,
	            found->word.p, found->what);
}

static int lint_projection_program(struct project *p)
{
	int status = pipeline_check_program(p);

	if (status != PROJECT_CONTINUE)
		return status;
	p->status_of_check = TOOL_OK;
	jq_lint_each(program_span(&p->map.program), print_slow_idiom, p);
	return p->status_of_check;
}

int project_run(struct opts *o)
{
	struct project p = {.status = STATUS_NONE, .sig = {.fd = -1}};
	int status;

	query_init(&p.q);
	parse_project_options(&p, o);
	p.json = o->json;
	status = p.check ? lint_projection_program(&p) : run_projection(&p);
	mapper_done(&p.map);
	query_done(&p.q);
	status_done(&p.status);
	buf_done(&p.path);
	buf_done(&p.schema);
	return status;
}
