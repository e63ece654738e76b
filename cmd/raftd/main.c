/*
 * raftd: a replicated key-value store.  This file starts and stops the node, and logs changes in
 * its cluster.
 */
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/api.h"
#include "cluster/cluster.h"
#include "cluster/member_events.h"
#include "cluster/members.h"
#include "datadir.h"
#include "os/clock.h"
#include "raftd/wal/wal.h"
#include "settings.h"

#define STATUS_DAMAGED 8 /* Exit status specific to raftd: durable data on disk is damaged. */

/*
 * Election timeout of a single node with --dev.  It can be short, because there are no other nodes
 * to wait for.
 */
#define DEV_ELECTION_NS        UINT64_C(100000000)
/* Number of heartbeats that a leader sends per election timeout. */
#define HEARTBEATS_PER_TIMEOUT 6

struct raftd {
	struct service service;
	struct raftd_settings set;
	struct datadir dir;
	struct hello self;
	struct cluster *cluster;
	struct raftd_api api;
	struct member_events member_events;
	bool is_removed; /* True if this node was removed from its cluster. */
	bool was_ready;  /* True once the node has announced that it serves clients. */
	/* True while this node transfers its leadership before it shuts down. */
	bool is_handing_over;
	uint64_t leader;
	/* Id of the cluster that is already known or has been logged, or 0 if there is none. */
	uint64_t logged_cluster;
	/* The last node of another cluster whose rejection has been logged. */
	struct hello logged_rejection;
};

/* ---- Shutdown */

static void close_cluster(void *ctx)
{
	const struct raftd *d = ctx;

	cluster_close(d->cluster);
}

/*
 * Returns true if the node may exit: all accepted proposals have finished, and so has the
 * leadership transfer, if one was started.
 */
static bool raftd_is_drained(void *ctx)
{
	const struct raftd *d = ctx;
	struct raft_view v;
	struct raftd_node_stat s;

	if (d->api.node == NULL)
		return true;
	node_get_stat(d->api.node, &s);
	raft_get_view(node_raft(d->api.node), &v);
	return s.waiting_proposals == 0 && !(d->is_handing_over && v.role == RAFT_LEADER);
}

static void on_handover_done(void *arg, enum node_outcome, uint64_t, struct span)
{
	struct raftd *d = arg;

	d->is_handing_over = false;
}

/*
 * Starts a leadership transfer if this node is the leader and there are other voters.  That is
 * faster than the election that would follow our exit.
 */
static void hand_over_leadership(struct raftd *d)
{
	struct members m;
	size_t voters = 0;

	members_get(&d->api, &m);
	for (size_t i = 0; i < m.count; i++)
		voters += m.member[i].is_voter;
	if (m.raft.role == RAFT_LEADER && voters > 1)
		d->is_handing_over =
		    node_transfer_leadership(d->api.node, 0, on_handover_done, d) != NULL;
}

static const struct error_status statuses[] = {
    {WAL_DAMAGED, STATUS_DAMAGED},
    {WAL_BUSY, TOOL_TEMPFAIL},
    {NODEDIR_BUSY, TOOL_TEMPFAIL},
    {WAL_FOREIGN, TOOL_CONFIG},
    {WAL_NEWER, TOOL_CONFIG},
    {NODEDIR_NEWER, TOOL_CONFIG},
    {NODEDIR_NO_IDENTITY, TOOL_CONFIG},
    {CLUSTER_FOREIGN, TOOL_CONFIG},
    {0},
};

static void on_raftd_failed(void *ctx, const struct err *e)
{
	struct raftd *d = ctx;

	service_fail(&d->service, e, tool_status_of(e));
}

static void on_raftd_stop(void *ctx)
{
	struct raftd *d = ctx;

	if (!d->service.serve.is_draining)
		hand_over_leadership(d);
	service_end(&d->service, 0);
}

/* ---- Startup */

/*
 * Announces that the node serves clients.  A node of a larger cluster may still be waiting for the
 * other nodes at this point.
 */
static void announce_raftd_ready(struct raftd *d)
{
	d->was_ready = true;
	service_write_port(&d->service);
	service_ready(&d->service, d->self.address, d->api.id, d->dir.dir.path.data);
}

/*
 * Returns true if this node is the only member.  Only such a node delays its readiness until it is
 * the leader.  Other nodes must not wait, because their peers need to learn the port before they
 * can connect.
 */
static bool is_only_member(const struct raftd *d, const struct raft_view *v)
{
	return v->conf->count == 1 && v->conf->member[0].id == d->self.from;
}

static void record_election(struct raftd *d, const struct raft_view *v)
{
	const struct raft_member *m = conf_find(v->conf, v->leader);
	struct election e = {.at_ns = clock_wall_ns(), .term = v->term, .leader = v->leader};

	if (m != NULL)
		memcpy(e.name, members_get_info(m).name, sizeof(e.name));
	elections_record(&d->api.elections, &e);
}

/*
 * Puts the cluster id into the API's replies, and logs it when the directory joins or founds a
 * cluster.  An unmounted disk also looks like a new directory, so this message alerts an operator
 * who expected an existing store.
 */
static void announce_cluster_id(struct raftd *d)
{
	const char *path = d->dir.dir.path.data;
	char text[PATH_MAX + 40];

	api_set_cluster_headers(&d->api);
	if (d->logged_cluster == d->self.cluster)
		return;
	d->logged_cluster = d->self.cluster;
	snprintf(text, sizeof(text),
	         cluster_is_new(d->cluster) ? "a new store begins in '%s'"
	                                    : "'%s' belongs to a cluster from now on",
	         path);
	log_event(&d->service.serve.log, LOG_INFO, text,
	          (const struct log_field[]){{.name = "cluster", .text = d->api.cluster_text}}, 1);
}

static void log_rejected_peer(struct raftd *d)
{
	const struct hello *hello = &cluster_last_rejected(d->cluster)->hello;

	/*
	 * All nodes of the other cluster retry constantly, so do not log the same cluster twice in
	 * a row.
	 */
	if (hello->from == 0 ||
	    (hello->cluster == d->logged_rejection.cluster &&
	     strcmp(hello->cluster_name, d->logged_rejection.cluster_name) == 0))
		return;
	d->logged_rejection = *hello;
	log_event(&d->service.serve.log, LOG_WARN, "a node of another cluster was refused",
	          (const struct log_field[]){{.name = "name", .text = hello->name},
	                                     {.name = "address", .text = hello->address},
	                                     {.name = "cluster_name", .text = hello->cluster_name}},
	          hello->cluster_name[0] != '\0' ? 3 : 2);
}

/*
 * Logs a warning when this node finds that it was removed from the cluster, because it would
 * otherwise keep running without a leader and without explanation.  A new member that is still
 * catching up is also missing from the old configurations in the log, but it has a leader, so it
 * does not warn.
 */
static void log_own_removal(struct raftd *d, const struct raft_view *v)
{
	bool is_removed =
	    v->leader == 0 && v->conf->count > 0 &&
	    (conf_find(v->conf, d->self.from) == NULL || node_is_removed(d->api.node));

	if (is_removed && !d->is_removed)
		log_event(&d->service.serve.log, LOG_WARN,
		          "this node was removed from the cluster: stop it; to add it again, start "
		          "it with an empty directory and --join",
		          NULL, 0);
	d->is_removed = is_removed;
}

static void on_cluster_changed(void *ctx)
{
	struct raftd *d = ctx;
	struct raft_view v;

	/*
	 * Ignore calls from within cluster_open().  start_cluster() calls this function again
	 * afterwards.
	 */
	if (d->cluster == NULL)
		return;
	announce_cluster_id(d);
	log_rejected_peer(d);
	d->api.node = cluster_node(d->cluster);
	if (d->api.node == NULL) {
		if (!d->was_ready)
			announce_raftd_ready(d);
		return;
	}
	raft_get_view(node_raft(d->api.node), &v);
	log_own_removal(d, &v);
	member_events_report(&d->member_events, v.conf, cluster_is_new(d->cluster));
	if (!d->was_ready && (v.leader == d->self.from || !is_only_member(d, &v)))
		announce_raftd_ready(d);
	if (v.leader == d->leader)
		return;
	d->leader = v.leader;
	record_election(d, &v);
	log_event(&d->service.serve.log, LOG_INFO,
	          v.leader == 0              ? "no leader"
	          : v.leader == d->self.from ? "leading"
	                                     : "leader changed",
	          (const struct log_field[]){{.name = "term", .number = (int64_t)v.term}}, 1);
}

/*
 * Stores our address in the hello that other nodes receive.  Exits if the address is too long or
 * contains white space.
 */
static void set_hello_address(struct raftd *d)
{
	const char *address = d->service.serve.address;

	if (!hello_set_text(d->self.address, HELLO_ADDRESS_MAX, span_str(address)) ||
	    strpbrk(address, " \t\r\n") != NULL)
		tool_dief(TOOL_USAGE, "'%s' is not a valid address of at most %d bytes", address,
		          HELLO_ADDRESS_MAX);
}

static void log_recovery_notes(void *ctx, const struct buf *note)
{
	const struct raftd *d = ctx;

	for (struct span rest = buf_span(note), line; span_next_line(&rest, &line);) {
		char text[512];

		snprintf(text, sizeof(text), "%.*s", (int)line.len, line.p);
		log_event(&d->service.serve.log, LOG_WARN, "recovery",
		          (const struct log_field[]){{.name = "what", .text = text}}, 1);
	}
}

static void log_cluster_warning(void *ctx, const char *what)
{
	const struct raftd *d = ctx;

	log_event(&d->service.serve.log, LOG_WARN, what, NULL, 0);
}

static void log_disk_full_change(void *ctx, const struct err *why)
{
	const struct raftd *d = ctx;

	if (why == NULL)
		log_event(&d->service.serve.log, LOG_INFO, "the disk has free space again", NULL,
		          0);
	else
		log_event(&d->service.serve.log, LOG_ERROR,
		          "the disk is full, writes are waiting for free space",
		          (const struct log_field[]){{.name = "data", .text = d->api.dir},
		                                     {.name = "error", .text = why->msg}},
		          2);
}

static void start_cluster(void *ctx)
{
	struct raftd *d = ctx;
	const struct service *given = &d->service;
	const bool is_alone = given->dev && given->expect == 1;
	const uint64_t election_ns =
	    d->set.election_ns == 0 && is_alone ? DEV_ELECTION_NS : d->set.election_ns;
	const struct cluster_config config = {
	    .loop = &d->service.serve.loop,
	    .dir = &d->dir,
	    .self = &d->self,
	    .join = given->join,
	    .join_count = given->join_count,
	    .auth = &d->service.serve.peer_auth,
	    .node = {.turn = &d->service.serve.turn,
	             .heartbeat_ns = election_ns / HEARTBEATS_PER_TIMEOUT,
	             .election_ns = election_ns,
	             .snapshot_entries = d->set.snapshot_entries,
	             .failed = on_raftd_failed,
	             .full = log_disk_full_change,
	             .ctx = d},
	    .changed = on_cluster_changed,
	    .recovered = log_recovery_notes,
	    .warned = log_cluster_warning,
	    .ctx = d,
	};
	struct err e;

	set_hello_address(d);
	d->cluster = cluster_open(&config, &e);
	if (d->cluster == NULL) {
		datadir_close(&d->dir);
		tool_fail(&e);
	}
	d->api.cluster = d->cluster;
	on_cluster_changed(d);
}

static void on_raftd_key_changed(void *ctx)
{
	const struct raftd *d = ctx;

	if (d->cluster != NULL)
		cluster_reconnect(d->cluster);
}

static void set_hello_identity(struct raftd *d)
{
	char host[HELLO_NAME_MAX + 1] = "";

	d->self.cluster = d->dir.cluster;
	d->self.from = d->dir.node;
	d->self.expect = d->service.expect;
	d->logged_cluster = d->dir.cluster;
	if (d->set.cluster != NULL)
		(void)hello_set_text(d->self.cluster_name, HELLO_NAME_MAX,
		                     span_str(d->set.cluster));
	if (d->set.name == NULL) {
		/* A long host name is truncated. */
		(void)gethostname(host, sizeof(host) - 1);
		d->set.name = host[0] != '\0' ? host : "raftd";
	}
	if (!hello_set_text(d->self.name, HELLO_NAME_MAX, span_str(d->set.name)) ||
	    !text_is_utf8(d->set.name, strlen(d->set.name)) || strpbrk(d->set.name, "\r\n") != NULL)
		tool_dief(TOOL_USAGE, "--name must be one line of 1 to %d bytes of UTF-8",
		          HELLO_NAME_MAX);
	d->set.name = d->self.name;
	members_put_uuid(d->api.id, d->self.from);
	d->api.self = &d->self;
}

static void open_raftd_data(void *ctx)
{
	struct raftd *d = ctx;
	struct err e;

	if (datadir_open(&d->dir, d->service.data, &e) < 0)
		tool_fail(&e);
	set_hello_identity(d);
	d->api.dir = d->dir.dir.path.data;
	d->self.key = access_cluster_key(&d->service.serve.access);
	d->self.prover = peer_auth_prover(&d->service.serve.peer_auth);
	d->member_events =
	    (struct member_events){.log = &d->service.serve.log, .self = d->self.from};
	d->api.serve = &d->service.serve;
	d->api.session_ttl_min_ns = d->set.ttl_min_ns;
}

static void close_raftd_data(void *ctx)
{
	struct raftd *d = ctx;

	datadir_close(&d->dir);
}

static const struct service_spec service = {
    .listen = RAFTD_LISTEN,
    .api = &raftd_api,
    .expect_max = RAFT_MEMBERS_MAX,
    .has_data = true,
    .take_option = raftd_parse_option,
    .prepare = open_raftd_data,
    .start = start_cluster,
    .calls = {.stop = on_raftd_stop,
              .key_changed = on_raftd_key_changed,
              .is_drained = raftd_is_drained,
              .close = close_cluster},
    .done = close_raftd_data,
};

static int run_raftd(struct opts *o)
{
	static struct raftd d = {.set.ttl_min_ns = UINT64_C(10000000000)};

#ifdef M_MXFAST
	/*
	 * Disable the fast bins of malloc, so that chunks are coalesced as they are freed.
	 * Otherwise the next large allocation coalesces all chunks freed so far, which takes 20 ms
	 * after a large deletion.
	 */
	(void)mallopt(M_MXFAST, 0);
#endif
	service_parse_options(&d.service, &service, o, &d.set);
	d.service.serve.cfg.has_own_tokens = true;
	return service_run(&d.service, &d.api, &d);
}

static const struct hint hints[] = {
    {NULL, "--port|--bind", "use --listen HOST:PORT"},
    {NULL, "--data-dir", "use --data"},
    {0},
};

static const struct tool_spec spec = {
    .name = "raftd",
    .summary = "A replicated key-value store with locks and sessions.",
    .synopsis = "[--data DIR] [--listen ADDRESS]... [--join HOST:PORT]... [OPTION]...\n"
		"--dev [--listen ADDRESS]... [OPTION]...",
    .options = raftd_options,
    .run = run_raftd,
    .statuses = statuses,
    .example = "raftd --data raftd-data --listen 127.0.0.1:8500 --bootstrap-expect 1",
    .hints = hints,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
