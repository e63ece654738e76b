#include "evlog/store/backend.h"

#include <errno.h>
#include <stdlib.h>

#include "base/url/url.h"
#include "evlog/read/removed.h"
#include "evlog/store/store_impl.h"
#include "evlog/write/commit_impl.h"
#include "os/access/owner.h"

static const struct evlog_backend *find_backend(const char *path)
{
	return url_is_postgresql(path) ? &pg_backend : &dir_backend;
}

int evlog_create(const char *path, const struct evlog_init *init, struct err *e)
{
	return find_backend(path)->create(path, init, e);
}

struct evlog *evlog_open(const char *path, const struct evlog_config *cfg, struct buf *ret_note,
                         struct err *e)
{
	struct evlog *s = calloc(1, sizeof(*s));

	if (s == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	s->backend = find_backend(path);
	s->io = cfg->io != NULL ? cfg->io : &io_store;
	s->dir = s->log_dir = s->index_dir = s->lost_dir = s->lock = s->log_fd = -1;
	s->lock_timeout_ms = cfg->lock_timeout_ms;
	s->no_recover = cfg->no_recover;
	s->now_ns = cfg->now_ns;
	s->key_mask = UINT64_MAX;
	s->ret_note = ret_note;
	if (s->backend->attach(s, path, cfg, e) < 0) {
		err_wrap(e, "'%s'", path);
		evlog_close(s);
		return NULL;
	}
	s->ret_note = NULL;
	return s;
}

void rules_drop(struct rules *r)
{
	for (size_t i = 0; i < r->count + r->cancelled; i++)
		free(r->v[i].text);
	free(r->v);
	*r = (struct rules){0};
}

void evlog_close(struct evlog *s)
{
	if (s == NULL)
		return;
	s->backend->close(s);
	rules_drop(&s->rules);
	seqs_done(&s->erasures.streams);
	buf_done(&s->erasures.masked);
	free(s->path);
	free(s);
}

int evlog_require_format(struct evlog *s, struct err *e)
{
	if (s->format < EVLOG_FORMAT && s->backend->require_format(s, e) < 0)
		return err_wrap(e, "'%s'", s->path);
	s->format = EVLOG_FORMAT;
	return 0;
}

int store_require_directory(const struct evlog *s, const char *what, const char *advice,
                            struct err *e)
{
	if (s->backend == &dir_backend)
		return 0;
	return err_set(e, EVLOG_FOREIGN, "%s is not possible in PostgreSQL; %s", what, advice);
}

/* ---- The end of the log, and writing. */

uint64_t evlog_durable(const struct evlog *s)
{
	return s->backend->durable(s);
}

uint64_t evlog_written(const struct evlog *s)
{
	return s->backend->written(s);
}

bool evlog_wait(struct evlog *s, uint64_t seen, int64_t timeout_ms)
{
	return s->backend->wait(s, seen, timeout_ms);
}

bool evlog_explain_wait(struct evlog *s, struct err *ret)
{
	return s->backend->explain_wait(s, ret);
}

int evlog_commit(struct evlog *s, struct commit *c, enum commit_mode mode, int64_t now_ns,
                 struct commit_result *r, struct err *e)
{
	*r = (struct commit_result){0};
	c->now_ns = now_ns;
	return c->count == 0 && c->check_count == 0 ? 0 : s->backend->commit(s, c, mode, r, e);
}

int evlog_sync(struct evlog *s, uint64_t sequence, struct err *e)
{
	return s->backend->sync(s, sequence, e);
}

int evlog_sync_others(struct evlog *s, struct err *e)
{
	return s->backend->sync_others(s, e);
}

/* ---- Reading. */

int evlog_get(struct evlog *s, uint64_t seq, struct frame *f, struct err *e)
{
	return seq == 0 || seq > evlog_durable(s) ? 0 : s->backend->reader->get(s, seq, f, e);
}

int evlog_seek_oldest(struct evlog *s, struct frame *f, struct err *e)
{
	return s->backend->reader->seek_oldest(s, f, e);
}

int evlog_first_version(struct evlog *s, struct span stream, uint64_t at_most, uint32_t *ret,
                        struct err *e)
{
	return s->backend->reader->first_version(s, stream, at_most, ret, e);
}

int evlog_get_version(struct evlog *s, struct span stream, uint32_t version, uint64_t at_most,
                      struct frame *f, struct err *e)
{
	const struct stream_range one = {stream, version, version, at_most};

	return s->backend->reader->get_version(s, &one, f, e);
}

int evlog_stream_seqs(struct evlog *s, struct span stream, uint32_t from, uint32_t to,
                      uint64_t at_most, struct seqs *seqs, struct err *e)
{
	const struct stream_range range = {stream, from, to, at_most};

	return s->backend->reader->stream_seqs(s, &range, seqs, e);
}

int evlog_find_by_id(struct evlog *s, struct span stream, struct span id, uint64_t at_most,
                     struct frame *f, struct err *e)
{
	const struct stream_range all = {stream, 0, UINT32_MAX, at_most};

	return s->backend->reader->find_by_id(s, &all, id, f, e);
}

int evlog_selected_seqs(struct evlog *s, stream_selects_fn *selects, void *arg, uint64_t first,
                        uint64_t last, struct seqs *seqs, struct err *e)
{
	const struct stream_selection which = {selects, arg, first, last};

	return s->backend->reader->selected_seqs(s, &which, seqs, e);
}

void evlog_prefetch_seqs(struct evlog *s, const struct seqs *sorted)
{
	if (s->backend->reader->prefetch_seqs != NULL)
		s->backend->reader->prefetch_seqs(s, sorted);
}

void evlog_prefetch(struct evlog *s, const struct span *streams, size_t n)
{
	if (s->backend->reader->prefetch != NULL)
		s->backend->reader->prefetch(s, streams, n);
}

struct scan *scan_new(struct evlog *s, uint64_t first, struct err *e)
{
	return s->backend->reader->scan_new(s, first < 1 ? 1 : first, e);
}

enum scan_result scan_next(struct scan *sc, uint64_t last, struct frame *f, struct damage *d,
                           struct err *e)
{
	return sc->reader->scan_next(sc, last, f, d, e);
}

void scan_free(struct scan *sc)
{
	if (sc != NULL)
		sc->reader->scan_free(sc);
}
