/*
 * breaker_status: the verbs `breaker status` and `breaker watch`, which print the state of breakers
 * and each change of it.
 */
#include <errno.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "base/count.h"
#include "base/deadline.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "breaker.h"
#include "os/clock.h"
#include "os/proc/proc_fs.h"
#include "os/wait.h"
#include "tool/out.h"
#include "tool/report/table.h"

#define INOTIFY_BUF_SIZE 4096
#define SERVER_POLL_NS   CLOCK_NS_PER_SEC

const char *breaker_state_name(const struct breaker_store *s, int64_t *ret_wait_ns)
{
	struct breaker_ticket ignored;

	switch (breaker_decide(&s->b, s->now.boot_ns, &ignored, ret_wait_ns)) {
	case BREAKER_RUN:
		return "closed";
	case BREAKER_PROBE:
		return "half-open";
	default:
		return *ret_wait_ns < 0 ? "tripped" : "open";
	}
}

enum breaker_read read_breaker_state(struct breaker_store *s, const char *name, struct err *e)
{
	const struct breaker_update u = {.name = name, .mode = BREAKER_INSPECT};
	const int n = breaker_store_update(s, &u, e);

	if (n >= 0)
		return n > 0 ? READ_FOUND : READ_MISSING;
	if (e->code != EPROTO && e->code != ETIMEDOUT)
		return READ_STORE_FAILED;
	tool_warn("'%s': %s", name, e->msg);
	return READ_UNREADABLE;
}

/* ---- status */

void add_breaker_json_members(struct buf *line, const char *name, const struct breaker_store *s)
{
	const struct breaker *b = &s->b;
	int64_t wait_ns;
	const char *state = breaker_state_name(s, &wait_ns);

	json_add_str(line, "name", name);
	json_add_str(line, "state", state);
	if (wait_ns > 0)
		json_add_u64(line, "wait_ms", (uint64_t)(wait_ns / CLOCK_NS_PER_MS));
	json_add_u64_string(line, "calls", b->calls);
	json_add_u64_string(line, "failures", b->failures);
	json_add_u64_string(line, "refused", b->refused);
	if (b->changed_wall_ns != 0)
		json_add_time(line, "changed", b->changed_wall_ns);
}

static void print_breaker_json(const char *name, const struct breaker_store *s)
{
	struct buf line = {0};

	buf_add_char(&line, '{');
	add_breaker_json_members(&line, name, s);
	print_guard_json_line(&line);
}

static void add_breaker_counter_cell(struct table *t, uint64_t value)
{
	char digits[TEXT_U64_LEN];
	const size_t len = text_put_u64(digits, value);

	table_add(t, digits, len);
}

static void add_breaker_row(struct table *t, const char *name, const struct breaker_store *s)
{
	char buffer[DEADLINE_TEXT_SIZE];
	int64_t wait_ns;

	table_add_str(t, name);
	table_add_str(t, breaker_state_name(s, &wait_ns));
	table_add_str(t, wait_ns > 0 ? deadline_format_wait(wait_ns, buffer) : "");
	add_breaker_counter_cell(t, s->b.calls);
	add_breaker_counter_cell(t, s->b.failures);
	add_breaker_counter_cell(t, s->b.refused);
}

/*
 * Appends the operands to *names, or the names of all breakers if there are no operands.  Each name
 * is followed by a NUL.
 */
static int list_breakers(const struct opts *o, struct breaker_store *s, struct buf *names,
                         struct err *e)
{
	for (int i = 0; i < o->operand_count; i++)
		buf_add(names, o->operands[i], strlen(o->operands[i]) + 1);
	out_check_memory(names);
	return o->operand_count == 0 ? breaker_store_list(s, names, e) : 0;
}

int show_breakers(const struct opts *o, const char *store, bool json)
{
	static const char *const heads[] = {"NAME", "STATE", "AGAIN", "CALLS", "FAILED", "REFUSED"};
	struct table t = {.columns = COUNT(heads)};
	struct buf names = {0};
	size_t missing = 0;
	size_t shown = 0;
	struct breakers b;
	struct err e;

	state_store_open(&b.place, "breaker", store, STORE_ANY);
	open_breakers(&b, false);
	if (list_breakers(o, &b.store, &names, &e) < 0)
		tool_fail(&e);
	for (size_t i = 0; i < t.columns; i++)
		table_add_str(&t, heads[i]);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		const enum breaker_read found = read_breaker_state(&b.store, name, &e);

		if (found == READ_STORE_FAILED)
			tool_fail(&e);
		missing += found == READ_MISSING && o->operand_count > 0;
		if (found != READ_FOUND)
			continue;
		shown++;
		if (json)
			print_breaker_json(name, &b.store);
		else
			add_breaker_row(&t, name, &b.store);
	}
	if (!json && shown > 0)
		table_print(&t);
	buf_done(&names);
	buf_done(&t.cells);
	close_breakers(&b);
	return missing > 0 ? TOOL_NO : TOOL_OK;
}

/* ---- watch */

struct watched_breaker {
	char name[STATE_NAME_MAX + 1];
	const char *state;
};

struct breaker_watch {
	const struct opts *o;
	struct breakers breakers;
	bool json;
	bool is_failing; /* The last poll of the server has failed. */
	struct watched_breaker *seen;
	size_t count;
	int64_t next_ns; /* When to poll again at the latest, by clock_boot_ns(). */
};

static struct watched_breaker *find_or_add_watched_breaker(struct breaker_watch *w,
                                                           const char *name)
{
	for (size_t i = 0; i < w->count; i++)
		if (strcmp(w->seen[i].name, name) == 0)
			return &w->seen[i];
	w->seen = tool_grow_array(w->seen, w->count, w->count + 1, sizeof(*w->seen));
	w->seen[w->count] = (struct watched_breaker){.state = "closed"};
	strncpy(w->seen[w->count].name, name, STATE_NAME_MAX);
	return &w->seen[w->count++];
}

static void print_breaker_transition(const struct breaker_watch *w, const char *name,
                                     const char *was, const char *state, int64_t wait_ns)
{
	char time[TEXT_TIME_LEN];
	char buffer[DEADLINE_TEXT_SIZE];
	struct buf line = {0};

	text_put_time(time, clock_wall_ns());
	if (!w->json) {
		tool_printf("%.*s %s: %s, was %s%s%s\n", TEXT_TIME_LEN, time, name, state, was,
		            wait_ns > 0 ? "; the next call may run in " : "",
		            wait_ns > 0 ? deadline_format_wait(wait_ns, buffer) : "");
		return;
	}
	buf_add_char(&line, '{');
	json_add_span(&line, "time", (struct span){time, sizeof(time)});
	json_add_str(&line, "name", name);
	json_add_str(&line, "state", state);
	json_add_str(&line, "was", was);
	if (wait_ns > 0)
		json_add_u64(&line, "wait_ms", (uint64_t)(wait_ns / CLOCK_NS_PER_MS));
	print_guard_json_line(&line);
}

/* Prints the change of one breaker, if there is any.  Fails if the whole store has failed. */
static int poll_watched_breaker(struct breaker_watch *w, struct watched_breaker *seen,
                                struct err *e)
{
	const enum breaker_read found = read_breaker_state(&w->breakers.store, seen->name, e);
	const char *state = "closed"; /* A breaker that does not exist counts as closed. */
	int64_t wait_ns = 0;
	int64_t half_open_ns;

	if (found == READ_STORE_FAILED)
		return -1;
	if (found == READ_UNREADABLE)
		return 0;
	if (found == READ_FOUND)
		state = breaker_state_name(&w->breakers.store, &wait_ns);
	half_open_ns = wait_ns > 0 ? deadline_after(clock_boot_ns(), wait_ns) : DEADLINE_NEVER;
	if (half_open_ns < w->next_ns)
		w->next_ns = half_open_ns;
	if (strcmp(state, seen->state) != 0)
		print_breaker_transition(w, seen->name, seen->state, state, wait_ns);
	seen->state = state;
	return 0;
}

static int poll_watched_breakers(struct breaker_watch *w, struct err *e)
{
	struct buf names = {0};
	int r = list_breakers(w->o, &w->breakers.store, &names, e);

	w->next_ns = DEADLINE_NEVER;
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		r = poll_watched_breaker(w, find_or_add_watched_breaker(w, name), e);
	tool_flush();
	buf_done(&names);
	return r;
}

/* Polls a server, and reports the beginning and the end of an outage. */
static void poll_breaker_server(struct breaker_watch *w)
{
	struct err e;
	const bool is_failing = poll_watched_breakers(w, &e) < 0;
	const int64_t next_ns = clock_boot_ns() + SERVER_POLL_NS;

	if (is_failing && e.code != BREAKER_UNAVAILABLE)
		tool_fail(&e);
	if (is_failing && !w->is_failing)
		tool_warn("%s; trying again every second", e.msg);
	if (!is_failing && w->is_failing)
		tool_warn("the server replies again");
	w->is_failing = is_failing;
	if (next_ns < w->next_ns)
		w->next_ns = next_ns;
}

/* Returns an inotify descriptor for the directory.  Exits on failure. */
static int watch_breaker_dir(int dir)
{
	const int fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	struct err e;

	if (fd < 0 ||
	    inotify_add_watch(fd, proc_own_fd_path(dir).text, IN_MODIFY | IN_DELETE) < 0) {
		err_sys(&e, "watch the directory of breakers");
		tool_fail(&e);
	}
	return fd;
}

/*
 * Prints the changes of state until a signal ends the process.  It wakes up when a breaker's file
 * changes or a server has to be polled, and when an open breaker becomes half-open.
 */
int watch_breakers(const struct opts *o, const char *store, bool json)
{
	struct breaker_watch w = {.o = o, .json = json};
	char buffer[INOTIFY_BUF_SIZE];
	struct err e;
	int inotify_fd, timer;

	for (int i = 0; i < o->operand_count; i++)
		if (guard_name_check(o->operands[i], &e) < 0)
			tool_usage("%s", e.msg);
	state_store_open(&w.breakers.place, "breaker", store, STORE_ANY);
	open_breakers(&w.breakers, false);
	inotify_fd = w.breakers.store.is_shared ? -1 : watch_breaker_dir(w.breakers.place.dir);
	timer = wait_open_timer(&e);
	if (timer < 0)
		tool_fail(&e);
	for (;;) {
		struct pollfd fds[] = {{.fd = inotify_fd, .events = POLLIN},
		                       {.fd = timer, .events = POLLIN}};

		if (w.breakers.store.is_shared)
			poll_breaker_server(&w);
		else if (poll_watched_breakers(&w, &e) < 0)
			tool_fail(&e);
		if (wait_set_timer(timer, w.next_ns, &e) < 0 ||
		    wait_ready(fds, 2, WAIT_FOREVER, &e) < 0)
			tool_fail(&e);
		while (inotify_fd >= 0 && read(inotify_fd, buffer, sizeof(buffer)) > 0)
			;
	}
}
