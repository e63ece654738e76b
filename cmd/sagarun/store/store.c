/* store: opens the store with the journals, which is a directory or a schema on a server. */
#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "dlock/lease.h"
#include "evlog/read/read.h"
#include "net/pg/pg.h"
#include "os/clock.h"
#include "os/proc/sig.h"
#include "os/rand.h"
#include "os/wait.h"
#include "store/ops.h"
#include "tool/out.h"
#include "tool/store/location.h"
#include "tool/store/store_timeout.h"

#define DEFAULT_SCHEMA  "shoal_sagarun"
#define REOPEN_PAUSE_MS 1000

/* ---- The option -s. */

static const char *store_option;

int next_verb_option(struct opts *o)
{
	int id;

	while ((id = opts_next(o)) == 's')
		store_option = o->arg;
	return id;
}

/* ---- The store. */

/* Returns -1 only if a server has failed, and exits after other errors. */
static int create_saga_store(const char *path, bool is_default, struct err *e)
{
	struct evlog_init init = {.now_ns = clock_wall_ns(), .default_schema = DEFAULT_SCHEMA};

	if (rand_bytes(init.uuid, sizeof(init.uuid), e) < 0)
		tool_fail(e);
	if (is_default && tool_make_parents(path, e) < 0)
		tool_die(TOOL_CANTCREAT, e);
	if (evlog_create(path, &init, e) == 0) {
		tool_warn("created store '%s'", path);
		return 0;
	}
	if (e->code == EEXIST) /* Another process has just created the store. */
		return 0;
	if (!url_is_postgresql(path))
		tool_die(TOOL_CANTCREAT, e);
	return -1;
}

static struct evlog *open_saga_log(const char *path, int64_t retry_ms, struct err *e)
{
	struct evlog_config cfg = {.lock_timeout_ms = url_is_postgresql(path) ? retry_ms : -1,
	                           .now_ns = clock_wall_ns(),
	                           .default_schema = DEFAULT_SCHEMA};
	struct buf note = {0};
	struct evlog *s = evlog_open(path, &cfg, &note, e);

	if (note.len > 0)
		tool_warn("%.*s", (int)note.len - 1, note.data);
	buf_done(&note);
	return s;
}

/* Sets *p to a store that is not open.  Returns the path or URL, which the caller frees. */
static char *locate_saga_store(struct saga_store *p, bool *ret_default)
{
	static const struct store_rules rules = {.variable = "SAGARUN_STORE",
	                                         .kinds = STORE_DIR | STORE_POSTGRESQL};

	*p = (struct saga_store){.dir = -1,
	                         .claims = -1,
	                         .private_dir = -1,
	                         .key = -1,
	                         .is_named_by_option = store_option != NULL,
	                         .ttl_ns = EVLOG_LEASE_DEFAULT_NS};
	return find_store_dir(&rules, store_option, ret_default);
}

static void open_or_create_store(struct saga_store *p, const char *path, bool is_default,
                                 int64_t retry_ms, struct err *e)
{
	p->log = open_saga_log(path, retry_ms, e);
	if (p->log == NULL && e->code == EVLOG_NO_STORE &&
	    create_saga_store(path, is_default, e) == 0)
		p->log = open_saga_log(path, retry_ms, e);
}

static void save_store_identity(struct saga_store *p)
{
	const char *path = evlog_dir_path(p->log);
	struct stat st;

	p->ops = path != NULL ? &store_in_directory : &store_on_server;
	if (path != NULL && stat(path, &st) == 0) {
		p->device = st.st_dev;
		p->inode = st.st_ino;
	}
}

/* Opens the store.  Returns false if it does not exist and may_lack is set. */
static bool try_open_saga_store(struct saga_store *p, bool create, bool may_lack, int64_t limit_ms)
{
	bool is_default;
	char *path = locate_saga_store(p, &is_default);
	/* A request to a server is retried until the leases are lost anyway. */
	const int64_t retry_ms = lock_min_ns(limit_ms, p->ttl_ns / CLOCK_NS_PER_MS);
	struct err e;

	if (may_lack)
		store_timeout_start(path);
	if (create)
		open_or_create_store(p, path, is_default, retry_ms, &e);
	else
		p->log = open_saga_log(path, retry_ms, &e);
	if (p->log == NULL && e.code == EVLOG_NO_STORE && !may_lack)
		tool_dief(TOOL_NOINPUT, "no sagas at '%s'", path);
	if (p->log == NULL && e.code != EVLOG_NO_STORE)
		tool_fail(&e);
	if (p->log != NULL)
		save_store_identity(p);
	free(path);
	return p->log != NULL;
}

void saga_store_open(struct saga_store *p, bool create)
{
	(void)try_open_saga_store(p, create, false, INT64_MAX);
}

void saga_store_open_until(struct saga_store *p, int64_t deadline_ns)
{
	const int64_t left_ms = (deadline_ns - clock_mono_ns()) / CLOCK_NS_PER_MS;

	(void)try_open_saga_store(p, false, false, left_ms > 0 ? left_ms : 0);
}

bool saga_store_open_if_exists(struct saga_store *p)
{
	return try_open_saga_store(p, false, true, INT64_MAX);
}

/* Opens a store on a server as soon as that is possible.  A stop signal exits with status 0. */
static void open_store_when_reachable(struct saga_store *p, const char *url, int64_t ttl_ns,
                                      struct err *e)
{
	static const int stops[] = {SIGTERM, SIGINT, SIGHUP, 0};
	struct sig sig;

	if (sig_open(&sig, stops, e) < 0)
		tool_fail(e);
	for (bool is_first = true;; is_first = false) {
		open_or_create_store(p, url, false, -1, e);
		if (p->log == NULL && !pg_error_is_transient(e) && e->code != EINTR)
			tool_fail(e);
		if (p->log == NULL && is_first)
			tool_warn("%s; the worker waits for the server", e->msg);
		if (wait_readable(sig.fd, wait_deadline_ms(p->log == NULL ? REOPEN_PAUSE_MS : 0),
		                  e) > 0)
			tool_exit(TOOL_OK);
		if (p->log != NULL)
			break;
	}
	sig_close(&sig);
	evlog_set_lease_ttl(p->log, ttl_ns);
}

void saga_store_open_for_worker(struct saga_store *p, int64_t ttl_ns)
{
	bool is_default;
	char *path = locate_saga_store(p, &is_default);
	struct err e;

	if (!url_is_postgresql(path))
		open_or_create_store(p, path, is_default, -1, &e);
	else if (ttl_ns < LEASE_TTL_MIN_NS || ttl_ns > LEASE_TTL_MAX_NS)
		tool_usage("with PostgreSQL, --ttl must be between 500ms and 1d");
	else
		open_store_when_reachable(p, path, ttl_ns, &e);
	if (p->log == NULL)
		tool_fail(&e);
	p->ttl_ns = ttl_ns;
	save_store_identity(p);
	free(path);
	/* A worker without a usable directory for its locks fails now, and not at each job. */
	if (saga_store_open_locks(p, true, &e) < 0)
		tool_fail(&e);
}

void saga_store_set_outage_stop(struct saga_store *p, evlog_stop_fn *stop, void *arg)
{
	if (p->ops->set_outage_stop != NULL)
		p->ops->set_outage_stop(p->log, EVLOG_STOP_SLICES, stop, arg);
}

void saga_store_reopen(struct saga_store *p)
{
	const struct saga_store before = *p;
	const bool is_adopted = evlog_adopt(p->log);
	char *path = strdup(evlog_path(p->log));
	struct err e;

	if (path == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	if (is_adopted)
		p->log = NULL;
	saga_store_done(p);
	*p = (struct saga_store){.log = is_adopted ? before.log : open_saga_log(path, -1, &e),
	                         .ops = before.ops,
	                         .dir = -1,
	                         .claims = -1,
	                         .device = before.device,
	                         .inode = before.inode,
	                         .ttl_ns = before.ttl_ns,
	                         .private_dir = -1,
	                         .key = -1};
	if (p->log == NULL)
		tool_fail(&e);
	free(path);
}

void saga_store_require_format(struct saga_store *p)
{
	struct err e;

	if (evlog_require_format(p->log, &e) == 0)
		return;
	/* The enclosing saga or job then retries its step, instead of rolling back. */
	if (e.code == EOPNOTSUPP && tool_env("SAGA_STEP") != NULL)
		tool_die(TOOL_TEMPFAIL, &e);
	tool_fail(&e);
}

bool saga_store_is_in_place(const struct saga_store *p)
{
	struct stat st;

	if (evlog_dir_path(p->log) == NULL)
		return true;
	if (stat(evlog_dir_path(p->log), &st) < 0)
		return errno != ENOENT;
	return st.st_dev == p->device && st.st_ino == p->inode;
}

struct store_name join_store_name(const char *head, const char *tail)
{
	struct store_name name;

	snprintf(name.text, sizeof(name.text), "%s%s", head, tail);
	return name;
}

bool read_newest_event(struct evlog *log, const char *stream, struct frame *ret)
{
	return evlog_stream_head(log, span_str(stream), evlog_durable(log), ret, &(struct err){0}) >
	       0;
}

int saga_store_replace_stream(struct saga_store *p, const char *stream, const char *type,
                              struct span data, struct err *e)
{
	const struct event newest = {.stream = span_str(stream),
	                             .type = span_str(type),
	                             .id = span_str(type),
	                             .attrs = span_str("-"),
	                             .data = data};
	struct event deletion = newest;
	struct commit *c = new_store_commit();
	struct commit_result result;
	int r = -1;

	deletion.id = span_str("removed");
	event_make_deletion(&deletion, false);
	/* COMMIT_REST leaves out the deletion if the stream does not exist. */
	if (commit_add(c, p->log, &deletion, e) == 0 && commit_add(c, p->log, &newest, e) == 0 &&
	    evlog_commit(p->log, c, COMMIT_REST, clock_wall_ns(), &result, e) == 0)
		r = evlog_sync(p->log, result.sequence, e);
	commit_free(c);
	return r;
}

void saga_store_put_decision(struct saga_store *p, const char *stream, const char *type,
                             const char *why)
{
	struct buf data = {0};
	struct err e;

	buf_add_char(&data, '{');
	json_add_optional(&data, "by", get_operator_name());
	if (why != NULL)
		json_add_str(&data, "said", why);
	buf_add_char(&data, '}');
	out_check_memory(&data);
	if (saga_store_replace_stream(p, stream, type, buf_span(&data), &e) < 0)
		tool_fail(&e);
	buf_done(&data);
}

bool is_job_name_paused(struct evlog *log, const char *name)
{
	struct frame f;

	return read_newest_event(log, join_store_name(PAUSE_PREFIX, name).text, &f) &&
	       span_is(f.type, span_str(PAUSED_TYPE));
}

struct commit *new_store_commit(void)
{
	struct commit *c = commit_new();

	if (c == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	return c;
}

bool saga_store_try_commit(struct saga_store *p, struct commit *c)
{
	struct commit_result result;
	struct err e;
	const int r = evlog_commit(p->log, c, COMMIT_ATOMIC, clock_wall_ns(), &result, &e);

	if (r < 0 && !commit_error_is_rejection(&e))
		tool_fail(&e);
	return r == 0;
}

/* ---- Syncing and closing. */

void saga_store_sync(struct saga_store *p)
{
	struct err e;

	if (journal_sync_store(p->log, &e) < 0)
		tool_fail(&e);
}

void saga_store_done(struct saga_store *p)
{
	file_close(&io_os, p->claims);
	evlog_close(p->log);
	if (p->private_dir != p->dir)
		file_close(&io_os, p->private_dir);
	file_close(&io_os, p->dir);
	file_close(&io_os, p->key);
	buf_done(&p->locks);
	buf_done(&p->private_path);
	buf_done(&p->others);
}

struct span get_operator_name(void)
{
	static struct buf json;
	const struct passwd *user;
	char name[LOGIN_NAME_MAX + HOST_NAME_MAX + 2];
	char host[HOST_NAME_MAX + 1] = "";

	if (json.len > 0)
		return buf_span(&json);
	user = getpwuid(getuid());
	(void)gethostname(host, sizeof(host) - 1);
	if (user != NULL)
		snprintf(name, sizeof(name), "%s@%s", user->pw_name, host);
	else
		snprintf(name, sizeof(name), "%ju@%s", (uintmax_t)getuid(), host);
	json_out_string(&json, name, strlen(name));
	return buf_span(&json);
}
