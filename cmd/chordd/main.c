/*
 * chordd: a node of a distributed hash table.  This file starts and stops the node; node.h
 * describes its parts.
 */
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "api/api.h"
#include "base/text.h"
#include "chordd/address.h"
#include "collector.h"
#include "node/dir.h"
#include "node/neighbours.h"
#include "os/fast_hash.h"
#include "os/lock/dir_lock.h"
#include "settings.h"

/* Time allowed for the leave notifications to reach the neighbours.  They are not acknowledged. */
#define DRAIN_MS     100
#define CONTACTS_MAX 64
#define RING_DIGITS  16
/* Time that systemd is to allow for closing the store after --leave-timeout has passed. */
#define CLOSE_US     10000000

struct chordd {
	struct service service;
	struct chordd_settings set;
	struct dir dir;
	struct ring_node node;
	struct piece_collector collector;
	struct chordd_api api;
	struct neighbours neighbours;
	/* Fires when the node must leave even though not all records were handed over. */
	uv_timer_t leave_timer;
	/* The addresses from --join, followed by the saved peers. */
	const char *join[CONTACTS_MAX];
	size_t join_count;
	struct chord_peer self;
	char ring[RING_DIGITS + 1];
	struct http_field ring_field; /* The header that is added to every reply. */
	bool was_ready;
};

/* ---- Shutdown. */

static void close_ring_node(void *ctx)
{
	struct chordd *d = ctx;

	raftd_tokens_close(&d->api.raftd);
	collector_close(&d->collector);
	ring_node_close(&d->node);
	uv_close((uv_handle_t *)&d->leave_timer, NULL);
}

static bool is_never_drained(void *)
{
	return false; /* Always wait for the full DRAIN_MS. */
}

static void leave_ring(struct chordd *d, int status)
{
	uv_timer_stop(&d->leave_timer);
	ring_leave(&d->node.ring);
	service_end(&d->service, status);
}

/*
 * A node without successors keeps its records.  That is expected of the last node of a ring, and
 * harmless if every write has reached a second disk.  Otherwise `chordctl leave` must fail.  The
 * exit status stays 0, because stopping such a node loses nothing.
 */
static void on_records_handed_over(void *ctx)
{
	struct chordd *d = ctx;
	const bool keeps_records = chord_store_get_stat(d->node.disk.store).records > 0 &&
	                           ring_get_view(&d->node.ring).successor_count == 0;

	if (!keeps_records || d->set.write_quorum > 1 || !ring_is_cut_off(&d->node.ring))
		chordd_api_confirm_leave(&d->api, keeps_records);
	leave_ring(d, 0);
}

static void on_leave_timeout(uv_timer_t *timer)
{
	struct chordd *d = timer->data;

	log_event(&d->service.serve.log, LOG_ERROR,
	          "not all records could be handed over; they stay in this node's directory", NULL,
	          0);
	leave_ring(d, TOOL_TEMPFAIL);
}

/* Without this request, systemd would kill the node after TimeoutStopSec, during the handover. */
static void extend_stop_timeout(const struct chordd *d)
{
	char state[64];

	(void)snprintf(state, sizeof state, "EXTEND_TIMEOUT_USEC=%" PRIu64,
	               d->set.leave_ns / 1000 + CLOSE_US);
	serve_notify(&d->service.serve, state);
}

/* Starts a graceful shutdown: the node hands over its records and then leaves the ring. */
static void start_graceful_leave(void *ctx)
{
	struct chordd *d = ctx;

	if (d->api.leaving)
		return;
	d->api.leaving = true;
	serve_notify(&d->service.serve, "STOPPING=1");
	extend_stop_timeout(d);
	uv_update_time(&d->service.serve.loop);
	uv_timer_start(&d->leave_timer, on_leave_timeout, d->set.leave_ns / 1000000, 0);
	replicator_leave(&d->node.replicator, on_records_handed_over, d);
}

#define STATUS_LOST 8

static const struct error_status statuses[] = {
    {DIR_LOCK_BUSY, TOOL_TEMPFAIL},
    {DIR_LOST, STATUS_LOST},
    {DIR_NEWER, TOOL_CONFIG},
    {DIR_MIXED, TOOL_CONFIG},
    {DIR_STALE, TOOL_CONFIG},
    {EXDEV, TOOL_CONFIG},
    {0},
};

static void on_ring_node_failed(void *ctx, const struct err *e)
{
	struct chordd *d = ctx;

	d->api.leaving = true;
	uv_timer_stop(&d->leave_timer);
	service_fail(&d->service, e, tool_status_of(e));
}

/*
 * Handles a stop signal. The first signal starts the handover of the records, and a second signal
 * aborts it.
 */
static void on_chordd_stop_signal(void *ctx)
{
	struct chordd *d = ctx;

	if (d->api.leaving)
		on_leave_timeout(&d->leave_timer);
	else
		start_graceful_leave(d);
}

/* ---- Startup. */

/*
 * Adds the header X-Chordd-Ring to all replies.  Clients use it to check that all hosts in their
 * URL belong to the same ring.
 */
static void set_ring_header(struct chordd *d)
{
	if (d->dir.ring == 0)
		return;
	text_put_hex(d->ring, d->dir.ring, RING_DIGITS);
	d->ring_field = (struct http_field){span_str("X-Chordd-Ring"), span_str(d->ring)};
	http_server_set_fields(d->service.serve.server, &d->ring_field, 1);
}

static void on_ring_id_assigned(void *ctx, uint64_t ring)
{
	struct chordd *d = ctx;
	struct err e;

	if (dir_set_ring(&d->dir, ring, &e) < 0)
		ring_node_fail(&d->node, &e);
	set_ring_header(d);
}

/*
 * Handles a change of the node's neighbours or settled arc.  Reports the service as ready the first
 * time that the whole arc is settled.
 */
static void on_ring_node_changed(void *ctx)
{
	struct chordd *d = ctx;

	neighbours_schedule_check(&d->neighbours, &d->node);
	if (d->was_ready || !replicator_is_settled(&d->node.replicator))
		return;
	d->was_ready = true;
	service_ready(&d->service, chord_address_format(&d->self).text,
	              chord_id_format(&d->node.cfg.self.id).text, d->dir.dir.path.data);
}

/* Sets the address at which other nodes reach this node, resolving a host name if necessary. */
static void set_ring_node_address(struct chordd *d, const char *text)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	const char *colon = strrchr(text, ':');
	struct addrinfo *found;
	char host[256];

	if (chord_address_parse(span_str(text), &d->self) == 0)
		return;
	if (colon == NULL || (size_t)(colon - text) >= sizeof(host))
		tool_dief(TOOL_USAGE, "'%s' is not HOST:PORT", text);
	snprintf(host, sizeof(host), "%.*s", (int)(colon - text), text);
	if (getaddrinfo(host, colon + 1, &hints, &found) != 0)
		tool_dief(TOOL_CONFIG, "cannot resolve the address '%s'", text);
	chord_address_from_sockaddr(&d->self, found->ai_addr);
	freeaddrinfo(found);
	if (d->self.port == 0)
		tool_dief(TOOL_USAGE, "'%s' is not HOST:PORT", text);
}

/* Builds the list of nodes to contact: first the addresses from --join, then the saved peers. */
static void collect_contacts(struct chordd *d)
{
	const struct service *given = &d->service;

	memcpy(d->join, given->join, sizeof(given->join));
	d->join_count = given->join_count;
	for (const char *peer = NULL; span_next_name(buf_span(&d->dir.peers), &peer);)
		if (*peer != '\0' && d->join_count < CONTACTS_MAX)
			d->join[d->join_count++] = peer;
}

static struct ring_node_config make_ring_node_config(struct chordd *d)
{
	return (struct ring_node_config){
	    .loop = &d->service.serve.loop,
	    .log = &d->service.serve.log,
	    .self = d->self,
	    .dir = &d->dir,
	    .expect = (uint16_t)d->service.expect,
	    .replicas = d->set.replicas,
	    .write_quorum = d->set.write_quorum,
	    .read_quorum = d->set.read_quorum,
	    .compare_ns = d->set.compare_ns,
	    .key = access_cluster_key(&d->service.serve.access),
	    .auth = &d->service.serve.peer_auth,
	    .join = d->join,
	    .join_count = d->join_count,
	    .save_ring_id = on_ring_id_assigned,
	    .changed = on_ring_node_changed,
	    .failed = on_ring_node_failed,
	    .ctx = d,
	};
}

static void start_ring_node(void *ctx)
{
	struct chordd *d = ctx;
	const struct serve *serve = &d->service.serve;
	struct ring_node_config config;
	struct err e;

	(void)uv_timer_init(&d->service.serve.loop, &d->leave_timer);
	d->leave_timer.data = d;
	set_ring_node_address(d, serve->port == 0 && serve->cfg.advertise == NULL
	                             ? CHORD_PLACEHOLDER_ADDRESS
	                             : serve->address);
	config = make_ring_node_config(d);
	if ((d->set.raftd.hosts > 0 &&
	     raftd_tokens_open(&d->api.raftd, &d->service.serve, &d->set.raftd, &e) < 0) ||
	    ring_node_open(&d->node, &config, &e) < 0) {
		dir_close(&d->dir);
		tool_fail(&e);
	}
	collector_open(&d->collector, &d->node);
	set_ring_header(d);
	service_write_port(&d->service);
	/*
	 * Report readiness to systemd before the ring exists, because the ring may need nodes that
	 * systemd starts after this one.  /readyz shows the actual state.
	 */
	serve_notify(serve, "READY=1");
}

static void on_ring_key_changed(void *ctx)
{
	const struct chordd *d = ctx;

	if (d->node.peers != NULL)
		ring_peers_reconnect(d->node.peers);
}

static void open_chordd_dir(void *ctx)
{
	struct chordd *d = ctx;
	struct err e;

	if (dir_open(&d->dir, d->service.data, d->service.join_count > 0, &e) < 0) {
		dir_close(&d->dir);
		tool_fail(&e);
	}
	if (d->dir.warning != NULL)
		log_event(
		    &d->service.serve.log, LOG_WARN, d->dir.warning,
		    (const struct log_field[]){{.name = "data", .text = d->dir.dir.path.data}}, 1);
	d->self.id = dir_id_of_secret(d->dir.secret);
	collect_contacts(d);
	d->api.node = &d->node;
	d->api.serve = &d->service.serve;
	d->api.neighbours = &d->neighbours;
	d->api.leave = start_graceful_leave;
	d->api.ctx = d;
}

static void free_chordd(void *ctx)
{
	struct chordd *d = ctx;

	raftd_tokens_done(&d->api.raftd);
	dir_close(&d->dir);
}

static const struct service_spec service = {
    .listen = CHORDD_LISTEN,
    .api = &chordd_api,
    .expect_max = CHORD_BOOTSTRAP_MAX,
    .has_data = true,
    .take_option = chordd_parse_option,
    .prepare = open_chordd_dir,
    .start = start_ring_node,
    .calls = {.stop = on_chordd_stop_signal,
              .key_changed = on_ring_key_changed,
              .is_drained = is_never_drained,
              .drain_ms = DRAIN_MS,
              .close = close_ring_node},
    .done = free_chordd,
};

static int run_chordd(struct opts *o)
{
	static struct chordd d = {
	    .set = {.compare_ns = UINT64_C(60000000000), .leave_ns = UINT64_C(30000000000)}};

#ifdef M_MMAP_THRESHOLD
	/* Each piece would otherwise get fresh pages from the kernel, in each of its buffers. */
	(void)mallopt(M_MMAP_THRESHOLD, 8 << 20);
	(void)mallopt(M_TRIM_THRESHOLD, 32 << 20);
#endif
	fast_hash_enable_for(UINT64_MAX);
	service_parse_options(&d.service, &service, o, &d.set);
	chordd_check_options(&d.set, &d.service);
	return service_run(&d.service, &d.api, &d);
}

static const struct tool_spec spec = {
    .name = "chordd",
    .summary = "A node of a distributed hash table.",
    .synopsis = "[--data DIR] [--listen ADDRESS]... [--join HOST:PORT]... [OPTION]...\n"
		"--dev [--listen ADDRESS]... [OPTION]...",
    .options = chordd_options,
    .run = run_chordd,
    .statuses = statuses,
    .example = "chordd --dev --listen 127.0.0.1:8510",
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
