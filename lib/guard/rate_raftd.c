/*
 * rate_raftd: stores rate limits in raftd or Consul, each in a key ratelimit/NAME that is updated
 * by compare-and-swap.
 *
 * The value has the format of guard/rate_json.h.  The cluster exposes its clock only as the
 * remaining time of a session.  Each limit therefore has a session that is never renewed, and the
 * age of that session serves as the clock.  The session's id plays the role that the boot id has in
 * a file.  A session lasts a day, and is replaced before it expires.  Consul does not report the
 * remaining time, so there a limit has no session and uses the wall clocks of the clients.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/state_name.h"
#include "guard/rate_impl.h"
#include "guard/rate_json.h"
#include "os/clock.h"
#include "raftd/client/client.h"

#define PREFIX          "ratelimit/"
#define SESSION_NS      (86400 * CLOCK_NS_PER_SEC) /* A day, which is also Consul's maximum. */
/* A session is replaced when its age exceeds its lifetime divided by this number. */
#define SESSION_DIVISOR 2

struct rate_clock {
	/* Id of the session that serves as the clock, or zero for this machine's wall clock. */
	unsigned char id[RATE_BOOT_ID];
	struct rate_time at;
};

static int map_rate_raftd_error(struct err *e)
{
	if (e->code == REMOTE_UNREACHABLE || e->code == REMOTE_BUSY || e->code == REMOTE_UNKNOWN ||
	    e->code == ETIMEDOUT)
		e->code = RATE_UNAVAILABLE;
	else if (e->code == REMOTE_UNSUPPORTED || e->code == REMOTE_REFUSED || e->code == EXDEV)
		e->code = EOPNOTSUPP;
	return -1;
}

/* ---- The clock */

/*
 * Reads the current time from the clock's session into c->at.  If the session has expired or
 * reports no remaining time, this falls back to the local wall clock and clears c->id.
 */
static int read_session_clock(struct remote *r, struct rate_clock *c, struct err *e)
{
	char id[ID_UUID_LEN];
	struct json_value session;
	struct json_doc d;
	uint64_t left_ms;

	c->at = (struct rate_time){clock_wall_ns(), clock_wall_ns()};
	if (id_is_zero(c->id))
		return 0;
	id_put_uuid(id, c->id);
	if (raftd_session_list(r, (struct span){id, sizeof(id)}, &d, e) < 0)
		return -1;
	session = json_each_first(&d.value);
	left_ms = json_each_u64(&session, "LeftMs", UINT64_MAX);
	if (left_ms > SESSION_NS / CLOCK_NS_PER_MS)
		memset(c->id, 0, sizeof(c->id));
	else
		c->at.boot_ns = SESSION_NS - (int64_t)left_ms * CLOCK_NS_PER_MS;
	return 0;
}

static void destroy_session_clock(struct remote *r, const struct rate_clock *c)
{
	char id[ID_UUID_LEN];
	struct err ignored; /* After an error the session expires by itself. */

	id_put_uuid(id, c->id);
	if (!id_is_zero(c->id))
		(void)raftd_session_destroy(r, (struct span){id, sizeof(id)}, &ignored);
}

static int create_session_clock(struct remote *r, const char *name, struct rate_clock *ret,
                                struct err *e)
{
	struct rate_clock begun = {.at = {0, 0}};
	char words[sizeof("ratelimit ") + STATE_NAME_MAX];
	char key[sizeof(PREFIX) + STATE_NAME_MAX];
	struct buf id = {0};
	struct raftd_session s = {.ttl_ns = SESSION_NS, .has_lock_delay = true, .no_checks = true};
	int n;

	snprintf(words, sizeof(words), "ratelimit %s", name);
	snprintf(key, sizeof(key), PREFIX "%s", name);
	s.name = span_str(words);
	s.key = span_str(key);
	n = raftd_session_create(r, &s, true, &id, e);
	if (n == 0)
		n = id_parse(id.data, id.len, begun.id, e);
	if (n == 0) {
		*ret = begun;
		n = read_session_clock(r, ret, e);
		/* Consul reports no remaining time, so the session is of no use. */
		if (n < 0 || id_is_zero(ret->id))
			destroy_session_clock(r, &begun);
	}
	buf_done(&id);
	return n;
}

/* ---- Reserving a turn */

/* A rate limit as it was read from the store, with the current time of its clock. */
struct stored_limit {
	char key[sizeof(PREFIX) + STATE_NAME_MAX];
	struct rate rate;
	uint64_t index; /* Modify index of the key, or 0 if the key does not exist. */
	struct rate_clock clock;
	bool is_old; /* The session is about to expire or has expired, and must be replaced. */
};

/*
 * Reads a limit and its clock into *l.  Returns 1 on success, 0 if the limit is missing or damaged,
 * or -1 on error.
 */
static int fetch_stored_limit(struct remote *r, struct rate_turn *t, struct stored_limit *l,
                              struct err *e)
{
	struct buf value = {0};
	bool has_session; /* Only Consul has limits without a session. */
	int n;

	*l = (struct stored_limit){.index = 0};
	snprintf(l->key, sizeof(l->key), PREFIX "%s", t->name);
	n = raftd_get(r, l->key, &value, &l->index, e);
	t->was_damaged = n > 0 && !rate_from_json(buf_span(&value), &l->rate);
	buf_done(&value);
	if (n > 0 && !t->was_damaged)
		memcpy(l->clock.id, l->rate.boot_id, RATE_BOOT_ID);
	has_session = !id_is_zero(l->clock.id);
	if (n < 0 || read_session_clock(r, &l->clock, e) < 0)
		return -1;
	l->is_old = has_session && l->clock.at.boot_ns > SESSION_NS / SESSION_DIVISOR;
	return n > 0 && !t->was_damaged;
}

/*
 * A limit measures time by the age of a raftd session, which eventually expires.  This function
 * creates a new session and converts next_ns to the age of that session, so that the remaining wait
 * stays the same.
 */
static int replace_session_clock(struct remote *r, const char *name, struct stored_limit *l,
                                 struct err *e)
{
	struct rate_clock next = {.at = {0, 0}};
	int64_t ahead_ns = l->rate.next_ns - l->clock.at.boot_ns;

	if (create_session_clock(r, name, &next, e) < 0)
		return -1;
	l->clock = next;
	memcpy(l->rate.boot_id, next.id, RATE_BOOT_ID);
	l->rate.next_ns = ahead_ns > 0 ? next.at.boot_ns + ahead_ns : 0;
	return 0;
}

/*
 * Writes the limit back if its key is unchanged.  Returns 1 on success, 0 if another client has
 * changed the key, or -1 on error.
 */
static int write_limit_if_unchanged(struct remote *r, const struct stored_limit *l, struct err *e)
{
	const struct raftd_write unchanged = {RAFTD_IF_INDEX(l->index)};
	struct buf value = {0};
	int n = -1;

	rate_to_json(&value, &l->rate);
	if (buf_ok(&value, e) == 0)
		n = raftd_put(r, span_str(l->key), buf_span(&value), &unchanged, e);
	buf_done(&value);
	return n;
}

/* Result of try_reserve_raftd_turn(): another client changed the key first. */
#define CAS_CONFLICT 2

static int try_reserve_raftd_turn(struct remote *r, struct rate_turn *t, struct err *e)
{
	struct stored_limit l;
	int n = fetch_stored_limit(r, t, &l, e);
	bool changes;

	if (n < 0)
		return -1;
	if (n > 0 && rate_validate(&l.rate, l.clock.id, &l.clock.at, e) < 0) {
		t->was_damaged = true;
		n = 0;
	}
	if (n == 0)
		rate_init(&l.rate, &t->rules, l.clock.id);
	rate_set_rules(&l.rate, &t->rules, &l.clock.at);
	t->wait_ns = rate_wait_ns(&l.rate, l.clock.at.boot_ns);
	if (t->wait_ns > t->max_ns)
		return 0;
	changes = n == 0 || l.is_old;
	if (changes && replace_session_clock(r, t->name, &l, e) < 0)
		return -1;
	rate_reserve(&l.rate, &l.clock.at);
	n = write_limit_if_unchanged(r, &l, e);
	if (n <= 0 && changes)
		destroy_session_clock(r, &l.clock);
	return n == 0 ? CAS_CONFLICT : n;
}

static int rate_raftd_reserve(struct rate_store *s, struct rate_turn *t, int64_t deadline_ns,
                              struct err *e)
{
	struct remote *r = s->link;
	int n;

	r->deadline_ns = deadline_ns;
	do
		n = try_reserve_raftd_turn(r, t, e);
	while (n == CAS_CONFLICT && clock_mono_ns() < deadline_ns);
	if (n == CAS_CONFLICT)
		return err_set(
		    e, RATE_UNAVAILABLE,
		    "'%s': timed out because other clients kept updating the limit first",
		    httpc_host(r->http));
	return n < 0 ? map_rate_raftd_error(e) : n;
}

static int rate_raftd_remove(struct rate_store *s, const char *name, int64_t deadline_ns,
                             struct err *e)
{
	struct rate_turn t = {.name = name};
	struct remote *r = s->link;
	struct stored_limit l;
	int n;

	r->deadline_ns = deadline_ns;
	if (fetch_stored_limit(r, &t, &l, e) < 0)
		return map_rate_raftd_error(e);
	if (l.index == 0)
		return 0;
	n = raftd_delete(r, span_str(l.key), NULL, e);
	destroy_session_clock(r, &l.clock);
	return n < 0 ? map_rate_raftd_error(e) : 1;
}

/* ---- Listing all limits */

/* Appends the names of all limits to *ret, each followed by a NUL. */
static int list_raftd_limit_names(struct remote *r, struct buf *ret, struct err *e)
{
	struct remote_request q = {.writes = false};
	const struct http_in *reply;
	struct buf room = {0};
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	int n;

	remote_request_begin(&q, "GET", RAFTD_KV, span_str(PREFIX));
	remote_request_param(&q, "keys", NULL);
	n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	if (n < 0)
		n = raftd_list_own_keys(r, PREFIX, "keys", &room, &d, e);
	else if ((n = raftd_reply_is_found(r, reply, e)) == 0)
		return 0;
	else if (n > 0)
		n = raftd_parse_reply_json(r, reply, &d, e);
	if (n == 0)
		json_each_begin(&it, &d.value);
	while (n == 0 && json_each_next(&it, &m)) {
		const struct json_value *v = &m.value;

		if (v->type == JSON_STRING && !v->escaped && v->len > sizeof(PREFIX) + 1) {
			buf_add(ret, v->p + sizeof(PREFIX), v->len - sizeof(PREFIX) - 1);
			buf_add_char(ret, '\0');
		}
	}
	buf_done(&room);
	return n < 0 ? -1 : buf_ok(ret, e);
}

static int rate_raftd_list(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
                           struct err *e)
{
	struct remote *r = s->link;
	struct buf names = {0};
	int n;

	r->deadline_ns = deadline_ns;
	n = list_raftd_limit_names(r, &names, e);
	for (const char *name = NULL; n == 0 && span_next_name(buf_span(&names), &name);) {
		struct rate_turn t = {.name = name};
		struct stored_limit l;

		n = fetch_stored_limit(r, &t, &l, e);
		if (n > 0) {
			t.rules = (struct rate_rules){l.rate.interval_ns, l.rate.burst};
			if (rate_validate(&l.rate, l.clock.id, &l.clock.at, e) == 0)
				t.wait_ns = rate_wait_ns(&l.rate, l.clock.at.boot_ns);
			show(arg, &t);
			n = 0;
		}
	}
	buf_done(&names);
	return n < 0 ? map_rate_raftd_error(e) : 0;
}

/* ---- The connection */

static int rate_raftd_open(struct rate_store *s, struct err *e)
{
	const struct store_access *o = &s->options;
	struct httpc_config cfg = {
	    .url = o->url, .trust.only = o->ca, .start = (uint32_t)remote_random()};
	struct remote *r = calloc(1, sizeof(*r));

	s->link = r;
	if (r == NULL)
		return err_set(e, ENOMEM, "out of memory");
	remote_set_credentials(r, &cfg, &o->credentials);
	return raftd_client_open(r, &cfg, e) < 0 ? map_rate_raftd_error(e) : 0;
}

static void rate_raftd_close(struct rate_store *s)
{
	if (s->link != NULL)
		raftd_client_close(s->link);
	free(s->link);
}

const struct rate_backend rate_raftd = {.schemes =
                                            1u << URL_HTTP | 1u << URL_HTTPS | 1u << URL_UNIX,
                                        .begin = rate_raftd_open,
                                        .end = rate_raftd_close,
                                        .reserve = rate_raftd_reserve,
                                        .remove = rate_raftd_remove,
                                        .list = rate_raftd_list};
