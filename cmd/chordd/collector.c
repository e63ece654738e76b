#include "collector.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/container_of.h"
#include "node/node.h"
#include "os/clock.h"

#define ENTRIES_PER_STEP 4096
#define IDLE_NS          UINT64_C(1000000000)

struct watched_upload {
	struct chord_group group; /* Must be the first member. */
	struct chord_watch watch;
	bool is_garbage;
};

static int compare_groups(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct chord_group));
}

static const struct watched_upload *find_upload(void *const *tree, const struct chord_id *piece)
{
	const struct chord_group group = chord_group_of_id(piece);
	struct watched_upload **found =
	    (struct watched_upload **)tfind(&group, tree, compare_groups);

	return found != NULL ? *found : NULL;
}

static void schedule_step(struct piece_collector *c, uint64_t delay_ns)
{
	alarms_set(&c->node->alarms, &c->alarm, alarms_now() + delay_ns);
}

/* ---- Reading the name of an upload */

static enum chord_fate fate_from_reply(const struct piece_collector *c, const struct chord_reply *r)
{
	enum chord_fate fate;

	if (r == NULL || (r->status != CHORD_DONE && r->status != CHORD_NOT_FOUND))
		return CHORD_FATE_UNKNOWN;
	fate = chord_upload_fate(&c->upload, &r->version, &r->upload);
	/* A node that has seen a loss may be in the wrong part of a split ring. */
	if (fate == CHORD_FATE_UNREFERENCED && c->node->replicator.losses.count > 0)
		return CHORD_FATE_UNKNOWN;
	return fate;
}

static void on_name_read(struct client_request *e, const struct chord_reply *r)
{
	struct piece_collector *c = container_of(e, struct piece_collector, request);
	const struct watched_upload *earlier = find_upload(&c->earlier_uploads, &c->current);
	struct watched_upload *u = calloc(1, sizeof(*u));

	schedule_step(c, 0);
	if (u != NULL) {
		u->group = chord_group_of_id(&c->current);
		u->watch = earlier != NULL ? earlier->watch : (struct chord_watch){0};
		u->is_garbage =
		    chord_watch_observe(&u->watch, fate_from_reply(c, r), (uint64_t)clock_raw_ns());
	}
	if (u == NULL || tsearch(u, &c->uploads, compare_groups) == NULL) {
		free(u);
		c->at = c->current;
	}
}

static bool start_name_read(struct piece_collector *c, const struct chord_entry *piece)
{
	const struct span text = chord_store_read_name(c->node->disk.store, &piece->id, c->label);
	struct chord_label label;

	if (text.len == 0)
		return false;
	label = chord_label_decode(text);
	c->upload = label.upload;
	c->current = piece->id;
	c->request = (struct client_request){
	    .request = {.type = CHORD_REQ_PEEK, .id = chord_id_of_name(label.name)},
	    .done = on_name_read};
	client_request_start(&c->request, c->node);
	return true;
}

/* ---- Deleting */

/* The next pass repeats a deletion that has failed. */
static void on_deletion_done(struct client_request *e, const struct chord_reply *)
{
	schedule_step(container_of(e, struct piece_collector, request), 0);
}

static bool start_deletion(struct piece_collector *c, const struct chord_entry *entry)
{
	const struct span name = chord_store_read_name(c->node->disk.store, &entry->id, c->label);

	if (name.len == 0)
		return false;
	c->at = entry->id;
	c->request = (struct client_request){
	    .request = {.type = CHORD_REQ_SET,
	                /* The name of a cached result may have got another value since. */
	                .condition = entry->kind == CHORD_PIECE ? CHORD_ALWAYS : CHORD_IF_VERSION,
	                .version = entry->version,
	                .record = {.kind = (enum chord_kind)entry->kind,
	                           .deleted = true,
	                           .id = entry->id,
	                           .version = {1, ~entry->version.write_id},
	                           .expires_ms = ring_node_wall_ms(),
	                           .name = name}},
	    .done = on_deletion_done};
	client_request_start(&c->request, c->node);
	return true;
}

/* ---- A pass over the index */

/* Returns true if a request was started, whose callback continues the pass. */
static bool visit_entry(struct piece_collector *c, const struct chord_entry *entry, uint64_t now_ms)
{
	const struct watched_upload *u;

	if (entry->deleted || chord_has_expired(entry->expires_ms, now_ms))
		return false;
	if (entry->is_cached && entry->version.time <= c->evict_until)
		return start_deletion(c, entry);
	if (entry->is_cached) {
		c->oldest = MIN(c->oldest, entry->version.time);
		c->newest = MAX(c->newest, entry->version.time);
	}
	if (entry->kind != CHORD_PIECE || !ring_owns_key(&c->node->ring, &entry->id))
		return false;
	u = find_upload(&c->uploads, &entry->id);
	if (u == NULL)
		return start_name_read(c, entry);
	return u->is_garbage && start_deletion(c, entry);
}

static void end_pass(struct piece_collector *c)
{
	tdestroy(c->earlier_uploads, free);
	c->earlier_uploads = c->uploads;
	c->uploads = NULL;
	c->is_running = false;
	c->next_pass_ns = alarms_now() + c->node->cfg.compare_ns;
	schedule_step(c, IDLE_NS);
}

static void continue_pass(struct piece_collector *c)
{
	const struct chord_index *ix = chord_store_index(c->node->disk.store);
	const uint64_t now_ms = ring_node_wall_ms();

	for (int i = 0; i < ENTRIES_PER_STEP; i++) {
		const struct chord_entry *entry =
		    chord_index_first(ix, &(struct chord_arc){.from = c->at});

		if (entry == NULL || !chord_id_less(&c->at, &entry->id)) {
			end_pass(c);
			return;
		}
		if (visit_entry(c, entry, now_ms))
			return;
		c->at = entry->id;
	}
	schedule_step(c, 0);
}

/* Each pass on a filling disk deletes the oldest quarter of the period that the cache covers. */
static void begin_pass(struct piece_collector *c, bool must_trim)
{
	c->evict_until = must_trim && c->newest > 0 ? c->oldest + (c->newest - c->oldest) / 4 : 0;
	c->oldest = UINT64_MAX;
	c->newest = 0;
	c->cached_writes = chord_store_get_stat(c->node->disk.store).cached_writes;
	c->at = (struct chord_id){0};
	c->is_running = true;
}

static void on_collector_alarm(struct alarm *a)
{
	struct piece_collector *c = (struct piece_collector *)a;
	const struct chord_store *store = c->node->disk.store;
	const bool may_have_cache =
	    c->newest > 0 || c->cached_writes != chord_store_get_stat(store).cached_writes;
	const bool must_trim =
	    may_have_cache && chord_store_is_filled(store, CHORD_CACHE_TRIM_PERCENT);

	if (!c->is_running && chord_store_has_large_values(store) &&
	    (must_trim || alarms_now() >= c->next_pass_ns))
		begin_pass(c, must_trim);
	if (chord_store_is_filled(store, CHORD_CACHE_DROP_PERCENT))
		c->evict_until = UINT64_MAX;
	if (c->is_running)
		continue_pass(c);
	else
		schedule_step(c, IDLE_NS);
}

void collector_open(struct piece_collector *c, struct ring_node *n)
{
	*c = (struct piece_collector){.alarm.fire = on_collector_alarm, .node = n};
	schedule_step(c, IDLE_NS);
}

void collector_close(struct piece_collector *c)
{
	if (c->node == NULL)
		return;
	if (c->request.node != NULL)
		client_request_cancel(&c->request);
	alarms_clear(&c->node->alarms, &c->alarm);
	tdestroy(c->uploads, free);
	tdestroy(c->earlier_uploads, free);
}
