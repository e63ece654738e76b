/*
 * doctor: finds the problems of a cluster, and prints each with a suggested fix.
 *
 * A random host of the URL replies first, but only the leader knows the other members' logs, and
 * only each member knows its own disk.  All hosts are therefore queried, so that the findings do
 * not depend on chance.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/printable.h"
#include "base/text.h"
#include "cluster.h"
#include "os/wait.h"
#include "raftd/replica/hello.h"
#include "tool/report/finding.h"

/* A disk that stalls for this long will make a leader lose its leadership. */
#define STALL_MS        500
/* A member that lags by more than this many entries is reported, since it will need a snapshot. */
#define MAX_LAG_ENTRIES 100000

#define SYNCS     "raftd_disk_sync_duration_seconds"
#define SLOW_PART 100 /* Up to one in this many syncs may be slow without being reported. */
#define SLOW_MIN  10  /* This many additional slow syncs are always tolerated. */

#define FINDING_MAX 4096 /* The longest finding lists the members of two clusters. */

#define RECHECK_MS    100
/* An election is not a problem unless it takes longer than this. */
#define ELECTION_NS   (5 * CLOCK_NS_PER_SEC)
/* The last check of --wait gets this long for its request, although the time is up. */
#define LAST_CHECK_NS (2 * CLOCK_NS_PER_SEC)

const struct opt doctor_options[] = {
    {'w', "wait", "DURATION", NULL, "retry for up to this long until there is no problem"},
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each finding"},
    {0},
};

/*
 * Identifies the problem that a finding is a symptom of.  A member that fails, returns and catches
 * up is a single problem.  So is a missing leader, together with the members whose absence causes
 * that.
 */
struct problem_id {
	const char *kind;
	struct span name;
	bool is_partial;
	bool is_data_loss; /* Such a problem must cause an alert even if its host is muted. */
};

static const struct problem_id no_leader = {.kind = "no-leader", .is_partial = true};

/*
 * The views of all members of one cluster that replied at the hosts of the URL.  Each member
 * appears only once.
 */
struct host_views {
	struct cluster_view view[URL_HOSTS_MAX];
	size_t host[URL_HOSTS_MAX]; /* For each view, the index of its host in the URL. */
	size_t count;
};

static unsigned finding_count;
static bool prints_json;
static const struct cluster_view *examined; /* The view that provides the members' addresses. */
static bool will_retry; /* Findings are only counted, because --wait has time left. */

static struct problem_id problem_with_name(const char *kind, const struct buf *name)
{
	return (struct problem_id){.kind = kind, .name = buf_span(name)};
}

static void print_finding_json(struct problem_id id, struct span what, const char *remedy)
{
	char node[ERR_MSG_MAX] = "";

	for (size_t i = 0; i < examined->count && !id.is_data_loss; i++) {
		const struct member_view *m = &examined->members[i];

		if (id.name.len > 0 && span_is(id.name, buf_span(&m->name)))
			snprintf(node, sizeof(node), "%.*s %.*s", (int)m->name.len, m->name.data,
			         (int)m->address.len, m->address.data);
	}
	finding_print_json(
	    &(struct tool_finding){id.kind, id.name, what, remedy, id.is_partial, node});
}

/*
 * Prints a finding and its remedy.  Control characters are filtered, because parts of the text come
 * from other members.
 */
__attribute__((format(printf, 3, 4))) static void report_finding(struct problem_id id,
                                                                 const char *remedy,
                                                                 const char *format, ...)
{
	char what[FINDING_MAX];
	struct buf text = {0};
	va_list ap;

	finding_count++;
	if (will_retry)
		return;
	va_start(ap, format);
	vsnprintf(what, sizeof(what), format, ap);
	va_end(ap);
	if (prints_json) {
		print_finding_json(id, span_str(what), remedy);
		return;
	}
	printable_add(&text, what, strlen(what));
	buf_printf(&text, "\n\t%s", remedy);
	out_line(&text, '\n');
	buf_done(&text);
}

#define JOIN_AGAIN                                                                               \
	"a node that starts with an empty directory creates a new cluster: stop it, then mount " \
	"its disk, or move the directory aside and start it with --join"
#define COMPARE_CLUSTERS                                                                        \
	"do not empty a directory until raftctl status and ls on each host show which cluster " \
	"has your data; then start the other cluster's nodes with empty directories and --join"

static const struct member_view *find_member_at(const struct cluster_view *c, struct span address)
{
	for (size_t i = 0; i < c->count; i++)
		if (span_is(buf_span(&c->members[i].address), address))
			return &c->members[i];
	return NULL;
}

/*
 * Returns the problem id for a host that belongs to another cluster.  If a member has that address,
 * this is the same problem as that member being unreachable.
 */
static struct problem_id foreign_host_problem(const struct cluster_view *c, const char *host)
{
	const struct member_view *m = find_member_at(c, span_str(host));

	return m != NULL ? problem_with_name("member", &m->name)
	                 : (struct problem_id){.kind = "other-cluster"};
}

/*
 * Returns true if `node` is a cluster of its own at the address of a member of `cluster`.  That
 * cluster must have a leader and the longer log, because otherwise `node` may be the result of
 * raftctl recover.
 */
static bool is_stray_node(const struct cluster_view *node, const struct cluster_view *cluster)
{
	return node->count == 1 && cluster->count > 1 && cluster->leader_id.len > 0 &&
	       cluster->last > node->last &&
	       find_member_at(cluster, buf_span(&node->members[0].address)) != NULL;
}

static void put_cluster_description(struct buf *to, const struct cluster_view *c)
{
	buf_add(to, c->name.data, c->name.len);
	if (c->count == 0)
		return;
	buf_printf(to, " (log position %ju, members", (uintmax_t)c->last);
	for (size_t i = 0; i < c->count; i++)
		buf_printf(to, " %.*s", (int)c->members[i].name.len, c->members[i].name.data);
	buf_add_char(to, ')');
}

static void report_foreign_host(const struct cluster_view *c, const char *host,
                                const struct cluster_view *other)
{
	const struct member_view *stray = is_stray_node(c, other) ? c->members : NULL;
	struct buf text = {0};

	if (is_stray_node(other, c))
		stray = other->members;
	buf_printf(&text, "%s belongs to cluster ", host);
	put_cluster_description(&text, other);
	buf_printf(&text, ", but %.*s belongs to ", (int)c->node_name.len, c->node_name.data);
	put_cluster_description(&text, c);
	if (stray != NULL)
		buf_printf(&text, "; the stray node is %.*s at %.*s", (int)stray->name.len,
		           stray->name.data, (int)stray->address.len, stray->address.data);
	out_check_memory(&text);
	report_finding(foreign_host_problem(c, host),
	               stray != NULL ? "change only the stray node; " JOIN_AGAIN : COMPARE_CLUSTERS,
	               "%.*s", (int)text.len, text.data);
	buf_done(&text);
}

/*
 * Reports the hosts that belong to another cluster.  Together with check_rejected_peer(), this
 * detects a node that lost its directory and founded a new cluster, whichever side replied first.
 */
static void check_foreign_hosts(const struct daemon_client *st, const struct cluster_view *c)
{
	for (size_t i = 0; i < c->other_count; i++) {
		struct cluster_view other = {.count = 0};

		if (!cluster_view_host(st, c->other_host[i], &other))
			buf_add_str(&other.name, c->others[i].id);
		report_foreign_host(c, c->others[i].host, &other);
		cluster_view_done(&other);
	}
}

static bool member_link_is_up(const struct member_view *m)
{
	return span_is(buf_span(&m->link), span_str("up"));
}

static void check_rejected_peer(const struct cluster_view *c)
{
	const struct member_view *m = find_member_at(c, buf_span(&c->refused_address));

	/*
	 * The rejection is outdated if a healthy member now has that address, because the rejected
	 * node has then been emptied and has joined this cluster.
	 */
	if (c->refused.len > 0 && (m == NULL || !member_link_is_up(m)))
		report_finding((struct problem_id){.kind = "other-cluster"}, COMPARE_CLUSTERS,
		               "%.*s, is trying to reach a member of that cluster at %.*s",
		               (int)c->refused.len, c->refused.data, (int)c->node_name.len,
		               c->node_name.data);
}

/*
 * Returns the advice for an unreachable member.  Removing the member is suggested only if there is
 * a leader, since removal needs one.
 */
static const char *unreachable_member_remedy(const struct cluster_view *c,
                                             const struct member_view *m)
{
	/* The node's data is intact, so it must not get the advice to empty its directory. */
	if (span_contains(buf_span(&m->link), "another cluster key"))
		return "give it the cluster key of the other members, and restart it";
	if (span_contains(buf_span(&m->link), "another cluster"))
		return c->leader_id.len > 0 ? JOIN_AGAIN : COMPARE_CLUSTERS;
	if (c->leader_id.len == 0 && span_contains(buf_span(&m->link), HELLO_ELSEWHERE))
		return "the node there does not have this member's directory: if the directory "
		       "still exists, mount its disk and restart the node";
	if (c->leader_id.len == 0)
		return "start it, or check the network; if it has moved, start it with --join and "
		       "the address of a running member";
	return "start it, or check the network; if it is permanently lost, remove it with raftctl "
	       "member rm";
}

/*
 * Reports the problems of one member.  If the node that replied has no leader, an unreachable
 * member counts as a symptom of `outage`.
 */
static void check_member_health(const struct cluster_view *c, const struct member_view *m,
                                struct problem_id outage)
{
	const struct problem_id id = problem_with_name("member", &m->name);
	char member[ERR_MSG_MAX];

	snprintf(member, sizeof(member), "%.*s at %.*s", (int)m->name.len, m->name.data,
	         (int)m->address.len, m->address.data);
	if (m->lost_index > 0)
		report_finding(
		    (struct problem_id){id.kind, id.name, .is_data_loss = true},
		    c->leader_id.len > 0
			? "its disk lost data: stop it, empty its directory and let it join again"
			: "its disk lost data; do not change this node until there is a leader",
		    "%s acknowledged entry %ju and has lost it: it no longer counts toward a "
		    "majority",
		    member, (uintmax_t)m->lost_index);
	else if (!member_link_is_up(m))
		report_finding(c->leader_id.len > 0 ? id : outage, unreachable_member_remedy(c, m),
		               "%s cannot be reached: %.*s", member, (int)m->link.len,
		               m->link.data);
	else if (m->match > 0 && m->match + MAX_LAG_ENTRIES < c->last)
		report_finding(id, "it is catching up, or its disk or network is too slow",
		               "%s is far behind", member);
	if (!m->is_voter && c->leader_id.len > 0)
		report_finding(
		    id, "it becomes a voter when it has caught up; see raftctl member promote",
		    "%s has no vote", member);
}

static void check_voter_count(const struct cluster_view *c)
{
	const struct member_view *down = NULL;
	size_t voters = 0;
	size_t up = 0;

	for (size_t i = 0; i < c->count; i++) {
		voters += c->members[i].is_voter;
		up += c->members[i].is_voter && member_link_is_up(&c->members[i]);
		if (c->members[i].is_voter && !member_link_is_up(&c->members[i]))
			down = &c->members[i];
	}
	if (c->leader_id.len == 0)
		return;
	if (voters > 1 && voters % 2 == 0)
		report_finding((struct problem_id){.kind = "even-voters"},
		               "add a member, or remove one",
		               "%zu voters tolerate no more failures than %zu", voters, voters - 1);
	if (down != NULL && voters > 2 && up == voters / 2 + 1)
		report_finding(problem_with_name("member", &down->name),
		               "bring the other voters back up before you change anything else",
		               "%zu of %zu voters are up: one more failure stops writes", up,
		               voters);
}

/* ---- Advice when there is no leader: the mildest remedy first, and never a second cluster */

struct view_count {
	/* Number of voters, and of reachable voters, as seen by the node that replied. */
	size_t voters, up;
	/* Number of voters whose machine is up, but refuses the connection or runs another node. */
	size_t refused;
	/* Number of hosts in the URL that reply and belong to the same cluster. */
	size_t hosts_running;
};

/*
 * Returns the problem id for a node that is cut off from its leader.  It is the id under which the
 * leader would report that node as unreachable.
 */
static struct problem_id cut_off_problem(const struct cluster_view *c)
{
	return (struct problem_id){
	    .kind = "member", .name = buf_span(&c->node_name), .is_partial = true};
}

#define STOP_REMOVED_NODE                                                                         \
	"stop this node; to add it again, empty its directory, and start it with --join and the " \
	"address of a member"

/*
 * A removed node keeps running and waits for a leader forever.  If it was down at the time, its own
 * list of members still contains it, and only its reason for having no leader shows the removal.
 */
static bool replier_was_removed(const struct cluster_view *c)
{
	return span_has_prefix(buf_span(&c->no_leader_reason), span_str("this node was removed"));
}

/*
 * Reports a finding and returns true if another host in the URL knows a leader, which means that
 * only the node of view c is cut off.
 */
static bool report_if_cut_off(const struct host_views *all, const struct cluster_view *c)
{
	for (size_t i = 0; i < all->count; i++) {
		const struct cluster_view *other = &all->view[i];

		if (other->leader_id.len == 0)
			continue;
		report_finding(
		    cut_off_problem(c),
		    replier_was_removed(c) ? STOP_REMOVED_NODE
					   : "check the network of that machine; no data is lost",
		    "%.*s %s, whose leader is %.*s", (int)c->node_name.len, c->node_name.data,
		    replier_was_removed(c) ? "was removed from the cluster"
					   : "cannot reach the other members",
		    (int)other->leader.len, other->leader.data);
		return true;
	}
	return false;
}

static struct view_count count_voters(const struct host_views *all, const struct cluster_view *c)
{
	struct view_count n = {.hosts_running = all->count};

	for (size_t i = 0; i < c->count; i++) {
		const struct member_view *m = &c->members[i];

		n.voters += m->is_voter;
		n.up += m->is_voter && member_link_is_up(m);
		n.refused += m->is_voter && (span_contains(buf_span(&m->link), "refused") ||
		                             span_contains(buf_span(&m->link), HELLO_ELSEWHERE));
	}
	return n;
}

static const char *remedy_without_leader(const struct cluster_view *c, const struct view_count *n)
{
	if (c->count == 0)
		return "start the other members, with --join and the address of one of them";
	if (replier_was_removed(c))
		return STOP_REMOVED_NODE;
	if (n->up > n->voters / 2)
		return "wait a moment and retry; if there is still no leader, check that the "
		       "members can reach each other, and read their logs";
	if (n->hosts_running > n->voters / 2)
		return "the members are running but cannot reach each other: if they have moved, "
		       "restart each with --join and the address of one of them";
	/* No other machine responds to this node at all, so its own network may be at fault. */
	if (n->up <= 1 && n->refused == 0)
		return "check whether this machine is cut off from the network, and ask another "
		       "member: the other members may have a leader";
	return "start the members that are missing; if one has moved, give it --join and the "
	       "address of a running member. Only if so many disks are permanently lost that no "
	       "majority is left, run raftctl recover, which loses the writes that only those "
	       "disks had";
}

/*
 * Reports a missing leader.  Returns the problem id of the outage, which is meaningful only if
 * there is no leader.
 */
static struct problem_id check_cluster_has_leader(const struct host_views *all,
                                                  const struct cluster_view *c)
{
	const struct view_count n = count_voters(all, c);

	if (c->leader_id.len > 0)
		return no_leader;
	if (report_if_cut_off(all, c))
		return cut_off_problem(c);
	report_finding(no_leader, remedy_without_leader(c, &n), "there is no leader: %.*s",
	               (int)c->no_leader_reason.len, c->no_leader_reason.data);
	return no_leader;
}

/*
 * Returns the value of the metric `name` in Prometheus text format, or 0 if the metric is missing.
 */
static uint64_t find_metric_value(struct span text, const char *name)
{
	size_t len = strlen(name);
	struct err ignored;
	uint64_t n = 0;

	for (struct span line; span_next_line(&text, &line);)
		if (line.len > len && memcmp(line.p, name, len) == 0 && line.p[len] == ' ')
			(void)text_get_u64(line.p + len + 1, line.len - len - 1, 0, UINT64_MAX, &n,
			                   &ignored);
	return n;
}

/* Reports a slow disk if too many of a member's syncs since its start took longer than 250 ms. */
static void check_sync_latency(const struct cluster_view *c, struct span metrics)
{
	const uint64_t all = find_metric_value(metrics, SYNCS "_count");
	const uint64_t quick = find_metric_value(metrics, SYNCS "_bucket{le=\"0.25\"}");

	if (all - quick <= all / SLOW_PART + SLOW_MIN)
		return;
	report_finding(problem_with_name("slow-disk", &c->node_name),
	               "give the log a disk of its own, or check what else writes to that disk",
	               "%ju of %ju writes to the disk of %.*s took over 250 ms",
	               (uintmax_t)(all - quick), (uintmax_t)all, (int)c->node_name.len,
	               c->node_name.data);
}

static void check_certificate(const struct cluster_view *c, struct span metrics)
{
	const uint64_t expiry_s = find_metric_value(metrics, "raftd_tls_expiry_timestamp_seconds");

	if (expiry_s == 0 || expiry_s >= (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_SEC))
		return;
	report_finding(problem_with_name("certificate", &c->node_name),
	               "renew the files of --tls-cert and --tls-key, and send the node SIGHUP",
	               "the certificate of %.*s has expired", (int)c->node_name.len,
	               c->node_name.data);
}

static void check_member_disk(const struct cluster_view *c)
{
	if (c->disk_full.len > 0)
		report_finding(problem_with_name("disk", &c->node_name),
		               "free some space on that disk: writes resume automatically",
		               "%.*s: %.*s", (int)c->node_name.len, c->node_name.data,
		               (int)c->disk_full.len, c->disk_full.data);
	else if (c->stalled_ms >= STALL_MS)
		report_finding(
		    problem_with_name("disk", &c->node_name),
		    "check whether the disk is full or failing, and what else writes to it",
		    "a write to the disk of %.*s has been stalled for %ju ms",
		    (int)c->node_name.len, c->node_name.data, (uintmax_t)c->stalled_ms);
}

/* Returns the view of the member with this id, or NULL if that member has not replied. */
static const struct cluster_view *find_host_view(const struct host_views *all, const struct buf *id)
{
	for (size_t i = 0; i < all->count; i++)
		if (span_is(buf_span(&all->view[i].id), buf_span(id)))
			return &all->view[i];
	return NULL;
}

static void fetch_all_host_views(const struct daemon_client *st, const struct cluster_view *first,
                                 struct host_views *all)
{
	/* A Unix socket counts as one host. */
	const size_t hosts = st->store.url.hosts > 0 ? st->store.url.hosts : 1;

	for (size_t i = 0; i < hosts; i++) {
		struct cluster_view *c = &all->view[all->count];

		if (!cluster_view_host(st, i, c))
			continue;
		if (span_is(buf_span(&c->name), buf_span(&first->name)) &&
		    find_host_view(all, &c->id) == NULL)
			all->host[all->count++] = i;
		else
			cluster_view_done(c);
	}
}

/*
 * Returns the best view to examine: the leader's if possible, or else the newer view of the node
 * that replied first, since an election may have ended in between.
 */
static const struct cluster_view *choose_best_view(const struct host_views *all,
                                                   const struct cluster_view *first)
{
	const struct cluster_view *again = find_host_view(all, &first->id);
	const struct cluster_view *c = again != NULL ? again : first;
	const struct cluster_view *leader = find_host_view(all, &c->leader_id);

	return leader != NULL && leader->leader_id.len > 0 ? leader : c;
}

static void run_cluster_checks(const struct daemon_client *st, const struct cluster_view *first,
                               const struct host_views *all)
{
	const struct cluster_view *c = choose_best_view(all, first);
	struct problem_id outage;

	examined = c;
	check_foreign_hosts(st, first);
	for (size_t i = 0; i < all->count; i++)
		check_rejected_peer(&all->view[i]);
	outage = check_cluster_has_leader(all, c);
	/* The node that replied first was too slow to reply to the second request. */
	if (find_host_view(all, &first->id) == NULL)
		check_member_disk(first);
	for (size_t i = 0; i < all->count; i++) {
		struct buf metrics = {0};

		cluster_host_metrics(st, all->host[i], &metrics);
		check_member_disk(&all->view[i]);
		check_sync_latency(&all->view[i], buf_span(&metrics));
		check_certificate(&all->view[i], buf_span(&metrics));
		buf_done(&metrics);
	}
	for (size_t i = 0; i < c->count && !replier_was_removed(c); i++)
		check_member_health(c, &c->members[i], outage);
	check_voter_count(c);
	examined = NULL;
}

static bool is_electing(const struct host_views *all, const struct cluster_view *c)
{
	const struct view_count n = count_voters(all, c);

	return c->leader_id.len == 0 && n.up > n.voters / 2 && !replier_was_removed(c);
}

/* Returns false, and checks nothing, if `may_postpone` is set and an election is under way. */
static bool examine_cluster(struct daemon_client *st, bool may_postpone)
{
	struct host_views all = {.count = 0};
	struct cluster_view first;
	bool is_postponed;

	finding_count = 0;
	cluster_view_get(st, &first);
	fetch_all_host_views(st, &first, &all);
	is_postponed = may_postpone && is_electing(&all, choose_best_view(&all, &first));
	if (!is_postponed)
		run_cluster_checks(st, &first, &all);
	for (size_t i = 0; i < all.count; i++)
		cluster_view_done(&all.view[i]);
	cluster_view_done(&first);
	return !is_postponed;
}

static void examine_after_election(struct daemon_client *st)
{
	const int64_t limit_ns = st->timeout_ns < ELECTION_NS ? st->timeout_ns : ELECTION_NS;
	const int64_t end_ns = clock_mono_ns() + limit_ns;

	while (!examine_cluster(st, clock_mono_ns() < end_ns)) {
		wait_pause(wait_deadline_ms(RECHECK_MS));
		client_restart_timeout(st);
	}
}

static void wait_until_healthy(struct daemon_client *st, int64_t wait_ns)
{
	const int64_t end_ns = clock_mono_ns() + wait_ns;

	/* A client with a timeout also retries while no node is listening yet. */
	st->has_timeout = true;
	st->remote.deadline_ns = end_ns + LAST_CHECK_NS;
	will_retry = true;
	while (clock_mono_ns() < end_ns) {
		examine_cluster(st, false);
		if (finding_count == 0)
			return;
		wait_pause(wait_deadline_ms(RECHECK_MS));
	}
	will_retry = false;
	st->remote.deadline_ns = clock_mono_ns() + LAST_CHECK_NS;
	examine_after_election(st);
}

int raftctl_doctor(struct opts *o)
{
	struct daemon_client st = {.given = NULL};
	int64_t wait_ns = 0;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			prints_json = true;
		else if (id == 'w')
			wait_ns = opts_duration_ns(o);
		else
			client_option(&st, o, id);
	opts_need(o, 0, 0, NULL);
	cluster_view_open(&st);
	if (wait_ns > 0)
		wait_until_healthy(&st, wait_ns);
	else
		examine_after_election(&st);
	client_close(&st);
	return finding_count == 0 ? TOOL_OK : TOOL_NO;
}
