/*
 * audit: writes, lists and searches the records of forced releases, which show who took a lock from
 * whom, when and why.
 */
#include "audit.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "dlock/admin.h"
#include "holder.h"
#include "os/clock.h"
#include "query.h"
#include "verbs.h"

#define TEXT_MAX 256 /* Maximum number of bytes that are recorded of a user name. */

/* ---- Writing a record */

static void audit_add_string(struct buf *out, const char *key, const char *text)
{
	json_add_span(out, key, (struct span){text, strnlen(text, TEXT_MAX)});
}

static void audit_add_current_user(struct buf *out)
{
	const struct passwd *user = getpwuid(getuid());
	const char *sudo_user = tool_env("SUDO_USER");

	json_out_key(out, "by");
	buf_add_char(out, '{');
	audit_add_string(out, "user", user != NULL ? user->pw_name : "unknown");
	if (sudo_user != NULL)
		audit_add_string(out, "sudo_user", sudo_user);
	json_add_str(out, "host", holder_host_name());
	json_add_u64(out, "pid", (uint64_t)getpid());
	buf_add_char(out, '}');
}

/* Holders that would make the record longer than LOCK_RECORD_MAX are left out. */
void audit_format_record(const char *name, const char *why, struct span holders, struct buf *ret)
{
	struct holder holder;

	buf_add_char(ret, '{');
	json_add_time(ret, "time", clock_wall_ns());
	json_add_str(ret, "name", name);
	json_add_str(ret, "why", why);
	audit_add_current_user(ret);
	json_out_key(ret, "from");
	buf_add_char(ret, '[');
	for (bool first = true; holder_parse_next(&holders, &holder); first = false) {
		if (ret->len + holder.line.len + 3 > LOCK_RECORD_MAX)
			break;
		if (!first)
			buf_add_char(ret, ',');
		buf_add(ret, holder.line.p, holder.line.len);
	}
	buf_add_str(ret, "]}");
}

/* ---- Listing records */

static void audit_add_row(struct table *table, const struct json_value *record)
{
	struct json_value by = json_each_find(record, "by");
	struct json_value from = json_each_find(record, "from");
	struct json_value first = json_each_first(&from);

	holder_add_cell(table, record, "time");
	holder_add_cell(table, record, "name");
	holder_add_cell(table, &by, "user");
	holder_add_cell(table, &by, "host");
	holder_add_cell(table, &first, "host");
	holder_add_cell(table, &first, "pid");
	holder_add_cell(table, &first, "token");
	holder_add_cell(table, record, "why");
}

/*
 * Prints the records as JSON or adds them to the table.  If `name` is not NULL, only the records of
 * that lock count.  Invalid lines are skipped, because other programs can write to the files of a
 * directory store.
 */
static void show_audit_records(struct table *table, struct span lines, const char *name, bool json)
{
	for (struct span line; span_next_line(&lines, &line);) {
		const struct json_value record = parse_store_line(line);
		const struct json_value lock_name = json_each_find(&record, "name");

		if (lock_name.type == JSON_NONE ||
		    (name != NULL && !json_string_is(&lock_name, name)))
			continue;
		if (json) {
			tool_show(line.p, line.len);
			tool_print("\n");
		} else {
			audit_add_row(table, &record);
		}
	}
}

int run_audit(struct opts *o)
{
	const struct verb_options given = parse_verb_options(o);
	struct table table = {0};
	struct buf lines = {0};
	struct lock_query query;
	struct err e;

	opts_need(o, 0, 1, "NAME");
	/* The user may mean a lock named "audit", and status 0 would hide that nothing has run. */
	if (!given.json && o->operand_count > 0 && strchr(o->operands[0], '/') != NULL &&
	    opts_is_program(o->operands[0]))
		tool_usage("'audit' is a verb, so '%s' would not run: write 'dlock -- audit "
		           "COMMAND' to run it, or add --json to list its forced releases",
		           o->operands[0]);
	lock_query_open(given.store, o->operand_count > 0 ? o->operands[0] : "", &query);
	if (lock_forced_releases(query.lock, &lines, lock_reply_deadline(), &e) < 0)
		tool_fail(&e);
	lock_query_close(&query);
	show_audit_records(&table, buf_span(&lines), o->operands[0], given.json);
	print_verb_table(&table, "TIME NAME BY AT HOST PID TOKEN WHY");
	buf_done(&lines);
	return TOOL_OK;
}

/* ---- Searching for a record */

bool audit_find_forced_release(struct lock *lock, const char *name, const char *owner,
                               struct buf *ret)
{
	struct buf lines = {0};
	char member[sizeof("\"owner\":\"\"") + ID_HEX_LEN];
	struct err ignored;
	bool found = false;

	snprintf(member, sizeof(member), "\"owner\":\"%s\"", owner);
	if (lock_forced_releases(lock, &lines, lock_reply_deadline(), &ignored) < 0)
		lines.len = 0;
	for (struct span rest = buf_span(&lines), line; !found && span_next_line(&rest, &line);) {
		struct json_value record, lock_name, by;

		/* Only the holders that have lost the lock have this member. */
		if (!span_contains(line, member))
			continue;
		record = parse_store_line(line);
		lock_name = json_each_find(&record, "name");
		/* The release may have spelled a path differently. */
		if (lock_name_is_path(name) ? lock_name.type == JSON_NONE
		                            : !json_string_is(&lock_name, name))
			continue;
		found = true;
		by = json_each_find(&record, "by");
		(void)json_each_text(&by, "user", ret);
		buf_add_str(ret, " at ");
		(void)json_each_text(&by, "host", ret);
		buf_add_str(ret, ": ");
		(void)json_each_text(&record, "why", ret);
	}
	buf_done(&lines);
	return found;
}
