/* kv: implements the verbs get, put, cas, del and ls. */
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/printable.h"
#include "base/text.h"
#include "lock_drain.h"
#include "raftctl.h"

const struct opt get_options[] = {
    {OPT_WAIT, "wait", "[DURATION]", NULL, "wait until the key exists, up to this time"},
    {'w', NULL, "DURATION", NULL, "the same as --wait=DURATION"},
    {OPT_JSON, "json", NULL, NULL, "print the complete entry as a line of JSON"},
    {0},
};
const struct opt put_options[] = {
    {OPT_TTL, "ttl", "DURATION", NULL, "delete the key unless it is renewed in this time"},
    {OPT_FLAGS, "flags", "N", NULL, "a number to store with the value"},
    {0},
};
const struct opt cas_options[] = {
    {OPT_FLAGS, "flags", "N", NULL, "a number to store with the value"},
    {0},
};
const struct opt del_options[] = {
    {'x', "expect", "INDEX", NULL, "only if the key has this modify index"},
    {OPT_RECURSE, "recurse", NULL, NULL, "also the keys below KEY/"},
    {OPT_ALL, "all", NULL, NULL, "all keys"},
    {0},
};
const struct opt ls_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print complete entries as lines of JSON"},
    {OPT_SEPARATOR, "separator", "TEXT", NULL,
     "cut keys after this text, like a directory listing"},
    {'0', "null", NULL, NULL, "end records with NUL"},
    {0},
};

/*
 * Exits with a usage error if the key is empty, because the resulting URL path would address all
 * keys.
 */
static void require_nonempty_key(const char *key)
{
	if (*key == '\0')
		tool_usage("the key is empty");
}

static bool ends_with(const char *text, char c)
{
	return *text != '\0' && text[strlen(text) - 1] == c;
}

bool has_keys_with_prefix(struct daemon_client *st, struct span prefix)
{
	struct remote_request a = {.writes = false};
	bool has_keys;

	remote_request_begin(&a, "GET", RAFTD_KV, prefix);
	remote_request_param(&a, "keys", NULL);
	remote_request_param(&a, "separator", "/");
	has_keys = reply_has_data(st, client_request_or_die(st, &a));
	remote_request_done(&a);
	return has_keys;
}

/* Exits if `pattern` ends with a '*' that matches no key literally, but would as a wildcard. */
static void refuse_wildcard(struct daemon_client *st, const char *pattern)
{
	if (ends_with(pattern, '*') && !has_keys_with_prefix(st, span_str(pattern)) &&
	    has_keys_with_prefix(st, (struct span){pattern, strlen(pattern) - 1}))
		tool_dief(
		    TOOL_NO,
		    "no key '%s': '*' is not a wildcard; use 'ls PREFIX' to list keys, and 'del "
		    "--recurse KEY' to delete the keys below KEY/",
		    pattern);
}

/* ---- get */

struct get_command {
	struct daemon_client st;
	const char *key;
	bool json, waits;
	int64_t wait_ns; /* The duration given to --wait, or -1 to wait indefinitely. */
};

static void print_get_entry(const struct get_command *g, const struct http_in *in)
{
	struct key_entry e = {.index = 0};
	struct buf line = {0};

	parse_key_reply(&g->st, in, span_str(g->key), &e);
	key_entry_put_json(&line, &e, NULL);
	out_line(&line, '\n');
	key_entry_done(&e);
	buf_done(&line);
}

static void print_raw_value(struct span value)
{
	bool unended = value.len > 0 && value.p[value.len - 1] != '\n';

	tool_write(value.p, value.len);
	if (unended && tool_is_terminal(STDOUT_FILENO))
		tool_write("\n", 1);
}

/*
 * Sends the request, and with --wait repeats it until the key exists.  Returns the reply, or NULL
 * if the key does not exist.
 */
static const struct http_in *fetch_key_reply(struct get_command *g, struct remote_request *a)
{
	const struct http_in *in = NULL;
	struct blocking_query b = {0};

	if (!g->waits) {
		in = client_request_or_die(&g->st, a);
		return reply_has_data(&g->st, in) ? in : NULL;
	}
	blocking_query_init(&g->st, &b);
	while (blocking_query_next(&g->st, a, &b, &in))
		if (reply_has_data(&g->st, in))
			return in;
	return NULL;
}

static void parse_get_verb_options(struct get_command *g, struct opts *o)
{
	const char *duration = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case 'w':
		case OPT_WAIT:
			g->waits = true;
			g->wait_ns = o->arg != NULL ? opts_duration_ns(o) : -1;
			duration = o->arg == NULL ? opts_peek_duration(o) : NULL;
			break;
		case OPT_JSON:
			g->json = true;
			break;
		default:
			client_option(&g->st, o, id);
		}
	if (duration != NULL && o->operand_count > 1)
		tool_usage("unexpected operand '%s' (write --wait=%s or -w %s)", duration, duration,
		           duration);
	opts_need(o, 1, 1, "KEY");
	g->key = o->operands[0];
	require_nonempty_key(g->key);
}

int raftctl_get(struct opts *o)
{
	struct get_command g = {.json = false};
	struct remote_request a = {.writes = false};
	const struct http_in *in;

	parse_get_verb_options(&g, o);
	if (g.waits && g.wait_ns >= 0 && !(g.st.has_timeout && g.st.timeout_ns < g.wait_ns)) {
		g.st.has_timeout = true;
		g.st.timeout_ns = g.wait_ns;
	}
	raftd_open(&g.st);
	remote_request_begin(&a, "GET", RAFTD_KV, span_str(g.key));
	if (!g.json)
		remote_request_param(&a, "raw", NULL);
	in = fetch_key_reply(&g, &a);
	if (in == NULL)
		explain_no("no key '%s'", g.key);
	else if (g.json)
		print_get_entry(&g, in);
	else
		print_raw_value(http_in_body(in));
	remote_request_done(&a);
	client_close(&g.st);
	return in != NULL ? TOOL_OK : TOOL_NO;
}

/* ---- put and cas */

/* Consul's users write @FILE for a file's content, and must not store the file's name instead. */
static struct span read_key_value(const struct opts *o, struct buf *storage)
{
	const char *word = o->operands[opts_value_position(o)];
	struct stat st;

	if (*word == '@' && !opts_value_is_literal(o) && stat(word + 1, &st) == 0 &&
	    S_ISREG(st.st_mode))
		tool_usage("'%s' names a file; to store the file, write '- <FILE', and to store "
		           "the text, put '--' before it",
		           word);
	return opts_value(o, RAFTCTL_INPUT_MAX, storage);
}

static void parse_write_options(struct key_write *p, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_TTL:
			p->ttl_ns = strcmp(o->arg, "never") == 0 ? TTL_NEVER
			                                         : (uint64_t)opts_duration_ns(o);
			if (p->ttl_ns == 0)
				opts_bad(o, "the time to live must be greater than 0; "
				            "leave out --ttl for a permanent key");
			break;
		case OPT_FLAGS:
			p->flags = opts_u64(o, 0, UINT64_MAX);
			break;
		default:
			client_option(p->st, o, id);
		}
}

int raftctl_put(struct opts *o)
{
	struct daemon_client st = {.given = NULL};
	struct key_write p = {.st = &st};
	struct buf input = {0};
	bool done;

	parse_write_options(&p, o);
	opts_need(o, 2, 2, o->operand_count == 0 ? "KEY" : "VALUE, or - for stdin");
	require_nonempty_key(o->operands[0]);
	p.key = span_str(o->operands[0]);
	p.value = read_key_value(o, &input);
	raftd_open(&st);
	done = key_put(&p);
	buf_done(&input);
	client_close(&st);
	return done ? TOOL_OK : TOOL_NO;
}

int raftctl_cas(struct opts *o)
{
	struct daemon_client st = {.given = NULL};
	struct key_write p = {.st = &st};
	struct buf input = {0};
	uint64_t index;
	struct err e;
	bool done;

	parse_write_options(&p, o);
	opts_need(o, 3, 3, "KEY INDEX VALUE");
	require_nonempty_key(o->operands[0]);
	if (text_u64(o->operands[1], 0, UINT64_MAX, &index, &e) < 0)
		tool_usage("INDEX: %s", e.msg);
	p.key = span_str(o->operands[0]);
	p.value = read_key_value(o, &input);
	raftd_open(&st);
	done = key_cas(&p, index);
	if (!done && index == 0)
		explain_no("key '%s' already exists", o->operands[0]);
	else if (!done)
		explain_no("key '%s' has a different modify index, or does not exist",
		           o->operands[0]);
	buf_done(&input);
	client_close(&st);
	return done ? TOOL_OK : TOOL_NO;
}

/* ---- del */

struct del_command {
	struct daemon_client st;
	bool all;
	struct raftd_write w;
};

static void parse_del_verb_options(struct del_command *d, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case 'x':
			d->w.index = opts_u64(o, 0, UINT64_MAX);
			d->w.has_index = true;
			break;
		case OPT_RECURSE:
			d->w.recurse = true;
			break;
		case OPT_ALL:
			d->all = true;
			break;
		default:
			client_option(&d->st, o, id);
		}
	opts_need(o, d->all ? 0 : 1, d->all ? 0 : -1, "KEY");
	if (o->operand_count > 1 && (d->w.has_index || d->w.recurse))
		tool_usage("unexpected operand '%s': -x and --recurse apply to one key",
		           o->operands[1]);
	if (d->w.has_index && (d->w.recurse || d->all))
		tool_usage("-x applies to one key and cannot be used with --recurse or --all");
	/* Prevent an unset variable in a script from deleting the whole store. */
	if (!d->all && d->w.recurse && *o->operands[0] == '\0')
		tool_usage("an empty key would match all keys: use --all to delete them");
	for (int i = 0; i < o->operand_count; i++)
		require_nonempty_key(o->operands[i]);
}

/* Exits if the key names nothing, but similar keys exist that the caller may have meant. */
static void refuse_partial_name(struct del_command *d, const char *key, struct span below)
{
	struct key_entry entry = {.index = 0};
	const bool is_directory = ends_with(key, '/');

	refuse_wildcard(&d->st, key);
	/* Only `del KEY/` and `del --recurse KEY` can be mistaken for a wider deletion. */
	if (d->all || d->w.recurse == is_directory)
		return;
	if (fetch_key_or_die(&d->st, span_str(key), &entry)) {
		key_entry_done(&entry);
		return;
	}
	if (is_directory && has_keys_with_prefix(&d->st, below))
		tool_dief(TOOL_NO, "no key '%s'; to delete the keys below it, add --recurse", key);
	if (!is_directory && !has_keys_with_prefix(&d->st, below) &&
	    has_keys_with_prefix(&d->st, span_str(key)))
		tool_dief(
		    TOOL_NO,
		    "nothing was deleted: there is no key '%s' and none below '%s/', but other "
		    "keys begin with that text; write '%s/' if nothing may be there",
		    key, key, key);
}

/*
 * Exits if -x would delete a held lock, whose holder would then run beside the next holder.  The
 * lock cannot be drained, because taking it over would change the index that -x compares.
 */
static void refuse_held_lock(struct del_command *d, const char *key)
{
	struct key_entry entry = {.index = 0};

	if (fetch_key_for_write(&d->st, span_str(key), &entry) && entry.index == d->w.index &&
	    entry.session.len > 0 && !key_has_ttl(&d->st, &entry))
		tool_dief(TOOL_NO,
		          "key '%s' was not deleted, because session %.*s holds its lock; wait for "
		          "the holder, or leave out -x",
		          key, (int)entry.session.len, entry.session.data);
	key_entry_done(&entry);
}

/* Deletes a key and the keys below it in one transaction.  Returns 1, or -1 on error. */
static int delete_key_tree(struct daemon_client *st, struct span key, struct span below,
                           struct err *e)
{
	struct raftd_txn t = {.has_idempotency_key = true};
	struct json_doc reply;
	int result;

	raftd_txn_add(&t, &(struct raftd_operation){.verb = "delete", .key = key});
	raftd_txn_add(&t, &(struct raftd_operation){.verb = "delete-tree", .key = below});
	result = raftd_txn_commit(&st->remote, &t, &reply, e);
	return result != 0 ? result
	                   : err_set(e, REMOTE_REFUSED, "the store refused to delete '%.*s'",
	                             (int)key.len, key.p);
}

/* Returns 1, or -1 on error.  raftd/kv/lock_check.h explains the second operation. */
static int delete_all_keys(struct daemon_client *st, struct err *e)
{
	struct lock_drain drain = {.st = st};
	struct json_doc reply;
	int result;

	do {
		struct raftd_txn t = {.has_idempotency_key = true};

		lock_drain_all(&drain);
		raftd_txn_add(
		    &t, &(struct raftd_operation){.verb = "delete-tree", .key = span_str("")});
		raftd_txn_add(&t, &(struct raftd_operation){.verb = "delete-cas",
		                                            .key = span_str(LOCK_KEYS),
		                                            RAFTD_IF_INDEX(drain.index)});
		result = raftd_txn_commit(&st->remote, &t, &reply, e);
	} while (result == 0);
	lock_drain_end(&drain);
	return result;
}

/* Returns 1, 0 if the key does not have the expected index, or -1 on error. */
static int send_deletion(struct del_command *d, const char *key, struct span below, struct err *e)
{
	const struct span name = span_str(key);

	if (d->w.has_index) {
		refuse_held_lock(d, key);
	} else if (span_has_prefix(name, span_str(LOCK_KEYS)) && text_is_utf8(name.p, name.len)) {
		lock_drain_delete(&d->st, key, d->w.recurse);
		return 1;
	} else if (d->w.recurse && span_is(below, span_str(LOCK_KEYS))) {
		lock_drain_delete(&d->st, LOCK_KEYS, true);
		return raftd_delete(&d->st.remote, name, NULL, e);
	} else if (d->w.recurse && below.len > name.len) {
		require_txn_key(&d->st, name);
		return delete_key_tree(&d->st, name, below, e);
	}
	return raftd_delete(&d->st.remote, name, &d->w, e);
}

/* Returns false if the key does not have the expected index. */
static bool delete_named_keys(struct del_command *d, const char *key)
{
	struct buf below = {0};
	struct err e;
	int result;

	buf_printf(&below, "%s%s", key, d->all || ends_with(key, '/') ? "" : "/");
	out_check_memory(&below);
	refuse_partial_name(d, key, buf_span(&below));
	result = d->all ? delete_all_keys(&d->st, &e) : send_deletion(d, key, buf_span(&below), &e);
	buf_done(&below);
	if (client_check(result, &e) == 0)
		explain_no("key '%s' has a different modify index", key);
	return result > 0;
}

int raftctl_del(struct opts *o)
{
	struct del_command d = {.all = false};
	bool done;

	parse_del_verb_options(&d, o);
	raftd_open(&d.st);
	done = delete_named_keys(&d, d.all ? "" : o->operands[0]);
	for (int i = 1; done && i < o->operand_count; i++) {
		client_restart_timeout(&d.st);
		done = delete_named_keys(&d, o->operands[i]);
	}
	client_close(&d.st);
	return done ? TOOL_OK : TOOL_NO;
}

/* ---- ls */

struct ls_command {
	struct daemon_client st;
	const char *prefix, *separator;
	bool json;
	bool in_base64; /* True if the keys in the reply are encoded in base64. */
	bool on_terminal;
	char end;
};

/*
 * Returns true if the reply contains U+FFFD, which replaces the bytes of a key that are not valid
 * in JSON.
 */
static bool has_replacement_chars(const struct http_in *in)
{
	return span_contains(http_in_body(in), "\xef\xbf\xbd");
}

static void decode_listed_key(const struct ls_command *l, const struct json_value *v,
                              struct buf *to)
{
	struct err e;

	if (!l->in_base64)
		out_add_json_text(to, v);
	else if (v->type != JSON_STRING || base64_decode(to, v->p + 1, v->len - 2, &e) < 0)
		tool_dief(TOOL_CONFIG, "'%s' is not a raftd server: a key is not valid base64",
		          httpc_host(l->st.remote.http));
}

/*
 * Prints one key.  Unless -0 is given, the key is escaped if it contains a newline, which would
 * look like two keys, or if the output is a terminal.
 */
static void print_listed_key(const struct ls_command *l, struct buf *key)
{
	struct buf line = {0};

	if (l->end != '\0' && (l->on_terminal || memchr(key->data, '\n', key->len) != NULL))
		printable_escape(&line, key->data, key->len, "");
	else
		buf_add(&line, key->data, key->len);
	buf_add_char(&line, l->end);
	out_check_memory(&line);
	tool_write(line.data, line.len);
	buf_done(&line);
	buf_clear(key);
}

static void print_key_list(const struct ls_command *l, const struct http_in *in)
{
	struct buf line = {0};
	struct json_member m;
	struct json_each it;

	begin_reply_array(&l->st, in, &it);
	while (json_each_next(&it, &m)) {
		decode_listed_key(l, &m.value, &line);
		print_listed_key(l, &line);
	}
	buf_done(&line);
}

static void print_listed_entry(void *arg, struct key_entry *e)
{
	const struct ls_command *l = arg;
	struct buf line = {0};

	e->has_value = true;
	key_entry_put_json(&line, e, NULL);
	out_line(&line, l->end);
	buf_done(&line);
}

static void fetch_and_print_keys(struct ls_command *l)
{
	struct remote_request a = {.writes = false};
	const struct http_in *in;

	remote_request_begin(&a, "GET", RAFTD_KV, span_str(l->prefix));
	remote_request_param(&a, "keys", NULL);
	if (l->separator != NULL)
		remote_request_param(&a, "separator", l->separator);
	in = client_request_or_die(&l->st, &a);
	if (has_replacement_chars(in)) {
		remote_request_param(&a, "base64", NULL);
		in = client_request_or_die(&l->st, &a);
		/* Consul ignores ?base64 and sends the same reply as before. */
		l->in_base64 = !has_replacement_chars(in);
	}
	if (reply_has_data(&l->st, in))
		print_key_list(l, in);
	remote_request_done(&a);
}

static void parse_ls_verb_options(struct ls_command *l, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_JSON:
			l->json = true;
			break;
		case OPT_SEPARATOR:
			if (*o->arg == '\0')
				opts_bad(o, "must not be empty");
			l->separator = o->arg;
			break;
		case '0':
			l->end = '\0';
			break;
		default:
			client_option(&l->st, o, id);
		}
	opts_need(o, 0, 1, "PREFIX");
	if (o->operand_count > 0)
		l->prefix = o->operands[0];
	if (l->json && l->separator != NULL)
		tool_usage("--json and --separator cannot be used together: --json prints entries, "
		           "--separator prints parts of keys");
}

int raftctl_ls(struct opts *o)
{
	struct ls_command l = {
	    .prefix = "", .end = '\n', .on_terminal = tool_is_terminal(STDOUT_FILENO)};

	parse_ls_verb_options(&l, o);
	raftd_open(&l.st);
	refuse_wildcard(&l.st, l.prefix);
	if (l.json)
		for_each_store_entry(&l.st, l.prefix, print_listed_entry, &l);
	else
		fetch_and_print_keys(&l);
	client_close(&l.st);
	return TOOL_OK;
}
