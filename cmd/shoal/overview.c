#include "overview.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "base/count.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/utf8_cut.h"
#include "host/store.h"
#include "metrics.h"
#include "os/clock.h"
#include "store_identity.h"
#include "tool/out.h"

#define SLOW_STEP_S    300
#define ROWS_MAX       20
#define TEXT_BYTES_MAX 120
#define BEHIND_ENTRIES 100000 /* The lag from which raftctl doctor reports a member. */

enum row_rank { RANK_BAD, RANK_BUSY, RANK_NORMAL };

struct overview_row {
	enum row_rank rank;
	uint64_t backlog; /* Waiters, due jobs or unread events. */
	size_t at, len;   /* The position of the row's members in overview_rows.text. */
};

struct overview_rows {
	const struct part_view *view;
	const char *rest; /* The lines of the listing after the current line. */
	struct buf row;   /* The members of the current row. */
	uint64_t backlog; /* The backlog of the current row. */
	struct buf text;
	struct overview_row *finished;
	size_t count, holders;
	bool is_busy; /* A row has waiters or a backlog. */
};

void overview_add_text(struct buf *b, const char *key, struct span text)
{
	const struct span head = utf8_head(text, TEXT_BYTES_MAX - strlen("..."));

	if (text.len > TEXT_BYTES_MAX)
		text = span_str(format_permanent("%.*s...", (int)head.len, head.p));
	json_add_span(b, key, text);
}

/* Copies a string, a number or `true` from the member `from` to the member `key` of the row. */
static void copy_member(struct overview_rows *r, const char *key, const struct json_doc *d,
                        const char *from)
{
	const struct json_value *v = json_find(d, from);
	struct buf text = {0};

	if (v != NULL && v->type == JSON_STRING) {
		add_printable_member(&text, d, from);
		overview_add_text(&r->row, key, buf_span(&text));
	} else if (v != NULL && (v->type == JSON_NUMBER || is_member_true(d, from))) {
		json_add_optional(&r->row, key, (struct span){v->p, v->len});
	}
	buf_done(&text);
}

static void finish_row(struct overview_rows *r, enum row_rank rank)
{
	if (rank == RANK_BAD)
		json_add_bool(&r->row, "bad", true);
	out_check_memory(&r->row);
	r->finished = tool_grow_array(r->finished, r->count, r->count + 1, sizeof(*r->finished));
	r->finished[r->count++] = (struct overview_row){rank, r->backlog, r->text.len, r->row.len};
	buf_add(&r->text, r->row.data, r->row.len);
	buf_clear(&r->row);
	r->is_busy |= rank == RANK_BUSY;
}

/*
 * A row is bad if doctor has reported a problem whose id has the row's name.  Problems of the kind
 * "stuck" are ignored, because they name a saga, whose id may equal the name of a queue.
 */
static enum row_rank rank_row(const struct overview_rows *r, struct span name, bool is_busy)
{
	struct span ids = buf_span(&r->view->report.problems.raw_ids), id;

	while (span_next_line(&ids, &id))
		if (!span_is(span_cut(&id, '/'), span_str("stuck")) && span_is(id, name))
			return RANK_BAD;
	return is_busy ? RANK_BUSY : RANK_NORMAL;
}

static void add_cluster_rows(struct overview_rows *r, const struct json_doc *cluster)
{
	const struct json_value members = json_each_find(&cluster->value, "members");
	const uint64_t last = number_member_or_zero(cluster, "last");
	struct json_each it;
	struct json_member m;
	struct json_doc d;
	struct err ignored;

	json_each_begin(&it, &members);
	while (json_each_next(&it, &m) && json_scan(m.value.p, m.value.len, &d, &ignored) == 0) {
		const uint64_t match = number_member_or_zero(&d, "match");
		const char *role = is_member_true(&d, "voter") ? "follower" : "learner";
		const char *state = match > 0 && match + BEHIND_ENTRIES < last ? "behind" : "up";
		const bool is_up = member_equals_string(&d, "link", "up");

		copy_member(r, "name", &d, "name");
		json_add_str(&r->row, "role", is_member_true(&d, "leader") ? "leader" : role);
		json_add_str(&r->row, "state", is_up ? state : "down");
		/* Only a leader knows the position of the other members. */
		if (match > 0)
			json_add_u64(&r->row, "lag", last > match ? last - match : 0);
		finish_row(r, is_up ? rank_row(r, raw_string_member(&d, "name"), false) : RANK_BAD);
	}
}

static void add_ring_row(struct overview_rows *r, const struct json_doc *d)
{
	copy_member(r, "name", d, "address");
	json_add_str(&r->row, "state", "up");
	finish_row(r, rank_row(r, raw_string_member(d, "address"), false));
}

/* The listing of a ring has only the nodes that replied, but the other nodes have problems. */
static void add_missing_ring_rows(struct overview_rows *r)
{
	for (size_t i = 0; i < r->view->report.problems.count; i++) {
		struct span id = span_str(r->view->report.problems.items[i].raw_id);

		if (!span_is(span_cut(&id, '/'), span_str("node")) || id.len == 0 ||
		    strstr(r->view->q[1].out, format_permanent("\"%.*s\"", (int)id.len, id.p)))
			continue;
		overview_add_text(&r->row, "name", id);
		json_add_str(&r->row, "state", "down");
		finish_row(r, RANK_BAD);
	}
}

/* The first word of a shell command may assign a secret, so only a plain path is shown. */
static void add_holder_program(struct overview_rows *r, struct span command)
{
	const struct span word = span_cut(&command, ' ');

	if (word.len > 0 && fnmatch("*[!A-Za-z0-9/._+-]*", keep_span(word), 0) != 0)
		overview_add_text(&r->row, "program", word);
}

/* The holders of a lock are listed together.  The row describes the last, which is the oldest. */
static void add_lock_row(struct overview_rows *r, const struct json_doc *d)
{
	const struct span name = raw_string_member(d, "name");
	const char *rest = r->rest;
	struct json_doc next;

	if (!is_users_lock(d))
		return;
	r->holders++;
	if (next_tool_output_object(&rest, &next) &&
	    span_is(name, raw_string_member(&next, "name")))
		return;
	if (r->holders > 1)
		json_add_u64(&r->row, "holders", r->holders);
	r->holders = 0;
	add_holder_program(r, raw_string_member(d, "command"));
	r->backlog = number_member_or_zero(d, "waiters") - number_member_or_zero(d, "standbys");
	finish_row(r, rank_row(r, name, r->backlog > 0));
}

static void add_queue_row(struct overview_rows *r, const struct json_doc *d)
{
	const struct json_value workers = json_each_find(&d->value, "workers");

	copy_member(r, "since", d, "due_since");
	json_add_u64(&r->row, "workers", json_each_count(&workers));
	r->backlog = number_member_or_zero(d, "due");
	finish_row(r, rank_row(r, raw_string_member(d, "name"), json_find(d, "due_since") != NULL));
}

/*
 * A saga that is not waiting appears once it has made no progress for a while.  A job is only
 * counted in its queue, unless it is stuck or waits for a signal.
 */
static void add_saga_row(struct overview_rows *r, const struct json_doc *d)
{
	const bool is_job = json_find(d, "priority") != NULL;
	const bool is_waiting = member_equals_string(d, "state", "waiting");
	int64_t age_s = 0;

	copy_member(r, "name", d, "saga");
	(void)raise_age(&age_s, raw_string_member(d, "since"), clock_wall_ns());
	if (member_equals_string(d, "state", "stuck") || is_member_true(d, "hung") ||
	    (!is_job && json_find(d, "stalled_since") != NULL))
		finish_row(r, RANK_BAD);
	else if (is_waiting && (!is_job || json_find(d, "signal") != NULL))
		finish_row(r, RANK_NORMAL);
	else if (!is_job && json_find(d, "step") != NULL && age_s > SLOW_STEP_S)
		finish_row(r, RANK_BUSY);
}

static void add_consumer_row(struct overview_rows *r, const struct json_doc *d)
{
	const uint64_t lag = number_member_or_zero(d, "lag");
	const bool is_bad =
	    member_equals_string(d, "state", "damaged") || member_equals_string(d, "state", "lost");

	copy_member(r, "since", d, "waiting_since");
	if (json_find(d, "lag") != NULL)
		json_add_u64(&r->row, "lag", lag);
	if (raw_string_member(d, "program").len > strlen("-"))
		json_add_bool(&r->row, "projection", true);
	r->backlog = lag;
	finish_row(r, is_bad ? RANK_BAD : rank_row(r, raw_string_member(d, "name"), lag > 0));
}

static void add_breaker_row(struct overview_rows *r, const struct json_doc *d)
{
	copy_member(r, "since", d, "changed");
	if (!member_equals_string(d, "state", "closed"))
		finish_row(r, RANK_BAD);
}

static const struct row_kind {
	const char *name, *part;
	size_t call; /* The index of the part's command that prints the listing. */
	/* Completes the row for a line of the listing.  A row that is not finished is dropped. */
	void (*add_rows)(struct overview_rows *r, const struct json_doc *d);
	const char *members[8]; /* The members that are copied under their own names. */
} row_kinds[] = {
    {"cluster", "raftd", 0, add_cluster_rows, {NULL}},
    {"ring", "chordd", 1, add_ring_row, {"records"}},
    {"locks", "dlock", 1, add_lock_row, {"name", "host", "pid", "since", "waiters", "standbys"}},
    {"queues", "sagarun", 1, add_queue_row, {"name", "due", "running", "failed", "paused"}},
    {"sagas",
     "sagarun",
     0,
     add_saga_row,
     {"id", "state", "step", "undo", "exit", "signal", "since"}},
    {"consumers", "evlog", 1, add_consumer_row, {"name", "parked", "state"}},
    {"breakers", "breaker", 0, add_breaker_row, {"name", "state"}},
};

/* Only the first ROWS_MAX rows are shown, so problems and the largest backlogs come first. */
static int compare_row_urgency(const void *a, const void *b)
{
	const struct overview_row *x = a, *y = b;

	if (x->rank != y->rank)
		return x->rank < y->rank ? -1 : 1;
	if (x->backlog != y->backlog)
		return x->backlog > y->backlog ? -1 : 1;
	return (x->at > y->at) - (x->at < y->at);
}

static void put_overview_part(struct buf *b, const struct row_kind *k,
                              const struct overview_rows *r)
{
	const struct part_view *l = r->view;
	const struct tool_call *q = &l->q[k->call];
	/* Queues and sagas share a store, so a named problem counts only through its row. */
	bool is_bad = q->status != 0;
	const size_t shown = r->count < ROWS_MAX ? r->count : ROWS_MAX;

	for (size_t i = 0; i < l->report.problems.count; i++)
		is_bad |= strchr(l->report.problems.items[i].id, '/') == NULL &&
		          strcmp(l->report.problems.items[i].id, "more") != 0;
	buf_printf(b, "{\"kind\":\"%s\"", k->name);
	overview_add_text(b, "store", span_str(store_identity_label(l)));
	if (*store_identity_scope(l) != '\0')
		json_add_str(b, "scope", store_identity_scope(l));
	if (l->owner != NULL)
		overview_add_text(b, "owner", span_str(l->owner));
	if (q->out == NULL || (q->status != 0 && r->count == 0))
		json_add_str(b, "state", q->out == NULL ? "unlisted" : "unreadable");
	if (r->is_busy)
		json_add_bool(b, "busy", true);
	buf_add_str(b, ",\"rows\":[");
	for (size_t i = 0; i < shown; i++) {
		const struct overview_row *row = &r->finished[i];

		buf_printf(b, "%s{%.*s}", i > 0 ? "," : "", (int)row->len, r->text.data + row->at);
		is_bad |= row->rank == RANK_BAD;
	}
	buf_printf(b, "],\"omitted\":%zu%s}\n", r->count - shown, is_bad ? ",\"bad\":true" : "");
}

void overview_put_parts(struct buf *lines, const struct part_view *l)
{
	for (const struct row_kind *k = row_kinds; k < row_kinds + COUNT(row_kinds); k++) {
		struct overview_rows r = {.view = l, .rest = l->q[k->call].out};
		struct json_doc d;

		if (l->part == NULL || strcmp(k->part, l->part->name) != 0)
			continue;
		while (r.rest != NULL && next_tool_output_object(&r.rest, &d)) {
			for (const char *const *key = k->members; *key != NULL; key++)
				copy_member(&r, *key, &d, *key);
			k->add_rows(&r, &d);
			buf_clear(&r.row);
		}
		if (r.rest != NULL && k->add_rows == add_ring_row)
			add_missing_ring_rows(&r);
		out_check_memory(&r.text);
		if (r.count > 1)
			qsort(r.finished, r.count, sizeof(*r.finished), compare_row_urgency);
		if (r.count > 0 || r.rest == NULL || l->q[k->call].status != 0)
			put_overview_part(lines, k, &r);
		buf_done(&r.row);
		buf_done(&r.text);
		free(r.finished);
	}
}
