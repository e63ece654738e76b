#include "tool/wrap/job_verdict.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "base/utf8_cut.h"

#define STATUS_TEMPFAIL 75

static const char *const kind_names[JOB_NOTICE_KINDS] = {
    [JOB_WORKED] = "worked",
    [JOB_FAILED] = "failed",
    [JOB_SKIPPED] = "skipped",
    [JOB_ADMITTED] = "admitted",
    [JOB_NOT_STARTED] = "not-started",
    [JOB_OWN_SKIP] = "own-skip",
    [JOB_PROBLEM] = "problem",
    [JOB_PARTIAL_PROBLEM] = "partial-problem",
    [JOB_PROBLEMS_DONE] = "problems-done",
    [JOB_OVERVIEW] = "overview",
    [JOB_ONCE] = "once",
};

/* ---- Datagrams. */

static size_t copy_cut(char *to, struct span text, size_t max)
{
	const size_t len = utf8_head(text, max).len;

	if (len > 0)
		memcpy(to, text.p, len);
	return len;
}

size_t job_notice_format(char ret[JOB_NOTICE_MAX], struct span secret, const struct job_notice *n)
{
	size_t len = (size_t)snprintf(ret, JOB_NOTICE_MAX, "%.*s %s %u %zu ", (int)secret.len,
	                              secret.p, kind_names[n->kind], n->number,
	                              utf8_head(n->label, JOB_NOTICE_LABEL_MAX).len);

	len += copy_cut(ret + len, n->label, JOB_NOTICE_LABEL_MAX);
	ret[len++] = ' ';
	return len + copy_cut(ret + len, n->text, JOB_NOTICE_MAX - len);
}

/* Consumes len bytes and the following space from *rest.  Returns false if they are not there. */
static bool consume_notice_bytes(struct span *rest, size_t len, struct span *ret)
{
	if (len >= rest->len || rest->p[len] != ' ')
		return false;
	*ret = (struct span){rest->p, len};
	*rest = (struct span){rest->p + len + 1, rest->len - len - 1};
	return true;
}

static bool consume_notice_word(struct span *rest, struct span *ret)
{
	*ret = span_cut(rest, ' ');
	return rest->p != NULL;
}

static bool consume_notice_number(struct span *rest, uint64_t max, uint64_t *ret)
{
	struct err ignored;
	struct span word;

	return consume_notice_word(rest, &word) &&
	       text_get_u64(word.p, word.len, 0, max, ret, &ignored) == 0;
}

/*
 * Compares a word with the secret in constant time, because any local user can send to the socket.
 */
static bool is_secret(struct span word, struct span secret)
{
	return word.len == secret.len && hash_is_equal(word.p, secret.p, secret.len);
}

bool job_notice_parse(struct span datagram, struct span secret, struct job_notice *ret)
{
	struct span word, kind;
	uint64_t number, label_len;

	if (!consume_notice_word(&datagram, &word) || !is_secret(word, secret) ||
	    !consume_notice_word(&datagram, &kind) ||
	    !consume_notice_number(&datagram, UINT32_MAX, &number) ||
	    !consume_notice_number(&datagram, JOB_NOTICE_LABEL_MAX, &label_len) ||
	    !consume_notice_bytes(&datagram, (size_t)label_len, &ret->label))
		return false;
	ret->number = (uint32_t)number;
	ret->text = datagram;
	for (ret->kind = JOB_WORKED; ret->kind < JOB_NOTICE_KINDS; ret->kind++)
		if (span_is(kind, span_str(kind_names[ret->kind])))
			return true;
	return false;
}

/* ---- The verdict. */

void job_detail_printf(char ret[JOB_DETAIL_MAX + 1], const char *fmt, ...)
{
	char text[JOB_DETAIL_MAX + 2]; /* one more byte shows whether a character is split */
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	ret[copy_cut(ret, span_str(text), JOB_DETAIL_MAX)] = '\0';
}

static void add_skip(struct job_evidence *ev, const struct job_notice *n)
{
	const enum skip_reason reason = skip_reason_parse(n->label);
	const uint8_t status = (uint8_t)n->number;
	/* A script may handle a command's own status 75, which has no detail, like any other. */
	const bool is_own_status = n->kind == JOB_SKIPPED && reason == SKIP_TEMPFAIL &&
	                           status == STATUS_TEMPFAIL && n->text.len == 0;

	ev->has_tempfail |= is_own_status;
	if (reason == SKIP_NONE || is_own_status)
		return;
	ev->skip_statuses[status / 8] |= (uint8_t)(1u << (status % 8));
	if (skip_is_done_elsewhere(reason) && ev->reason != SKIP_NONE &&
	    !skip_is_done_elsewhere(ev->reason))
		return;
	ev->reason = reason;
	ev->detail[copy_cut(ev->detail, n->text, JOB_DETAIL_MAX)] = '\0';
}

void job_evidence_add(struct job_evidence *ev, const struct job_notice *n)
{
	if (n->kind == JOB_SKIPPED && skip_reason_parse(n->label) == SKIP_STALE) {
		ev->has_worked = true;
		ev->stale_detail[copy_cut(ev->stale_detail, n->text, JOB_DETAIL_MAX)] = '\0';
		return;
	}
	if (n->kind == JOB_FAILED && n->number == STATUS_TEMPFAIL &&
	    skip_reason_parse(n->label) == SKIP_TEMPFAIL) {
		ev->has_tempfail = ev->has_given_up = true;
		return;
	}
	ev->has_worked |= n->kind == JOB_WORKED;
	ev->has_failed |= n->kind == JOB_FAILED;
	if (n->kind == JOB_FAILED && n->label.len == 0)
		ev->failed_status = (uint8_t)n->number;
	if (n->kind == JOB_FAILED || n->kind == JOB_SKIPPED)
		add_skip(ev, n);
	if (n->kind == JOB_NOT_STARTED)
		ev->unstarted_hash = n->number;
	if (n->kind == JOB_OWN_SKIP)
		ev->own_skip_hash = n->number;
	if (n->kind == JOB_ADMITTED) {
		ev->has_tempfail = ev->has_given_up = false;
		ev->unstarted_hash = 0;
		ev->reason = SKIP_NONE;
		ev->detail[0] = '\0';
		memset(ev->skip_statuses, 0, sizeof(ev->skip_statuses));
	}
}

static bool is_skip_status(const struct job_evidence *ev, int status)
{
	return status == 0 || status == STATUS_TEMPFAIL ||
	       (status > 0 && status <= UINT8_MAX &&
	        (ev->skip_statuses[status / 8] & (1u << (status % 8))) != 0);
}

struct job_verdict job_verdict_of(const struct job_evidence *ev, int status)
{
	struct job_verdict v = {.kind = status == 0 ? JOB_WORKED : JOB_FAILED, .status = status};
	/* The run that failed in a slot has reported its failure, so a skip must not repeat it. */
	const bool repeats_failure =
	    status != 0 && ev->reason == SKIP_SLOT_FAILED && !ev->has_failed;

	if (status == STATUS_TEMPFAIL) {
		v.kind = ev->has_given_up ? JOB_FAILED : JOB_SKIPPED;
		v.reason = SKIP_TEMPFAIL;
	}
	if (status == 0 && ev->stale_detail[0] != '\0') {
		v.kind = JOB_SKIPPED;
		v.reason = SKIP_STALE;
		memcpy(v.detail, ev->stale_detail, sizeof(v.detail));
	}
	if (ev->reason == SKIP_NONE || !is_skip_status(ev, status) ||
	    (ev->has_worked && status != STATUS_TEMPFAIL && !repeats_failure))
		return v;
	v.kind = ev->has_failed && !ev->has_worked ? JOB_FAILED : JOB_SKIPPED;
	/* A lock that is held elsewhere does not excuse another command's status 75. */
	if (v.kind == JOB_SKIPPED && v.reason == SKIP_TEMPFAIL && ev->has_tempfail &&
	    skip_is_done_elsewhere(ev->reason))
		return v;
	v.reason = ev->reason;
	if (v.kind == JOB_FAILED && ev->failed_status != 0)
		job_detail_printf(v.detail, "a command exited with status %d; then %s",
		                  ev->failed_status, ev->detail);
	else
		memcpy(v.detail, ev->detail, sizeof(v.detail));
	return v;
}

uint32_t job_line_hash(struct span arguments)
{
	return crc32c(0, arguments.p, arguments.len) | 1;
}

static bool is_program_in(const char *path, const char *const *names)
{
	const char *slash = strrchr(path, '/');

	for (; *names != NULL; names++)
		if (strcmp(slash != NULL ? slash + 1 : path, *names) == 0)
			return true;
	return false;
}

/* Returns the command inside a wrapper that does no work itself, or else `command`. */
static char *const *skip_idle_wrapper(char *const *command)
{
	static const char *const observers[] = {"tally", "span", "jlog", NULL};
	static const char *const launchers[] = {"env", "nice", "ionice", "nohup", "timeout", NULL};
	char *const *word = command + 1;

	if (is_program_in(*command, observers)) {
		while (*word != NULL && strcmp(word[-1], "--") != 0)
			word++;
	} else if (is_program_in(*command, launchers)) {
		while (*word != NULL &&
		       (**word == '-' || text_is_digit(**word) || strchr(*word, '=') != NULL))
			word++;
	} else {
		return command;
	}
	return *word != NULL ? word : command;
}

/* Returns the job_line_hash() that a process with these arguments computes for itself. */
static uint32_t hash_command(char *const *command)
{
	uint32_t crc = 0;

	for (; *command != NULL; command++)
		crc = crc32c(crc, *command, strlen(*command) + 1);
	return crc | 1;
}

bool job_started_nothing(const struct job_evidence *ev, char *const *command)
{
	if (ev->unstarted_hash == 0)
		return false;
	while (skip_idle_wrapper(command) != command)
		command = skip_idle_wrapper(command);
	return hash_command(command) == ev->unstarted_hash;
}

uint32_t job_skip_hash(uint32_t line_hash, int status)
{
	return crc32c(line_hash, &status, sizeof(status)) | 1;
}

char *const *job_find_skipping_tool(char *const *words)
{
	static const char *const tools[] = {"backoff",  "breaker", "bulkhead",  "dcache",
	                                    "deadline", "dlock",   "ratelimit", NULL};

	while (*words != NULL && !is_program_in(*words, tools))
		words++;
	return *words != NULL ? words : NULL;
}

bool job_was_own_skip(const struct job_evidence *ev, char *const *command, int status)
{
	for (; ev->own_skip_hash != 0 && (command = job_find_skipping_tool(command)) != NULL;
	     command++)
		if (job_skip_hash(hash_command(command), status) == ev->own_skip_hash)
			return true;
	return false;
}

struct job_notice job_verdict_notice(const struct job_verdict *v)
{
	return (struct job_notice){.kind = v->kind,
	                           .number = (uint32_t)v->status,
	                           .label = span_str(skip_reason_name(v->reason)),
	                           .text = span_str(v->detail)};
}
