/*
 * breaker_redis: stores breakers in a Redis server, with a hash for each breaker.
 *
 *	breaker:NAME   state    as in breaker_text.h; missing until the first write
 *	               version  a random id, which changes with each write of `state`
 *	               refused  number of refused calls
 *	               writes   the ids of the latest writes, to recognize a repeated request
 *	               queued   the generations of successful calls that `state` lacks, in hex
 *	               indexed  the minute in which a caller last added the name to the index
 *	breaker:,index          a hash with a field for each name, for listing without a scan
 *
 * In a Cluster the index is on another node, on which calls must not depend.  It is therefore
 * written by a separate request that may fail, and which is repeated once a minute.
 *
 * The state is changed by compare-and-set on `version`.  All times are by the server's clock.
 *
 * - A refused call only increments a counter, so the callers of an open breaker do not conflict.
 * - If the write for a successful call conflicts, the success is queued in Redis, and the next
 *   reader counts it.  Without that queue, only one caller could finish in each round trip.
 * - Each write has an id, so a request that is repeated after a lost connection is not counted
 *   twice.
 * - Each host keeps a local copy with the same sequence number, so a result still counts if the
 *   server fails during the call.  The copy is never written to Redis, because an old copy could
 *   undo a `breaker reset`.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/text.h"
#include "guard/breaker_impl.h"
#include "guard/breaker_text.h"
#include "net/redis/redis_links.h"
#include "net/redis/redis_text.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"

#define KEYS           "breaker:"
#define INDEX_NAME     ",index"
#define KEY_SIZE       (REDIS_KEY_PREFIX_MAX + sizeof(KEYS) + STATE_NAME_MAX)
#define GENERATION_LEN 16
#define WRITE_ID_LEN   16
#define NUMBER         (TEXT_U64_LEN + 1)

#define TIMEOUT_DEFAULT_NS CLOCK_NS_PER_SEC
#define TIMEOUT_MAX_NS     (60 * CLOCK_NS_PER_SEC)
/* A request gets this long after the caller's deadline, so that a timed-out call is recorded. */
#define LATE_TIMEOUT_NS    (250 * CLOCK_NS_PER_MS)
/* Firewalls silently drop idle connections, so a connection is not reused after this time. */
#define IDLE_MAX_NS        (30 * CLOCK_NS_PER_SEC)
#define UNUSED_TTL_MS      (INT64_C(30) * 24 * 3600 * 1000)

/* The probe of a shared breaker locks this byte of the local copy, after those of local probes. */
#define SHARED_PROBE_BYTE (1 + BREAKER_PROBES)

struct breaker_server {
	struct redis_links links;
	struct err open_error; /* If its code is not 0, every request fails with it. */
	int64_t timeout_ns;
	int64_t used_ns; /* Time of the last request by clock_boot_ns(), or 0. */
	char version[WRITE_ID_LEN + 1];
	size_t queued_len; /* The bytes of `queued` that the loaded state includes. */
	bool was_shifted;  /* The loaded times were adjusted to a clock that has gone back. */
};

enum load_field {
	LOAD_SECONDS,
	LOAD_MICROSECONDS,
	LOAD_VERSION,
	LOAD_STATE,
	LOAD_REFUSED,
	LOAD_INDEX_IS_DUE,
	LOAD_QUEUED,
	LOAD_FIELDS
};

/*
 * Returns the strings of enum load_field, where a missing field is "".  Unless ARGV[1] is empty, a
 * missing breaker is created with that version and the lifetime ARGV[2].  It is refused if it may
 * be a tripped breaker that was evicted; ARGV[3] is that of redis_eviction_argument().
 *
 * HSETNX also makes the script fail on a server that is read-only or full.  Otherwise each call
 * would replace the local copy with a state that cannot change, and the breaker would never open.
 */
static const char load_script[] = REDIS_READ_TIME
    "if ARGV[1] ~= '' and ARGV[3] ~= 'off' and redis.call('HEXISTS', KEYS[1], 'version') == 0 "
    "then " REDIS_REFUSE_EVICTION(
	"allkeys", "breakers") "end "
			       "if ARGV[1] ~= '' and redis.call('HSETNX', KEYS[1], 'version', "
			       "ARGV[1]) == 1 then "
			       "  redis.call('PEXPIRE', KEYS[1], ARGV[2]) "
			       "end "
			       "local v = redis.call('HMGET', KEYS[1], 'version', 'state', "
			       "'refused', 'indexed', 'queued') "
			       "local minute = tostring(math.floor(t[1] / 60)) "
			       "local is_due = ARGV[1] ~= '' and v[4] ~= minute "
			       "if is_due then redis.pcall('HSET', KEYS[1], 'indexed', minute) end "
			       "return {t[1], t[2], v[1] or '', v[2] or '', v[3] or '', is_due and "
			       "'1' or '', v[5] or ''}";

/*
 * The arguments are ID VERSION STATE TTL REFUSALS COUNTED SUCCESS.  An empty STATE only adds
 * REFUSALS, and a TTL of 0 means no expiry.  STATE includes the first COUNTED bytes of `queued`.
 * After a conflict, SUCCESS is queued instead, unless it is empty or the queue is full.
 *
 * Returns 1 if the write is done, also by an earlier copy of this request among the last 64 writes,
 * or 0 if the breaker has changed or is gone.
 */
static const char save_script[] =
    "local was = redis.call('HMGET', KEYS[1], 'version', 'writes', 'queued') "
    "local writes, queued = was[2] or '', was[3] or '' "
    "if string.find(writes, ARGV[1], 1, true) then return 1 end "
    "local conflict = ARGV[3] ~= '' and was[1] ~= ARGV[2] "
    "if not was[1] or (conflict and (ARGV[7] == '' or #queued > 65536)) then return 0 end "
    "redis.call('HSET', KEYS[1], 'writes', ARGV[1] .. ' ' .. string.sub(writes, 1, 63 * 17)) "
    "if ARGV[5] ~= '0' then redis.call('HINCRBY', KEYS[1], 'refused', ARGV[5]) end "
    "if ARGV[3] == '' then return 1 end "
    "if conflict then redis.call('HSET', KEYS[1], 'queued', queued .. ARGV[7]) return 1 end "
    "redis.call('HSET', KEYS[1], 'version', ARGV[1], 'state', ARGV[3], "
    "  'queued', string.sub(queued, ARGV[6] + 1)) "
    "if ARGV[4] == '0' then redis.call('PERSIST', KEYS[1]) "
    "else redis.call('PEXPIRE', KEYS[1], ARGV[4]) end "
    "return 1";

/* These scripts run on the index.  Their argument is the name of a breaker. */
static const char index_add_script[] = "redis.pcall('HSET', KEYS[1], ARGV[1], '')";
static const char index_remove_script[] = "redis.pcall('HDEL', KEYS[1], ARGV[1])";
static const char index_read_script[] = "return redis.call('HKEYS', KEYS[1])";

/* ---- The connection */

static int parse_timeout_param(const struct url *url, int64_t *ret_ns, struct err *e)
{
	const char *text = url_param(url, "timeout");
	uint64_t ns = TIMEOUT_DEFAULT_NS;

	if (text != NULL && (text_duration_ns(text, &ns, e) < 0 || ns == 0 || ns > TIMEOUT_MAX_NS))
		return err_set(e, EOPNOTSUPP,
		               "the URL's timeout must be a duration of up to a minute");
	*ret_ns = (int64_t)ns;
	return 0;
}

int breaker_redis_open(struct breaker_store *s, struct err *e)
{
	const struct url *url = s->location.access.url;

	s->server = calloc(1, sizeof(*s->server));
	if (s->server == NULL)
		return err_set(e, ENOMEM, "out of memory");
	if (parse_timeout_param(url, &s->server->timeout_ns, e) < 0)
		return -1;
	if (redis_links_open(&s->server->links, url, e) < 0) {
		/* As with a refused login, calls use the local copy if a secret is refused. */
		s->server->open_error = *e;
		return e->code == EPERM && s->location.local_path != NULL ? 0 : -1;
	}
	if (s->server->links.all.count != 1)
		return err_set(e, EOPNOTSUPP,
		               "redis:// accepts only one server, but %zu were given", url->hosts);
	return 0;
}

void breaker_redis_close(struct breaker_store *s)
{
	if (s->server != NULL)
		redis_links_close(&s->server->links);
	free(s->server);
	s->server = NULL;
}

static int prepare_connection(struct breaker_store *s, struct err *e)
{
	struct breaker_server *r = s->server;
	const int64_t now_ns = clock_boot_ns();
	const bool is_idle = r->used_ns != 0 && now_ns - r->used_ns > IDLE_MAX_NS;

	if (r->open_error.code != 0) {
		*e = r->open_error;
		return -1;
	}
	r->used_ns = now_ns;
	if (!is_idle)
		return 0;
	redis_links_close(&r->links);
	return redis_links_open(&r->links, s->location.access.url, e);
}

static int64_t breaker_request_deadline_ns(const struct breaker_store *s)
{
	const int64_t now_ns = clock_mono_ns();
	int64_t wait_ns = s->deadline_ns - now_ns;

	if (wait_ns < LATE_TIMEOUT_NS)
		wait_ns = LATE_TIMEOUT_NS;
	return now_ns + (wait_ns < s->server->timeout_ns ? wait_ns : s->server->timeout_ns);
}

static void format_breaker_key(char to[KEY_SIZE], const struct breaker_store *s, const char *name)
{
	snprintf(to, KEY_SIZE, "%s" KEYS "%s", redis_key_prefix(s->location.access.url), name);
}

/*
 * Runs a script on the key of a breaker.  Returns the reply, which is borrowed until the next
 * request, or NULL on failure.
 */
static const redisReply *run_breaker_script(struct breaker_store *s, const char *script,
                                            const char *name, const char *const *args,
                                            struct err *e)
{
	const int64_t deadline_ns = breaker_request_deadline_ns(s);
	struct redis_links *l = &s->server->links;
	char key[KEY_SIZE];

	if (prepare_connection(s, e) < 0)
		return NULL;
	format_breaker_key(key, s, name);
	redis_links_begin_script(l, script, key, args);
	if (redis_links_run(l, deadline_ns, e) == 0)
		return redis_links_reply(l, 0, 0);
	redis_links_convert_error(e, BREAKER_UNAVAILABLE);
	return NULL;
}

static int breaker_redis_bad_reply(struct err *e)
{
	return err_set(e, EBADMSG, "redis: unexpected reply to the breaker's script");
}

static bool is_array_of_strings(const redisReply *r)
{
	if (r->type != REDIS_REPLY_ARRAY)
		return false;
	for (size_t i = 0; i < r->elements; i++)
		if (r->element[i]->type != REDIS_REPLY_STRING)
			return false;
	return true;
}

static int make_write_id(char ret[WRITE_ID_LEN + 1], struct err *e)
{
	uint64_t id;

	if (rand_bytes(&id, sizeof(id), e) < 0)
		return -1;
	text_put_hex(ret, id, WRITE_ID_LEN);
	ret[WRITE_ID_LEN] = '\0';
	return 0;
}

/* Errors are ignored, because calls do not depend on the index. */
static void change_breaker_index(struct breaker_store *s, const char *script, const char *name)
{
	struct err ignored;

	(void)run_breaker_script(s, script, INDEX_NAME, (const char *[]){name, NULL}, &ignored);
}

/* ---- Loading and saving */

static int parse_server_time(redisReply *const *fields, struct breaker_time *ret, struct err *e)
{
	uint64_t seconds, us;

	if (text_u64(fields[LOAD_SECONDS]->str, 1, INT64_MAX / CLOCK_NS_PER_SEC - 1, &seconds, e) <
	        0 ||
	    text_u64(fields[LOAD_MICROSECONDS]->str, 0, 999999, &us, e) < 0)
		return -1;
	*ret = breaker_now();
	ret->boot_ns = (int64_t)seconds * CLOCK_NS_PER_SEC + (int64_t)us * CLOCK_NS_PER_US;
	ret->wall_ns = ret->boot_ns;
	return 0;
}

/* The queued calls have conflicted with the last write, so they ended at about its time. */
static void count_queued_successes(struct breaker_store *s, const redisReply *queued,
                                   int64_t saved_ns)
{
	const struct breaker_time at = {.boot_ns = saved_ns, .wall_ns = saved_ns};
	struct breaker_ticket ticket;

	s->server->queued_len = (size_t)queued->len;
	for (size_t i = 0; i + GENERATION_LEN <= s->server->queued_len; i += GENERATION_LEN)
		if (text_get_hex(queued->str + i, GENERATION_LEN, &ticket.generation) == 0)
			(void)breaker_record(&s->b, &breaker_defaults, &ticket, false, &at);
}

static int decode_shared_state(struct breaker_store *s, redisReply *const *fields, struct err *e)
{
	struct breaker_server *r = s->server;
	const struct span text = {fields[LOAD_STATE]->str, (size_t)fields[LOAD_STATE]->len};
	int64_t saved_ns = 0;

	s->was_damaged = text.len > 0 && breaker_from_text(text, &s->b, &saved_ns, e) < 0;
	if (s->was_damaged && e->code != EBADMSG)
		return -1;
	if (text.len == 0 || s->was_damaged) {
		breaker_init(&s->b, breaker_no_boot_id);
		/* Calls that began before the state was lost must not match the new state. */
		s->b.generation = (uint64_t)crc32c(0, r->version, WRITE_ID_LEN) << 32;
		saved_ns = 0;
	}
	count_queued_successes(s, fields[LOAD_QUEUED], saved_ns);
	/* Otherwise a clock that is set back by a day would keep the breaker open for that day. */
	r->was_shifted = s->now.boot_ns < saved_ns;
	if (r->was_shifted)
		breaker_shift_times(&s->b, s->now.boot_ns - saved_ns);
	return 0;
}

static int read_load_reply(struct breaker_store *s, const redisReply *r, enum breaker_mode mode,
                           struct err *e)
{
	redisReply *const *fields;

	if (!is_array_of_strings(r) || r->elements != LOAD_FIELDS)
		return breaker_redis_bad_reply(e);
	fields = r->element;
	if (fields[LOAD_VERSION]->len == 0 && mode != BREAKER_CREATE)
		return 0;
	if (parse_server_time(fields, &s->now, e) < 0 || fields[LOAD_VERSION]->len != WRITE_ID_LEN)
		return breaker_redis_bad_reply(e);
	memcpy(s->server->version, fields[LOAD_VERSION]->str, WRITE_ID_LEN + 1);
	if (decode_shared_state(s, fields, e) < 0)
		return -1;
	if (fields[LOAD_REFUSED]->len > 0 &&
	    text_u64(fields[LOAD_REFUSED]->str, 0, INT64_MAX, &s->b.refused, e) < 0)
		return breaker_redis_bad_reply(e);
	return 1;
}

static int breaker_redis_load(struct breaker_store *s, enum breaker_mode mode, struct err *e)
{
	char id[WRITE_ID_LEN + 1] = "", ttl[NUMBER];
	const redisReply *r;
	int n;

	if (mode == BREAKER_CREATE && make_write_id(id, e) < 0)
		return -1;
	snprintf(ttl, sizeof(ttl), "%jd", (intmax_t)UNUSED_TTL_MS);
	r = run_breaker_script(
	    s, load_script, s->name,
	    (const char *[]){id, ttl, redis_eviction_argument(s->location.access.url), NULL}, e);
	n = r == NULL ? -1 : read_load_reply(s, r, mode, e);
	if (n > 0 && r->element[LOAD_INDEX_IS_DUE]->len > 0)
		change_breaker_index(s, index_add_script, s->name);
	if (n == 0 && mode == BREAKER_INSPECT) /* The breaker has expired. */
		change_breaker_index(s, index_remove_script, s->name);
	return n;
}

/* CLIENT PAUSE WRITE delays every EVAL.  EVAL_RO is not delayed, but it needs Redis 7. */
int breaker_redis_read_after_error(struct breaker_store *s, struct err *e)
{
	struct redis_links *l = &s->server->links;
	const bool has_refused =
	    redis_classify_error(l->all.servers[0].cause.msg) == REDIS_ERROR_TEMPORARY;
	char key[KEY_SIZE];

	format_breaker_key(key, s, s->name);
	const struct span args[] = {span_str(has_refused ? "EVAL" : "EVAL_RO"),
	                            span_str(load_script), span_str("1"), span_str(key),
	                            span_str("")};

	redis_links_clear(l);
	redis_links_add(l, 0, args, COUNT(args));
	if (redis_links_run(l, clock_mono_ns() + LATE_TIMEOUT_NS, e) < 0)
		return -1;
	return read_load_reply(s, redis_links_reply(l, 0, 0), BREAKER_INSPECT, e);
}

/* Returns how long the server keeps the breaker, or 0 if it is tripped and must not expire. */
static int64_t shared_lifetime_ms(const struct breaker_store *s)
{
	struct breaker_ticket ignored;
	int64_t wait_ns;

	(void)breaker_decide(&s->b, s->now.boot_ns, &ignored, &wait_ns);
	return wait_ns < 0 ? 0 : UNUSED_TTL_MS + wait_ns / CLOCK_NS_PER_MS;
}

static int breaker_redis_save(struct breaker_store *s, enum breaker_write what, struct err *e)
{
	const char *refusals = what == BREAKER_WRITE_REFUSAL ? "1" : "0";
	const redisReply *r = NULL;
	char id[WRITE_ID_LEN + 1], ttl[NUMBER], counted[NUMBER];
	char success[GENERATION_LEN + 1] = "";
	struct buf text = {0};

	if (what == BREAKER_WRITE_NOTHING)
		return 1;
	if (what == BREAKER_WRITE_STATE || s->server->was_shifted)
		breaker_to_text(&text, &s->b, s->now.boot_ns);
	buf_add_char(&text, '\0');
	snprintf(ttl, sizeof(ttl), "%jd", (intmax_t)shared_lifetime_ms(s));
	snprintf(counted, sizeof(counted), "%zu", s->server->queued_len);
	if (s->plain_success != NULL)
		text_put_hex(success, s->plain_success->generation, GENERATION_LEN);
	if (buf_ok(&text, e) == 0 && make_write_id(id, e) == 0)
		r = run_breaker_script(s, save_script, s->name,
		                       (const char *[]){id, s->server->version, text.data, ttl,
		                                        refusals, counted, success, NULL},
		                       e);
	buf_done(&text);
	if (r == NULL)
		return -1;
	if (r->type != REDIS_REPLY_INTEGER)
		return breaker_redis_bad_reply(e);
	if (r->integer == 0 && s->file.fd >= 0) /* The claim of a probe has not been saved. */
		file_unlock(s->file.fd, SHARED_PROBE_BYTE);
	return r->integer != 0;
}

/* ---- The probe */

/*
 * Takes the probe's lock on the local copy.  Returns a number that identifies this copy among those
 * of all hosts, or 0 if another process has the lock or there is no copy.
 */
static uint32_t lock_shared_probe(struct breaker_store *s)
{
	struct err ignored;
	struct stat st;
	uint32_t crc;

	if (breaker_dir_open_file(s, true, &ignored) < 0 || fstat(s->file.fd, &st) < 0 ||
	    file_try_lock(s->file.fd, SHARED_PROBE_BYTE, FILE_LOCK_EXCLUSIVE, &ignored) <= 0)
		return 0;
	crc = crc32c(0, s->file.boot_id, sizeof(s->file.boot_id));
	crc = crc32c(crc, &st.st_dev, sizeof(st.st_dev));
	return crc32c(crc, &st.st_ino, sizeof(st.st_ino)) | 1;
}

/*
 * Other hosts cannot tell a dead probe from a slow probe, so they wait until it is overdue.  The
 * probe's own host can: the probe is dead if its lock on the local copy is free.
 */
static int breaker_redis_claim_probe(struct breaker_store *s, struct err *e)
{
	const uint32_t host = lock_shared_probe(s);
	const bool has_died = host != 0 && host == s->b.probe_host;

	(void)e;
	if (s->b.probed_ns != 0 && !has_died && !breaker_probe_is_overdue(&s->b, s->now.boot_ns)) {
		if (host != 0)
			file_unlock(s->file.fd, SHARED_PROBE_BYTE);
		return 0;
	}
	s->b.probed_ns = s->now.boot_ns;
	s->b.probe_host = host;
	return 1;
}

/* ---- Listing */

static int breaker_redis_list(struct breaker_store *s, struct buf *ret, struct err *e)
{
	const redisReply *r =
	    run_breaker_script(s, index_read_script, INDEX_NAME, (const char *[]){NULL}, e);
	struct err ignored;

	if (r == NULL || !is_array_of_strings(r))
		return r == NULL ? -1 : breaker_redis_bad_reply(e);
	for (size_t i = 0; i < r->elements; i++)
		if (guard_name_check(r->element[i]->str, &ignored) == 0)
			buf_add(ret, r->element[i]->str, strlen(r->element[i]->str) + 1);
	buf_sort_names(ret);
	return buf_ok(ret, e);
}

const struct breaker_backend breaker_redis = {.load = breaker_redis_load,
                                              .save = breaker_redis_save,
                                              .claim_probe = breaker_redis_claim_probe,
                                              .list = breaker_redis_list};
