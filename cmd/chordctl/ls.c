/* ls: lists the names on all nodes, or fails if the list may be incomplete. */

#include "base/backoff.h"
#include "base/json/json_each.h"
#include "chordctl.h"
#include "os/wait.h"

const struct opt ls_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print lines of JSON, with versions and sizes"},
    {'0', "null", NULL, NULL, "end names with NUL"},
    {OPT_PARTIAL, "partial", NULL, NULL, "accept missing and outdated names"},
    {0},
};

/*
 * Appends an entry for each line: the name, a tab, the line and a NUL.  A name has no control
 * characters, so the entries sort like their names.
 */
static void add_name_entries(void *entries, struct span lines)
{
	struct json_doc d;
	struct err e;

	for (struct span line; span_next_line(&lines, &line);) {
		if (json_scan(line.p, line.len, &d, &e) < 0)
			tool_dief(TOOL_CONFIG, "a node returned an invalid list of names: %s",
			          e.msg);
		(void)json_each_text(&d.value, "name", entries);
		buf_printf(entries, "\t%.*s", (int)line.len, line.p);
		buf_add_char(entries, '\0');
	}
}

/* Walks around the ring once, and returns an exit status. */
static int try_collect_ring_names(struct daemon_client *st, const struct arc_reader *reader,
                                  struct err *e)
{
	struct ring_walk w = {0};
	int status;

	buf_clear(reader->arg);
	client_restart_timeout(st);
	ring_walk_all(st, &w);
	if (w.finding_count == 0 && w.nodes[0].ring[0] == '\0')
		tool_dief(TOOL_TEMPFAIL, "%s has not joined a ring yet", w.nodes[0].address);
	status = ring_walk_read_arcs(st, &w, reader, e);
	ring_walk_done(&w);
	return status;
}

/* Each retry starts with a new walk, because the arcs change when a node joins or dies. */
static void collect_ring_names(struct daemon_client *st, const struct arc_reader *reader)
{
	static const struct backoff pauses = {20 * CLOCK_NS_PER_MS, 500 * CLOCK_NS_PER_MS};
	const int64_t deadline_ns = st->remote.deadline_ns;
	struct err e;

	for (uint32_t attempt = 1;; attempt++) {
		const int status = try_collect_ring_names(st, reader, &e);
		int64_t next_ns;

		if (status == TOOL_OK)
			return;
		if (status != TOOL_TEMPFAIL && status != TOOL_UNAVAILABLE)
			tool_die(status, &e);
		next_ns = clock_mono_ns() + backoff_delay_ns(&pauses, attempt, remote_random());
		if (next_ns >= deadline_ns)
			tool_dief(status,
			          "cannot list all names: %s; --partial prints the available names",
			          e.msg);
		wait_pause(next_ns);
	}
}

int chordctl_ls(struct opts *o)
{
	struct daemon_client st = {0};
	struct buf entries = {0};
	struct arc_reader reader = {
	    .path = "/v1/names", .on_page = add_name_entries, .arg = &entries};
	bool json = false;
	char end = '\n';

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			json = true;
		else if (id == '0')
			end = '\0';
		else if (id == OPT_PARTIAL)
			reader.accepts_partial = true;
		else
			client_option(&st, o, id);
	opts_need(o, 0, 1, NULL);
	reader.prefix = o->operand_count > 0 ? o->operands[0] : "";
	chordd_open_for_walk(&st);
	collect_ring_names(&st, &reader);
	buf_sort_names(&entries);
	out_check_memory(&entries);
	for (const char *entry = NULL; span_next_name(buf_span(&entries), &entry);) {
		struct span line = span_str(entry);
		const struct span name = span_cut(&line, '\t'), shown = json ? line : name;

		if (end == '\0')
			tool_write(shown.p, shown.len);
		else
			tool_show(shown.p, shown.len);
		tool_write(&end, 1);
	}
	buf_done(&entries);
	client_close(&st);
	return TOOL_OK;
}
