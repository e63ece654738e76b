#include "cluster.h"

#include <stdlib.h>

static bool is_json_true_value(struct json_value v)
{
	return v.type == JSON_BOOL && *v.p == 't';
}

static void parse_member_view(const struct json_value *v, struct member_view *m)
{
	read_text_field(v, "Name", &m->name);
	read_text_field(v, "ID", &m->id);
	read_text_field(v, "Address", &m->address);
	read_text_field(v, "Link", &m->link);
	m->is_voter = is_json_true_value(json_each_find(v, "Voter"));
	m->is_leader = is_json_true_value(json_each_find(v, "Leader"));
	m->is_self = is_json_true_value(json_each_find(v, "Self"));
	m->match = json_each_u64(v, "Match", 0);
	m->lost_index = json_each_u64(v, "Had", 0);
	m->last_contact_ms = json_each_u64(v, "HeardMs", UINT64_MAX);
}

static void parse_member_views(const struct json_value *list, struct cluster_view *c)
{
	struct json_member m;
	struct json_each it;

	c->members = tool_alloc(json_each_count(list) + 1, sizeof(*c->members));
	json_each_begin(&it, list);
	while (json_each_next(&it, &m))
		parse_member_view(&m.value, &c->members[c->count++]);
}

/*
 * Older rejections are ignored, because a rejected node that still runs retries every few seconds.
 */
#define REJECTION_MAX_AGE_MS 60000

static void parse_rejected_peer(const struct json_value *v, struct cluster_view *c)
{
	struct json_value from = json_each_find(v, "Refused");

	if (from.type != JSON_OBJECT ||
	    json_each_u64(&from, "AgoMs", UINT64_MAX) > REJECTION_MAX_AGE_MS)
		return;
	read_text_field(&from, "Address", &c->refused_address);
	read_text_field(&from, "Name", &c->refused);
	buf_add_str(&c->refused, " at ");
	read_text_field(&from, "Address", &c->refused);
	buf_add_str(&c->refused, ", of cluster ");
	read_text_field(&from, "Cluster", &c->refused);
	buf_add_char(&c->refused, ' ');
	read_text_field(&from, "ClusterName", &c->refused);
	if (c->refused.len > 0 && c->refused.data[c->refused.len - 1] == ' ')
		c->refused.len--;
}

/* Finds the hosts in the URL that belong to a different cluster than the node that replied. */
static void find_foreign_hosts(const struct daemon_client *st, struct cluster_view *c)
{
	struct httpc_host_cluster all[URL_HOSTS_MAX];
	/* A node that is still waiting to join a cluster has no cluster id to compare with. */
	size_t count = c->count > 0 ? client_probe_clusters(st, all) : 0;

	for (size_t i = 0; i < count; i++)
		if (all[i].id[0] != '\0' && !span_is(buf_span(&c->name), span_str(all[i].id))) {
			c->other_host[c->other_count] = i;
			c->others[c->other_count++] = all[i];
		}
}

static void parse_node_status(const struct json_value *v, struct cluster_view *c)
{
	read_text_field(v, "Name", &c->node_name);
	read_text_field(v, "ID", &c->id);
	read_text_field(v, "State", &c->state);
	read_text_field(v, "Cluster", &c->name);
	read_text_field(v, "ClusterName", &c->cluster_name);
	parse_rejected_peer(v, c);
	read_text_field(v, "Why", &c->no_leader_reason);
	read_text_field(v, "DiskFull", &c->disk_full);
	read_text_field(v, "LeaderName", &c->leader);
	read_text_field(v, "Leader", &c->leader_id);
	read_text_field(v, "LeaderAddress", &c->leader_address);
	c->term = json_each_u64(v, "Term", 0);
	c->last = json_each_u64(v, "LastIndex", 0);
	c->commit = json_each_u64(v, "Commit", 0);
	c->applied = json_each_u64(v, "Applied", 0);
	c->snapshot = json_each_u64(v, "Snapshot", 0);
	c->log_bytes = json_each_u64(v, "LogBytes", 0);
	c->stalled_ms = json_each_u64(v, "StalledMs", 0);
}

void cluster_view_open(struct daemon_client *st)
{
	st->any_cluster = true;
	raftd_open(st);
}

static void parse_cluster_view(const struct daemon_client *st, const struct http_in *in,
                               struct cluster_view *c)
{
	struct json_value list;
	struct json_doc d;

	*c = (struct cluster_view){.count = 0};
	if (http_in_status(in) != 200)
		die_unexpected_reply(st, in);
	parse_reply_or_die(st, in, &d);
	list = json_each_find(&d.value, "Members");
	if (list.type != JSON_ARRAY)
		die_unexpected_reply(st, in);
	parse_node_status(&d.value, c);
	parse_member_views(&list, c);
}

/*
 * A node that has not joined the cluster yet knows no members.  The host is chosen at random, so
 * replace such a view with that of another host in the URL, if there is a host that has joined.
 */
static void prefer_view_of_member(const struct daemon_client *st, struct cluster_view *c)
{
	const size_t hosts = st->store.url.hosts;

	for (size_t i = 0; hosts > 1 && i < hosts && c->count == 0; i++) {
		struct cluster_view other;

		if (!cluster_view_host(st, i, &other))
			continue;
		cluster_view_done(other.count > 0 ? c : &other);
		if (other.count > 0)
			*c = other;
	}
}

void cluster_view_get(struct daemon_client *st, struct cluster_view *c)
{
	struct remote_request a = {.writes = false};

	remote_request_begin(&a, "GET", "/v1/status/raft", (struct span){NULL, 0});
	parse_cluster_view(st, client_request_or_die(st, &a), c);
	remote_request_done(&a);
	prefer_view_of_member(st, c);
	find_foreign_hosts(st, c);
}

#define HOST_TIMEOUT_NS (2 * CLOCK_NS_PER_SEC)

/*
 * Sends a GET request to host number i in the URL.  Returns NULL unless the reply has status 200.
 * The caller frees one->remote.http.
 */
static const struct http_in *get_from_host(struct daemon_client *one, size_t i, const char *path)
{
	struct remote_request a = {.deadline_ns = clock_mono_ns() + HOST_TIMEOUT_NS};
	const struct http_in *in;
	struct err e;
	bool replied;

	if (one->store.url.hosts > 0) { /* The URL of a Unix socket has no hosts. */
		one->store.url.host[0] = one->store.url.host[i];
		one->store.url.hosts = 1;
	}
	one->has_timeout = false;
	one->remote.http = client_connection(one, 0);
	remote_request_begin(&a, "GET", path, (struct span){NULL, 0});
	replied = client_try_request(one, &a, &in, &e) == TOOL_OK && http_in_status(in) == 200;
	remote_request_done(&a);
	return replied ? in : NULL;
}

bool cluster_view_host(const struct daemon_client *st, size_t i, struct cluster_view *c)
{
	struct daemon_client one = *st;
	const struct http_in *in = get_from_host(&one, i, "/v1/status/raft");
	const bool replied = in != NULL;

	if (replied)
		parse_cluster_view(&one, in, c);
	httpc_free(one.remote.http);
	return replied;
}

void cluster_host_metrics(const struct daemon_client *st, size_t i, struct buf *ret)
{
	struct daemon_client one = *st;
	const struct http_in *in = get_from_host(&one, i, "/metrics");

	if (in != NULL)
		buf_add(ret, http_in_body(in).p, http_in_body(in).len);
	out_check_memory(ret);
	httpc_free(one.remote.http);
}

void cluster_await_hosts(const struct daemon_client *st)
{
	for (size_t i = 0; i < st->store.url.hosts; i++) {
		struct daemon_client one = *st;

		(void)get_from_host(&one, i, "/v1/self");
		httpc_free(one.remote.http);
	}
}

void cluster_view_done(struct cluster_view *c)
{
	buf_done(&c->node_name);
	buf_done(&c->id);
	buf_done(&c->state);
	buf_done(&c->name);
	buf_done(&c->cluster_name);
	buf_done(&c->refused);
	buf_done(&c->refused_address);
	buf_done(&c->no_leader_reason);
	buf_done(&c->leader);
	buf_done(&c->leader_id);
	buf_done(&c->leader_address);
	buf_done(&c->disk_full);
	for (size_t i = 0; i < c->count; i++) {
		buf_done(&c->members[i].name);
		buf_done(&c->members[i].id);
		buf_done(&c->members[i].address);
		buf_done(&c->members[i].link);
	}
	free(c->members);
}

/* Exits with a message that lists all members with this name. */
[[noreturn]] static void die_ambiguous_member(const struct cluster_view *c, const char *name)
{
	struct buf ids = {0};

	for (size_t i = 0; i < c->count; i++)
		if (span_is(buf_span(&c->members[i].name), span_str(name)))
			buf_printf(&ids, "%s%.*s at %.*s", ids.len > 0 ? ", " : "",
			           (int)c->members[i].id.len, c->members[i].id.data,
			           (int)c->members[i].address.len, c->members[i].address.data);
	out_check_memory(&ids);
	tool_dief(TOOL_DATA, "several members are called '%s'; specify one by its id: %.*s", name,
	          (int)ids.len, ids.data);
}

const struct member_view *cluster_view_find(const struct cluster_view *c, const char *id_or_name)
{
	const struct member_view *found = NULL;

	for (size_t i = 0; i < c->count; i++)
		if (span_is(buf_span(&c->members[i].id), span_str(id_or_name)))
			return &c->members[i];
	for (size_t i = 0; i < c->count; i++) {
		if (!span_is(buf_span(&c->members[i].name), span_str(id_or_name)))
			continue;
		if (found != NULL)
			die_ambiguous_member(c, id_or_name);
		found = &c->members[i];
	}
	return found;
}
