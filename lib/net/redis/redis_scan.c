#include "net/redis/redis_scan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "base/deadline.h"
#include "base/text.h"
#include "os/clock.h"

#define CURSOR_SIZE (TEXT_U64_LEN + 1)

/*
 * Returns {next cursor, {key, ...}} for the arguments PREFIX CURSOR.  It is a script because
 * proxies such as twemproxy do not pass on SCAN.  The KEYS command is only a fallback for a user
 * who may not use SCAN, because it blocks the server and is often forbidden.
 */
static const char scan_script[] =
    "local page = redis.pcall('SCAN', ARGV[2], 'MATCH', ARGV[1] .. '*', 'COUNT', 5000) "
    "if page.err then page = {'0', redis.call('KEYS', ARGV[1] .. '*')} end "
    "return page";

/* A proxy needs a key to route the script by.  In a Cluster, a key would choose the node. */
static void add_scan_command(struct redis_links *l, const char *prefix, const char *cursor)
{
	const struct span keyless[] = {span_str("EVAL"), span_str(scan_script), span_str("0"),
	                               span_str(prefix), span_str(cursor)};

	if (l->all.url->topology != URL_CLUSTER) {
		redis_links_begin_script(l, scan_script, prefix,
		                         (const char *[]){prefix, cursor, NULL});
		return;
	}
	redis_links_clear(l);
	redis_links_add(l, 0, keyless, COUNT(keyless));
}

/* Appends the keys of a page to ret->text, and replaces the cursor by that of the next page. */
static int read_scan_page(const redisReply *page, char cursor[CURSOR_SIZE], struct redis_keys *ret,
                          struct err *e)
{
	if (page->type != REDIS_REPLY_ARRAY || page->elements != 2 ||
	    page->element[0]->type != REDIS_REPLY_STRING ||
	    (size_t)page->element[0]->len >= CURSOR_SIZE ||
	    page->element[1]->type != REDIS_REPLY_ARRAY)
		return err_set(e, EBADMSG, "has sent an unexpected reply to SCAN");
	memcpy(cursor, page->element[0]->str, (size_t)page->element[0]->len + 1);
	for (size_t i = 0; i < page->element[1]->elements; i++) {
		const redisReply *key = page->element[1]->element[i];

		if (key->type != REDIS_REPLY_STRING || strcspn(key->str, ",") != (size_t)key->len ||
		    strncmp(key->str, ret->prefix, strlen(ret->prefix)) != 0)
			continue;
		buf_add(&ret->text, key->str, (size_t)key->len + 1);
		ret->count++;
	}
	if (ret->text.len > REDIS_SCAN_BYTES_MAX)
		return err_set(e, EMSGSIZE, "has too many keys to list");
	return buf_ok(&ret->text, e);
}

/* SCAN can return a key more than once. */
static int sort_distinct_keys(struct redis_keys *keys, struct err *e)
{
	keys->key = calloc(keys->count + 1, sizeof(*keys->key));
	keys->count = 0;
	if (keys->key == NULL)
		return err_set(e, ENOMEM, "out of memory");
	buf_sort_names(&keys->text);
	for (const char *key = NULL; span_next_name(buf_span(&keys->text), &key);)
		keys->key[keys->count++] = key;
	return buf_ok(&keys->text, e);
}

static int run_scan_request(struct redis_links *l, const struct redis_keys *keys, struct err *e)
{
	return redis_links_run(l, deadline_after(clock_mono_ns(), keys->timeout_ns), e);
}

int redis_scan(struct redis_links *l, const char *prefix, int64_t timeout_ns,
               struct redis_keys *ret, struct err *e)
{
	char cursor[CURSOR_SIZE] = "0";

	*ret = (struct redis_keys){.timeout_ns = timeout_ns};
	snprintf(ret->prefix, sizeof(ret->prefix), "%s%s", l->settings.key_prefix, prefix);
	l->keyless_slot = 0;
	do {
		add_scan_command(l, ret->prefix, cursor);
		if (run_scan_request(l, ret, e) < 0 ||
		    read_scan_page(redis_links_reply(l, 0, 0), cursor, ret, e) < 0) {
			ret->count = 0;
			return -1;
		}
	} while (strcmp(cursor, "0") != 0 || redis_links_next_primary(l));
	return sort_distinct_keys(ret, e);
}

void redis_keys_done(struct redis_keys *keys)
{
	free(keys->key);
	buf_done(&keys->text);
	*keys = (struct redis_keys){0};
}

const redisReply *redis_scan_reply(struct redis_links *l, const struct redis_keys *keys, size_t i,
                                   const char *script, struct err *e)
{
	if (i % REDIS_LINKS_REPLIES == 0) {
		redis_links_clear(l);
		for (size_t k = i; k < keys->count && k < i + REDIS_LINKS_REPLIES; k++) {
			const struct span args[] = {span_str("EVAL"), span_str(script),
			                            span_str("1"), span_str(keys->key[k])};

			redis_links_add(l, 0, args, COUNT(args));
		}
		if (run_scan_request(l, keys, e) < 0)
			return NULL;
	}
	return redis_links_reply(l, 0, (unsigned)(i % REDIS_LINKS_REPLIES));
}
