/* vigil crontab: lists the jobs that are not monitored, or prints a crontab in which they are. */
#include "vigil/cron/crontab.h"

#include <string.h>

#include "base/utf8_cut.h"
#include "cron/cron_sources.h"
#include "cron/crontab_impl.h"
#include "cron/job_lines.h"
#include "tool/report/json_row.h"
#include "tool/report/table.h"
#include "vigil.h"
#include "vigil/cron/job_names.h"

#define SHOWN_MAX 36 /* Longest command in the printed table. */

enum { OPT_WRAP = OPT_LONG + 200, OPT_SYSTEM, OPT_ROOT };

const struct opt crontab_options[] = {
    {OPT_WRAP, "wrap", NULL, NULL, "print the crontab with 'vigil run' added"},
    {OPT_SYSTEM, "system", NULL, NULL, "FILE has user names, like /etc/crontab"},
    {OPT_ROOT, "root", "DIR", "dir", "the root directory of the system to check"},
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each job"},
    {0},
};

/* ---- Listing the jobs that are not monitored */

struct job_list {
	bool as_json;
	struct table table;
	struct job_names names;
	size_t count;
};

struct found_job {
	const char *where;
	size_t line; /* The line number, or 0 for a timer. */
	struct span user;
	struct span when;
	const char *name;
	struct span command;
};

static void print_found_job_json(const struct found_job *j)
{
	struct buf b = {0};

	json_row_str(&b, "where", j->where);
	if (j->line > 0)
		json_row_number(&b, "line", j->line);
	if (j->user.len > 0)
		json_row_text(&b, "user", j->user);
	json_row_text(&b, "when", j->when);
	json_row_str(&b, "name", j->name);
	json_row_text(&b, "command", j->command);
	json_row_print(&b);
}

/*
 * Adds a table cell, with each run of spaces and tabs collapsed to one space, and truncated to
 * `max` bytes.
 */
static void add_collapsed_cell(struct table *t, struct span text, size_t max)
{
	struct buf b = {0};

	for (size_t i = 0; i < text.len; i++)
		if (text.p[i] != ' ' && text.p[i] != '\t')
			buf_add_char(&b, text.p[i]);
		else if (b.len > 0 && b.data[b.len - 1] != ' ')
			buf_add_char(&b, ' ');
	if (b.len > max) {
		b.len = utf8_head(buf_span(&b), max - 3).len;
		buf_add_str(&b, "...");
	}
	add_buf_cell(t, &b);
}

static void list_found_job(struct job_list *l, const struct found_job *j)
{
	static const char *const heading[] = {"WHERE", "WHEN", "JOB", "COMMAND"};
	struct buf where = {0};

	if (l->as_json) {
		print_found_job_json(j);
		return;
	}
	l->table.columns = 4;
	for (size_t i = 0; l->count == 0 && i < 4; i++)
		table_add_str(&l->table, heading[i]);
	l->count++;
	buf_add_str(&where, j->where);
	if (j->line > 0)
		buf_printf(&where, ":%zu", j->line);
	add_buf_cell(&l->table, &where);
	add_collapsed_cell(&l->table, j->when, SIZE_MAX);
	table_add_str(&l->table, j->name);
	add_collapsed_cell(&l->table, j->command, SHOWN_MAX);
}

/*
 * Lists the unmonitored jobs of a crontab.  shows_user is false for a FILE operand, whose user is
 * only a guess.
 */
static void list_crontab_jobs(struct job_list *l, const struct cron_table *t, bool shows_user)
{
	struct crontab c = cron_table_lines(t);
	char name[JOB_NAMES_LEN_MAX + 1], every[SCHEDULE_TEXT_MAX + 1];
	struct crontab_line line;
	struct schedule s;
	struct err e;

	while (crontab_next(&c, &line)) {
		struct found_job j = {t->where,  line.number, line.user,
		                      line.when, name,        line.command};

		if (line.kind == CRONTAB_JOB && t->ignored != NULL) {
			tool_warn("%s: cron ignores this file: %s", t->where, t->ignored);
			return;
		}
		if (line.kind == CRONTAB_BAD && t->ignored == NULL)
			tool_warn("%s:%zu: cron does not understand this line", j.where, j.line);
		if (line.kind == CRONTAB_JOB && schedule_read_cron(line.when, &s, every, &e) < 0)
			tool_warn("%s:%zu: %s", j.where, j.line, e.msg);
		if (shows_user)
			j.user = cron_table_user(t, &line);
		if (cron_propose_name(&l->names, t, &c, &line, name))
			list_found_job(l, &j);
		cron_warn_if_failure_hidden(t, &c, &line, name);
	}
}

static void list_timer_job(struct job_list *l, const struct cron_timer *t)
{
	/* The name is based on the unit without its suffix, such as "certbot" for certbot.timer. */
	const struct span stem = {t->unit, strlen(t->unit) - strlen(".timer")};
	char name[JOB_NAMES_LEN_MAX + 1];
	char period[SCHEDULE_TEXT_MAX + 1];
	struct found_job j = {.where = t->unit, .name = name, .command = span_str(t->command.data)};
	struct err e;

	if (!t->is_active || crontab_is_monitored(j.command, NULL))
		return;
	job_lines_put_timer_period(t, period);
	j.when = span_str(*t->calendars.data != '\0' ? t->calendars.data
	                  : *period != '\0'          ? period
	                                             : "@reboot");
	l->names.user = span_str("root");
	if (job_names_make(&l->names, stem, j.when, name, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	list_found_job(l, &j);
}

/*
 * Lists the unmonitored jobs of the crontab `only`, or of all crontabs and timers if that is NULL.
 */
static void list_unmonitored_jobs(const struct cron_sources *s, const struct cron_table *only,
                                  bool as_json)
{
	struct job_list l = {.as_json = as_json};

	cron_reserve_names(&l.names, s, only);
	for (size_t i = 0; i < s->table_count; i++)
		if (only == NULL || only == &s->tables[i])
			list_crontab_jobs(&l, &s->tables[i], only == NULL);
	for (size_t i = 0; only == NULL && i < s->timer_count; i++)
		list_timer_job(&l, &s->timers[i]);
	if (l.count > 0)
		table_print(&l.table);
	buf_done(&l.names.taken);
}

/* ---- The command line */

int run_verb_crontab(struct opts *o)
{
	struct cron_file file = {0};
	const char *root = "";
	bool wraps = false;
	bool is_system = false;
	bool as_json = false;
	bool lacks_timers = false;
	struct err e;

	for (int c; (c = opts_next(o)) != -1;)
		if (c == OPT_WRAP)
			wraps = true;
		else if (c == OPT_SYSTEM)
			is_system = true;
		else if (c == OPT_ROOT)
			root = o->arg;
		else if (c == OPT_JSON)
			as_json = true;
	opts_need(o, 0, 1, "FILE");
	if (o->operand_count == 0 && is_system)
		tool_usage("--system requires a FILE");
	if ((wraps || o->operand_count > 0) && *root != '\0')
		tool_usage("--root cannot be combined with --wrap or a FILE");
	if (wraps && as_json)
		tool_usage("--wrap cannot be combined with --json");
	if (wraps || o->operand_count > 0)
		cron_file_open(&file, o->operands[0], is_system);
	else
		lacks_timers = sources_find(&file.host, root, true, &e) < 0;
	if (wraps) {
		cron_wrap_table(&file.host, file.table);
		tool_write(file.table->text.data, file.table->text.len);
	} else {
		list_unmonitored_jobs(&file.host, file.table, as_json);
	}
	tool_flush();
	cron_warn_about_wrapped_lines(&file.host, file.table,
	                              file.table != NULL ? file.root : root);
	sources_done(&file.host);
	if (lacks_timers)
		tool_dief(TOOL_UNAVAILABLE, "the list lacks the timers of systemd: %s", e.msg);
	return TOOL_OK;
}
