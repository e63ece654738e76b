/*
 * s3_credentials: gets the keys that sign requests, from variables, web identity or a command.
 *
 * The last two sources run in a child process, which prints the JSON of AWS's credential_process.
 * The process starts when half of the keys' lifetime has passed, and a later request collects its
 * output.  The renewal of a lock therefore waits for the process only if the keys have expired.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "net/s3/s3_impl.h"
#include "net/s3/s3_xml.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/proc.h"
#include "os/wait.h"

#define REFRESH_TIMEOUT_NS (30 * CLOCK_NS_PER_SEC)
#define STS_TIMEOUT_MS     10000
#define REFRESH_PAUSE_NS   CLOCK_NS_PER_SEC /* Minimum time between two refreshes. */
#define OUTPUT_MAX         ((size_t)2 * S3_TOKEN_SIZE)

/* Fails if the text is too long, or could not be sent in a header. */
static bool copy_key(char *to, size_t size, struct span text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.p[i] <= ' ' || text.p[i] > '~')
			return false;
	return snprintf(to, size, "%.*s", (int)text.len, text.len > 0 ? text.p : "") < (int)size;
}

/* The command is shoal's own setting, so a job can give its other programs different keys. */
bool s3_has_fixed_keys(const struct s3 *s)
{
	return s->env.command == NULL && s->env.key_id != NULL;
}

bool s3_has_credentials(const struct s3 *s)
{
	return s->env.command != NULL || s->env.key_id != NULL || s->env.token_file != NULL;
}

static int read_keys_from_variables(struct s3 *s, struct err *e)
{
	const struct aws_env *v = &s->env;
	struct s3_keys *k = &s->keys;

	k->expiry_ns = s->refresh.due_ns = INT64_MAX;
	if (v->secret == NULL)
		return err_set(e, ENOKEY,
		               "AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not");
	if (copy_key(k->secret, sizeof(k->secret), span_str(v->secret)) &&
	    copy_key(k->token, sizeof(k->token),
	             span_str(v->session_token != NULL ? v->session_token : "")) &&
	    copy_key(k->id, sizeof(k->id), span_str(v->key_id)))
		return 0;
	k->id[0] = '\0';
	return err_set(e, ENOKEY,
	               "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY or AWS_SESSION_TOKEN is too long, "
	               "or contains a space or line break");
}

/* ---- The child process. */

static int put_web_identity_form(struct buf *to, const struct aws_env *v, struct err *e)
{
	struct buf token = {0};

	if (v->role == NULL)
		return err_set(e, ENOKEY, "AWS_ROLE_ARN is not set");
	if (file_read(AT_FDCWD, v->token_file, OUTPUT_MAX, &token, e) < 0) {
		e->code = ENOKEY;
		return -1;
	}
	while (token.len > 0 && (unsigned char)token.data[token.len - 1] <= ' ')
		token.len--;
	buf_add_str(to, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
	http_percent_encode(to, span_str(v->role));
	buf_add_str(to, "&RoleSessionName=");
	http_percent_encode(to, span_str(v->session_name != NULL ? v->session_name : "shoal"));
	buf_add_str(to, "&WebIdentityToken=");
	http_percent_encode(to, buf_span(&token));
	secret_done(&token);
	return buf_ok(to, e);
}

/* STS also sends InvalidIdentityToken if it could not fetch the key of the token's issuer. */
static bool is_temporary_sts_error(const struct err *e)
{
	return e->code == EAGAIN || e->code == ECONNRESET || e->code == ECONNREFUSED ||
	       strstr(e->msg, "InvalidIdentityToken") != NULL;
}

/* Appends the keys as members of a JSON object. */
static int request_role_keys(struct httpc *sts, struct span form, struct buf *to, struct err *e)
{
	static const char *const names[] = {"AccessKeyId", "SecretAccessKey", "SessionToken",
	                                    "Expiration", NULL};
	const struct http_field type = {span_str("Content-Type"),
	                                span_str("application/x-www-form-urlencoded")};
	const struct httpc_request r = {.method = "POST",
	                                .target = span_str("/"),
	                                .fields = &type,
	                                .count = 1,
	                                .body = form,
	                                .deadline_ns = wait_deadline_ms(STS_TIMEOUT_MS)};
	char value[S3_TOKEN_SIZE];
	enum httpc_outcome outcome;
	const struct http_in *in;

	if (httpc_call(sts, &r, &in, &outcome, e) < 0)
		return -1;
	if (http_in_status(in) != 200) {
		s3_fail_with_reply(in, e);
		e->code = e->code == EAGAIN ? EAGAIN : EPERM;
		return -1;
	}
	for (const char *const *name = names; *name != NULL; name++)
		if (s3_xml_text(http_in_body(in), *name, value, sizeof(value)))
			json_add_str(to, *name, value);
	return 0;
}

static int assume_role(const struct s3 *s, int64_t deadline_ns, struct buf *to, struct err *e)
{
	struct s3_server sts = {0};
	struct buf form = {0};
	uint32_t attempt = 0;
	int r = -1;

	if (put_web_identity_form(&form, &s->env, e) == 0 &&
	    s3_server_open(&sts, s, s->env.sts_endpoint, "sts", e) == 0)
		do
			r = request_role_keys(sts.http, buf_span(&form), to, e);
		while (r < 0 && is_temporary_sts_error(e) &&
		       s3_pause_before_retry(++attempt, deadline_ns));
	s3_server_close(&sts);
	secret_done(&form);
	return r;
}

struct refresh_job {
	const struct s3 *s;
	int output;
	int64_t deadline_ns; /* No retry begins after this time. */
};

static int print_credentials(void *arg)
{
	const struct refresh_job *job = arg;
	const char *argv[] = {"/bin/sh", "-c", job->s->env.command, NULL};
	struct buf json = {0};
	sigset_t none;
	struct err e;
	int r;

	if (!detached_drop_stream(STDIN_FILENO) || dup2(job->output, STDOUT_FILENO) < 0)
		return 1;
	sigemptyset(&none);
	buf_add_char(&json, '{');
	r = job->s->env.command == NULL
	        ? assume_role(job->s, job->deadline_ns, &json, &e)
	        : proc_exec(
		      &(struct proc_spec){.argv = (char *const *)(uintptr_t)argv, .mask = &none},
		      &e);
	if (r < 0) {
		json_add_u64(&json, "shoal_errno", (uint64_t)e.code);
		json_add_str(&json, "shoal_error", e.msg);
	}
	buf_add_char(&json, '}');
	r = wait_write(STDOUT_FILENO, json.data, json.len);
	secret_done(&json);
	return r < 0;
}

/* ---- The parent. */

static bool get_key_member(const struct json_doc *d, const char *name, char *to, size_t size)
{
	const struct json_value v = json_each_find(&d->value, name);
	struct buf text = {0};
	struct err ignored;
	const bool is_valid =
	    (v.type != JSON_STRING || json_unescape(&text, v.p + 1, v.len - 2, &ignored) == 0) &&
	    copy_key(to, size, buf_span(&text));

	secret_done(&text);
	return is_valid;
}

/* No message quotes the output, which may contain a secret. */
static int parse_credentials(struct span json, struct s3_keys *ret, struct err *e)
{
	char expiry[64];
	struct json_doc d;
	const bool is_json = json.len > 0 && json_scan(json.p, json.len, &d, e) == 0;
	const struct json_value *code = is_json ? json_find(&d, "shoal_errno") : NULL;
	const struct json_value *why = is_json ? json_find(&d, "shoal_error") : NULL;
	int64_t number;

	if (code != NULL && why != NULL && why->type == JSON_STRING && json_get_i64(code, &number))
		return err_set(e, (int)number, "%.*s", (int)why->len - 2, why->p + 1);
	ret->expiry_ns = INT64_MAX;
	if (is_json && get_key_member(&d, "AccessKeyId", ret->id, sizeof(ret->id)) &&
	    get_key_member(&d, "SecretAccessKey", ret->secret, sizeof(ret->secret)) &&
	    get_key_member(&d, "SessionToken", ret->token, sizeof(ret->token)) &&
	    get_key_member(&d, "Expiration", expiry, sizeof(expiry)) && ret->id[0] != '\0' &&
	    ret->secret[0] != '\0' &&
	    (expiry[0] == '\0' || text_get_time(expiry, strlen(expiry), &ret->expiry_ns, e) == 0))
		return 0;
	return err_set(e, EPERM,
	               "expected a JSON object with AccessKeyId and SecretAccessKey, but got %s",
	               json.len > 0 ? "other output" : "no output");
}

static int start_refresh(struct s3 *s, int64_t deadline_ns, struct err *e)
{
	struct refresh_job job = {.s = s, .deadline_ns = deadline_ns};
	const struct detached_spec spec = {.run = print_credentials,
	                                   .arg = &job,
	                                   .keep = &job.output,
	                                   .keep_count = 1,
	                                   .name = "shoal-aws",
	                                   .ends_with_us = true};
	int ends[2];
	int r;

	s->refresh.started_ns = clock_mono_ns();
	if (proc_pipe(ends, e) < 0)
		return -1;
	s->refresh.output = ends[0];
	job.output = ends[1];
	r = detached_fork(&s->refresh.process, &spec, e);
	close(ends[1]);
	if (r < 0)
		close(ends[0]);
	return r;
}

void s3_stop_refresh(struct s3 *s)
{
	struct detached *p = &s->refresh.process;
	struct err ignored;

	if (p->pid == 0)
		return;
	/* dlock reaps all of its children, so the pid of an exited process may have been reused. */
	if (wait_readable(p->pidfd, 0, &ignored) == 0 && kill(-p->pid, SIGKILL) < 0)
		detached_signal(p, SIGKILL);
	(void)detached_wait(p);
	close(s->refresh.output);
}

static int read_refreshed_keys(struct s3 *s, struct err *e)
{
	char output[OUTPUT_MAX];
	struct s3_keys keys;
	const ssize_t len = wait_readable(s->refresh.output, 0, e) == 1
	                        ? wait_read(s->refresh.output, output, sizeof(output))
	                        : 0;
	const int r = parse_credentials((struct span){output, len > 0 ? (size_t)len : 0}, &keys, e);

	if (r == 0)
		s->keys = keys;
	crypt_wipe(output, sizeof(output));
	crypt_wipe(&keys, sizeof(keys));
	return r;
}

/* Takes the result of the process, if it exits before until_ns or has used up its time. */
static void collect_refresh(struct s3 *s, int64_t until_ns)
{
	struct s3_refresh *f = &s->refresh;
	const int64_t limit_ns = f->started_ns + REFRESH_TIMEOUT_NS;
	struct err e;
	int r = wait_readable(f->process.pidfd, until_ns < limit_ns ? until_ns : limit_ns, &e);

	if (r == 0 && clock_mono_ns() < limit_ns)
		return;
	if (r >= 0)
		r = r > 0 ? read_refreshed_keys(s, &e) : err_set(&e, EAGAIN, "timed out");
	s3_stop_refresh(s);
	f->error.code = 0;
	if (r < 0) {
		err_wrap(&e, "get credentials from %s",
		         s->env.command == NULL ? "AWS_WEB_IDENTITY_TOKEN_FILE"
		                                : AWS_COMMAND_VARIABLE);
		f->error = e;
	}
	f->due_ns =
	    s->keys.expiry_ns == INT64_MAX ? INT64_MAX : s3_now_ns(s) / 2 + s->keys.expiry_ns / 2;
}

int s3_prepare_keys(struct s3 *s, int64_t *deadline_ns, struct err *e)
{
	struct s3_refresh *f = &s->refresh;
	const int64_t from_ns = clock_mono_ns();
	const bool is_first = s->keys.id[0] == '\0';
	const bool has_expired = s3_now_ns(s) >= s->keys.expiry_ns;

	if (s3_has_fixed_keys(s))
		return is_first ? read_keys_from_variables(s, e) : 0;
	if (!s3_has_credentials(s))
		return err_set(
		    e, ENOKEY,
		    "there are no credentials for S3: set AWS_ACCESS_KEY_ID and "
		    "AWS_SECRET_ACCESS_KEY, AWS_WEB_IDENTITY_TOKEN_FILE, or " AWS_COMMAND_VARIABLE
		    "; see shoal-s3(7)");
	if (f->process.pid == 0 &&
	    (is_first || ((has_expired || s3_now_ns(s) >= f->due_ns) &&
	                  from_ns - f->started_ns >= REFRESH_PAUSE_NS)) &&
	    start_refresh(s, *deadline_ns, e) < 0 && is_first)
		return -1;
	if (f->process.pid != 0)
		collect_refresh(s, is_first ? WAIT_FOREVER : has_expired ? *deadline_ns : 0);
	if (s->keys.id[0] == '\0') {
		*e = f->error;
		return -1;
	}
	if (is_first && *deadline_ns != WAIT_FOREVER)
		*deadline_ns += clock_mono_ns() - from_ns;
	return 0;
}
