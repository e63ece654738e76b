/*
 * audit: writes, lists and searches the records of forced releases, which show who took a lock from
 * whom, when and why.
 */
#include "audit.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "dlock/admin.h"
#include "holder.h"
#include "os/clock.h"
#include "os/wait.h"
#include "query.h"
#include "tool/report/table.h"
#include "verbs.h"

#define TEXT_MAX 256 /* Maximum number of bytes that are recorded of a user name or host name. */

/* ---- Writing a record */

static void audit_add_string(struct buf *out, const char *key, const char *text)
{
	json_add_span(out, key, (struct span){text, strnlen(text, TEXT_MAX)});
}

static void audit_add_current_user(struct buf *out)
{
	const struct passwd *user = getpwuid(getuid());
	const char *sudo_user = tool_env("SUDO_USER");
	char host[65] = "";

	(void)gethostname(host, sizeof(host) - 1);
	json_out_key(out, "by");
	buf_add_char(out, '{');
	audit_add_string(out, "user", user != NULL ? user->pw_name : "unknown");
	if (sudo_user != NULL)
		audit_add_string(out, "sudo_user", sudo_user);
	audit_add_string(out, "host", host);
	json_add_u64(out, "pid", (uint64_t)getpid());
	buf_add_char(out, '}');
}

/* Holders that would make the record longer than LOCK_RECORD_MAX are left out. */
void audit_format_record(const char *name, const char *why, const struct buf *holders,
                         struct buf *ret)
{
	struct span rest = buf_span(holders);
	struct holder holder;

	buf_add_char(ret, '{');
	json_add_time(ret, "time", clock_wall_ns());
	json_add_str(ret, "name", name);
	json_add_str(ret, "why", why);
	audit_add_current_user(ret);
	json_out_key(ret, "from");
	buf_add_char(ret, '[');
	for (bool first = true; holder_parse_next(&rest, &holder); first = false) {
		if (ret->len + holder.line.len + 3 > LOCK_RECORD_MAX)
			break;
		if (!first)
			buf_add_char(ret, ',');
		buf_add(ret, holder.line.p, holder.line.len);
	}
	buf_add_str(ret, "]}");
}

/* ---- Listing records */

static void audit_add_cell(struct table *table, const struct json_value *object, const char *key)
{
	struct json_value value = json_each_find(object, key);
	struct buf text = {0};

	if (!json_each_text(object, key, &text) && value.type != JSON_NONE)
		(void)json_compact(&text, &value);
	table_add(table, text.data, text.len);
	buf_done(&text);
}

static void audit_add_row(struct table *table, const struct json_value *record)
{
	struct json_value by = json_each_find(record, "by");
	struct json_value from = json_each_find(record, "from");
	struct json_value first = json_each_first(&from);

	audit_add_cell(table, record, "time");
	audit_add_cell(table, record, "name");
	audit_add_cell(table, &by, "user");
	audit_add_cell(table, &by, "host");
	audit_add_cell(table, &first, "host");
	audit_add_cell(table, &first, "pid");
	audit_add_cell(table, &first, "token");
	audit_add_cell(table, record, "why");
}

/*
 * Prints the records as JSON or adds them to the table, and returns their number.  If `name` is not
 * NULL, only the records of that lock count.  Invalid lines are skipped, because other programs can
 * write to the files of a directory store.
 */
static size_t show_audit_records(struct table *table, const struct buf *lines, const char *name,
                                 bool json)
{
	struct json_doc doc;
	size_t count = 0;

	for (struct span rest = buf_span(lines), line; span_next_line(&rest, &line);) {
		const struct json_value *value;
		struct err ignored;

		if (json_scan(line.p, line.len, &doc, &ignored) < 0 ||
		    doc.value.type != JSON_OBJECT || (value = json_find(&doc, "name")) == NULL ||
		    (name != NULL && !json_string_is(value, name)))
			continue;
		count++;
		if (!json) {
			audit_add_row(table, &doc.value);
			continue;
		}
		tool_show(line.p, line.len);
		tool_print("\n");
	}
	return count;
}

int run_audit(struct opts *o)
{
	static const char *const heads[] = {"TIME", "NAME", "BY",    "AT",
	                                    "HOST", "PID",  "TOKEN", "WHY"};
	struct table table = {.columns = COUNT(heads)};
	const char *store;
	struct buf lines = {0};
	struct lock_query query;
	const bool json = lock_query_parse_options(o, &store);
	struct err e;
	size_t count;

	opts_need(o, 0, 1, "NAME");
	/* The user may mean a lock named "audit", and status 0 would hide that nothing has run. */
	if (!json && o->operand_count > 0 && strchr(o->operands[0], '/') != NULL &&
	    opts_is_program(o->operands[0]))
		tool_usage("'audit' is a verb, so '%s' would not run: write 'dlock -- audit "
		           "COMMAND' to run it, or add --json to list its forced releases",
		           o->operands[0]);
	lock_query_open(store, o->operand_count > 0 ? o->operands[0] : "", &query);
	if (lock_forced_releases(query.lock, &lines, wait_deadline_ms(REPLY_TIMEOUT_MS), &e) < 0)
		tool_fail(&e);
	lock_query_close(&query);
	for (size_t i = 0; i < table.columns; i++)
		table_add_str(&table, heads[i]);
	count = show_audit_records(&table, &lines, o->operands[0], json);
	if (!json && count > 0)
		table_print(&table);
	buf_done(&table.cells);
	buf_done(&lines);
	return TOOL_OK;
}

/* ---- Searching for a record */

bool audit_find_forced_release(struct lock *lock, const char *name, const char *owner,
                               struct buf *ret)
{
	struct json_doc doc;
	struct buf lines = {0};
	char member[sizeof("\"owner\":\"\"") + ID_HEX_LEN];
	struct err ignored;
	bool found = false;

	snprintf(member, sizeof(member), "\"owner\":\"%s\"", owner);
	if (lock_forced_releases(lock, &lines, wait_deadline_ms(REPLY_TIMEOUT_MS), &ignored) < 0)
		lines.len = 0;
	for (struct span rest = buf_span(&lines), line; !found && span_next_line(&rest, &line);) {
		struct json_value by;
		struct json_value lock_name;

		/* Only the holders that have lost the lock have this member. */
		if (!span_contains(line, member) || json_scan(line.p, line.len, &doc, &ignored) < 0)
			continue;
		lock_name = json_each_find(&doc.value, "name");
		/* The release may have spelled a path differently. */
		if (!lock_name_is_path(name) && !json_string_is(&lock_name, name))
			continue;
		found = true;
		by = json_each_find(&doc.value, "by");
		(void)json_each_text(&by, "user", ret);
		buf_add_str(ret, " at ");
		(void)json_each_text(&by, "host", ret);
		buf_add_str(ret, ": ");
		(void)json_each_text(&doc.value, "why", ret);
	}
	buf_done(&lines);
	return found;
}
