#include "manage/selection.h"

#include <stdlib.h>
#include <string.h>

#include "manage/later_runs.h"
#include "store/catalog.h"
#include "tool/out.h"

/* With more ids, reading all open sagas in pages is faster than a request for each id. */
#define LOOKUPS_MAX 64u

/* ---- The command line. */

#define STATE_BIT(status) (1u << (status))
/* A due job is queued, and its time has come. */
#define DUE_BIT           STATE_BIT(SAGA_STATUS_UNDONE + 1)

static unsigned parse_state_bits(const char *name)
{
	if (strcmp(name, "due") == 0)
		return DUE_BIT;
	if (strcmp(name, "failed") == 0)
		return STATE_BIT(SAGA_STATUS_UNDONE) | STATE_BIT(SAGA_STATUS_STUCK);
	for (int status = 0; status <= SAGA_STATUS_UNDONE; status++)
		if (strcmp(name, saga_status_words[status]) == 0)
			return STATE_BIT(status);
	tool_usage("'%s' is not a state; use one of: " SELECTION_STATES, name);
}

bool selection_parse_option(struct saga_selection *s, const struct opts *o, int id)
{
	if (id == OPT_SELECT_NAME)
		s->name = opts_single(o, s->name);
	else if (id == OPT_SELECT_STATE)
		s->states |= parse_state_bits(o->arg);
	else if (id == OPT_SELECT_TAG)
		add_tag_option(&s->tags, o);
	else
		return false;
	return true;
}

static void read_ids_from_stdin(struct buf *ids, int64_t deadline_ns)
{
	struct stdin_lines reader = {.separator = '\n', .max = SAGA_ID_MAX};
	enum line_result result;
	struct span id;

	while ((result = stdin_lines_next(&reader, deadline_ns, &id)) != LINE_END) {
		if (result == LINE_TIMEOUT)
			tool_dief(STATUS_SUSPENDED, "the list of ids has not ended in time");
		if (!saga_id_is_valid(id.p, id.len))
			tool_dief(TOOL_DATA,
			          "line %zu: '%.*s' is not the id of a job; give each id a line of "
			          "its own",
			          reader.number, (int)(id.len < 60 ? id.len : 60), id.p);
		buf_add(ids, id.p, id.len);
		buf_add_char(ids, '\0');
	}
	buf_done(&reader.text);
}

void selection_add_operands(struct saga_selection *s, const struct opts *o, int64_t deadline_ns)
{
	s->has_ids = o->operand_count > 0;
	for (char **id = o->operands; *id != NULL; id++)
		if (strcmp(*id, "-") == 0) {
			read_ids_from_stdin(&s->ids, deadline_ns);
		} else {
			check_saga_id(*id);
			buf_add(&s->ids, *id, strlen(*id) + 1);
		}
	out_check_memory(&s->ids);
}

void selection_done(struct saga_selection *s)
{
	buf_done(&s->tags);
	buf_done(&s->ids);
}

void selection_expand_operands(struct saga_selection *s, const struct opts *o, struct evlog *log)
{
	struct buf ids = {0};

	/* Ids on standard input come from programs, and looking for prefixes would be slow. */
	for (char **id = o->operands; *id != NULL; id++)
		if (strcmp(*id, "-") == 0)
			return;
	for (char **id = o->operands; *id != NULL; id++)
		buf_printf(&ids, "%s%c", expand_saga_id(log, *id), '\0');
	out_check_memory(&ids);
	buf_done(&s->ids);
	s->ids = ids;
}

/* ---- Conditions. */

bool selection_has_conditions(const struct saga_selection *s)
{
	return s->name != NULL || s->states != 0 || s->tags.len > 0;
}

bool selection_matches(const struct saga_selection *s, const struct saga_journal *j)
{
	if ((s->name != NULL && strcmp(s->name, j->def->name) != 0) ||
	    !job_tags_are_met(buf_span(&s->tags), j->job.request.tags))
		return false;
	if ((s->states & DUE_BIT) != 0 && saga_is_queued(j->saga) &&
	    j->job.request.at_ns <= evlog_clock_ns(j->store))
		return true;
	return s->states == 0 || (s->states & STATE_BIT(find_listed_status(j))) != 0;
}

bool selection_needs_finished_sagas(const struct saga_selection *s)
{
	return (s->states & (STATE_BIT(SAGA_STATUS_COMMITTED) | STATE_BIT(SAGA_STATUS_UNDONE))) !=
	       0;
}

/* ---- Visiting the selected sagas. */

struct listed_id {
	const char *id;
	bool is_visited;
};

struct selection_walk {
	const struct saga_selection *selection;
	selection_fn *visit;
	void *arg;
	struct listed_id *sorted; /* The ids without duplicates. */
	size_t count;
	int status;
};

static int compare_listed_ids(const void *a, const void *b)
{
	return strcmp(((const struct listed_id *)a)->id, ((const struct listed_id *)b)->id);
}

static void sort_listed_ids(struct selection_walk *w)
{
	const struct span ids = buf_span(&w->selection->ids);
	size_t all = 0;

	w->sorted = tool_alloc(ids.len / 2 + 1, sizeof(*w->sorted));
	for (const char *id = NULL; span_next_name(ids, &id);)
		w->sorted[all++].id = id;
	qsort(w->sorted, all, sizeof(*w->sorted), compare_listed_ids);
	for (size_t i = 0; i < all; i++)
		if (i == 0 || compare_listed_ids(&w->sorted[i], &w->sorted[w->count - 1]) != 0)
			w->sorted[w->count++] = w->sorted[i];
}

/* Returns true at the first call for an id of the list. */
static bool take_listed_id(const struct selection_walk *w, const char *id)
{
	struct listed_id *found = bsearch(&(struct listed_id){.id = id}, w->sorted, w->count,
	                                  sizeof(*w->sorted), compare_listed_ids);

	if (found == NULL || found->is_visited)
		return false;
	found->is_visited = true;
	return true;
}

static void visit_catalog(struct selection_walk *w, struct saga_store *store)
{
	const struct saga_selection *s = w->selection;
	struct saga_catalog c;

	catalog_open(&c, store,
	             selection_needs_finished_sagas(s) ? CATALOG_COMPLETE : CATALOG_SUMMARY);
	for (size_t i = 0; i < c.count; i++) {
		const struct catalog_entry *x = catalog_get(&c, i, CATALOG_SAGA);
		struct saga_journal *j;

		if (x == NULL || (s->has_ids && !take_listed_id(w, x->name.p)))
			continue;
		j = catalog_read(&c, i);
		if (j != NULL && selection_matches(s, j) && (s->has_ids || journal_is_job(j)))
			w->visit(w->arg, j);
	}
	w->status = c.status;
	catalog_close(&c);
}

static void visit_saga_by_id(struct selection_walk *w, struct evlog *log, const char *id)
{
	struct saga_journal j;
	int status = TOOL_NOINPUT;

	if (!list_read_saga(&j, log, id, &status)) {
		if (status == TOOL_NOINPUT)
			tool_warn("there is no saga '%s'", id);
		w->status = status;
		return;
	}
	if (selection_matches(w->selection, &j))
		w->visit(w->arg, &j);
	journal_done(&j);
}

int selection_each(const struct saga_selection *s, struct saga_store *store, selection_fn *visit,
                   void *arg)
{
	struct selection_walk w = {.selection = s, .visit = visit, .arg = arg};

	sort_listed_ids(&w);
	if (!s->has_ids || w.count > LOOKUPS_MAX)
		visit_catalog(&w, store);
	for (const char *id = NULL; span_next_name(buf_span(&s->ids), &id);)
		if (take_listed_id(&w, id))
			visit_saga_by_id(&w, store->log, id);
	free(w.sorted);
	return w.status;
}
