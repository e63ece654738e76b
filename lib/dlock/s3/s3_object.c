/* s3_object: reads an object, and replaces it with compare-and-swap. */
#include <errno.h>
#include <stdio.h>

#include "base/backoff.h"
#include "dlock/s3/s3_lock_impl.h"
#include "net/client/remote.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"

/*
 * After a 429, a holder pauses for up to 0.3 s and other clients for up to 1 s, so that renewals
 * get most of the writes that the server allows.  These are the numbers of those steps in `pauses`.
 */
enum { THROTTLED_HOLDER_STEP = 6, THROTTLED_OTHER_STEP = 8 };

static const struct backoff pauses = {10 * CLOCK_NS_PER_MS, CLOCK_NS_PER_SEC};

int s3_lock_fail(struct err *e)
{
	switch (e->code) {
	case EPERM:
	case ENOMEM:
		break;
	case EKEYEXPIRED: /* dlock would wait for the end of an EPERM, as for a new password. */
		e->code = EACCES;
		break;
	case EAGAIN:
		e->code = LOCK_BUSY;
		break;
	case S3_NO_BUCKET:
		e->code = LOCK_NO_STORE;
		break;
	case S3_UNSUPPORTED:
	case ENOKEY:
	case ENOTSUP:
	case EINVAL:
		e->code = LOCK_UNSUPPORTED;
		break;
	case EMSGSIZE:
		e->code = LOCK_DAMAGED;
		break;
	case ENXIO:
	case EPROTO:
	case EKEYREJECTED:
		e->code = LOCK_NO_SERVER;
		break;
	default:
		e->code = LOCK_UNREACHABLE;
	}
	return -1;
}

uint64_t s3_lock_server_ms(const struct s3_lock *c)
{
	return (uint64_t)(s3_now_ns(c->s3) / CLOCK_NS_PER_MS);
}

bool s3_lock_await_retry(uint32_t attempt, int64_t deadline_ns)
{
	const int64_t pause = backoff_delay_ns(&pauses, attempt, remote_random());
	const int64_t now_ns = clock_mono_ns();
	struct err ignored;

	/* A request just before the deadline would time out, as if a busy server were down. */
	return now_ns + 2 * pause < deadline_ns && !wait_ready(NULL, 0, now_ns + pause, &ignored);
}

int s3_copy_read(struct s3 *s3, struct s3_copy *o, int64_t deadline_ns, struct err *e)
{
	const struct s3_request r = {.method = "GET", .name = o->name, .deadline_ns = deadline_ns};
	struct s3_reply reply;
	const int n = s3_call(s3, &r, &reply, e);

	o->is_current = false;
	if (n < 0)
		return s3_lock_fail(e);
	if (n > 0 && reply.etag[0] == '\0')
		return err_set(e, LOCK_UNSUPPORTED, "'%s' sends no ETag, so it cannot keep locks",
		               s3_endpoint(s3));
	buf_clear(&o->text);
	buf_add(&o->text, reply.body.p, n > 0 ? reply.body.len : 0);
	memcpy(o->etag, reply.etag, sizeof(o->etag));
	o->is_current = !o->text.failed;
	return buf_ok(&o->text, e);
}

/* Returns 1 on success, 0 if the object has changed, or -1.  On success, takes over *text. */
static int write_if_unchanged(struct s3_lock *c, struct s3_copy *o, struct buf *text,
                              int64_t deadline_ns, struct err *e)
{
	const struct s3_request r = {.method = "PUT",
	                             .name = o->name,
	                             .body = buf_span(text),
	                             .if_version = o->etag,
	                             .has_bare_etag = c->has_bare_etag,
	                             .deadline_ns = deadline_ns};
	struct s3_reply reply = {0};
	int n;

	o->is_current = false;
	o->sent_ns = clock_boot_ns();
	if (buf_ok(text, e) < 0)
		return -1;
	n = s3_call(c->s3, &r, &reply, e);
	o->is_throttled = reply.is_throttled;
	o->has_unsure_write |= n < 0;
	if (n <= 0)
		return n < 0 ? s3_lock_fail(e) : 0;
	buf_done(&o->text);
	o->text = *text;
	*text = (struct buf){0};
	memcpy(o->etag, reply.etag, sizeof(o->etag));
	o->is_current = reply.etag[0] != '\0';
	return 1;
}

/*
 * Only a reply of success ends the loop.  After an unknown outcome, `edit` sees whether the earlier
 * write took effect.  A renewal then writes again, because it cannot tell when that write was sent.
 */
int s3_copy_update(struct s3_lock *c, struct s3_copy *o, s3_edit_fn *edit, void *arg,
                   int64_t deadline_ns, struct err *e)
{
	const uint32_t step = c->lock.token != 0 ? THROTTLED_HOLDER_STEP : THROTTLED_OTHER_STEP;
	char refused[S3_ETAG_SIZE] = "";

	for (uint32_t attempt = 1;; attempt++) {
		struct buf text = {0};
		int n;

		if (!o->is_current && s3_copy_read(c->s3, o, deadline_ns, e) < 0)
			return -1;
		/* A server that has refused the current ETag may need its other form. */
		if (refused[0] != '\0' && strcmp(refused, o->etag) == 0 &&
		    s3_lock_probe(c, deadline_ns, e) < 0)
			return -1;
		n = edit(arg, &text, e);
		if (n <= 0) {
			buf_done(&text);
			return n;
		}
		n = write_if_unchanged(c, o, &text, deadline_ns, e);
		buf_done(&text);
		if (n > 0 || (n < 0 && !lock_error_is_transient(e)))
			return n;
		snprintf(refused, sizeof(refused), "%s", n == 0 ? o->etag : "");
		if (n == 0)
			err_set(e, LOCK_BUSY, "other clients keep changing the object '%s'",
			        o->name);
		if (!s3_lock_await_retry(o->is_throttled ? step : attempt, deadline_ns))
			return -1;
	}
}

/* ---- The record of a lock. */

/* The time is read after the reply has arrived, so the holder's lease began before it. */
static int decode_lock_object(struct s3_lock *c, struct err *e)
{
	struct span text = {0};

	if (c->object.etag[0] != '\0')
		text = c->object.text.len > 0 ? buf_span(&c->object.text) : span_str("");
	if (record_decode(&c->record, text, clock_mono_ns(), e) == 0)
		return 0;
	return err_wrap(e, "'%s'", c->object.name);
}

int s3_lock_read(struct s3_lock *c, int64_t deadline_ns, struct err *e)
{
	return s3_copy_read(c->s3, &c->object, deadline_ns, e) < 0 ? -1 : decode_lock_object(c, e);
}

struct record_edit {
	struct s3_lock *c;
	s3_change_fn *change;
	void *arg;
};

static int edit_lock_record(void *arg, struct buf *ret, struct err *e)
{
	const struct record_edit *edit = arg;
	uint64_t nonce;
	const int n = decode_lock_object(edit->c, e) < 0 ? -1 : edit->change(edit->c, edit->arg);

	if (n <= 0)
		return n;
	if (rand_bytes(&nonce, sizeof(nonce), e) < 0)
		return -1;
	record_encode(ret, &edit->c->record, nonce);
	return 1;
}

int s3_lock_update(struct s3_lock *c, s3_change_fn *change, void *arg, int64_t deadline_ns,
                   struct err *e)
{
	struct record_edit edit = {c, change, arg};

	return s3_copy_update(c, &c->object, edit_lock_record, &edit, deadline_ns, e);
}
