/* cron_warn: the warnings of vigil crontab about lines that will not work as expected. */

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/hash.h"
#include "cron/cron_store.h"
#include "cron/crontab_impl.h"
#include "os/clock.h"
#include "tool/out.h"
#include "vigil/table/jobs.h"

struct known_check {
	uid_t uid;
	enum cron_store_kind kind;
	char store[PATH_MAX];
	/* The crontab or timer, or NULL if the check runs only on a condition. */
	const char *where;
};

struct named_line {
	const struct cron_table *table;
	size_t number;
	char key[RECORD_USER_MAX + RECORD_NAME_MAX + 2]; /* The text USER:NAME. */
	uint32_t store_sum;
};

struct line_review {
	struct call_finder finder;
	char host_store[PATH_MAX];
	struct buf checks; /* An array of struct known_check. */
	struct buf names;  /* An array of struct named_line. */
	bool needs_setup;
};

static struct named_line make_named_line(const struct resolved_call *p)
{
	struct named_line l = {p->table, p->line->number, "",
	                       crc32c(0, p->store, strlen(p->store))};

	snprintf(l.key, sizeof(l.key), "%s:%.*s", p->user->name, (int)p->call->name.len,
	         p->call->name.p);
	return l;
}

static void record_vigil_call(struct call_finder *f, const struct resolved_call *p)
{
	struct line_review *r = container_of(f, struct line_review, finder);
	struct known_check check = {p->user->uid, p->kind, "",
	                            p->call->is_conditional ? NULL : p->table->where};
	struct named_line line;

	if (p->call->verb == CRON_CHECK) {
		memcpy(check.store, p->store, strlen(p->store));
		buf_add(&r->checks, &check, sizeof(check));
	} else if (p->call->verb == CRON_RUN && p->call->name.len > 0) {
		line = make_named_line(p);
		buf_add(&r->names, &line, sizeof(line));
	}
}

/*
 * Records any vigil check that a timer runs.  The timer's user is unknown, so the check counts both
 * for root and for the current user.
 */
static void record_timer_check(struct line_review *r, const struct cron_timer *timer)
{
	struct cron_table t = {.where = timer->unit};
	const size_t names_len = r->names.len;

	buf_printf(&t.text, "@daily root %s\n@daily %s %s", timer->command.data, sources_own_user(),
	           timer->command.data);
	cron_store_resolve_calls(&r->finder, &t);
	r->names.len = names_len;
	buf_done(&t.text);
}

/*
 * Returns true if another user's check has saved the store's table recently.  Users other than root
 * need this evidence, because they cannot read all crontabs.
 */
static bool is_checked_by_others(const struct line_review *r, const char *store)
{
	struct stat st;

	return geteuid() != 0 && *r->finder.root == '\0' && store_stat_table(store, &st) &&
	       st.st_uid != geteuid() &&
	       st.st_mtim.tv_sec > (clock_wall_ns() - JOBS_GONE_NS) / CLOCK_NS_PER_SEC;
}

/*
 * Returns true if some vigil check collects the runs in a store.  A check whose store is unknown is
 * assumed to cover the jobs of its own user.
 */
static bool store_has_check(const struct line_review *r, const char *store, uid_t uid)
{
	const struct known_check *checks = (const void *)r->checks.data;

	for (size_t i = 0; i < r->checks.len / sizeof(*checks); i++)
		if (checks[i].kind == CRON_STORE_UNKNOWN ? checks[i].uid == uid
		                                         : strcmp(checks[i].store, store) == 0)
			return true;
	return is_checked_by_others(r, store);
}

static bool is_call_collected(const struct line_review *r, const struct resolved_call *p)
{
	if (p->kind == CRON_STORE_UNKNOWN || store_has_check(r, p->store, p->user->uid))
		return true;
	if (p->kind == CRON_STORE_NAMED)
		return false;
	return p->user->checker == CHECKER_USER ||
	       (p->user->checker == CHECKER_ROOT && store_has_check(r, r->host_store, 0));
}

static void warn_if_not_collected(struct line_review *r, const struct resolved_call *p)
{
	const struct span name = p->call->name.p != NULL ? p->call->name : span_str("?");
	char why[PATH_MAX + 64] = "no crontab runs 'vigil check'";

	if (is_call_collected(r, p))
		return;
	if (p->kind == CRON_STORE_NAMED)
		snprintf(why, sizeof(why), "no crontab runs 'vigil check -s %s'", p->store);
	else if (p->user->checker == CHECKER_NOT_SHARED)
		snprintf(why, sizeof(why),
		         "user %s cannot use root's store and has no 'vigil check' line",
		         p->user->name);
	r->needs_setup |= p->kind == CRON_STORE_DEFAULT;
	tool_warn("%s:%zu: job '%.*s' will not be monitored: %s", p->table->where, p->line->number,
	          (int)name.len, name.p, why);
}

static void warn_if_name_is_repeated(const struct line_review *r, const struct resolved_call *p)
{
	const struct named_line *lines = (const void *)r->names.data;
	const struct named_line own = make_named_line(p);

	for (size_t i = 0; i < r->names.len / sizeof(*lines); i++) {
		const struct named_line *l = &lines[i];

		if (l->store_sum != own.store_sum || strcmp(l->key, own.key) != 0 ||
		    (l->table == own.table && l->number == own.number))
			continue;
		tool_warn("%s:%zu: %s:%zu also runs '%.*s', so each line hides the missed runs of "
		          "the other; rename one",
		          own.table->where, own.number, l->table->where, l->number,
		          (int)p->call->name.len, p->call->name.p);
		return;
	}
}

static void warn_if_checked_twice(const struct line_review *r, const struct resolved_call *p)
{
	const struct known_check *c = (const void *)r->checks.data;

	for (size_t i = 0; i < r->checks.len / sizeof(*c); i++, c++)
		if (c->where != NULL && c->where != p->table->where &&
		    strcmp(c->store, p->store) == 0)
			tool_warn("%s:%zu: %s also checks this store, and only the faster check "
			          "prints an alert; remove one",
			          p->table->where, p->line->number, c->where);
}

static void warn_about_call(struct call_finder *f, const struct resolved_call *p)
{
	struct line_review *r = container_of(f, struct line_review, finder);

	if (p->call->verb != CRON_CHECK && p->call->verb != CRON_END)
		warn_if_not_collected(r, p);
	if (p->call->verb == CRON_RUN && p->call->name.len > 0)
		warn_if_name_is_repeated(r, p);
	if (p->call->verb == CRON_CHECK && !p->call->is_conditional && *p->store != '\0')
		warn_if_checked_twice(r, p);
}

void cron_warn_about_wrapped_lines(const struct cron_sources *s, const struct cron_table *only,
                                   const char *root)
{
	struct line_review r = {.finder = {.root = root, .on_call = record_vigil_call}};

	cron_store_host_path(r.host_store);
	for (size_t i = 0; i < s->table_count; i++)
		if (s->tables[i].ignored == NULL)
			cron_store_resolve_calls(&r.finder, &s->tables[i]);
	for (size_t i = 0; i < s->timer_count; i++)
		record_timer_check(&r, &s->timers[i]);
	out_check_memory(&r.checks);
	r.finder.on_call = warn_about_call;
	for (size_t i = 0; i < s->table_count; i++)
		if (s->tables[i].ignored == NULL && (only == NULL || only == &s->tables[i]))
			cron_store_resolve_calls(&r.finder, &s->tables[i]);
	if (r.needs_setup)
		tool_warn(
		    "run 'vigil setup' as root, or add '* * * * * vigil check' to the crontab "
		    "of each user with jobs");
	buf_done(&r.checks);
	buf_done(&r.names);
}
