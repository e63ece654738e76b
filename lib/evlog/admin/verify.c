/*
 * verify: checks the whole log and, with `deep`, also the back pointers and the index.  It changes
 * nothing and stops at the sequence that was durable when it began, so writers can continue.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_each.h"
#include "base/text.h"
#include "evlog/admin/verify_impl.h"
#include "evlog/event/event.h"
#include "evlog/event/same.h"
#include "evlog/segment/stray.h"
#include "evlog/store/admin_backend.h"
#include "evlog/store/dir_backend.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

#define CLOCK_AHEAD_NS   (60 * (uint64_t)TEXT_NS_PER_S)
#define LOST_RECORDS_MAX (1u << 20) /* Largest size of lost/record that is read, in bytes. */

const char *finding_name(enum finding_kind k)
{
	static const char *const names[] = {"damage", "lost",     "torn", "order",
	                                    "index",  "poisoned", "seal", "clock"};

	return names[k];
}

int verify_report(struct verify *v, enum finding_kind kind, const struct damage *where,
                  const char *fmt, ...)
{
	struct finding f = {.kind = kind};
	va_list ap;

	if (where != NULL)
		f.where = *where;
	va_start(ap, fmt);
	vsnprintf(f.text, sizeof(f.text), fmt, ap);
	va_end(ap);
	if (finding_is_fault(kind))
		v->faults++;
	return v->fn(&f, v->arg, v->e);
}

static int report_stray_file(const struct stray_file *f, void *arg, struct err *)
{
	struct damage d = {0};

	segment_path(d.file, sizeof(d.file), f->base);
	return verify_report(arg, FINDING_DAMAGE, &d, "%s", f->text);
}

static int report_frame(struct verify *v, enum finding_kind kind, const struct frame *f,
                        const char *what)
{
	const struct damage d = {.first = f->seq, .last = f->seq};

	return verify_report(v, kind, &d, "sequence %llu, stream '%.*s' version %u: %s",
	                     (unsigned long long)f->seq, (int)f->stream.len, f->stream.p,
	                     f->version, what);
}

/*
 * Checks that a back pointer of f leads to the event of the same stream with the given version, or
 * to a later deletion of that stream.
 */
static int verify_back_pointer(struct verify *v, const struct frame *f, uint64_t to,
                               uint32_t version, const char *what)
{
	struct frame o;
	struct err ignored;
	int r;

	/* A stream that was imported from a compacted store can begin at a version other than 0. */
	if (to == 0)
		return f->version == 0 || f->jump == 0 ? 0
		                                       : report_frame(v, FINDING_ORDER, f, what);
	r = store_read_frame(v->s, to, &o, &ignored);
	/*
	 * A damaged target is reported when the scan reaches it, and a nameless stub cannot be
	 * checked.
	 */
	if (r <= 0 || (o.kind == FRAME_STUB && o.flag != FRAME_REDACTED))
		return 0;
	if (f->version == 0 || o.version >= f->version || o.version < version ||
	    (o.version > version && o.kind != FRAME_DELETED) || !span_is(o.stream, f->stream))
		return report_frame(v, FINDING_ORDER, f, what);
	return 0;
}

/* Returns true if the stream was deleted between two events that have the same id. */
static bool is_deleted_between(struct evlog *s, const struct frame *a, const struct frame *b)
{
	uint64_t old = a->seq < b->seq ? a->seq : b->seq;
	struct frame f = a->seq < b->seq ? *b : *a;
	struct err ignored;
	uint64_t floor;

	return lookup_last_deletion(s, &f, &floor, &ignored) > 0 && floor >= old;
}

/*
 * Looks up f in the index by its id.  Returns 1 if found, 0 if not, or -1 on error.  Sets
 * *ret_twice if the same event (same.h) was written again without a deletion in between.  The
 * lookups leave *f intact, because its bytes belong to the scan.
 */
static int find_frame_in_id_index(struct verify *v, const struct frame *f, bool *ret_twice,
                                  struct err *e)
{
	struct id_cursor at = ID_FIRST;
	struct frame o;
	int r;

	*ret_twice = false;
	while ((r = lookup_id(v->s, f->stream, f->id, &at, &o, e)) > 0 && o.seq != f->seq)
		if (same_source(f->attrs, o.attrs) && !is_deleted_between(v->s, f, &o))
			*ret_twice = true;
	return r;
}

static int check_index(struct verify *v, const struct frame *f)
{
	struct frame o;
	struct err e = {0};
	bool twice;
	int r = find_frame_in_id_index(v, f, &twice, &e);

	if (r >= 0 && twice)
		return report_frame(v, FINDING_ORDER, f, "its id is in the stream twice");
	if (r == 0)
		return report_frame(v, FINDING_INDEX, f, "its id is not in the index");
	r = r < 0 ? r : lookup_head(v->s, f->stream, &o, NULL, &e);
	if (r == 0 || (r > 0 && o.version < f->version))
		return report_frame(v, FINDING_INDEX, f,
		                    "the index does not list the event under its stream");
	if (r < 0 && e.code != EVLOG_DAMAGED && e.code != EVLOG_READ_ONLY)
		return report_frame(v, FINDING_INDEX, f, e.msg);
	return 0;
}

/*
 * Checks the back pointers and index entries of one frame.  The lookups leave *f intact, because
 * its bytes belong to the scan.
 */
static int verify_frame_links(struct verify *v, const struct frame *f)
{
	uint32_t jump = f->version & (f->version - 1);

	if (verify_back_pointer(v, f, f->prev, f->version - 1,
	                        "its pointer to the previous event is wrong") < 0 ||
	    (f->jump != 0 && verify_back_pointer(v, f, f->jump, jump,
	                                         "its jump pointer refers to the wrong event") < 0))
		return -1;
	return frame_is_event(f) ? check_index(v, f) : 0;
}

static void track_future_event(struct verify *v, const struct frame *f)
{
	int64_t now = v->s->now_ns;

	if (now <= 0 || f->time_ns < (uint64_t)now + CLOCK_AHEAD_NS ||
	    (f->time_ns == v->previous_ns && event_recorded_ns(f) != f->time_ns))
		return;
	if (v->future.first == 0)
		v->future.first = f->seq;
	v->future.last = f->seq;
	v->future_ns = f->time_ns;
}

static int report_future_events(struct verify *v)
{
	char time[TEXT_TIME_LEN];

	if (v->future.first == 0)
		return 0;
	text_put_time(time, (int64_t)v->future_ns);
	return verify_report(
	    v, FINDING_CLOCK, &v->future,
	    "a clock was ahead: sequence %llu has the time %.*s, which is in the future",
	    (unsigned long long)v->future.last, TEXT_TIME_LEN, time);
}

int verify_event(struct verify *v, const struct frame *f)
{
	if (f->time_ns < v->previous_ns &&
	    report_frame(v, FINDING_ORDER, f,
	                 "its recorded time is earlier than that of the previous event") < 0)
		return -1;
	track_future_event(v, f);
	v->previous_ns = f->time_ns;
	if (f->seq % PROGRESS_EVENTS == 0)
		store_progress(v->s, f->seq);
	return 0;
}

static int verify_all_frames(struct verify *v, uint64_t last, bool deep)
{
	struct scan *sc = scan_new(v->s, 1, v->e);
	struct damage d;
	struct frame f;
	int r = 1;

	if (sc == NULL)
		return -1;
	scan_include_stubs(sc);
	while (r > 0) {
		r = scan_next(sc, last, &f, &d, v->e);
		if (r == SCAN_DAMAGE &&
		    verify_report(v, FINDING_DAMAGE, &d,
		                  "%llu bytes at offset %llu are not a valid event",
		                  (unsigned long long)d.bytes, (unsigned long long)d.offset) < 0)
			r = -1;
		if (r == SCAN_EVENT &&
		    (verify_event(v, &f) < 0 || (deep && verify_frame_links(v, &f) < 0)))
			r = -1;
	}
	scan_free(sc);
	return r;
}

/*
 * Checks that a compacted segment has as many frames as its range of sequences minus the removed
 * events.
 */
static int verify_event_count(struct verify *v, const struct segment *g, const struct damage *d)
{
	const struct mapping *m = g->map;
	uint64_t want = g->last - g->base + 1 - m->gone;
	uint64_t found = 0;
	struct frame f;

	for (size_t at = FRAME_HEAD_LEN; at + FRAME_SEAL_LEN < m->size; at += f.len) {
		/*
		 * Invalid bytes are reported by the scan of the events, so do not report them
		 * twice.
		 */
		if (frame_parse_header(m->p + at, m->size - at, v->s->salt, &f) != FRAME_OK)
			return 0;
		found++;
	}
	return found == want
	           ? 0
	           : verify_report(v, FINDING_DAMAGE, d, "found %llu events, expected %llu",
	                           (unsigned long long)found, (unsigned long long)want);
}

static int verify_sealed_segment(struct verify *v, struct segment *g)
{
	struct evlog *s = v->s;
	const struct mapping *m;
	struct frame_head h;
	struct frame_seal seal;
	struct damage d = {.first = g->base, .last = g->last};

	segment_path(d.file, sizeof(d.file), g->base);
	if (segment_map(s, g, v->e) < 0)
		return verify_report(v, FINDING_DAMAGE, &d, "%.140s", v->e->msg);
	m = g->map;
	if (!segment_parse_header(s, g->base, m->p, m->size, &h))
		return verify_report(v, FINDING_DAMAGE, &d,
		                     "the first line is not a segment header of this store");
	if (m->size < FRAME_HEAD_LEN + FRAME_SEAL_LEN ||
	    frame_get_seal(m->p + m->size - FRAME_SEAL_LEN, FRAME_SEAL_LEN, s->salt, &seal) !=
	        FRAME_OK ||
	    seal.first != g->base || seal.last != g->last || seal.bytes != m->size ||
	    seal.gone != h.gone) {
		d.offset = m->size < FRAME_SEAL_LEN ? 0 : m->size - FRAME_SEAL_LEN;
		return verify_report(
		    v, FINDING_SEAL, &d,
		    "the seal (the last line) does not match the events of the segment");
	}
	return m->gaps ? verify_event_count(v, g, &d) : 0;
}

static int verify_sealed_segments(struct verify *v)
{
	struct evlog *s = v->s;

	if (segments_load(s, v->e) < 0)
		return -1;
	for (size_t i = 0; i < s->segment_count; i++)
		if (verify_sealed_segment(v, &s->segments[i]) < 0)
			return -1;
	return 0;
}

/*
 * Checks the header and the end of the active segment.  Reports lost events, and a torn tail if no
 * writer can be in the middle of a commit.
 */
static int verify_active_segment(struct verify *v)
{
	struct evlog *s = v->s;
	struct damage d = {.offset = s->ctl->size};
	struct frame_head h;
	char head[FRAME_HEAD_LEN];
	struct stat st;

	segment_path(d.file, sizeof(d.file), s->log_base);
	if (fstat(s->log_fd, &st) < 0)
		return err_sys(v->e, "stat '%s'", d.file);
	if (file_read_at(&io_os, s->log_fd, head, sizeof(head), 0, v->e) < (ssize_t)sizeof(head) ||
	    !segment_parse_header(s, s->log_base, head, sizeof(head), &h))
		if (verify_report(v, FINDING_DAMAGE, &(struct damage){.first = s->log_base},
		                  "%s: the first line is not a segment header of this store",
		                  d.file) < 0)
			return -1;
	if (s->lost_last > 0) {
		d.first = s->lost_first;
		d.last = s->lost_last;
		if (verify_report(v, FINDING_LOST, &d,
		                  "acknowledged events are missing from the log") < 0)
			return -1;
	}
	if (!s->ctl_private || (uint64_t)st.st_size <= d.offset || s->ctl->damaged != 0)
		return 0;
	d.bytes = (uint64_t)st.st_size - d.offset;
	d.first = s->ctl->written + 1;
	d.last = s->ctl->written;
	return verify_report(
	    v, FINDING_TORN, &d,
	    "incomplete write at the end of the log; the next writer will remove it");
}

/* A record in lost/ has a line for each loss.  A missing file has no lines. */
int dir_each_loss(struct evlog *s, bool is_accepted, finding_fn *fn, void *arg, struct err *e)
{
	const char *name = is_accepted ? "record.known" : "record";
	struct buf b = {0};
	struct json_doc doc;
	int r = 0;

	if (s->lost_dir < 0)
		return 0;
	if (untrusted_read(s->lost_dir, name, LOST_RECORDS_MAX, &b, e) < 0)
		r = e->code == ENOENT ? 0 : -1;
	for (struct span rest = buf_span(&b), line; r == 0 && span_next_line(&rest, &line);) {
		struct finding f = {.kind = FINDING_LOST};

		if (json_scan(line.p, line.len, &doc, e) == 0) {
			f.where.first = json_each_u64(&doc.value, "first", 0);
			f.where.last = json_each_u64(&doc.value, "last", 0);
			snprintf(f.text, sizeof(f.text),
			         "acknowledged events were missing at the end of the log when it "
			         "was last recovered");
			r = fn(&f, arg, e);
		}
	}
	buf_done(&b);
	return r;
}

int evlog_each_open_loss(struct evlog *s, finding_fn *fn, void *arg, struct err *e)
{
	/* A server records no losses. */
	return evlog_dir_path(s) == NULL ? 0 : dir_each_loss(s, false, fn, arg, e);
}

static int report_fault(const struct finding *f, void *arg, struct err *e)
{
	struct verify *v = arg;

	v->faults++;
	return v->fn(f, v->arg, e);
}

int dir_verify(struct verify *v, bool deep)
{
	struct evlog *s = v->s;
	const uint64_t last = evlog_durable(s);

	if (store_refresh(s, v->e) < 0 && !s->ctl_private)
		return -1;
	if (ctl_get32(&s->ctl->poison) != 0 &&
	    verify_report(v, FINDING_POISONED, NULL,
	                  "a sync failed (%s): writes are refused until 'evlog repair' is run",
	                  strerror((int)s->ctl->poison)) < 0)
		return -1;
	if (evlog_each_open_loss(s, report_fault, v, v->e) < 0 ||
	    stray_each_file(s, report_stray_file, v, v->e) < 0 || verify_active_segment(v) < 0 ||
	    verify_sealed_segments(v) < 0)
		return -1;
	return verify_all_frames(v, last, deep);
}

int64_t evlog_verify(struct evlog *s, bool deep, finding_fn *fn, void *arg, struct err *e)
{
	struct verify v = {.s = s, .fn = fn, .arg = arg, .e = e};

	return s->backend->admin->verify(&v, deep) < 0 || report_future_events(&v) < 0 ? -1
	                                                                               : v.faults;
}
