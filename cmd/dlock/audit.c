/*
 * audit: writes, lists and searches the records of forced releases, which show who took a lock from
 * whom, when and why.
 */
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "dlock.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/report/table.h"

#define TEXT_MAX 256 /* Maximum number of bytes that are recorded of a user name or host name. */

/* ---- Writing a record */

static void audit_add_string(struct buf *b, const char *key, const char *text)
{
	json_add_span(b, key, (struct span){text, strnlen(text, TEXT_MAX)});
}

static void audit_add_current_user(struct buf *b)
{
	const struct passwd *user = getpwuid(getuid());
	const char *sudo_user = tool_env("SUDO_USER");
	char host[65] = "";

	(void)gethostname(host, sizeof(host) - 1);
	json_out_key(b, "by");
	buf_add_char(b, '{');
	audit_add_string(b, "user", user != NULL ? user->pw_name : "unknown");
	if (sudo_user != NULL)
		audit_add_string(b, "sudo_user", sudo_user);
	audit_add_string(b, "host", host);
	json_add_u64(b, "pid", (uint64_t)getpid());
	buf_add_char(b, '}');
}

/* Holders that would make the record longer than LOCK_RECORD_MAX are left out. */
void audit_format_record(const char *name, const char *why, const struct buf *holders,
                         struct buf *ret)
{
	struct span rest = buf_span(holders);
	char time[TEXT_TIME_LEN];
	struct holder h;

	text_put_time(time, clock_wall_ns());
	buf_add_char(ret, '{');
	json_add_span(ret, "time", (struct span){time, sizeof(time)});
	json_add_str(ret, "name", name);
	json_add_str(ret, "why", why);
	audit_add_current_user(ret);
	json_out_key(ret, "from");
	buf_add_char(ret, '[');
	for (bool first = true; holder_parse_next(&rest, &h); first = false) {
		if (ret->len + h.line.len + 3 > LOCK_RECORD_MAX)
			break;
		if (!first)
			buf_add_char(ret, ',');
		buf_add(ret, h.line.p, h.line.len);
	}
	buf_add_str(ret, "]}");
}

/* ---- Listing records */

static void audit_add_cell(struct table *t, const struct json_value *object, const char *key)
{
	struct json_value v = json_each_find(object, key);
	struct buf text = {0};
	struct err ignored;

	if (v.type == JSON_STRING)
		(void)json_unescape(&text, v.p + 1, v.len - 2, &ignored);
	else if (v.type != JSON_NONE)
		(void)json_compact(&text, &v);
	table_add(t, text.data, text.len);
	buf_done(&text);
}

static void audit_add_row(struct table *t, const struct json_value *record)
{
	struct json_value by = json_each_find(record, "by");
	struct json_value from = json_each_find(record, "from");
	struct json_member first = {0};
	struct json_each it;

	if (from.type == JSON_ARRAY) {
		json_each_begin(&it, &from);
		(void)json_each_next(&it, &first);
	}
	audit_add_cell(t, record, "time");
	audit_add_cell(t, record, "name");
	audit_add_cell(t, &by, "user");
	audit_add_cell(t, &by, "host");
	audit_add_cell(t, &first.value, "host");
	audit_add_cell(t, &first.value, "pid");
	audit_add_cell(t, &first.value, "token");
	audit_add_cell(t, record, "why");
}

/*
 * Prints the records as JSON or adds them to the table, and returns their number.  If `name` is not
 * NULL, only the records of that lock count.  Invalid lines are skipped, because other programs can
 * write to the files of a directory store.
 */
static size_t show_audit_records(struct table *t, const struct buf *lines, const char *name,
                                 bool json)
{
	struct json_doc d;
	size_t count = 0;

	for (struct span rest = buf_span(lines), line; span_next_line(&rest, &line);) {
		const struct json_value *v;
		struct err ignored;

		if (json_scan(line.p, line.len, &d, &ignored) < 0 || d.value.type != JSON_OBJECT ||
		    (v = json_find(&d, "name")) == NULL ||
		    (name != NULL && !json_string_is(v, name)))
			continue;
		count++;
		if (!json) {
			audit_add_row(t, &d.value);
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
	struct table t = {.columns = COUNT(heads)};
	const char *store;
	struct buf lines = {0};
	struct lock_query a;
	const bool json = lock_query_parse_options(o, &store);
	struct err e;
	size_t count;

	opts_need(o, 0, 1, "NAME");
	warn_if_name_is_path(o);
	lock_query_open(store, o->operand_count > 0 ? o->operands[0] : "", &a);
	if (lock_forced_releases(a.lock, &lines, wait_deadline_ms(REPLY_TIMEOUT_MS), &e) < 0)
		tool_fail(&e);
	lock_query_close(&a);
	for (size_t i = 0; i < t.columns; i++)
		table_add_str(&t, heads[i]);
	count = show_audit_records(&t, &lines, o->operands[0], json);
	if (!json && count > 0)
		table_print(&t);
	buf_done(&t.cells);
	buf_done(&lines);
	return TOOL_OK;
}

/* ---- Searching for a record */

/* Returns true if the record lists `owner` among the holders that lost the lock. */
static bool record_lists_owner(const struct json_value *record, const char *owner)
{
	struct json_value from = json_each_find(record, "from");
	struct json_member m;
	struct json_each it;

	if (from.type != JSON_ARRAY)
		return false;
	json_each_begin(&it, &from);
	while (json_each_next(&it, &m)) {
		struct json_value v = json_each_find(&m.value, "owner");

		if (json_string_is(&v, owner))
			return true;
	}
	return false;
}

static void audit_append_member(struct buf *to, const struct json_value *object, const char *key)
{
	struct json_value v = json_each_find(object, key);
	struct err ignored;

	if (v.type == JSON_STRING)
		(void)json_unescape(to, v.p + 1, v.len - 2, &ignored);
}

bool audit_find_forced_release(struct lock *l, const char *name, const char *owner, struct buf *ret)
{
	struct json_doc d;
	struct buf lines = {0};
	struct err ignored;
	bool found = false;

	if (lock_forced_releases(l, &lines, wait_deadline_ms(REPLY_TIMEOUT_MS), &ignored) < 0)
		lines.len = 0;
	for (struct span rest = buf_span(&lines), line; !found && span_next_line(&rest, &line);) {
		struct json_value by;
		struct json_value lock_name;

		/*
		 * Search for the owner id before parsing, because there can be many records and
		 * most are about other holders.
		 */
		if (memmem(line.p, line.len, owner, ID_HEX_LEN) == NULL ||
		    json_scan(line.p, line.len, &d, &ignored) < 0)
			continue;
		lock_name = json_each_find(&d.value, "name");
		if (!json_string_is(&lock_name, name) || !record_lists_owner(&d.value, owner))
			continue;
		found = true;
		by = json_each_find(&d.value, "by");
		audit_append_member(ret, &by, "user");
		buf_add_str(ret, " at ");
		audit_append_member(ret, &by, "host");
		buf_add_str(ret, ": ");
		audit_append_member(ret, &d.value, "why");
	}
	buf_done(&lines);
	return found;
}
