/* log_output: `sagarun log --output`, which prints the output that workers have kept. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "evlog/store/attachment.h"
#include "job/job.h"
#include "os/wait.h"
#include "tool/report/json_row.h"

#define POLL_INTERVAL_MS 250

struct shown_attempt {
	uint64_t seq; /* Sequence of its start record. */
	uint16_t step;
	enum saga_phase phase;
	uint32_t number;
	uint64_t position; /* The output before this position has been printed or left out. */
	uint64_t logged;   /* See struct saga_record. */
	struct buf message;
	bool has_ended, is_printed;
};

struct output_printer {
	struct saga_store *store;
	struct saga_journal journal;
	struct shown_attempt *attempts, *current;
	size_t count, capacity;
	uint64_t last_seq; /* The attempt that has printed last, or 0. */
	bool json, is_terminal, is_inside_line, lacks_output;
};

/* Returns true if the record's message is the end of a command's output, and not sagarun's own. */
static bool has_command_message(const struct saga_record *r)
{
	return r->message.len > 2 && (r->why == SAGA_EXIT || r->why == SAGA_SIGNAL ||
	                              r->why == SAGA_TIMEOUT || r->why == SAGA_STOPPED);
}

static void note_attempt_end(struct output_printer *p, const struct saga_record *r)
{
	const uint64_t seq = p->journal.saga->steps[r->step].seq;
	struct shown_attempt *a = p->attempts;
	size_t i = p->count;
	struct err ignored;

	while (i > 0 && a[i - 1].seq != seq)
		i--;
	if (i == 0)
		return;
	a += i - 1;
	a->has_ended = true;
	a->logged = r->logged;
	if (has_command_message(r) &&
	    json_unescape(&a->message, r->message.p + 1, r->message.len - 2, &ignored) == 0)
		buf_add_char(&a->message, '\n');
}

static void note_record(void *arg, const struct saga_record *r)
{
	struct output_printer *p = arg;

	if (r->kind == SAGA_ENDED)
		note_attempt_end(p, r);
	if (r->kind == SAGA_STARTED) {
		const struct shown_attempt a = {
		    .seq = r->seq,
		    .step = r->step,
		    .phase = r->phase,
		    .number = r->attempt - p->journal.saga->steps[r->step].withheld[r->phase]};

		if (p->count == p->capacity) {
			p->capacity = 2 * p->capacity + 1;
			p->attempts =
			    tool_grow_array(p->attempts, p->count, p->capacity, sizeof(a));
		}
		p->attempts[p->count++] = a;
	}
}

/* ---- Printing. */

static void begin_line(struct output_printer *p)
{
	if (p->is_inside_line)
		tool_print("\n");
	p->is_inside_line = false;
}

/* The usual job has one attempt of one step, and a script gets only that output. */
static void print_heading(struct output_printer *p)
{
	const struct shown_attempt *a = p->current;
	const struct saga_def *def = p->journal.def;

	if (p->last_seq != a->seq && (def->count > 1 || p->count > 1)) {
		begin_line(p);
		tool_printf("==> %s %s, attempt %u <==\n", saga_phase_words[a->phase],
		            def->steps[a->step].name, a->number);
	}
	p->last_seq = a->seq;
}

static void print_output_json(const struct output_printer *p, uint64_t left_out, struct span text)
{
	struct buf row = {0};

	json_row_str(&row, "step", p->journal.def->steps[p->current->step].name);
	json_row_str(&row, "phase", saga_phase_words[p->current->phase]);
	json_row_number(&row, "attempt", p->current->number);
	json_row_number(&row, "left_out", left_out);
	json_row_text(&row, "text", text);
	json_row_print(&row);
}

/* A carriage return could hide text on a terminal, so each state of a progress bar gets a line. */
static void show_text(struct output_printer *p, struct span text)
{
	while (text.len > 0) {
		const char *cr = p->is_terminal ? memchr(text.p, '\r', text.len) : NULL;
		const struct span part =
		    span_take(&text, cr != NULL ? (size_t)(cr - text.p) : text.len);

		tool_show(part.p, part.len);
		if (part.len > 0)
			p->is_inside_line = part.p[part.len - 1] != '\n';
		if (cr != NULL)
			(void)span_take(&text, 1);
		if (cr != NULL && (text.len == 0 || text.p[0] != '\n'))
			begin_line(p);
	}
}

static void print_output(struct output_printer *p, uint64_t left_out, struct span text)
{
	if (p->json) {
		print_output_json(p, left_out, text);
		return;
	}
	print_heading(p);
	if (left_out > 0) {
		begin_line(p);
		tool_printf("[sagarun: %ju bytes left out]\n", (uintmax_t)left_out);
	}
	show_text(p, text);
}

static void print_piece(const struct attachment_piece *piece, void *arg)
{
	struct output_printer *p = arg;
	const uint64_t position = p->current->position, end = piece->position + piece->bytes.len;
	struct span text = piece->bytes;

	if (end <= position)
		return;
	if (piece->position < position)
		(void)span_take(&text, (size_t)(position - piece->position));
	print_output(p, piece->position > position ? piece->position - position : 0, text);
	p->current->position = end;
}

/* If a worker has not kept the output, or could not, the journal may have its last kilobyte. */
static void finish_attempt(struct output_printer *p, struct shown_attempt *a)
{
	const uint64_t missing = a->logged > a->position ? a->logged - a->position : 0;
	const size_t known = a->message.len;

	a->is_printed = true;
	if (missing == 0 && (a->position > 0 || known == 0))
		return;
	print_output(p, missing > known ? missing - known : 0, buf_span(&a->message));
	p->lacks_output = true;
}

static void print_new_output(struct output_printer *p)
{
	struct err e;

	for (size_t i = 0; i < p->count; i++) {
		struct shown_attempt *a = p->current = p->attempts + i;

		if (!a->is_printed &&
		    attachment_read(p->store->log, (struct attachment){p->journal.stream, a->seq},
		                    a->position, print_piece, p, &e) < 0)
			tool_fail(&e);
		if (a->has_ended && !a->is_printed)
			finish_attempt(p, a);
	}
}

/* Returns true if the saga is stuck. */
static bool warn_if_newly_stuck(const struct saga_journal *j, bool was_stuck)
{
	const bool is_stuck = saga_status_now(j->saga) == SAGA_STATUS_STUCK;

	if (is_stuck && !was_stuck)
		tool_warn(
		    "'%s' is stuck, so no output follows until you act; see 'sagarun status %s'",
		    j->id, j->id);
	return is_stuck;
}

int print_job_output(struct saga_store *store, const char *id, bool follows, bool json)
{
	struct output_printer p = {
	    .store = store, .json = json, .is_terminal = tool_is_terminal(STDOUT_FILENO)};
	struct err e;

	journal_init(&p.journal, store->log, id);
	if (follows)
		evlog_set_outage_policy(store->log, -1, warn_of_server_outage);
	p.journal.on_record = note_record;
	p.journal.on_record_arg = &p;
	for (bool was_stuck = false;;) {
		read_existing_journal(&p.journal);
		print_new_output(&p);
		if (!follows || saga_has_ended(p.journal.saga))
			break;
		tool_flush();
		was_stuck = warn_if_newly_stuck(&p.journal, was_stuck);
		(void)wait_ready(NULL, 0, wait_deadline_ms(POLL_INTERVAL_MS), &e);
		if (evlog_refresh(store->log, &e) < 0)
			tool_fail(&e);
	}
	tool_flush();
	if (p.lacks_output)
		tool_warn("the output of '%s' was not kept, or only its end; %s", id,
		          journal_is_job(&p.journal) ? "see --log-size in 'sagarun work --help'"
		                                     : "only workers keep output");
	for (size_t i = 0; i < p.count; i++)
		buf_done(&p.attempts[i].message);
	free(p.attempts);
	journal_done(&p.journal);
	return p.lacks_output ? TOOL_NO : TOOL_OK;
}
