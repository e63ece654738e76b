/*
 * status: prints the members of the cluster and its leader, or the reason why there is no leader.
 */

#include "base/count.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/text.h"
#include "cluster.h"
#include "tool/report/table.h"

const struct opt status_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print a line of JSON"},
    {0},
};

/* ---- JSON output */

static void put_member_view_json(struct buf *b, const struct member_view *m)
{
	buf_add_char(b, '{');
	json_add_span(b, "name", buf_span(&m->name));
	json_add_span(b, "id", buf_span(&m->id));
	json_add_span(b, "address", buf_span(&m->address));
	json_add_bool(b, "leader", m->is_leader);
	json_add_bool(b, "voter", m->is_voter);
	json_add_span(b, "link", buf_span(&m->link));
	json_add_u64_string(b, "match", m->match);
	json_out_key(b, "heard_ms");
	if (m->last_contact_ms == UINT64_MAX)
		buf_add_str(b, "null");
	else
		json_out_u64(b, m->last_contact_ms);
	buf_add_char(b, '}');
}

static void put_foreign_hosts_json(struct buf *b, const struct cluster_view *c)
{
	json_out_key(b, "others");
	buf_add_char(b, '[');
	for (size_t i = 0; i < c->other_count; i++) {
		const struct httpc_host_cluster *o = &c->others[i];

		buf_add_str(b, i > 0 ? ",{" : "{");
		json_add_str(b, "address", o->host);
		json_add_str(b, "cluster", o->id);
		json_add_str(b, "cluster_name", o->name);
		buf_add_char(b, '}');
	}
	buf_add_char(b, ']');
}

static void print_cluster_json(const struct cluster_view *c)
{
	struct buf b = {0};

	buf_add_char(&b, '{');
	json_out_key(&b, "leader");
	if (c->leader_id.len > 0)
		json_out_string(&b, c->leader.data, c->leader.len);
	else
		buf_add_str(&b, "null");
	json_add_span(&b, "why", buf_span(&c->no_leader_reason));
	json_add_u64_string(&b, "term", c->term);
	json_add_u64_string(&b, "last", c->last);
	json_add_u64_string(&b, "commit", c->commit);
	json_add_u64_string(&b, "applied", c->applied);
	json_add_u64_string(&b, "snapshot", c->snapshot);
	json_add_u64_string(&b, "log_bytes", c->log_bytes);
	json_add_u64(&b, "stalled_ms", c->stalled_ms);
	json_add_span(&b, "disk_full", buf_span(&c->disk_full));
	json_add_span(&b, "answered_by", buf_span(&c->node_name));
	json_add_span(&b, "state", buf_span(&c->state));
	json_add_span(&b, "cluster", buf_span(&c->name));
	json_add_span(&b, "cluster_name", buf_span(&c->cluster_name));
	put_foreign_hosts_json(&b, c);
	json_out_key(&b, "members");
	buf_add_char(&b, '[');
	for (size_t i = 0; i < c->count; i++) {
		if (i > 0)
			buf_add_char(&b, ',');
		put_member_view_json(&b, &c->members[i]);
	}
	buf_add_str(&b, "]}");
	out_line(&b, '\n');
	buf_done(&b);
}

/* ---- Table output */

static void put_printable_buf(struct buf *b, const struct buf *text)
{
	printable_add(b, text->data, text->len);
}

static const char *member_role_name(const struct member_view *m)
{
	if (m->is_leader)
		return "leader";
	return m->is_voter ? "voter" : "learner";
}

static void add_member_view_row(struct table *t, const struct member_view *m)
{
	char index[TEXT_U64_LEN];
	const size_t index_len = text_put_u64(index, m->match);

	table_add(t, m->name.data, m->name.len);
	table_add(t, m->address.data, m->address.len);
	table_add_str(t, member_role_name(m));
	table_add(t, index, m->match > 0 ? index_len : 0);
	table_add(t, m->link.data, m->link.len);
}

static void print_cluster_summary(struct buf *b, const struct cluster_view *c)
{
	if (c->leader_id.len > 0) {
		buf_add_str(b, "leader ");
		put_printable_buf(b, &c->leader);
	} else {
		buf_add_str(b, "no leader: ");
		put_printable_buf(b, &c->no_leader_reason);
	}
	out_line(b, '\n');
	buf_printf(b, "term %ju  last %ju  commit %ju  applied %ju  by ", (uintmax_t)c->term,
	           (uintmax_t)c->last, (uintmax_t)c->commit, (uintmax_t)c->applied);
	put_printable_buf(b, &c->node_name);
	out_line(b, '\n');
	if (c->disk_full.len > 0) {
		put_printable_buf(b, &c->disk_full);
		out_line(b, '\n');
	}
	if (c->count == 0)
		return;
	buf_add_str(b, "cluster ");
	put_printable_buf(b, &c->name);
	if (c->cluster_name.len > 0) {
		buf_add_char(b, ' ');
		put_printable_buf(b, &c->cluster_name);
	}
	out_line(b, '\n');
}

static void print_cluster_table(const struct cluster_view *c)
{
	static const char *const heads[] = {"NAME", "ADDRESS", "ROLE", "INDEX", "LINK"};
	struct table t = {.columns = COUNT(heads)};
	struct buf b = {0};

	for (size_t i = 0; i < t.columns && c->count > 0; i++)
		table_add_str(&t, heads[i]);
	for (size_t i = 0; i < c->count; i++)
		add_member_view_row(&t, &c->members[i]);
	table_print(&t);
	print_cluster_summary(&b, c);
	buf_done(&b);
}

/*
 * The host is chosen at random, and may be cut off from a cluster that has a leader.  The leader's
 * own view is the best, because only the leader knows the log positions of the other members.
 */
static void prefer_view_with_leader(const struct daemon_client *st, struct cluster_view *c)
{
	const size_t hosts = c->other_count == 0 ? st->store.url.hosts : 0;

	for (size_t i = 0; hosts > 1 && i < hosts; i++) {
		struct cluster_view other;

		if (span_is(buf_span(&c->id), buf_span(&c->leader_id)))
			return;
		if (!cluster_view_host(st, i, &other))
			continue;
		if (other.leader_id.len == 0 || (c->leader_id.len > 0 && other.term < c->term) ||
		    !span_is(buf_span(&other.name), buf_span(&c->name))) {
			cluster_view_done(&other);
			continue;
		}
		cluster_view_done(c);
		*c = other;
	}
}

int raftctl_status(struct opts *o)
{
	struct daemon_client st = {.given = NULL};
	struct cluster_view c;
	bool json = false;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			json = true;
		else
			client_option(&st, o, id);
	opts_need(o, 0, 0, NULL);
	cluster_view_open(&st);
	cluster_view_get(&st, &c);
	prefer_view_with_leader(&st, &c);
	if (json)
		print_cluster_json(&c);
	else
		print_cluster_table(&c);
	for (size_t i = 0; i < c.other_count; i++)
		tool_warn("'%s' belongs to another cluster: %s%s%s", c.others[i].host,
		          c.others[i].id, c.others[i].name[0] != '\0' ? " " : "", c.others[i].name);
	if (c.other_count > 0)
		status = TOOL_CONFIG;
	else
		status = c.leader_id.len > 0 ? TOOL_OK : TOOL_NO;
	cluster_view_done(&c);
	client_close(&st);
	return status;
}
