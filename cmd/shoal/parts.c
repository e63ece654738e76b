/* parts: what can be used on a host, whom to ask about it, and what the answers mean. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json_each.h"
#include "base/printable.h"
#include "base/span.h"
#include "base/text.h"
#include "base/url.h"
#include "os/file.h"
#include "shoal.h"
#include "tool/control_chars.h"
#include "tool/tool.h"

uint64_t max_lag = 1000;

/* ---- reading answers ---- */

/* The next line of *rest; false at the end. */
static bool next_line(const char **rest, struct span *ret)
{
	size_t len = strcspn(*rest, "\n");

	*ret = (struct span){*rest, len};
	*rest += len + ((*rest)[len] == '\n');
	return len > 0 || **rest != '\0';
}

/* Text of another host is shown on a terminal. */
static void add_value(struct buf *b, const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);

	if (v != NULL && v->type == JSON_STRING && v->len > 2)
		printable_add(b, v->p + 1, v->len - 2);
	else if (v != NULL && v->type == JSON_NUMBER)
		buf_add(b, v->p, v->len);
	else
		buf_add_char(b, '-');
}

static uint64_t number_of(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);
	struct err ignored;
	uint64_t n = 0;

	if (v != NULL)
		(void)json_get_u64(v, &n, &ignored);
	return n;
}

static bool is(const struct json_doc *d, const char *key, const char *text)
{
	const struct json_value *v = json_find(d, key);

	return v != NULL && json_string_is(v, text);
}

/* The next line that is an object; others have no meaning. */
static bool next_object(const char **rest, struct json_doc *d)
{
	struct span line;
	struct err ignored;

	while (next_line(rest, &line))
		if (json_scan(line.p, line.len, d, &ignored) == 0 && d->value.type == JSON_OBJECT)
			return true;
	return false;
}

/*
 * A tool that looked for trouble itself: each line that it printed is one.  A line that begins with
 * a blank says more of the one before it, such as what to do.
 */
static void take_lines(struct buf *trouble, const char *text)
{
	struct span line;

	for (const char *at = text; next_line(&at, &line);) {
		const size_t blanks = strspn(line.p, " \t");

		if (blanks >= line.len)
			continue;
		if (blanks > 0 && trouble->len > 0) {
			trouble->len--; /* the end of the line before */
			buf_add_str(trouble, ": ");
		}
		printable_add(trouble, line.p + blanks, line.len - blanks);
		buf_add_char(trouble, '\n');
	}
}

static void take_troubles(struct part_report *r, const struct tool_question *q)
{
	if (q->status == 0)
		return;
	take_lines(&r->trouble, q->out);
	take_lines(&r->trouble, q->said.data);
	if (r->trouble.len == 0)
		buf_printf(&r->trouble, "%s %s: exit %d\n", q->argv[0], q->argv[1], q->status);
}

static const char *plural(uint64_t count)
{
	return count == 1 ? "" : "s";
}

/* ---- the judges ---- */

static void judge_raftd(struct part_report *r, const struct tool_question q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	struct json_each it;
	struct json_member m;
	struct json_value members;
	size_t up = 0, count = 0;

	take_troubles(r, &q[1]);
	if (!next_object(&rest, &d)) {
		buf_add_str(&r->state, "no answer");
		if (r->trouble.len == 0)
			take_troubles(r, &q[0]);
		return;
	}
	members = json_each_find(&d.value, "members");
	json_each_begin(&it, &members);
	for (; json_each_next(&it, &m); count++) {
		const struct json_value link = json_each_find(&m.value, "link");

		up += json_string_is(&link, "up");
	}
	buf_printf(&r->state, "%zu of %zu members up, ", up, count);
	if (json_find(&d, "leader") == NULL || json_find(&d, "leader")->type != JSON_STRING ||
	    is(&d, "leader", "")) {
		buf_add_str(&r->state, "no leader");
	} else {
		add_value(&r->state, &d, "leader");
		buf_add_str(&r->state, " leads");
	}
}

static void judge_chordd(struct part_report *r, const struct tool_question q[2])
{
	const char *rest = q[0].out;
	struct span line;

	take_troubles(r, &q[0]);
	/* chordctl names nodes that are gone, and ends with 0 if the ring is whole without them. */
	if (q[0].status == 0)
		take_lines(&r->trouble, q[0].said.data);
	if (next_line(&rest, &line))
		printable_add(&r->state, line.p, line.len);
	else
		buf_add_str(&r->state, "no answer");
}

static void judge_dlock(struct part_report *r, const struct tool_question q[2])
{
	const char *rest = q[1].out;
	struct json_doc d;
	size_t held = 0;

	while (next_object(&rest, &d)) {
		add_value(&r->trouble, &d, "about");
		buf_add_str(&r->trouble, ": ");
		add_value(&r->trouble, &d, "text");
		buf_add_str(&r->trouble, ": ");
		add_value(&r->trouble, &d, "remedy");
		buf_add_char(&r->trouble, '\n');
	}
	if (r->trouble.len == 0)
		take_troubles(r, &q[1]);
	rest = q[0].out;
	while (next_object(&rest, &d))
		held++;
	if (q[0].status == 0)
		buf_printf(&r->state, "%zu held", held);
	else
		buf_add_str(&r->state, "no answer");
	if (r->trouble.len == 0)
		take_troubles(r, &q[0]);
}

static void judge_cursor(struct part_report *r, const struct json_doc *d)
{
	uint64_t lag = number_of(d, "lag"), parked = number_of(d, "parked");

	if (lag > max_lag) {
		buf_add_str(&r->trouble, "consumer ");
		add_value(&r->trouble, d, "name");
		buf_printf(&r->trouble, " is %llu events behind\n", (unsigned long long)lag);
	}
	if (parked > 0) {
		buf_add_str(&r->trouble, "consumer ");
		add_value(&r->trouble, d, "name");
		buf_printf(&r->trouble, " has set %llu events aside: evlog read '$parked-",
		           (unsigned long long)parked);
		add_value(&r->trouble, d, "name");
		buf_add_str(&r->trouble, "'\n");
	}
}

static void judge_evlog(struct part_report *r, const struct tool_question q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	const struct json_value *damaged;
	uint64_t events, streams;
	size_t consumers = 0;

	if (!next_object(&rest, &d)) {
		buf_add_str(&r->state, "cannot be read");
		take_troubles(r, &q[0]);
		return;
	}
	events = number_of(&d, "events");
	streams = number_of(&d, "streams");
	buf_printf(&r->state, "%ju event%s, %ju stream%s", (uintmax_t)events, plural(events),
	           (uintmax_t)streams, plural(streams));
	damaged = json_find(&d, "damaged");
	if (damaged != NULL && damaged->type == JSON_BOOL && damaged->len == 4)
		buf_add_str(&r->trouble, "the store is damaged: see evlog-recovery(7)\n");
	rest = q[1].out;
	for (; next_object(&rest, &d); consumers++)
		judge_cursor(r, &d);
	take_troubles(r, &q[1]);
	if (consumers > 0)
		buf_printf(&r->state, ", %zu consumer%s", consumers, plural(consumers));
}

static void judge_sagarun(struct part_report *r, const struct tool_question q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	size_t open = 0, stuck = 0, all = 0;

	for (; next_object(&rest, &d); all++)
		if (is(&d, "state", "stuck")) {
			stuck++;
			buf_add_str(&r->trouble, "saga ");
			add_value(&r->trouble, &d, "id");
			buf_add_str(&r->trouble, " is stuck: sagarun status ");
			add_value(&r->trouble, &d, "id");
			buf_add_char(&r->trouble, '\n');
		} else if (!is(&d, "state", "committed") && !is(&d, "state", "undone")) {
			open++;
		}
	take_troubles(r, &q[0]);
	if (all == 0 && q[0].status != 0)
		buf_add_str(&r->state, "cannot be read");
	else
		buf_printf(&r->state, "%zu saga%s, %zu under way, %zu stuck", all, plural(all),
		           open, stuck);
}

static void judge_vigil(struct part_report *r, const struct tool_question q[2])
{
	const char *around = tool_env("VIGIL_JOB");
	const char *rest = q[0].out;
	struct json_doc d;
	size_t all = 0, bad = 0;

	for (; next_object(&rest, &d); all++) {
		const struct json_value *trouble = json_find(&d, "trouble");

		/* A job that looks after the others would stay ill for ever by its own last run. */
		if (trouble == NULL || trouble->type != JSON_OBJECT ||
		    (around != NULL && is(&d, "job", around)))
			continue;
		bad++;
		buf_add_str(&r->trouble, "job ");
		add_value(&r->trouble, &d, "job");
		buf_add_str(&r->trouble, " on ");
		add_value(&r->trouble, &d, "host");
		buf_add_str(&r->trouble, ": ");
		add_value(&r->trouble, &d, "state");
		buf_add_char(&r->trouble, '\n');
	}
	take_troubles(r, &q[0]);
	if (all == 0 && q[0].status != 0)
		buf_add_str(&r->state, "cannot be read");
	else
		buf_printf(&r->state, "%zu job%s, %zu in trouble", all, plural(all), bad);
}

static void judge_dcache(struct part_report *r, const struct tool_question q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	size_t all = 0, away = 0;

	for (; next_object(&rest, &d); all++) {
		if (!is(&d, "state", "away"))
			continue;
		away++;
		buf_add_str(&r->trouble, "server ");
		add_value(&r->trouble, &d, "node");
		buf_add_str(&r->trouble, " is away: ");
		add_value(&r->trouble, &d, "error");
		buf_add_char(&r->trouble, '\n');
	}
	take_troubles(r, &q[0]);
	buf_printf(&r->state, "%zu of %zu servers up", all - away, all);
}

/* ---- what is used ---- */

const struct host_part parts[] = {
    {.name = "raftd",
     .variable = "RAFTD_STORE",
     .ask = {{"raftctl", "status", "--json"}, {"raftctl", "doctor"}},
     .judge = judge_raftd,
     .is_shared = true},
    {.name = "chordd",
     .variable = "CHORDD_STORE",
     .ask = {{"chordctl", "check"}},
     .judge = judge_chordd,
     .is_shared = true},
    {.name = "dlock",
     .variable = "DLOCK_STORE",
     .place = "dlock",
     .ask = {{"dlock", "ls", "--json"}, {"dlock", "doctor", "-q", "--json"}},
     .judge = judge_dlock},
    {.name = "evlog",
     .variable = "EVLOG_STORE",
     .place = "evlog",
     .ask = {{"evlog", "stat", "--json"}, {"evlog", "cursor", "ls", "--json"}},
     .judge = judge_evlog,
     .events = ""},
    {.name = "sagarun",
     .variable = "SAGARUN_STORE",
     .place = "sagarun",
     .ask = {{"sagarun", "list", "--json"}},
     .judge = judge_sagarun,
     .events = ""},
    {.name = "vigil",
     .variable = "VIGIL_STORE",
     .place = "vigil",
     .ask = {{"vigil", "ls", "--json"}},
     .judge = judge_vigil,
     .events = "/events"},
    {.name = "dcache",
     .variable = "DCACHE_STORE",
     .ask = {{"dcache", "nodes", "--json"}},
     .judge = judge_dcache,
     .has_nodes = true},
    {0},
};

/* An empty directory is where a disk will be mounted, or a store begun; `lost+found` is no data. */
static bool has_files(const char *path)
{
	struct buf names = {0};
	struct err ignored;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	bool has = dir < 0 || file_list(&io_os, dir, &names, &ignored) < 0;

	for (size_t at = 0; at < names.len; at += strlen(names.data + at) + 1)
		has |= strcmp(names.data + at, "lost+found") != 0;
	buf_done(&names);
	file_close(&io_os, dir);
	return has;
}

/* All tools may have one default place (STATE_DIRECTORY): an event store there has this file. */
static bool has_events(const char *dir)
{
	struct buf path = {0};
	struct stat st;
	struct err e;
	bool has;

	buf_printf(&path, "%s/FORMAT", dir);
	buf_add_char(&path, '\0');
	if (buf_ok(&path, &e) < 0)
		tool_fail(&e);
	has = stat(path.data, &st) == 0 || errno != ENOENT;
	buf_done(&path);
	return has;
}

/* A store that is named and cannot be looked at is used: its tool says what is wrong with it. */
static bool is_store(const struct host_part *p, const char *path, bool is_named)
{
	const bool is_events = p->events != NULL && *p->events == '\0';
	struct stat st;

	if (stat(path, &st) < 0)
		return is_named && errno != ENOENT;
	if (!S_ISDIR(st.st_mode))
		return is_named;
	return !is_events || (is_named ? has_files(path) : has_events(path));
}

bool part_is_used(const struct host_part *p, struct buf *store, bool *ret_dir)
{
	const char *named = location_env(p->variable);
	struct err e;

	*ret_dir = part_dir(p, store);
	if (*ret_dir)
		return !p->has_nodes && is_store(p, store->data, named != NULL);
	if (named == NULL)
		return false;
	buf_add(store, named, strlen(named) + 1);
	if (buf_ok(store, &e) < 0)
		tool_fail(&e);
	return true;
}

bool part_dir(const struct host_part *p, struct buf *path)
{
	const char *named = location_env(p->variable);
	struct url url = {0};
	struct err e;
	bool is_dir;

	buf_clear(path);
	if (named == NULL)
		return p->place != NULL && tool_state_dir(p->place, path, &e) == 0;
	if (url_parse(&url, named, &e) < 0)
		tool_dief(TOOL_CONFIG, "%s: %s", p->variable, e.msg);
	is_dir = url.scheme == URL_FILE;
	if (is_dir)
		buf_add(path, url.path, strlen(url.path) + 1);
	if (buf_ok(path, &e) < 0)
		tool_fail(&e);
	url_done(&url);
	return is_dir;
}
