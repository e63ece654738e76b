/* ls: lists the names on all nodes, or fails if the list may be incomplete. */
#include <stdlib.h>
#include <string.h>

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

struct ring_names {
	struct buf text; /* The JSON lines, each terminated by a NUL. */
	struct name_line {
		size_t at;   /* Offset of the line in `text`. */
		size_t name; /* Offset of the line's name in `decoded`. */
	} * line;
	size_t count, room;
	struct buf decoded; /* The unescaped names, each terminated by a NUL. */
};

/* The unescaped names, for the qsort() callback compare_name_lines(). */
static const char *decoded;

static int compare_name_lines(const void *a, const void *b)
{
	return strcmp(decoded + ((const struct name_line *)a)->name,
	              decoded + ((const struct name_line *)b)->name);
}

static void add_name_line(struct ring_names *n, struct span text)
{
	struct json_value name;
	struct json_doc d;
	struct err e;

	if (json_scan(text.p, text.len, &d, &e) < 0)
		tool_dief(TOOL_CONFIG, "a node returned an invalid list of names: %s", e.msg);
	if (n->count == n->room) {
		n->line = tool_grow_array(n->line, n->room, n->room * 2 + 64, sizeof(*n->line));
		n->room = n->room * 2 + 64;
	}
	n->line[n->count++] = (struct name_line){n->text.len, n->decoded.len};
	buf_add(&n->text, text.p, text.len);
	buf_add_char(&n->text, '\0');
	name = json_each_find(&d.value, "name");
	out_add_json_text(&n->decoded, &name);
	buf_add_char(&n->decoded, '\0');
}

static void add_name_lines(void *names, struct span lines)
{
	for (const char *nl; lines.len > 0 && (nl = memchr(lines.p, '\n', lines.len)) != NULL;) {
		size_t len = (size_t)(nl - lines.p);

		add_name_line(names, (struct span){lines.p, len});
		lines = (struct span){nl + 1, lines.len - len - 1};
	}
}

/* Walks around the ring once, and returns an exit status. */
static int try_collect_ring_names(struct daemon_client *st, const struct arc_reader *reader,
                                  struct err *e)
{
	struct ring_names *n = reader->arg;
	struct ring_walk w = {0};
	int status;

	n->count = 0;
	buf_clear(&n->text);
	buf_clear(&n->decoded);
	client_restart_timeout(st);
	ring_walk_all(st, &w);
	if (w.problems.len == 0 && w.nodes[0].ring[0] == '\0')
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
	struct ring_names n = {0};
	struct arc_reader reader = {.path = "/v1/names", .on_page = add_name_lines, .arg = &n};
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
	out_check_memory(&n.text);
	out_check_memory(&n.decoded);
	decoded = n.decoded.data;
	if (n.count > 0)
		qsort(n.line, n.count, sizeof(n.line[0]), compare_name_lines);
	for (size_t i = 0; i < n.count; i++) {
		const char *line = json ? n.text.data + n.line[i].at : decoded + n.line[i].name;

		if (end == '\0')
			tool_write(line, strlen(line));
		else
			tool_show(line, strlen(line));
		tool_write(&end, 1);
	}
	free(n.line);
	buf_done(&n.text);
	buf_done(&n.decoded);
	client_close(&st);
	return TOOL_OK;
}
