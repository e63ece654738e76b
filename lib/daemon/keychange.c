#include "daemon/keychange.h"

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json_out.h"
#include "daemon/api.h"
#include "net/secure/channel.h"
#include "os/access/keyfile.h"
#include "os/access/secret.h"

/*
 * Records which key is the newest after a reload: the key that was added, or else the key that
 * became the first.  `old_first_id` and `old_other_id` identify the two keys before the reload.
 */
static void record_newest_key_after_reload(struct serve *s, uint64_t old_first_id,
                                           uint64_t old_other_id)
{
	uint64_t now = channel_key_id(access_cluster_key(&s->access));
	uint64_t now_other = channel_key_id(access_other_key(&s->access));

	if (now_other != old_first_id && now_other != old_other_id)
		s->newest_key = now_other;
	else if (now != old_first_id)
		s->newest_key = now;
}

int keychange_reload(struct serve *s, struct err *e)
{
	uint64_t before = channel_key_id(access_cluster_key(&s->access));
	uint64_t other = channel_key_id(access_other_key(&s->access));

	if (access_reload(&s->access, s->cfg.key_file, e) < 0)
		return -1;
	record_newest_key_after_reload(s, before, other);
	if (s->server != NULL)
		http_server_change_keys(s->server);
	if (s->calls != NULL && s->calls->key_changed != NULL &&
	    channel_key_id(access_cluster_key(&s->access)) != before)
		s->calls->key_changed(s->ctx);
	return 0;
}

/* ---- Reporting the keys */

static void put_key_usage(struct buf *json, const struct serve *s, const unsigned char *key)
{
	uint64_t number = channel_key_id(key);
	struct http_key_use use = http_server_key_use(s->server, number);

	buf_add_char(json, '{');
	api_put_hex(json, "Number", number);
	json_add_u64(json, "Connections", use.connections);
	json_add_u64(json, "Links", use.links);
	buf_add_char(json, '}');
}

static bool cluster_keys_equal(const unsigned char *a, const unsigned char *b)
{
	return hash_is_equal(a, b, CRYPT_KEY_LEN);
}

static void send_key_usage(const struct serve *s, struct http_call *c)
{
	const unsigned char *key = access_cluster_key(&s->access);
	const unsigned char *other = access_other_key(&s->access);
	struct buf json = {0};

	buf_add_str(&json, "{\"Keys\":[");
	put_key_usage(&json, s, key);
	if (!cluster_keys_equal(key, other)) {
		buf_add_char(&json, ',');
		put_key_usage(&json, s, other);
	}
	buf_add_char(&json, ']');
	json_add_u64(&json, "Leaving", http_server_key_use(s->server, 0).connections);
	buf_add_char(&json, '}');
	api_send_buffer(c, "application/json", &json);
}

/* ---- The steps of a rotation */

enum keychange_step { ADD, FIRST, ONLY, STEPS };

static const char *const steps[STEPS] = {"add", "first", "only"};
/* For each step, the instruction for doing it by editing the key file. */
static const char *const by_hand[STEPS] = {"add the new key as the second line",
                                           "put the new key before the old one",
                                           "leave only the new key in it"};

/* The keys of a daemon, and the requested change. */
struct keychange {
	const unsigned char *key, *other;
	const unsigned char *new;
	uint64_t client_key; /* Number of the key that the client of this request uses. */
	uint64_t newest;     /* Number of the key that was added last, or 0 if that is unknown. */
	/* The keys to write to the file.  `second` may equal `first`. */
	const unsigned char *first, *second;
};

/*
 * Checks a step and sets g->first and g->second.  Returns 1 if the step has to be done, 0 if it was
 * already done, or -1 with EBUSY if it is out of order or would lock out a client.
 */
static int check_rotation_step(struct keychange *g, enum keychange_step step, struct err *e)
{
	bool is_first = cluster_keys_equal(g->new, g->key);
	bool is_there = is_first || cluster_keys_equal(g->new, g->other);
	bool is_one = cluster_keys_equal(g->key, g->other);

	if (step == ADD && !is_there && !is_one)
		return err_set(e, EBUSY,
		               "another key is being added: finish that change first, or remove "
		               "the second line of the key file and send SIGHUP");
	if (step == FIRST && !is_there)
		return err_set(e, EBUSY, "the new cluster key must be added first");
	/* Refuse to return to the old key: it may have been stolen, and it is still valid. */
	if (step != ADD && !is_one && g->newest != 0 && g->newest != channel_key_id(g->new))
		return err_set(e, EBUSY,
		               "another key was added later; to return to this key, put it first "
		               "in the key file by hand and send SIGHUP");
	if (step == ONLY && (!is_first || g->client_key != channel_key_id(g->new)))
		return err_set(
		    e, EBUSY,
		    "the node and the client must both switch to the new cluster key first");
	g->first = step == ADD ? g->key : g->new;
	g->second = step == FIRST ? g->key : g->new;
	return step == ADD ? !is_there : step == FIRST ? !is_first : !is_one;
}

/*
 * Returns 1 if the key file must be written, or 0 if it already has the new keys, as happens when
 * several daemons share it.  Returns -1 if it cannot be read or has been changed in another way.
 */
static int check_key_file_state(const struct serve *s, const struct keychange *g, struct err *e)
{
	unsigned char key[CRYPT_KEY_LEN];
	unsigned char other[CRYPT_KEY_LEN];
	int r = keyfile_read(s->cfg.key_file, key, other, e);

	if (r == 0 && cluster_keys_equal(key, g->key) && cluster_keys_equal(other, g->other))
		r = 1;
	else if (r == 0 &&
	         !(cluster_keys_equal(key, g->first) && cluster_keys_equal(other, g->second)))
		r = err_set(e, EBUSY,
		            "the keys in '%s' differ from those that the node uses: send the node "
		            "SIGHUP first",
		            s->cfg.key_file);
	crypt_wipe(key, sizeof(key));
	crypt_wipe(other, sizeof(other));
	return r;
}

static int apply_rotation_step(struct serve *s, struct keychange *g, enum keychange_step step,
                               struct err *e)
{
	int r = check_rotation_step(g, step, e);
	struct err why;

	if (r <= 0)
		return r;
	r = check_key_file_state(s, g, e);
	if (r < 0)
		return -1;
	/* Even if the copy were writable, the next start would restore the old key. */
	if (r > 0 && secret_is_credential(s->cfg.key_file))
		return err_set(e, EROFS,
		               "the node's key file is a copy that systemd made: follow \"Change "
		               "the cluster key\" in shoal-fleet(7)");
	if (r > 0 &&
	    keyfile_replace(s->cfg.key_file, g->first, step == ONLY ? NULL : g->second, &why) < 0)
		return err_set(e, why.code,
		               "the node's key file cannot be written (%s): %s, and send SIGHUP; "
		               "the file is '%s'",
		               strerror(why.code), by_hand[step], s->cfg.key_file);
	return keychange_reload(s, e);
}

static void serve_rotation_step(struct serve *s, struct http_call *c, enum keychange_step step,
                                const unsigned char key[CRYPT_KEY_LEN])
{
	struct keychange g = {.key = access_cluster_key(&s->access),
	                      .other = access_other_key(&s->access),
	                      .new = key,
	                      .client_key = http_call_key_id(c),
	                      .newest = s->newest_key};
	struct err e;

	if (apply_rotation_step(s, &g, step, &e) < 0) {
		api_reply_text(c, e.code == ENOMEM ? 500 : 409, e.msg);
		return;
	}
	log_event(&s->log, LOG_INFO, "cluster key changed",
	          (const struct log_field[]){{.name = "step", .text = steps[step]},
	                                     {.name = "peer", .text = http_call_peer(c)}},
	          2);
	send_key_usage(s, c);
}

/*
 * Returns true if the call uses one of the current cluster keys.  This must be checked, because a
 * request that was in progress when its key was removed may still complete.
 */
static bool call_uses_current_key(const struct access_control *g, const struct http_call *c)
{
	uint64_t number = http_call_key_id(c);

	return number != 0 && access_cluster_key(g) != NULL &&
	       (number == channel_key_id(access_cluster_key(g)) ||
	        number == channel_key_id(access_other_key(g)));
}

void keychange_serve(struct serve *s, struct http_call *c, struct span step)
{
	unsigned char key[CRYPT_KEY_LEN];
	struct buf body = {0};
	int n = 0;

	if (api_refuse_method(c, "GET,PUT"))
		return;
	if (!call_uses_current_key(&s->access, c)) {
		api_reply_text(c, 403,
		               "this request requires a connection encrypted with the cluster key");
		return;
	}
	if (api_is_safe_method(http_in_method(http_call_request(c)))) {
		send_key_usage(s, c);
		return;
	}
	http_call_move_body(c, &body);
	while (n < STEPS && !span_is(step, span_str(steps[n])))
		n++;
	if (n == STEPS)
		api_reply_text(c, 400, "?step= must be add, first or only");
	else if (!keyfile_parse(buf_span(&body), key))
		api_reply_text(c, 400,
		               "the body is not a cluster key: expected 64 lower-case hex digits "
		               "and a newline");
	else
		serve_rotation_step(s, c, (enum keychange_step)n, key);
	crypt_wipe(key, sizeof(key));
	secret_done(&body);
}
