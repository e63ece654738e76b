#include "newkey.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "net/secure/channel.h"
#include "os/access/keyfile.h"
#include "os/access/secret.h"

#define ROUTE   "/v1/operator/key"
#define WAIT_NS (5 * CLOCK_NS_PER_SEC) /* Timeout for each node if --timeout is not given. */

const char *const newkey_names[] = {[NEWKEY_NONE] = "none",
                                    [NEWKEY_ADDED] = "add",
                                    [NEWKEY_FIRST] = "first",
                                    [NEWKEY_ONLY] = "only"};

/* ---- Parsing a node's reply */

static uint64_t read_key_number(const struct json_value *v)
{
	struct json_value text = json_each_find(v, "Number");
	uint64_t n = 0;

	if (text.type == JSON_STRING && text.len == 18)
		(void)text_get_hex(text.p + 1, 16, &n);
	return n;
}

/* Returns false if the reply lists no key.  A node always has at least one. */
static bool parse_node_key_state(const struct json_value *v, uint64_t new, struct newkey_node *ret)
{
	struct json_value list = json_each_find(v, "Keys");
	struct json_member m;
	struct json_each it;
	size_t count = 0;

	*ret = (struct newkey_node){.old_connections = json_each_u64(v, "Leaving", 0)};
	json_each_begin(&it, &list);
	while (json_each_next(&it, &m)) {
		uint64_t number = read_key_number(&m.value);
		uint64_t links = json_each_u64(&m.value, "Links", 0);

		if (count++ == 0)
			ret->number = number;
		if (number == new)
			ret->step = count == 1 ? NEWKEY_FIRST : NEWKEY_ADDED;
		if (number == ret->number)
			continue;
		ret->old_connections += links;
		ret->clients += json_each_u64(&m.value, "Connections", 0) - links;
	}
	if (count == 1 && ret->step == NEWKEY_FIRST)
		ret->step = NEWKEY_ONLY;
	return count > 0;
}

static int parse_node_reply(const struct newkey *k, const struct daemon_client *st,
                            const struct http_in *in, struct newkey_node *ret, struct err *why)
{
	struct span body = http_in_body(in);
	struct json_doc d;

	if (http_in_status(in) == 409) {
		struct span text = remote_reply_text(in);

		return err_set(why, EBUSY, "%.*s", (int)text.len, text.p);
	}
	if (http_in_status(in) != 200 || json_scan(body.p, body.len, &d, why) < 0)
		return remote_set_reply_error(&st->remote, in, REMOTE_REFUSED, why);
	if (!parse_node_key_state(&d.value, channel_key_id(k->new), ret))
		return raftd_unexpected_reply(&st->remote, in, why);
	return 0;
}

/* ---- Sending requests */

static void open_member_client(struct newkey *k, const struct member_view *m, struct buf *url,
                               struct daemon_client *st)
{
	if (m->address.len < 5 || memcmp(m->address.data, "unix:", 5) != 0)
		buf_add_str(url, "http://");
	buf_add(url, m->address.data, m->address.len);
	buf_add_char(url, '\0');
	out_check_memory(url);
	*st = (struct daemon_client){.given = url->data,
	                             .has_timeout = k->common.has_timeout,
	                             .timeout_ns = k->common.timeout_ns,
	                             .default_ns = WAIT_NS,
	                             .any_cluster = true};
	raftd_open(st);
	st->remote.has_other_keys = true;
	memcpy(st->store.key, k->key[k->used], sizeof(st->store.key));
}

/*
 * Sends the request with the key k->used.  Returns false on error; the code is EKEYREJECTED if the
 * node does not accept that key.
 */
static bool send_key_request(struct newkey *k, const struct member_view *m, enum newkey_step step,
                             struct newkey_node *ret, struct err *why)
{
	struct remote_request a = {.writes = step != NEWKEY_NONE, .idempotent = true};
	struct buf url = {0};
	struct buf line = {0};
	const struct http_in *in;
	struct daemon_client st;
	bool done;

	open_member_client(k, m, &url, &st);
	remote_request_begin(&a, a.writes ? "PUT" : "GET", ROUTE, (struct span){NULL, 0});
	if (a.writes) {
		remote_request_param(&a, "step", newkey_names[step]);
		keyfile_put(&line, k->new);
		out_check_memory(&line);
		a.body = buf_span(&line);
	}
	done = client_try_request(&st, &a, &in, why) == TOOL_OK &&
	       parse_node_reply(k, &st, in, ret, why) == 0;
	remote_request_done(&a);
	client_close(&st);
	secret_done(&line);
	buf_done(&url);
	return done;
}

void newkey_use_new(struct newkey *k)
{
	for (size_t i = 0; i < k->count; i++)
		if (memcmp(k->key[i], k->new, CRYPT_KEY_LEN) == 0)
			k->used = i;
}

bool newkey_request(struct newkey *k, const struct member_view *m, enum newkey_step step,
                    struct newkey_node *ret, struct err *why)
{
	/*
	 * The last step must be requested with the new key, but k->used may be the old key if the
	 * previous node joined during the rotation.
	 */
	if (step == NEWKEY_ONLY)
		newkey_use_new(k);
	for (size_t i = 0; i < k->count; i++) {
		if (send_key_request(k, m, step, ret, why))
			return true;
		if (why->code != EKEYREJECTED)
			return false;
		k->used = (k->used + 1) % k->count;
	}
	return false;
}
