#include "net/redis/redis_links.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/container_of.h"
#include "net/client/remote.h"
#include "net/redis/redis_router.h"
#include "net/redis/redis_text.h"
#include "os/access/secret.h"

#define GREETING_MAX 8192

static_assert(REDIS_LINKS_REPLIES <= 64, "redis_answer.optional has a bit for each reply");

/* ---- Encoding commands in RESP, the Redis protocol. */

static void put_command(struct buf *to, const struct span *args, size_t count)
{
	buf_printf(to, "*%zu\r\n", count);
	for (size_t i = 0; i < count; i++) {
		buf_printf(to, "$%zu\r\n", args[i].len);
		buf_add(to, args[i].p, args[i].len);
		buf_add(to, "\r\n", 2);
	}
}

static void add_greeting_step(struct redis_links *l, const struct span *args, size_t count)
{
	put_command(&l->all.greeting, args, count);
	links_end_greeting_step(&l->all);
}

int redis_add_login(struct redis_links *l, const struct url *url, struct span database,
                    struct err *e)
{
	struct span login[REDIS_LOGIN_ARGS];
	struct buf password = {0};
	int r = secret_read_for_url(url, &password, e);

	/* A user with the ACL rule "nopass" logs in with any password, also an empty one. */
	if (r > 0 && (password.len > 0 || url->user != NULL)) {
		/*
		 * Reserve in advance, so that growing the buffer leaves no copy of the password in
		 * freed memory.
		 */
		(void)buf_reserve(&l->all.greeting, GREETING_MAX);
		/* cppcheck-suppress uninitvar ; the last argument fills the array. */
		add_greeting_step(l, login,
		                  redis_build_auth_command(url, buf_span(&password), login));
	}
	secret_done(&password);
	if (r >= 0 && database.len > 0)
		add_greeting_step(l, (struct span[]){span_str("SELECT"), database}, 2);
	return r < 0 ? -1 : buf_ok(&l->all.greeting, e);
}

/*
 * The Sentinel specification checks the role with ROLE.  HELLO reports it too, and unlike ROLE it
 * is open to users whose ACL excludes dangerous commands.
 */
void redis_add_role_check(struct redis_links *l)
{
	add_greeting_step(l, (struct span[]){span_str("HELLO"), span_str("2")}, 2);
}

/* ---- Replies. */

static bool is_not_ready(const char *text)
{
	return strncmp(text, "LOADING", 7) == 0 || strncmp(text, "MASTERDOWN", 10) == 0;
}

/* Returns true if an error reply to command n of a request fails the link. */
static bool error_fails_link(const struct redis_links *l, const struct redis_replies *a, unsigned n,
                             const char *text)
{
	enum redis_error kind = redis_classify_error(text);

	if (l->is_pool)
		return false;
	if ((a->optional >> n & 1) != 0)
		return kind == REDIS_ERROR_PASSWORD;
	return !l->return_error_replies || is_not_ready(text) || kind == REDIS_ERROR_PASSWORD ||
	       kind == REDIS_ERROR_RIGHTS || kind == REDIS_ERROR_CLUSTER ||
	       kind == REDIS_ERROR_COMMAND;
}

static bool is_reply_text(const redisReply *reply, const char *text)
{
	return reply->type == REDIS_REPLY_STRING && strcmp(reply->str, text) == 0;
}

/* Fails if the server has refused a step of the greeting, or says that it is a replica. */
static int check_greeting_reply(const redisReply *reply, struct err *e)
{
	if (reply->type == REDIS_REPLY_ERROR)
		return redis_classify_error(reply->str) == REDIS_ERROR_NONE
		           ? 0
		           : redis_set_error(reply->str, e);
	for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i + 1 < reply->elements; i += 2)
		if (is_reply_text(reply->element[i], "role") &&
		    is_reply_text(reply->element[i + 1], "replica"))
			return err_set(e, EAGAIN,
			               "the Sentinels name it as the primary, but it is a replica");
	return 0;
}

int redis_check_reply(struct redis_links *l, size_t i, unsigned n, const redisReply *reply,
                      struct err *e)
{
	if (reply->type == REDIS_REPLY_ERROR && error_fails_link(l, &l->replies[i], n, reply->str))
		return redis_set_error(reply->str, e);
	return 0;
}

static int feed_reader(struct redis_replies *a, struct links_server *k, struct err *e)
{
	if (a->reader == NULL)
		a->reader = redisReaderCreate();
	if (a->reader == NULL)
		return err_set(e, ENOMEM, "out of memory");
	a->fed += k->in.len;
	if (a->fed > LINKS_BYTES_MAX)
		return err_set(e, EMSGSIZE, "the reply has more than %u bytes", LINKS_BYTES_MAX);
	if (k->in.len > 0 && redisReaderFeed(a->reader, k->in.data, k->in.len) != REDIS_OK)
		return err_set(e, EBADMSG, "%s", a->reader->errstr);
	buf_clear(&k->in);
	return 0;
}

static int read_redis_reply(struct links *all, size_t i, enum links_reply what, struct err *e)
{
	struct redis_links *l = container_of(all, struct redis_links, all);
	struct redis_replies *a = &l->replies[i];
	redisReply *reply = NULL;
	int r = 0;

	if (feed_reader(a, &all->servers[i], e) < 0)
		return -1;
	if (redisReaderGetReply(a->reader, (void **)&reply) != REDIS_OK)
		return err_set(e, EBADMSG, "%s", a->reader->errstr);
	if (reply == NULL)
		return 0;
	a->fed = 0;
	if (what == LINKS_GREETING)
		r = check_greeting_reply(reply, e);
	else if (what == LINKS_WANTED)
		r = redis_check_reply(l, i, a->count, reply, e);
	if (r == 0 && what == LINKS_WANTED)
		a->reply[a->count++] = reply;
	else
		freeReplyObject(reply);
	return r < 0 ? -1 : 1;
}

void redis_free_replies(struct links *all, size_t i)
{
	struct redis_replies *a = &container_of(all, struct redis_links, all)->replies[i];

	while (a->count > 0)
		freeReplyObject(a->reply[--a->count]);
}

static void reset_reader(struct links *all, size_t i)
{
	struct redis_replies *a = &container_of(all, struct redis_links, all)->replies[i];

	redis_free_replies(all, i);
	if (a->reader != NULL)
		redisReaderFree(a->reader);
	a->reader = NULL;
	a->fed = 0;
}

const struct links_kind redis_kind = {
    .port = REDIS_PORT,
    .tls_advice = " (if the server requires TLS, use rediss://)",
    .read = read_redis_reply,
    .free_replies = redis_free_replies,
    .reset = reset_reader,
};

/* ---- Opening links and sending requests. */

static int open_redis_tls(struct redis_links *l, const struct url *url, struct err *e)
{
	const struct redis_settings *s = &l->settings;

	l->all.tls = tls_client_open(&(struct tls_client_config){.ca = s->ca_file,
	                                                         .extra_ca = url->extra_ca,
	                                                         .cert = s->cert_file,
	                                                         .key = s->key_file},
	                             e);
	l->all.tls_name = s->server_name;
	return l->all.tls != NULL ? 0 : -1;
}

int redis_links_open(struct redis_links *l, const struct url *url, struct err *e)
{
	const bool return_error_replies = l->return_error_replies;
	struct redis_seeds *seeds = l->seeds;

	memset(l, 0, sizeof(*l));
	l->return_error_replies = return_error_replies;
	l->seeds = seeds;
	links_open(&l->all, &redis_kind, url);
	if (redis_read_url(url, &l->settings, e) < 0 ||
	    (url->uses_tls && open_redis_tls(l, url, e) < 0))
		return -1;
	if (url->topology != URL_DIRECT)
		return redis_router_open(l, e);
	return redis_add_login(l, url, l->settings.database, e);
}

void redis_links_close(struct redis_links *l)
{
	if (l->all.kind == NULL)
		return;
	if (l->all.greeting.data != NULL)
		explicit_bzero(l->all.greeting.data, l->all.greeting.cap);
	links_close(&l->all);
	redis_router_close(l);
	if (!l->is_pool)
		tls_close(l->all.tls);
	l->all.tls = NULL;
}

const char *redis_links_address(const struct redis_links *l, size_t i)
{
	const char *socket = l->all.count == 1 ? url_param(l->all.url, "socket") : NULL;

	return socket != NULL ? socket : l->all.servers[i].host->name;
}

static bool has_pending_lookup(const struct links *l)
{
	for (size_t i = 0; i < l->count; i++)
		if (dial_is_resolving(&l->servers[i].dial))
			return true;
	return false;
}

bool redis_links_is_resolving(const struct redis_links *l)
{
	if (l->router == NULL)
		return has_pending_lookup(&l->all);
	return has_pending_lookup(&l->router->seed_links.links.all) ||
	       has_pending_lookup(&l->router->nodes.links.all);
}

void redis_links_clear(struct redis_links *l)
{
	links_begin(&l->all);
	for (size_t i = 0; i < l->all.count; i++) {
		l->commands[i] = 0;
		l->replies[i].optional = 0;
	}
}

void redis_links_add(struct redis_links *l, size_t i, const struct span *args, size_t count)
{
	assert(l->commands[i] < REDIS_LINKS_REPLIES);
	put_command(links_request_buf(&l->all, i), args, count);
	if (l->router != NULL)
		redis_router_add(l->router, l->commands[i], args, count);
	l->commands[i]++;
}

void redis_links_add_optional(struct redis_links *l, size_t i, const struct span *args,
                              size_t count)
{
	redis_links_add(l, i, args, count);
	l->replies[i].optional |= UINT64_C(1) << (l->commands[i] - 1);
}

const char *redis_eviction_argument(const struct url *url)
{
	const char *setting = url_param(url, "eviction-warning");

	return setting != NULL ? setting : "";
}

void redis_links_begin_script(struct redis_links *l, const char *script, const char *key,
                              const char *const *args)
{
	struct span all[REDIS_LINKS_ARGS] = {span_str("EVAL"), span_str(script), span_str("1"),
	                                     span_str(key)};
	size_t count = 4;

	for (; *args != NULL && count < REDIS_LINKS_ARGS; args++)
		all[count++] = span_str(*args);
	redis_links_clear(l);
	for (size_t i = 0; i < l->all.count; i++)
		redis_links_add(l, i, all, count);
}

void redis_links_send(struct redis_links *l, size_t i)
{
	if (l->router != NULL)
		redis_router_send(l->router);
	else
		links_send_request(&l->all, i, l->commands[i]);
}

void redis_links_send_all(struct redis_links *l)
{
	for (size_t i = 0; i < l->all.count; i++)
		redis_links_send(l, i);
}

bool redis_links_poll(struct redis_links *l, int64_t deadline_ns)
{
	return links_poll(&l->all, deadline_ns);
}

int redis_links_run(struct redis_links *l, int64_t deadline_ns, struct err *e)
{
	const struct links_server *k = &l->all.servers[0];
	struct err cause;

	redis_links_send(l, 0);
	while (redis_links_poll(l, deadline_ns))
		;
	if (k->state == LINK_REPLIED)
		return 0;
	if (k->state == LINK_PENDING) {
		if (l->router != NULL)
			redis_router_time_out(l->router, &cause);
		else
			err_set(&cause, ETIMEDOUT, "no reply in time%s",
			        links_timeout_detail(&l->all, 0));
		links_fail(&l->all, 0, &cause);
	}
	*e = k->why;
	return -1;
}

int redis_links_convert_error(struct err *e, int unavailable)
{
	const struct err why = *e;

	return err_set(e, why.code == REMOTE_UNREACHABLE ? unavailable : why.code, "redis %s",
	               why.msg);
}

int redis_links_receive(struct redis_links *l, int64_t deadline_ns, struct err *e)
{
	if (l->router != NULL)
		return links_receive(&l->router->nodes.links.all, l->router->last_link, deadline_ns,
		                     e);
	return links_receive(&l->all, 0, deadline_ns, e);
}

bool redis_links_next_primary(struct redis_links *l)
{
	const int slot =
	    l->router != NULL ? redis_slot_map_next_node(&l->router->map, l->keyless_slot) : -1;

	l->keyless_slot = slot >= 0 ? (unsigned)slot : 0;
	return slot >= 0;
}

/* ---- Results. */

const redisReply *redis_links_reply(const struct redis_links *l, size_t i, unsigned n)
{
	return l->all.servers[i].state == LINK_REPLIED && n < l->replies[i].count
	           ? l->replies[i].reply[n]
	           : NULL;
}

bool redis_links_reply_is_positive(const struct redis_links *l, size_t i)
{
	const redisReply *reply = redis_links_reply(l, i, 0);

	if (reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements > 0)
		reply = reply->element[0];
	return reply != NULL && reply->type == REDIS_REPLY_INTEGER && reply->integer > 0;
}

struct redis_count redis_links_count(const struct redis_links *l)
{
	struct redis_count n = {0};

	for (size_t i = 0; i < l->all.count; i++) {
		enum link_state state = l->all.servers[i].state;
		bool yes = redis_links_reply_is_positive(l, i);

		n.pending += state == LINK_PENDING;
		n.failed += state == LINK_FAILED;
		n.yes += yes;
		n.no += state == LINK_REPLIED && !yes;
	}
	return n;
}
