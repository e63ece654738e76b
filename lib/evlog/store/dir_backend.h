/* dir_backend: the functions with which a directory implements the operations of backend.h. */
#ifndef SHOAL_EVLOG_STORE_DIR_BACKEND_H
#define SHOAL_EVLOG_STORE_DIR_BACKEND_H

#include "evlog/store/backend.h"

extern const struct evlog_reader dir_reader;

int dir_create(const char *path, const struct evlog_init *init, struct err *e);
int dir_open_store(struct evlog *s, const char *path, const struct evlog_config *cfg,
                   struct err *e);
void dir_close_store(struct evlog *s);
int dir_require_format(struct evlog *s, struct err *e);
bool dir_wait(struct evlog *s, uint64_t seen, int64_t timeout_ms);
bool dir_explain_wait(struct evlog *s, struct err *ret);
int dir_commit(struct evlog *s, struct commit *c, enum commit_mode mode, struct commit_result *r,
               struct err *e);
int dir_sync(struct evlog *s, uint64_t sequence, struct err *e);
int dir_sync_others(struct evlog *s, struct err *e);

int dir_get(struct evlog *s, uint64_t seq, struct frame *f, struct err *e);
int dir_next_frame(struct evlog *s, uint64_t *seq, uint64_t at_most, struct frame *f,
                   struct err *e);
int dir_newest_frame(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
                     struct err *e);
int dir_previous_frame(struct evlog *s, struct frame *f, struct err *e);
int dir_seek_oldest(struct evlog *s, struct frame *f, struct err *e);
int dir_first_version(struct evlog *s, struct span stream, uint64_t at_most, uint32_t *ret,
                      struct err *e);
int dir_get_version(struct evlog *s, const struct stream_range *one, struct frame *f,
                    struct err *e);
int dir_stream_seqs(struct evlog *s, const struct stream_range *range, struct seqs *seqs,
                    struct err *e);
int dir_find_by_id(struct evlog *s, const struct stream_range *in, struct span id, struct frame *f,
                   struct err *e);
int dir_selected_seqs(struct evlog *s, const struct stream_selection *which, struct seqs *seqs,
                      struct err *e);
int dir_find_erasures(struct evlog *s, uint64_t *after, uint64_t last, struct err *e);
int dir_each_head(struct evlog *s, uint64_t at_most, head_fn *fn, void *arg, struct err *e);
void dir_prefetch(struct evlog *s, const struct span *streams, size_t n);

struct scan *dir_scan_new(struct evlog *s, uint64_t first, struct err *e);
enum scan_result dir_scan_next(struct scan *base, uint64_t last, struct frame *f, struct damage *d,
                               struct err *e);
void dir_scan_free(struct scan *base);

/* Makes a scan of a directory also return stubs (frames of kind X), for verify. */
void scan_include_stubs(struct scan *base);

#endif
