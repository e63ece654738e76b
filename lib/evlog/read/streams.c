/* streams: enumerates the streams of a store through the index of their newest events. */
#include <errno.h>
#include <stdlib.h>

#include "evlog/read/read.h"
#include "evlog/store/store_impl.h"

/* Following one pointer in a stream costs about as much as scanning this many events of the log. */
#define STEP_COST 8

/* The index entries of the newest event of each stream. */
struct heads {
	struct active_slot *v;
	size_t len;
};

static int compare_heads_by_key(const void *a, const void *b)
{
	const struct active_slot *x = a, *y = b;

	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	return x->seq < y->seq ? -1 : x->seq > y->seq;
}

static int compare_heads_by_seq(const void *a, const void *b)
{
	const struct active_slot *x = a, *y = b;

	return x->seq < y->seq ? -1 : x->seq > y->seq;
}

static int collect_heads(struct evlog *s, struct heads *h, struct err *e)
{
	struct buf all = {0};
	struct active_slot x;
	size_t n = 0;
	int r = 0;

	if (store_refresh(s, e) < 0 || index_load(s, RUN_HEADS, e) < 0)
		return -1;
	for (size_t i = 0; i < (size_t)s->active.capacity * 2; i++)
		if (s->active.heads[i].key != 0)
			buf_add(&all, &s->active.heads[i], sizeof(x));
	for (size_t i = 0; r == 0 && i < s->run_count[RUN_HEADS]; i++)
		for (uint64_t at = 0;
		     (r = run_file_next_entry(&s->runs[RUN_HEADS][i], &at, &x, e)) > 0;)
			buf_add(&all, &x, sizeof(x));
	*h = (struct heads){(struct active_slot *)(void *)all.data, all.len / sizeof(x)};
	if (r < 0 || buf_ok(&all, e) < 0)
		return -1;
	if (h->len > 0)
		qsort(h->v, h->len, sizeof(*h->v), compare_heads_by_key);
	for (size_t i = 0; i < h->len; i++)
		if (i + 1 == h->len || h->v[i + 1].key != h->v[i].key)
			h->v[n++] = h->v[i];
	h->len = n;
	if (n > 0)
		qsort(h->v, n, sizeof(*h->v), compare_heads_by_seq);
	return 0;
}

int evlog_count_streams(struct evlog *s, uint64_t *ret, struct err *e)
{
	struct heads h = {0};
	int r = collect_heads(s, &h, e);

	*ret = h.len;
	free(h.v);
	return r;
}

/*
 * Starts at a stream's newest event, `seq`, and goes back to its newest event with a sequence up to
 * at_most.  Returns 1 if found, 0 if not, or -1 on error.
 */
static int rewind_head_to(struct evlog *s, uint64_t seq, uint64_t at_most, struct frame *f,
                          struct err *e)
{
	int r = store_read_frame(s, seq, f, e);

	while (r > 0 && f->seq > at_most)
		r = dir_previous_frame(s, f, e);
	return r;
}

int dir_each_head(struct evlog *s, uint64_t at_most, head_fn *fn, void *arg, struct err *e)
{
	struct heads h = {0};
	struct err damage = {0};
	int r = collect_heads(s, &h, e);

	for (size_t i = 0; i < h.len && r == 0; i++) {
		struct frame f;
		int found = rewind_head_to(s, h.v[i].seq, at_most, &f, e);

		if (found > 0)
			r = fn(&f, h.v[i].key, arg, e);
		else if (found < 0 && e->code != EVLOG_DAMAGED)
			r = -1;
		else if (found < 0)
			damage = *e;
	}
	if (r == 0 && damage.code != 0) {
		*e = damage;
		r = -1;
	}
	free(h.v);
	return r < 0 ? -1 : 0;
}

struct each_stream {
	stream_fn *fn;
	void *arg;
};

static int visit_unless_deleted(const struct frame *head, uint64_t key, void *arg, struct err *e)
{
	const struct each_stream *each = arg;

	(void)key;
	return head->kind == FRAME_DELETED ? 0 : each->fn(head, each->arg, e);
}

int evlog_each_stream(struct evlog *s, uint64_t at_most, stream_fn *fn, void *arg, struct err *e)
{
	struct each_stream each = {fn, arg};

	return s->backend->reader->each_head(s, at_most, visit_unless_deleted, &each, e);
}

/* ---- Finding the events of selected streams without scanning the log */

struct gather {
	stream_selects_fn *selects;
	void *arg;
	struct evlog *s;
	struct seqs *seqs;
	uint64_t first, last;
	size_t max_events; /* Number of events beyond which a scan of the log is cheaper. */
	bool needs_scan;   /* Set if the caller must fall back to a scan. */
	struct buf name;
};

static uint64_t count_heads(const struct evlog *s)
{
	uint64_t n = 0;

	for (size_t i = 0; i < (size_t)s->active.capacity * 2; i++)
		n += s->active.heads[i].key != 0;
	for (size_t i = 0; i < s->run_count[RUN_HEADS]; i++)
		n += s->runs[RUN_HEADS][i].entries;
	return n;
}

static int fall_back_to_scan(struct gather *g)
{
	g->needs_scan = true;
	return 1;
}

/*
 * Collects the sequences of a stream, if it is selected, by following prev pointers back from its
 * newest event.
 */
static int gather_stream(const struct frame *head, uint64_t key, void *arg, struct err *e)
{
	struct gather *g = arg;
	struct frame f = *head;
	struct span name;
	int r = 1;

	(void)key;
	if (!g->selects(f.stream, g->arg))
		return 0;
	/*
	 * Copy the name, because reading further frames overwrites the memory that `head` points
	 * to.
	 */
	buf_clear(&g->name);
	buf_add(&g->name, f.stream.p, f.stream.len);
	if (buf_ok(&g->name, e) < 0)
		return -1;
	name = buf_span(&g->name);
	while (r > 0 && f.seq >= g->first) {
		uint64_t prev = f.prev;

		if (g->seqs->len == g->max_events)
			return fall_back_to_scan(g);
		if (f.seq <= g->last && frame_is_event(&f) && seqs_add(g->seqs, f.seq, e) < 0)
			return -1;
		r = prev == 0 ? 0 : store_read_header(g->s, prev, &f, e);
		/*
		 * The chain is broken by damage or a stub.  Only a scan can find the stream's
		 * earlier events.
		 */
		if ((r < 0 && e->code == EVLOG_DAMAGED) || (r > 0 && !span_is(f.stream, name)))
			return fall_back_to_scan(g);
	}
	return r < 0 ? -1 : 0;
}

int dir_selected_seqs(struct evlog *s, const struct stream_selection *which, struct seqs *seqs,
                      struct err *e)
{
	const uint64_t first = which->first, last = which->last;
	struct gather g = {
	    .selects = which->selects, .arg = which->arg, .s = s, .first = first, .last = last};
	uint64_t events = first <= last ? last - first + 1 : 0;
	int r;

	g.seqs = seqs;
	g.max_events = (size_t)(events / STEP_COST);
	seqs->len = 0;
	if (store_refresh(s, e) < 0 || index_load(s, RUN_HEADS, e) < 0)
		return e->code == EVLOG_READ_ONLY || e->code == EVLOG_DAMAGED ? 0 : -1;
	if (count_heads(s) > g.max_events)
		return 0;
	r = dir_each_head(s, UINT64_MAX, gather_stream, &g, e);
	buf_done(&g.name);
	if (r < 0)
		return e->code == EVLOG_DAMAGED ? 0 : -1;
	if (g.needs_scan)
		return 0;
	seqs_sort(seqs);
	return 1;
}
