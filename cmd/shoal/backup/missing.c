#include "backup/missing.h"

#include <fcntl.h>
#include <string.h>

#include "backup/copy.h"
#include "host/candidate.h"
#include "os/file.h"
#include "tool/tool.h"
#include "tool/wrap/job_notice.h"

void missing_report_problem(const struct host_store *s, const char *what, const char *text,
                            bool is_new)
{
	const char *line = format_permanent("%s: %s", store_display_name(s), text);

	if (is_new)
		tool_warn("%s", line);
	job_notice_problem(format_permanent("backup/%s/%s", what, s->name), "", span_str(""), line,
	                   false);
}

/*
 * Returns true if the directory of a store that was not found still exists with the same id.  Such
 * a store was not lost: it is empty now, or no longer configured, or its only file was removed on
 * purpose.
 */
static bool store_dir_still_exists(const struct host_store *s)
{
	const struct account *as =
	    s->user != NULL ? account_if_other(account_by_name(s->user)) : NULL;
	const char *id = NULL;
	struct err ignored;
	int dir;

	if (s->path == NULL || s->id == NULL)
		return false;
	account_enter(as);
	dir = file_open_dir(&io_os, AT_FDCWD, s->path, &ignored);
	if (dir >= 0 && store_form(s) != FORM_EVENTS)
		id = candidate_dir_id(dir, s->kind);
	else if (dir >= 0 && events_has_id(dir, s->id))
		id = s->id;
	file_close(&io_os, dir);
	account_leave(as);
	return id != NULL && strcmp(id, s->id) == 0;
}

static bool store_holds_user_data(const struct host_store *s)
{
	return store_form(s) == FORM_EVENTS || s->kind == KIND_TALLY || s->kind == KIND_DCACHE;
}

static void record_gone_store(struct contents *newest, const struct host_store *s,
                              const char *backup, bool is_new)
{
	const bool is_primary = store_is_primary(s);
	struct host_store gone = {s->kind,         is_primary ? STORE_FAILED : STORE_GONE,
	                          s->place,        s->name,
	                          .path = s->path, .file = s->file};

	if (!is_primary && (store_dir_still_exists(s) || newest->stores.count == STORES_MAX))
		return;
	gone.why = format_permanent(
	    "its store is gone; 'shoal restore' can restore it from '%s'; to continue without it, "
	    "%s",
	    backup, is_primary ? "back up to a new DIR" : "remove the backups that have it");
	store_list_add(&newest->stores, &gone);
	if (!is_primary && store_holds_user_data(s))
		missing_report_problem(s, "gone", gone.why, is_new);
}

static void report_replaced_store(const struct generations *g, size_t i, const struct host_store *s,
                                  const struct contents *newest)
{
	const struct host_store *now = store_list_find(&newest->stores, s->name);
	const bool is_new = generations_find(g, 0, s->name) == &g->at[i];
	/*
	 * Report a replaced shared store only once.  A host does not save the cluster in every
	 * backup, so a lasting alert would flap.
	 */
	const bool is_reported = store_form(s) == FORM_SHARED ? is_new : store_holds_user_data(s);

	if (is_reported && now != NULL && store_is_complete(now) &&
	    generations_is_last_copy(g, i, s, newest))
		missing_report_problem(
		    s, "replaced",
		    format_permanent("the store was replaced or has lost data; the earlier one "
		                     "stays in '%s/%s' until you remove it",
		                     g->path, g->at[i].name),
		    is_new);
}

void missing_record_gone_stores(const struct generations *g, struct contents *newest)
{
	for (size_t i = 0; i < g->count; i++) {
		const struct store_list *old = &g->at[i].contents.stores;

		for (const struct host_store *s = old->at; s != store_list_end(old); s++)
			if (store_form(s) != FORM_SHARED && s->state == STORE_SAVED &&
			    store_list_find(&newest->stores, s->name) == NULL &&
			    (store_is_primary(s) || generations_is_last_copy(g, i, s, newest)))
				record_gone_store(newest, s,
				                  format_permanent("%s/%s", g->path, g->at[i].name),
				                  i == 0);
	}
}

void missing_report_replaced(const struct generations *g, const struct contents *newest)
{
	for (size_t i = 0; i < g->count; i++)
		for (size_t k = 0; k < g->at[i].contents.stores.count; k++)
			report_replaced_store(g, i, &g->at[i].contents.stores.at[k], newest);
}
