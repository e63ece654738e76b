#include "tool/trace/new_span.h"

#include <ctype.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "base/trace_state.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/proc_life.h"
#include "os/rand.h"
#include "os/tracer.h"
#include "tool/store/state_store.h"
#include "tool/tool.h"
#include "tool/trace/otlp_self.h"
#include "tool/trace/trace_keep.h"

static uint64_t nonzero_id_from_bytes(const unsigned char *p)
{
	uint64_t v;

	memcpy(&v, p, sizeof(v));
	return v != 0 ? v : 1; /* Zero is not a valid id. */
}

static void begin_trace_context(struct trace_context *place, const unsigned char random[24])
{
	text_put_hex(place->trace, nonzero_id_from_bytes(random), 16);
	text_put_hex(place->trace + 16, nonzero_id_from_bytes(random + 8), 16);
	text_put_hex(place->span, nonzero_id_from_bytes(random + 16), 16);
	place->flags = TRACE_IS_RANDOM;
}

enum span_sampling new_span_sample(struct new_span *s, const char *parent)
{
	const struct trace_sampler sampler = otlp_self_sampler();
	unsigned char random[24];
	struct err ignored;

	s->is_root = !trace_context_parse(&s->place, parent);
	if (s->is_root)
		s->place = (struct trace_context){0};
	if (otlp_self_is_disabled())
		return SPAN_UNTRACED;
	/* Without random bytes, new_span_begin() fails too and reports the error. */
	if (s->is_root && rand_bytes(random, sizeof(random), &ignored) < 0)
		return SPAN_RECORDED;
	if (s->is_root)
		begin_trace_context(&s->place, random);
	if (trace_sampler_keeps(&sampler, &s->place, s->is_root))
		return SPAN_RECORDED;
	if (!s->is_root && (s->place.flags & TRACE_IS_SAMPLED) == 0)
		return SPAN_UNTRACED;
	s->place.flags &= ~(unsigned)TRACE_IS_SAMPLED;
	trace_context_format(s->text, &s->place);
	return SPAN_UNSAMPLED;
}

/*
 * Returns the TRACESTATE if the inherited TRACEPARENT names this trace, or else NULL.  The first
 * call reads the variables; it comes before the process changes them or starts threads.
 */
static const char *get_inherited_trace_state(const char *trace)
{
	static struct buf state;
	static struct trace_context place;
	static bool is_read;

	if (!is_read) {
		is_read = true;
		if (trace_context_parse(&place, tool_env("TRACEPARENT")) &&
		    trace_state_put(&state, tool_env("TRACESTATE")))
			buf_add_char(&state, '\0');
	}
	return state.len > 0 && !state.failed && strcmp(trace, place.trace) == 0 ? state.data
	                                                                         : NULL;
}

int new_span_begin(struct new_span *s, int dir, int process, struct err *e)
{
	unsigned char random[8];
	struct buf line = {0};
	int r;

	if (rand_bytes(random, sizeof(random), e) < 0 || proc_life_name(process, s->process, e) < 0)
		return -1;
	s->place.flags |= TRACE_IS_SAMPLED;
	if (!s->is_root) {
		memcpy(s->parent, s->place.span, sizeof(s->parent));
		s->begin.parent = s->parent;
		s->begin.state = get_inherited_trace_state(s->place.trace);
	}
	s->begin.flags = s->place.flags;
	text_put_hex(s->place.span, nonzero_id_from_bytes(random), 16);
	trace_context_format(s->text, &s->place);
	s->begin.id = s->place.span;
	s->begin.process = s->process;
	s->begin.begin_ns = clock_wall_ns();
	trace_put_begin(&line, &s->begin);
	r = trace_store(dir, s->place.trace, &line, TRACE_ADD_NEW, e);
	buf_done(&line);
	return r;
}

int new_span_end(struct new_span *s, int dir, int status, int64_t took_ns, struct err *e)
{
	struct buf line = {0};
	int r;

	s->begin.end = TRACE_ENDED;
	s->begin.status = status;
	s->begin.end_ns = s->begin.begin_ns + took_ns;
	trace_put_end(&line, &s->begin);
	r = trace_store(dir, s->place.trace, &line, TRACE_ADD_END, e);
	/* A user has removed the trace, so write the begin record again. */
	if (r < 0 && e->code == ENOENT) {
		buf_clear(&line);
		trace_put_begin(&line, &s->begin);
		trace_put_end(&line, &s->begin);
		r = trace_store(dir, s->place.trace, &line, TRACE_ADD_NEW, e);
	}
	buf_done(&line);
	return r;
}

/* ---- The span of this program. */

static struct own_span {
	struct new_span span;
	/* The current trace context: of the process, or of an open span_part. */
	struct trace_context place;
	char text[TRACE_TEXT_LEN + 1]; /* `place` formatted as a TRACEPARENT value. */
	int dir;
	pid_t pid; /* The owner of the span.  Forked children may also run our exit handler. */
	int64_t began_ns;
	char name[64];
	atomic_size_t lost; /* spans that could not be stored; any thread may add to it */
} own;

/* Ends a span.  A failure is not reported, because tracing must not disturb the tool's work. */
static void end_span(struct new_span *s, int status, int64_t began_ns)
{
	struct err e;

	/*
	 * If the begin record still exists, a reader will end the span as killed, so it is not
	 * lost.
	 */
	if (new_span_end(s, own.dir, status, clock_mono_ns() - began_ns, &e) < 0 &&
	    !trace_exists(own.dir, s->place.trace))
		own.lost++;
}

static void end_own_span(void)
{
	if (getpid() != own.pid)
		return;
	end_span(&own.span, tool_exit_status() & 0xff, own.began_ns);
	trace_report_lost(own.dir, atomic_exchange(&own.lost, 0));
}

/*
 * Names the span of this process, for example "evlog append".  The word is left out unless it looks
 * like a verb or a name.
 */
static void name_own_span(const char *tool, const char *word)
{
	size_t len = strlen(tool);

	strncpy(own.name, tool, sizeof(own.name) - 1);
	if (word == NULL || !isalpha((unsigned char)*word) || len + strlen(word) + 2 > 60)
		return;
	for (const char *p = word; *p != '\0'; p++)
		if (!isalnum((unsigned char)*p) && strchr("-_.", *p) == NULL)
			return;
	own.name[len] = ' ';
	memcpy(own.name + len + 1, word, strlen(word) + 1);
}

/* Makes `place` the current trace context, and exports it to child processes as TRACEPARENT. */
static void set_trace_context(const struct trace_context *place)
{
	own.place = *place;
	trace_context_format(own.text, place);
	(void)setenv("TRACEPARENT", own.text, 1);
}

static bool begin_own_span(const char *tool, const char *word)
{
	struct new_span *s = &own.span;
	const enum span_sampling sampling = new_span_sample(s, tool_env("TRACEPARENT"));
	struct err e;

	if (sampling == SPAN_UNSAMPLED)
		set_trace_context(&s->place);
	if (sampling == SPAN_UNSAMPLED && s->is_root)
		(void)unsetenv("TRACESTATE");
	if (sampling != SPAN_RECORDED)
		return false;
	name_own_span(tool, word);
	s->begin = (struct trace_span){.name = own.name,
	                               .parent = "",
	                               .labels = span_str("{}"),
	                               .resource = otlp_self_resource(NULL),
	                               .executable = tool,
	                               .pid = getpid()};
	own.began_ns = clock_mono_ns();
	own.dir = state_store_try_dir("span", NULL, &e);
	if (own.dir < 0 || new_span_begin(s, own.dir, s->begin.pid, &e) < 0) {
		trace_report_lost(own.dir, 1);
		return false;
	}
	if (atexit(end_own_span) != 0)
		return false;
	own.pid = getpid();
	set_trace_context(&s->place);
	if (s->is_root)
		(void)unsetenv("TRACESTATE");
	return true;
}

/* Begins a child of the current span.  Returns false, and counts it as lost, on failure. */
static bool begin_child_span(struct new_span *s, const char *name, enum trace_kind kind)
{
	struct err e;

	s->place = own.place;
	s->begin = (struct trace_span){.name = name,
	                               .parent = "",
	                               .labels = span_str("{}"),
	                               .resource = own.span.begin.resource,
	                               .kind = kind};
	if (new_span_begin(s, own.dir, own.pid, &e) == 0)
		return true;
	own.lost++;
	return false;
}

/* ---- Spans of HTTP requests */

/*
 * Limits the request spans per process, so that a tool that polls for days does not fill the trace.
 */
#define REQUESTS_MAX 1000

struct request_span {
	struct new_span span;
	int64_t began_ns;
};

static void *begin_request(const char **ret_place, const char *method, const char *host)
{
	static atomic_uint count;
	struct request_span *r;

	*ret_place = own.text;
	/* A process that we have forked may have closed the directory. */
	if (own.pid != getpid() || atomic_fetch_add(&count, 1) >= REQUESTS_MAX)
		return NULL;
	r = calloc(1, sizeof(*r));
	if (r == NULL)
		return NULL;
	snprintf(r->span.name, sizeof(r->span.name), "%s %s", method, host);
	r->began_ns = clock_mono_ns();
	if (!begin_child_span(&r->span, r->span.name, TRACE_CLIENT)) {
		free(r);
		return NULL;
	}
	*ret_place = r->span.text;
	return r;
}

static void end_request(void *span, unsigned status)
{
	struct request_span *r = span;

	if (r != NULL)
		end_span(&r->span, (int)status, r->began_ns);
	free(r);
}

/*
 * Ends the span of this process before exec.  The new program's exit status is recorded by the
 * process that waits for it.
 */
static void end_before_exec(void)
{
	own.span.begin.is_exec = true;
	end_own_span();
	own.span.begin.is_exec = false;
}

/*
 * Passes on the inherited trace context without starting a span.  Used when this process is not
 * traced.
 */
static void *forward_trace_context(const char **ret_place, const char *method, const char *host)
{
	(void)method;
	(void)host;
	*ret_place = own.text;
	return NULL;
}

void own_span_begin(const char *tool, const char *word, bool may_begin_trace)
{
	static struct tracer traces = {begin_request, end_request, NULL, end_before_exec};
	static struct tracer passes = {forward_trace_context, end_request, NULL, NULL};
	struct trace_context place;
	bool has_place = trace_context_parse(&place, tool_env("TRACEPARENT"));

	if (own.pid != 0)
		return; /* The span was already started, by a verb that has verbs of its own. */
	traces.state = passes.state = get_inherited_trace_state(has_place ? place.trace : "");
	if (tool_env("SHOAL_TRACE") != NULL && (has_place || may_begin_trace) &&
	    begin_own_span(tool, word)) {
		tracer_set(&traces);
	} else if (trace_context_parse(&place, tool_env("TRACEPARENT"))) {
		/* The sampler may have changed the variable. */
		trace_context_format(own.text, &place);
		tracer_set(&passes);
	}
}

/* ---- Spans for phases of this process */

void span_part_begin(struct span_part *p, const char *name)
{
	*p = (struct span_part){0};
	if (own.pid == 0 || own.pid != getpid())
		return;
	p->around = own.place;
	p->began_ns = clock_mono_ns();
	p->is_open = begin_child_span(&p->span, name, TRACE_WORK);
	if (p->is_open)
		set_trace_context(&p->span.place);
}

void span_part_end(struct span_part *p, int status)
{
	if (!p->is_open)
		return;
	end_span(&p->span, status, p->began_ns);
	set_trace_context(&p->around);
}

const struct new_span *own_span(int *ret_dir)
{
	*ret_dir = own.dir;
	return own.pid != 0 && own.pid == getpid() ? &own.span : NULL;
}
