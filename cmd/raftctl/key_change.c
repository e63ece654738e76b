/*
 * key_change: implements `raftctl key`, which rotates the cluster key on all nodes and shows their
 * progress.
 *
 * Every node goes through the three steps of lib/daemon/keychange.h, and all nodes finish one step
 * before any node starts the next.  The new key is stored next to the caller's key file, from
 * before the first step until after the last one.  An interrupted rotation can therefore be
 * resumed, and there is never a key that only the nodes know.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "base/printable.h"
#include "net/secure/channel.h"
#include "newkey.h"
#include "os/access/keyfile.h"
#include "os/file.h"
#include "os/rand.h"
#include "os/wait.h"
#include "tool/control_chars.h"
#include "tool/store/key.h"

#define VARIABLE  "SHOAL_KEY_FILE"
#define VIGIL_KEY "/etc/shoal/vigil.key" /* The copy of the key that `vigil join` makes. */
/*
 * Longest wait for connections with the old key to close.  They are normally gone within 2 seconds.
 */
#define SETTLE_NS (5 * CLOCK_NS_PER_SEC)
#define POLL_MS   20

const struct opt key_change_options[] = {
    {OPT_WITHOUT, "without", "NODE", NULL, "change: leave out a stolen or lost node"},
    {OPT_JSON, "json", NULL, NULL, "status: print a line of JSON for each node"},
    {OPT_KEEP_OLD, "keep-old", NULL, NULL, "change: keep the old key valid until the next change"},
    {0},
};

static const char *const step_descriptions[] = {
    [NEWKEY_NONE] = "does not know the new key",
    [NEWKEY_ADDED] = "accepts the new key",
    [NEWKEY_FIRST] = "uses the new key, and still accepts the old key",
    [NEWKEY_ONLY] = "has the new key only"};

struct key_change {
	struct newkey k;
	const char *path;    /* Path of the caller's key file. */
	struct buf new_path; /* Path of the file that holds the new key during a rotation. */
	unsigned char new[CRYPT_KEY_LEN];
	const char **without;
	size_t without_count;
	struct daemon_client st;
	struct cluster_view c;
};

/* ---- The caller's key files */

static void read_caller_key_file(const struct key_change *g, unsigned char *key,
                                 unsigned char *other)
{
	struct err e;

	if (keyfile_read(g->path, key, other, &e) < 0)
		tool_dief(TOOL_CONFIG, VARIABLE ": %s", e.msg);
}

static void add_candidate_key(struct newkey *k, const unsigned char key[CRYPT_KEY_LEN])
{
	for (size_t i = 0; i < k->count; i++)
		if (channel_key_id(k->key[i]) == channel_key_id(key))
			return;
	memcpy(k->key[k->count++], key, CRYPT_KEY_LEN);
}

/* Returns true if a rotation is in progress, and then loads its key into g->new. */
static bool load_pending_key(struct key_change *g)
{
	struct err e;

	if (keyfile_read(g->new_path.data, g->new, NULL, &e) == 0)
		return true;
	if (e.code != ENOENT)
		tool_die(TOOL_CONFIG, &e);
	return false;
}

static void load_caller_keys(struct key_change *g)
{
	unsigned char other[CRYPT_KEY_LEN];

	g->path = location_env(VARIABLE);
	if (g->path == NULL)
		tool_dief(TOOL_CONFIG,
		          "$" VARIABLE
		          " is not set: changing the cluster key requires the current key");
	buf_printf(&g->new_path, "%s.new%c", g->path, '\0');
	out_check_memory(&g->new_path);
	read_caller_key_file(g, g->k.key[0], other);
	g->k.count = 1;
	add_candidate_key(&g->k, other);
	crypt_wipe(other, sizeof(other));
	g->k.new = g->new;
}

/*
 * Makes the new key the first key in the caller's key file, or the only key if `only` is true.  The
 * file may be shared with a node that has already done this.
 */
static void update_caller_key_file(const struct key_change *g, bool only)
{
	unsigned char key[CRYPT_KEY_LEN];
	unsigned char other[CRYPT_KEY_LEN];
	uint64_t new = channel_key_id(g->new);
	bool is_first, is_one;
	struct err e;

	read_caller_key_file(g, key, other);
	is_first = channel_key_id(key) == new;
	is_one = channel_key_id(key) == channel_key_id(other);
	if ((!is_first || (only && !is_one)) &&
	    keyfile_replace(g->path, g->new, only ? NULL : key, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
	crypt_wipe(key, sizeof(key));
	crypt_wipe(other, sizeof(other));
}

static void finish_key_rotation(const struct key_change *g)
{
	struct err e;

	update_caller_key_file(g, true);
	/* A concurrent `raftctl key change` may already have removed the file. */
	if (unlink(g->new_path.data) < 0 && errno != ENOENT)
		tool_dief(TOOL_CANTCREAT, "remove '%s': %s", g->new_path.data, strerror(errno));
	if (file_sync_parent(&io_os, g->path, &e) < 0)
		tool_die(TOOL_IOERR, &e);
}

/* ---- The nodes */

static void print_member_key_state(const struct member_view *m, const char *what)
{
	struct buf b = {0};

	printable_add(&b, m->name.data, m->name.len);
	buf_add_str(&b, "  ");
	printable_add(&b, m->address.data, m->address.len);
	buf_printf(&b, "  %s", what);
	out_line(&b, '\n');
	tool_flush();
	buf_done(&b);
}

static void warn_member_not_updated(const struct member_view *m, const struct err *why)
{
	tool_warn("%.*s at %.*s has not confirmed the new key: %s", (int)m->name.len, m->name.data,
	          (int)m->address.len, m->address.data, why->msg);
}

static bool is_excluded_member(const struct key_change *g, const struct member_view *m)
{
	for (size_t i = 0; i < g->without_count; i++)
		if (cluster_view_find(&g->c, g->without[i]) == m)
			return true;
	return false;
}

/*
 * Fetches the current members.  Exits if --without names an unknown member, because such a typo
 * could send the new key to a stolen node.
 */
static void refresh_rotation_members(struct key_change *g)
{
	cluster_view_done(&g->c);
	client_restart_timeout(&g->st);
	cluster_view_get(&g->st, &g->c);
	if (g->c.count == 0)
		tool_dief(TOOL_TEMPFAIL, "the node that replied does not belong to a cluster yet");
	for (size_t i = 0; i < g->without_count; i++)
		if (cluster_view_find(&g->c, g->without[i]) == NULL)
			tool_dief(TOOL_NO, "no member '%s': nothing was done", g->without[i]);
}

/*
 * Brings one member up to the step `to`, including any earlier steps that it missed because it
 * joined later.  Returns false, after printing a warning, if that fails.
 */
static bool advance_member_to_step(struct key_change *g, const struct member_view *m,
                                   enum newkey_step to)
{
	struct newkey_node n;
	struct err why;
	bool ok = newkey_request(&g->k, m, NEWKEY_NONE, &n, &why);

	while (ok && n.step < to)
		ok = newkey_request(&g->k, m, n.step + 1, &n, &why);
	if (ok)
		print_member_key_state(m, step_descriptions[to]);
	else
		warn_member_not_updated(m, &why);
	return ok;
}

static size_t advance_all_members(struct key_change *g, enum newkey_step to)
{
	size_t unfinished = 0;

	refresh_rotation_members(g);
	for (size_t i = 0; i < g->c.count; i++)
		if (!is_excluded_member(g, &g->c.members[i]))
			unfinished += !advance_member_to_step(g, &g->c.members[i], to);
	return unfinished;
}

/*
 * Waits, for at most SETTLE_NS, until the nodes have moved their links to the new key and have
 * replied to the writes that arrived with the old key.  One link with the old key may remain for
 * each excluded node.
 */
static void wait_for_old_keys(struct key_change *g)
{
	int64_t deadline_ns = clock_mono_ns() + SETTLE_NS;

	for (size_t i = 0; i < g->c.count; i++) {
		struct newkey_node n = {.old_connections = 1};
		struct err e;

		while (!is_excluded_member(g, &g->c.members[i]) && clock_mono_ns() < deadline_ns &&
		       newkey_request(&g->k, &g->c.members[i], NEWKEY_NONE, &n, &e) &&
		       n.old_connections > g->without_count)
			wait_pause(wait_deadline_ms(POLL_MS));
	}
}

/* ---- key change and key status */

/*
 * Returns true if the rotation to g->new is complete on all nodes and in the caller's key file, so
 * that only the new key's file is left to remove.
 */
static bool is_rotation_complete(struct key_change *g)
{
	if (g->k.count > 1 || channel_key_id(g->k.key[0]) != channel_key_id(g->new))
		return false;
	for (size_t i = 0; i < g->c.count; i++) {
		const struct member_view *m = &g->c.members[i];
		struct newkey_node n;
		struct err e;

		if (!is_excluded_member(g, m) &&
		    (!newkey_request(&g->k, m, NEWKEY_NONE, &n, &e) || n.step != NEWKEY_ONLY))
			return false;
	}
	return true;
}

/*
 * Starts a rotation, or resumes an interrupted one.  The new key is read from the file `from`, or
 * is random if `from` is NULL.
 */
static void begin_key_rotation(struct key_change *g, const char *from)
{
	unsigned char given[CRYPT_KEY_LEN];
	bool resumes = load_pending_key(g);
	struct err e;

	if (from != NULL && keyfile_read(from, given, NULL, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	if (from == NULL && rand_bytes(given, sizeof(given), &e) < 0)
		tool_die(TOOL_OSERR, &e);
	if (resumes && is_rotation_complete(g)) {
		finish_key_rotation(g);
		resumes = false;
	}
	if (resumes && from != NULL && channel_key_id(given) != channel_key_id(g->new))
		tool_dief(TOOL_TEMPFAIL, "the change to the key in '%s' has to be finished first",
		          g->new_path.data);
	if (resumes)
		tool_warn("resuming an unfinished change to the key in '%s'", g->new_path.data);
	if (!resumes) {
		memcpy(g->new, given, sizeof(g->new));
		key_write_file(g->new_path.data, g->new);
	}
	crypt_wipe(given, sizeof(given));
	add_candidate_key(&g->k, g->new);
}

/* vigil is not a member of the cluster, so the change does not reach its copies of the key. */
static void warn_if_vigil_shares_key(const struct key_change *g)
{
	unsigned char key[CRYPT_KEY_LEN];
	struct err ignored;
	bool is_shared = false;
	uint64_t number;

	if (keyfile_read(VIGIL_KEY, key, NULL, &ignored) < 0)
		return;
	number = channel_key_id(key);
	crypt_wipe(key, sizeof(key));
	for (size_t i = 0; i < g->k.count; i++)
		is_shared |= number == channel_key_id(g->k.key[i]);
	if (is_shared && number != channel_key_id(g->new))
		tool_warn(VIGIL_KEY
		          " is the old cluster key, which vigil serve may refuse after "
		          "its next start: follow \"Change the key of vigil\" in shoal-fleet(7)");
}

static int rotate_key_on_all_nodes(struct key_change *g, bool keep_old)
{
	enum newkey_step last = keep_old ? NEWKEY_FIRST : NEWKEY_ONLY;

	for (enum newkey_step step = NEWKEY_ADDED; step <= last; step++) {
		size_t unfinished = advance_all_members(g, step);

		if (unfinished > 0) {
			tool_warn("the key change is incomplete on %zu of %zu nodes, and both "
			          "keys stay valid until it is resumed: repair these nodes and "
			          "retry, or skip lost nodes with --without",
			          unfinished, g->c.count);
			return TOOL_TEMPFAIL;
		}
		wait_for_old_keys(g);
		if (step == NEWKEY_FIRST) {
			update_caller_key_file(g, false);
			memcpy(g->st.store.key, g->new, sizeof(g->st.store.key));
			newkey_use_new(&g->k);
		}
	}
	if (!keep_old)
		finish_key_rotation(g);
	return TOOL_OK;
}

/*
 * Prints a node's state as a line of JSON.  If the node did not report its state, n is NULL and
 * `why` is the reason.
 */
static void print_key_status_json(const struct member_view *m, const struct newkey_node *n,
                                  const char *why)
{
	struct buf b = {0};

	buf_add_char(&b, '{');
	json_add_span(&b, "name", buf_span(&m->name));
	json_add_span(&b, "id", buf_span(&m->id));
	json_add_span(&b, "address", buf_span(&m->address));
	if (n != NULL) {
		json_add_span(&b, "step", span_str(newkey_names[n->step]));
		json_add_u64(&b, "old_clients", n->clients);
	} else {
		buf_add_str(&b, ",\"step\":null");
		json_add_span(&b, "why", span_str(why));
	}
	buf_add_char(&b, '}');
	out_line(&b, '\n');
	buf_done(&b);
}

/* Prints the state of one node.  Returns true if the node has only the new key. */
static bool print_node_key_status(struct key_change *g, const struct member_view *m, bool json)
{
	struct newkey_node n;
	char text[100];
	struct err why;

	if (!newkey_request(&g->k, m, NEWKEY_NONE, &n, &why)) {
		if (json)
			print_key_status_json(m, NULL, why.msg);
		else
			warn_member_not_updated(m, &why);
		return false;
	}
	snprintf(text, sizeof(text), "%s; %ju %s another key", step_descriptions[n.step],
	         (uintmax_t)n.clients, n.clients == 1 ? "client uses" : "clients use");
	if (json)
		print_key_status_json(m, &n, "");
	else
		print_member_key_state(m, n.clients > 0 ? text : step_descriptions[n.step]);
	return n.step == NEWKEY_ONLY;
}

static int print_all_key_status(struct key_change *g, bool json)
{
	size_t unfinished = 0;

	if (!load_pending_key(g))
		memcpy(g->new, g->k.key[0], sizeof(g->new));
	add_candidate_key(&g->k, g->new);
	refresh_rotation_members(g);
	for (size_t i = 0; i < g->c.count; i++)
		unfinished += !print_node_key_status(g, &g->c.members[i], json);
	return unfinished > 0 ? TOOL_NO : TOOL_OK;
}

/* The command-line arguments, apart from the options that select the store. */
struct key_command {
	bool changes, keep_old, json;
	const char *file;
};

static void parse_key_change_arguments(struct key_change *g, struct opts *o, struct key_command *w)
{
	g->without = tool_alloc((size_t)o->argc, sizeof(*g->without));
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_WITHOUT)
			g->without[g->without_count++] = o->arg;
		else if (id == OPT_KEEP_OLD)
			w->keep_old = true;
		else if (id == OPT_JSON)
			w->json = true;
		else
			client_option(&g->st, o, id);
	opts_need(o, 1, 2, "change or status");
	w->changes = strcmp(o->operands[0], "change") == 0;
	w->file = o->operands[1];
	if (!w->changes && (w->file != NULL || w->keep_old || g->without_count > 0))
		tool_usage("status takes no FILE, --keep-old or --without");
	if (w->changes && w->json)
		tool_usage("--json applies only to status");
}

int raftctl_key_change(struct opts *o)
{
	struct key_change g = {.k = {.count = 0}};
	struct key_command w = {.file = NULL};
	int r;

	parse_key_change_arguments(&g, o, &w);
	g.k.common = g.st;
	load_caller_keys(&g);
	cluster_view_open(&g.st);
	if (!g.st.store.has_key)
		tool_dief(TOOL_CONFIG, "the cluster key can be sent only over the encrypted "
		                       "channel, not over https://");
	if (w.changes) {
		refresh_rotation_members(&g);
		begin_key_rotation(&g, w.file);
		warn_if_vigil_shares_key(&g);
	}
	r = w.changes ? rotate_key_on_all_nodes(&g, w.keep_old) : print_all_key_status(&g, w.json);
	cluster_view_done(&g.c);
	client_close(&g.st);
	crypt_wipe(&g.k, sizeof(g.k));
	crypt_wipe(g.new, sizeof(g.new));
	buf_done(&g.new_path);
	free(g.without);
	return r;
}
