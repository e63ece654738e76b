/* broken: finds the large values that lack a piece, mostly without reading them. */
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "chordctl.h"

#define GROUP_TEXT 32

struct counted_upload {
	char group[GROUP_TEXT]; /* Must be the first member. */
	uint64_t pieces, size;
	struct buf name; /* Empty unless a head refers to the upload. */
	struct counted_upload *next;
};

struct piece_count {
	struct daemon_client *st;
	void *uploads;               /* A tree of tsearch(3). */
	struct counted_upload *list; /* The same uploads. */
	broken_value_fn *on_broken;
	void *arg;
};

static int compare_uploads(const void *a, const void *b)
{
	return memcmp(a, b, GROUP_TEXT);
}

static struct counted_upload *find_counted_upload(struct piece_count *c, const char *group)
{
	void *const *found = (void *const *)tfind(group, &c->uploads, compare_uploads);
	struct counted_upload *u = found != NULL ? *found : tool_alloc(1, sizeof(*u));

	if (found != NULL)
		return u;
	memcpy(u->group, group, GROUP_TEXT);
	u->next = c->list;
	c->list = u;
	if (tsearch(u, &c->uploads, compare_uploads) == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	return u;
}

static void count_group_lines(void *arg, struct span lines)
{
	struct err ignored;

	for (struct span line; span_next_line(&lines, &line) && line.len >= GROUP_TEXT;) {
		struct counted_upload *u = find_counted_upload(arg, span_cut(&line, ' ').p);
		const struct span size = span_cut(&line, ' ');

		if (line.len == 0) {
			u->pieces++;
		} else if (text_get_u64(size.p, size.len, 0, CHORD_LARGE_MAX, &u->size, &ignored) ==
		           0) {
			buf_clear(&u->name);
			buf_add(&u->name, line.p, line.len);
			out_check_memory(&u->name);
		}
	}
}

static int discard_bytes(void *, struct span, struct err *)
{
	return 0;
}

/* The count is also too low for a value that was written or has expired during the walk. */
static void verify_upload(const struct piece_count *c, const struct counted_upload *u)
{
	const struct chord_client client = chordd_transfer_client(c->st);
	struct chord_head head, again;
	const struct http_in *in;
	struct err e;

	client_restart_timeout(c->st);
	if (chord_client_find(&client, buf_span(&u->name), &in, &head, &e) <= 0 ||
	    chord_client_read(&client, buf_span(&u->name), &head, discard_bytes, NULL, &e) == 0 ||
	    e.code != CHORD_CLIENT_INCOMPLETE)
		return;
	client_restart_timeout(c->st);
	if (chord_client_find(&client, buf_span(&u->name), &in, &again, &e) > 0 &&
	    chord_version_compare(&head.upload, &again.upload) == 0)
		c->on_broken(c->arg, buf_span(&u->name), in);
}

static void free_counted_upload(void *u)
{
	buf_done(&((struct counted_upload *)u)->name);
	free(u);
}

int find_broken_values(struct daemon_client *st, struct ring_walk *w, broken_value_fn *on_broken,
                       void *arg, struct err *e)
{
	struct piece_count c = {.st = st, .on_broken = on_broken, .arg = arg};
	const struct arc_reader reader = {.path = "/v1/groups",
	                                  .on_page = count_group_lines,
	                                  .arg = &c,
	                                  .accepts_partial = true,
	                                  .needs_large_values = true};
	const int status = ring_walk_read_arcs(st, w, &reader, e);

	for (const struct counted_upload *u = c.list; status == TOOL_OK && u != NULL; u = u->next)
		if (u->pieces < chord_piece_count(u->size))
			verify_upload(&c, u);
	tdestroy(c.uploads, free_counted_upload);
	return status;
}
