/* chordctl: declarations shared by the files of chordctl. */
#ifndef SHOAL_CHORDCTL_H
#define SHOAL_CHORDCTL_H

#include <stddef.h>
#include <stdint.h>

#include "base/json/json_each.h"
#include "chordd/address.h"
#include "chordd/client.h"
#include "chordd/replica/absent.h"
#include "chordd/store/index.h"
#include "os/clock.h"
#include "tool/opt.h"
#include "tool/out.h"
#include "tool/store/daemon_client.h"

#define STATUS_MISMATCH 8 /* Exit status of chordctl when a value does not match its id. */

enum {
	OPT_TIMEOUT = OPT_LONG + 1,
	OPT_FINGERS,
	OPT_FORGET,
	OPT_NODES,
	OPT_ID,
	OPT_IF_VERSION,
	OPT_JSON,
	OPT_LOST,
	OPT_PARTIAL,
	OPT_TTL,
	OPT_W,
};

/* ---- client.c */

/*
 * Initializes the client like client_init().  Exits with status 78 if the hosts in the URL belong
 * to different rings.
 */
void chordd_open(struct daemon_client *st);
/*
 * Like chordd_open(), but without the check for different rings.  It is for verbs that call
 * ring_walk_all(), which makes that check itself.
 */
void chordd_open_for_walk(struct daemon_client *st);
/*
 * Initializes a client for the single node at `address`.  It uses the timeout of `like`, and the
 * same key and credential files.
 */
void chordd_open_at(struct daemon_client *st, const struct daemon_client *like,
                    const char *address);
/* Returns a client for large values, which borrows from an open `st`. */
struct chord_client chordd_transfer_client(struct daemon_client *st);
/* Exits with status 78 because the server's reply is not that of a chordd. */
[[noreturn]] void chordd_die_unexpected_reply(const struct daemon_client *st,
                                              const struct http_in *in);

/* ---- large.c */

/* Calls chord_client_put(), and lets it delete its pieces before a signal ends the process. */
int put_large_value(struct daemon_client *st, const struct chord_put *p, struct err *e);
/*
 * Begins a large put if a pipe is still being written, because its order and its time to live must
 * count from now.  The value may turn out to be small, so errors are left to the put itself.
 */
void begin_put_of_slow_input(struct daemon_client *st, struct chord_put *p);
/*
 * Stores `first` followed by the rest of standard input; p.read and p.ctx are set here.  Returns
 * an exit status, or exits.
 */
int put_large_input(struct daemon_client *st, struct chord_put p, struct span first);
/* Prints a large value, or exits. */
void print_large_value(struct daemon_client *st, const char *name, const struct chord_head *head);

/* ---- walk.c: visiting all nodes of the ring in order. */

/* Timeout for a request to a node that may be dead. */
#define NODE_TIMEOUT_NS (3 * CLOCK_NS_PER_SEC)
#define LOST_MAX        16 /* Maximum number of lost arcs that a node reports. */

struct walked_node {
	struct chord_peer at;
	char address[CHORD_ADDRESS_MAX];
	/* The ring id, or "" if the node has not joined a ring yet. */
	char ring[HTTPC_CLUSTER_ID_LEN + 1];
	bool is_member, settled, merging, is_disk_full, has_large_values, has_invalid_tokens;
	bool uses_raftd_tokens, lacks_raftd_tokens;
	uint64_t raftd_tokens;     /* The number of tokens that the node has read from raftd. */
	uint64_t tokens_digest;    /* This is 0 if the node has no token file. */
	char waiting[ERR_MSG_MAX]; /* The nodes that this node waits for, or "". */
	bool has_pred;
	struct chord_peer pred;
	/*
	 * A peer that seems to use the id of another node.  Its port is 0 if there is no such peer.
	 */
	struct chord_peer duplicate;
	struct chord_peer successor[CHORD_PEERS_MAX];
	size_t successors;
	struct chord_peer finger[CHORD_PEERS_MAX];
	size_t fingers;
	uint64_t replicas;
	uint64_t read_quorum;
	uint64_t records; /* Number of records on the node's disk. */
	struct chord_arc lost[LOST_MAX];
	size_t lost_count;
	/* The lost arcs that `check --forget` has cleared within the last day. */
	struct chord_arc forgotten[LOST_MAX];
	size_t forgotten_count;
	struct reported_absent_node {
		char address[CHORD_ADDRESS_MAX];
		/* When the node disappeared, as the timestamp text from the reply. */
		char since[32];
	} absent[ABSENT_MAX];
	size_t absent_count;
};

enum ring_problem {
	RING_NODE, /* A node is gone or does not reply.  The finding is named after its address. */
	RING_INCONSISTENT, /* Neighbours disagree about the ring, or copies differ. */
	RING_SAME_ID,      /* Two nodes have the same id.  The finding is named after that id. */
	/* The records of an arc are lost.  The finding is named after the end of the arc. */
	RING_LOST,
	RING_TOO_FEW,
	RING_DISK,       /* A node's disk is full.  The finding is named after its address. */
	RING_INCOMPLETE, /* A large value lacks a piece. */
	/* Token files differ, or one is invalid; then the finding is named after its node. */
	RING_TOKENS,
	RING_RAFTD, /* A node does not have the tokens of raftd. */
};

struct ring_finding {
	enum ring_problem kind;
	char name[CHORD_ADDRESS_MAX];
	char text[ERR_MSG_MAX + 2 * CHORD_ADDRESS_MAX];
};

struct ring_walk {
	/* The visited nodes in ring order, starting with the first node that was contacted. */
	struct walked_node *nodes;
	size_t count, room;
	struct ring_finding *findings;
	size_t finding_count, finding_room;
	/* For each host of the URL: it replies, but the ring does not include it yet. */
	bool is_joining[URL_HOSTS_MAX];
	bool is_unreachable[URL_HOSTS_MAX];
};

/* Returns the first problem as an error message, with a hint if there are more. */
const char *ring_walk_summary(const struct ring_walk *w);

/* Records a problem.  `name` may be empty. */
void ring_walk_add_problem(struct ring_walk *w, enum ring_problem kind, const char *name,
                           const char *fmt, ...) __attribute__((format(printf, 4, 5)));

#define ring_walk_add_inconsistency(w, ...) \
	ring_walk_add_problem(w, RING_INCONSISTENT, "", __VA_ARGS__)

bool has_ring_finding(const struct ring_walk *w, enum ring_problem kind, const char *name);

/* Returns a string member of an object with its escapes, or "" if there is no such string. */
struct span get_raw_json_string(const struct json_value *v, const char *name);
/* Parses the list of arcs in the member `name` of an object.  Returns their number. */
size_t ring_walk_parse_arcs(const struct json_value *v, const char *name,
                            struct chord_arc ret[LOST_MAX]);
/*
 * Sends one request to a node that may be dead, and parses its state.  Returns 1, 0 if the reply is
 * not that of a chordd, or -1 if there is no reply.
 */
int walked_node_fetch(struct daemon_client *node, struct walked_node *ret, struct err *e);

/*
 * Visits the nodes of the ring by following successors, starting at the node that `st` connects to.
 * Exits if that first node does not reply, or if the hosts in the URL belong to different rings.
 */
void ring_walk_all(struct daemon_client *st, struct ring_walk *w);
void ring_walk_done(struct ring_walk *w);

/* Adds an arc to a request, as the query ?from=ID&to=ID. */
void ring_walk_put_arc(const struct chord_arc *arc, struct remote_request *a);
const struct chord_id *ring_walk_arc_start(const struct ring_walk *w, size_t i);

struct arc_reader {
	const char *path;
	const char *prefix; /* Filters the names, or is NULL if the route has no such parameter. */
	void (*on_page)(void *arg, struct span lines);
	void *arg;
	bool accepts_partial;    /* True if missing and outdated records are not an error. */
	bool needs_large_values; /* Skips the nodes that have never had a large value. */
};

/*
 * Reads the arcs of all walked nodes, page by page.  Returns an exit status, which is TOOL_TEMPFAIL
 * if records may be missing or outdated.
 */
int ring_walk_read_arcs(const struct daemon_client *st, struct ring_walk *w,
                        const struct arc_reader *reader, struct err *e);

/* Number of hex digits in an abbreviated id for display. */
#define SHORT_ID 8
struct short_id {
	char text[SHORT_ID + 1];
};
struct short_id short_id(const struct chord_id *id);

/* ---- broken.c */

typedef void broken_value_fn(void *arg, struct span name, const struct http_in *head);
/*
 * Calls on_broken() for each large value that lacks a piece, with the reply of chord_client_find().
 * Returns an exit status.
 */
int find_broken_values(struct daemon_client *st, struct ring_walk *w, broken_value_fn *on_broken,
                       void *arg, struct err *e);

/* ---- one_ring.c: both checks exit with status 78 if the hosts belong to different rings. */

/*
 * Queries all hosts in the URL in parallel, and selects a host that replied.  Sends nothing if the
 * URL has only one host.
 */
void one_ring_check_hosts(struct daemon_client *st);
/*
 * Queries the hosts in the URL that the walk did not reach, and records a problem for those in
 * another part of a split ring.
 */
void one_ring_check_walk(const struct daemon_client *st, struct ring_walk *w);

/* Records a problem for each running node outside the walk that has the id of a walked node. */
void one_ring_check_ids(const struct daemon_client *st, struct ring_walk *w);

/* Returns the node at this address, or NULL. */
const struct walked_node *find_walked_node(const struct ring_walk *w, const char *address);

/* Replaces *node with a host of the URL that is a member, if *node is not a member itself. */
void one_ring_prefer_member(const struct daemon_client *st, struct walked_node *node);

/* ---- The verbs. */

extern const struct opt put_options[], get_options[], add_options[], del_options[], ls_options[];
extern const struct opt trace_options[], ring_options[], check_options[];
extern const struct opt export_options[], import_options[];

int chordctl_put(struct opts *o);
int chordctl_get(struct opts *o);
int chordctl_add(struct opts *o);
int chordctl_cat(struct opts *o);
int chordctl_del(struct opts *o);
int chordctl_ls(struct opts *o);
int chordctl_trace(struct opts *o);
int chordctl_ring(struct opts *o);
int chordctl_check(struct opts *o);
int chordctl_export(struct opts *o);
int chordctl_import(struct opts *o);
int chordctl_leave(struct opts *o);

#endif
