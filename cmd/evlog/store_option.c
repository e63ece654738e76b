/* store_option: finds, creates and opens the store that -s names. */
#include <errno.h>
#include <stdlib.h>

#include "base/url/url.h"
#include "evlog/write/append.h"
#include "interrupt.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"
#include "store_option.h"
#include "tool/store/location.h"

#define STORE_POLL_MS 250

void parse_store_option(struct store_option *p, const struct opts *o, int id)
{
	if (id == 's') {
		p->url = o->arg;
		return;
	}
	if (id == 'E') {
		p->has_held_status = true;
		p->held_status = (int)opts_u64(o, 0, UINT8_MAX);
		return;
	}
	p->has_wait = true;
	p->wait_ms = opts_duration_ns(o) / CLOCK_NS_PER_MS;
}

char *find_event_store(const struct store_option *p, bool *ret_default)
{
	static const struct store_rules rules = {.variable = "EVLOG_STORE",
	                                         .kinds = STORE_DIR | STORE_POSTGRESQL};

	return find_store_dir(&rules, p->url, ret_default);
}

int create_event_store(const char *path, bool is_default, const struct evlog_init *settings,
                       struct err *e)
{
	struct evlog_init init = *settings;

	if (rand_bytes(init.uuid, sizeof(init.uuid), e) < 0)
		return -1;
	init.now_ns = clock_wall_ns();
	if (is_default && tool_make_parents(path, e) < 0)
		return -1;
	return evlog_create(path, &init, e);
}

void fail_to_create_store(const struct err *e)
{
	bool no_parent = e->code == ENOENT || e->code == ENOTDIR;

	tool_die(no_parent ? TOOL_CANTCREAT : tool_status_of(e), e);
}

static void warn_of_absent_server(const struct err *why)
{
	tool_warn("retrying: %s", why->msg);
	note_reported_wait();
}

static struct evlog *open_event_store_at(const struct store_option *p, const char *path,
                                         enum open_mode mode, struct err *e)
{
	struct evlog_config cfg = {.lock_timeout_ms = p->has_wait ? p->wait_ms : -1,
	                           .no_recover = mode == OPEN_WITHOUT_RECOVERY,
	                           .now_ns = clock_wall_ns(),
	                           .warn = warn_of_absent_server,
	                           .only_appends = p->only_appends,
	                           .retries_open = p->has_wait || mode == OPEN_TO_FOLLOW};
	struct buf note = {0};
	struct evlog *s = evlog_open(path, &cfg, &note, e);

	for (struct span rest = buf_span(&note), line; span_next_line(&rest, &line);)
		tool_warn("%.*s", (int)line.len, line.p);
	buf_done(&note);
	return s;
}

struct evlog *open_event_store_in_mode(const struct store_option *p, enum open_mode mode)
{
	struct err e;
	bool is_default;
	char *path = find_event_store(p, &is_default);
	/* The characters ? and & of a URL are special in a shell. */
	const char *quote = url_is_postgresql(path) ? "\"" : "";
	struct evlog *s = open_event_store_at(p, path, mode, &e);

	if (s == NULL && e.code == EVLOG_NO_STORE && mode == OPEN_TO_APPEND) {
		if (create_event_store(path, is_default, &(struct evlog_init){0}, &e) == 0)
			tool_warn("created store '%s'", path);
		else if (e.code != EEXIST) /* EEXIST: another process created the store first. */
			fail_to_create_store(&e);
		s = open_event_store_at(p, path, mode, &e);
	}
	for (int n = 0; s == NULL && e.code == EVLOG_NO_STORE && mode == OPEN_TO_FOLLOW; n++) {
		if (n == 0)
			tool_warn("no store at '%s' yet; waiting for it", path);
		wait_pause(wait_deadline_ms(STORE_POLL_MS));
		s = open_event_store_at(p, path, mode, &e);
	}
	if (s == NULL && e.code == EVLOG_NO_STORE)
		tool_dief(TOOL_NOINPUT, "no store at '%s'; 'evlog init %s%s%s' creates one", path,
		          quote, path, quote);
	if (s == NULL)
		tool_fail(&e);
	free(path);
	return s;
}

struct evlog *open_event_store(const struct store_option *p)
{
	return open_event_store_in_mode(p, OPEN_NORMALLY);
}

void sync_other_writers(struct evlog *s)
{
	struct err e;

	if (evlog_sync_others(s, &e) < 0)
		tool_fail(&e);
}

struct evlog *parse_args_and_open_store(struct opts *o, int operands, const char *what)
{
	struct store_option store = {0};

	for (int id; (id = opts_next(o)) != -1;)
		parse_store_option(&store, o, id);
	opts_need(o, operands, operands, what);
	return open_event_store(&store);
}
