#include "host/store.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/patterns.h"
#include "base/printable.h"
#include "base/text.h"
#include "dcache/dir/dir_impl.h"
#include "os/access/untrusted.h"
#include "tool/out.h"
#include "tool/tool.h"

static bool is_key_dir_file(int, const char *file)
{
	return strcmp(file, "env") != 0 && strstr(file, ".tmp.") == NULL;
}

static bool is_receiver_queue_file(int, const char *file)
{
	return file[strspn(file, "0123456789")] == '\0' || strcmp(file, "history") == 0;
}

/*
 * Returns true if the run has ended.  A run that is still in progress, such as this backup itself,
 * would look killed after a restore.
 */
static bool is_ended_run(int dir, const char *file)
{
	struct err ignored;
	int fd = untrusted_open(&io_os, dir, file, O_RDONLY, 0, &ignored);
	const bool has_ended = fd >= 0 && file_find_locked(fd, 0, INT32_MAX) < 0;

	file_close(&io_os, fd);
	return has_ended;
}

static bool is_cache_counter(int dir, const char *file)
{
	bool is_temp;

	return dir_classify_name(file, &is_temp) == DIR_VALUE && !is_temp &&
	       dir_is_counter(dir, file);
}

/*
 * Stores are saved in this order.  vigil moves runs into its event store and then updates its
 * table, so the table and the runs are saved before the events.
 */
const struct store_kind store_kinds[KIND_COUNT] = {
    [KIND_SETTINGS] = {.name = "settings", .form = FORM_FILES},
    [KIND_DAEMON_SETTINGS] = {"daemon-settings", FORM_FILES,
                              .patterns =
                                  "raftd chordd vigil dlock@* raftctl-watch@* sagarun-work@*"},
    [KIND_KEYS] = {"keys", FORM_FILES, .includes_file = is_key_dir_file, .is_secret = true},
    [KIND_SAGA_KEYS] = {"sagarun-keys", FORM_FILES, .includes_file = is_key_dir_file,
                        .is_secret = true, .is_transient = true},
    [KIND_EVLOG] = {"evlog", FORM_EVENTS, "evlog", .variable = "EVLOG_STORE"},
    [KIND_SAGARUN] = {"sagarun", FORM_EVENTS, "sagarun", .variable = "SAGARUN_STORE"},
    /* The large outputs of steps, and the events that started sagas, are not in the journals. */
    [KIND_SAGA_FILES] = {"sagarun-files", FORM_FILES, "sagarun", "SAGARUN_STORE", "/sagarun",
                         .patterns = "?*.output ?*.event", .is_transient = true,
                         .is_auxiliary = true},
    [KIND_SAGA_SECRET] = {"sagarun-secret", FORM_FILES, "sagarun", "SAGARUN_STORE",
                          "/sagarun" SAGA_SECRET_DIR, .patterns = "key", .is_secret = true,
                          .has_dir_identity = true},
    [KIND_VIGIL_TABLE] = {"vigil-table", FORM_FILES, "vigil", "VIGIL_STORE",
                          .patterns = "table uuids", .is_transient = true, .is_auxiliary = true},
    [KIND_VIGIL_RUNS] = {"vigil-runs", FORM_FILES, "vigil", "VIGIL_STORE", "/runs",
                         .includes_file = is_ended_run, .is_transient = true, .is_auxiliary = true},
    [KIND_VIGIL] = {"vigil", FORM_EVENTS, "vigil", "VIGIL_STORE", .subpath = "/events"},
    [KIND_SERVER_TABLE] = {"vigil-server-table", FORM_FILES, "vigil", "VIGIL_STORE", "/server",
                           .patterns = "table uuids", .has_dir_identity = true},
    [KIND_SERVER] = {"vigil-server", FORM_EVENTS, "vigil", "VIGIL_STORE",
                     .subpath = "/server/events"},
    [KIND_SERVER_MESSAGES] = {"vigil-server-messages", FORM_EVENTS, "vigil", "VIGIL_STORE",
                              .subpath = "/server/messages"},
    [KIND_SERVER_QUEUE] = {"vigil-server-queue", FORM_FILES, "vigil", "VIGIL_STORE",
                           "/server/pending", .includes_file = is_receiver_queue_file,
                           .is_transient = true, .is_auxiliary = true},
    [KIND_FENCE] = {.name = "fence", .form = FORM_FENCE},
    /* A restored lock file could give a lock two holders, so a restore only raises the tokens. */
    [KIND_DLOCK] = {"dlock", FORM_FILES, "dlock", "DLOCK_STORE",
                    .patterns = "?*.note ?*.runs forced.log", .is_transient = true},
    [KIND_TALLY] = {"tally", FORM_FILES, "tally", "TALLY_STORE", .patterns = "?*.tally",
                    .has_dir_identity = true},
    [KIND_DCACHE] = {"dcache", FORM_FILES, "dcache", "DCACHE_STORE",
                     .includes_file = is_cache_counter, .has_dir_identity = true},
    [KIND_BREAKER] = {"breaker", FORM_FILES, "breaker", "BREAKER_STORE", .patterns = "?*.breaker",
                      .is_transient = true},
    [KIND_RATELIMIT] = {"ratelimit", FORM_FILES, "ratelimit", "RATELIMIT_STORE",
                        .patterns = "?*.rate", .is_transient = true},
    [KIND_BACKOFF] = {"backoff", FORM_FILES, "backoff", "BACKOFF_STORE", .patterns = "?*.budget",
                      .is_transient = true},
    [KIND_SPAN] = {"span", FORM_FILES, "span", "SPAN_STORE", .patterns = "?*.trace",
                   .why_left_out = "traces are kept only until they are sent or expire"},
    [KIND_RAFTD] = {"raftd.snap", FORM_SHARED, .variable = "RAFTD_STORE"},
    [KIND_CHORDD] = {"chordd.jsonl", FORM_SHARED, .variable = "CHORDD_STORE"},
};

bool store_kind_has_file(enum kind_id kind, int dir, const char *file)
{
	const struct store_kind *k = &store_kinds[kind];

	return k->patterns != NULL ? patterns_match(k->patterns, span_str(file))
	                           : k->includes_file(dir, file);
}

void store_list_add(struct store_list *l, const struct host_store *s)
{
	l->at = tool_grow_array(l->at, l->count, l->count + 1, sizeof(*l->at));
	l->at[l->count++] = *s;
}

struct host_store *store_list_find(const struct store_list *l, const char *name)
{
	for (size_t i = 0; i < l->count; i++)
		if (strcmp(l->at[i].name, name) == 0)
			return &l->at[i];
	return NULL;
}

void store_list_done(struct store_list *l)
{
	free(l->at);
	*l = (struct store_list){0};
}

bool store_is_primary(const struct host_store *s)
{
	return (s->kind == KIND_EVLOG || s->kind == KIND_SAGARUN || s->kind == KIND_VIGIL) &&
	       strcmp(s->name, store_kinds[s->kind].name) == 0;
}

/*
 * An event store keeps its identity when it is moved, so a copy under another name also counts,
 * except from another user, who could give a store any id.  A newer copy with fewer events was
 * rolled back and does not count.
 */
bool store_supersedes(const struct host_store *newer, const struct host_store *old)
{
	const bool has_ids = newer->id != NULL && old->id != NULL &&
	                     (store_form(old) == FORM_EVENTS || store_form(old) == FORM_SHARED ||
	                      store_kinds[old->kind].has_dir_identity);
	const bool is_same_name = strcmp(newer->name, old->name) == 0;

	/* If the query for its id has failed, the copy may belong to another cluster or ring. */
	if (store_form(old) == FORM_SHARED && old->id != NULL && newer->id == NULL)
		return false;
	if (newer->state != STORE_SAVED || newer->last < old->last ||
	    (has_ids && strcmp(newer->id, old->id) != 0))
		return false;
	return is_same_name || (has_ids && store_form(old) == FORM_EVENTS && newer->user == NULL);
}

const char *store_display_name(const struct host_store *s)
{
	if (store_form(s) != FORM_SHARED)
		return s->name;
	return format_permanent("%.*s", (int)strcspn(s->name, "."), s->name);
}

bool store_is_utf8(const char *text)
{
	return text_is_utf8(text, strlen(text));
}

struct ownership ownership_of(const struct stat *st)
{
	return (struct ownership){account_by_uid(st->st_uid)->name, account_group_name(st->st_gid),
	                          st->st_mode & (S_ISDIR(st->st_mode) ? 03777 : 01666)};
}

const char *format_permanent(const char *fmt, ...)
{
	/* Holds all returned pointers, so that a leak checker does not report them. */
	static struct buf all;
	va_list args;
	char *text;
	int len;

	va_start(args, fmt);
	len = vasprintf(&text, fmt, args);
	va_end(args);
	if (len < 0)
		tool_dief(TOOL_OSERR, "out of memory");
	buf_add(&all, &text, sizeof(text));
	out_check_memory(&all);
	return text;
}

const char *keep_span(struct span text)
{
	return format_permanent("%.*s", (int)text.len, text.len > 0 ? text.p : "");
}

const char *keep_text(struct buf *b)
{
	const char *text = keep_span(buf_span(b));

	out_check_memory(b);
	buf_done(b);
	return text;
}

const char *keep_printable(struct span text)
{
	struct buf b = {0};

	printable_add(&b, text.p, text.len);
	return keep_text(&b);
}
