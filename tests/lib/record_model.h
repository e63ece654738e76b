/*
 * record_model: the internals of record_io; tests include only record_io.h.
 *
 * A recording is a list of events.  Replaying them into a struct disk_model yields the durable
 * state and the pending changes at each moment, from which an image is chosen.  The model does no
 * I/O.
 */
#ifndef SHOAL_TESTS_LIB_RECORD_MODEL_H
#define SHOAL_TESTS_LIB_RECORD_MODEL_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "base/buf.h"
#include "record_io.h"

#define RECORD_ROOT ((size_t)0) /* the node of the root directory */
#define RECORD_NONE SIZE_MAX

/*
 * A file or directory that existed at any time during the recording.  It is identified by its
 * index.
 */
struct record_node {
	ino_t ino;
	mode_t mode;
	bool is_dir;
	bool mapped;   /* setup.mapped returned true for one of its names. */
	bool dirty;    /* has changes that no sync has covered */
	bool unlinked; /* Its current name has been removed. */
	size_t dir;    /* The directory in which the node was last seen. */
	char *name;
	struct buf seen; /* For a mapped file, its contents as last recorded. */
};

enum record_kind {
	RECORD_ENTER,  /* `node` was created or linked as (dir, name). */
	RECORD_REMOVE, /* The entry (dir, name) of `node` was removed. */
	RECORD_RENAME, /* `node` was renamed from (dir, name) to (to_dir, to_name). */
	RECORD_WRITE,  /* len bytes of `data`, or zeros if NULL, were written at offset `at`. */
	RECORD_SIZE,   /* The size of `node` was set to `at`. */
	RECORD_SYNC,   /* A file was synced. */
	RECORD_SYNC_FAILED, /* The sync of a file failed. */
	RECORD_SYNC_DIR,
};

struct record_event {
	enum record_kind kind;
	bool call;  /* False for initial contents, and for a change detected in a mapped file. */
	char *what; /* Description of the call, such as "pwrite 'log/1' 300 at 512". */
	size_t node;
	size_t dir;
	size_t to_dir;
	char *name;
	char *to_name;
	size_t at;
	size_t len;
	unsigned char *data;
};

struct record_marked {
	char *text;
	size_t events; /* Number of events before this call of record_io_mark(). */
};

struct record_io {
	struct record_io *outer; /* The recorder that was active before this recorder started. */
	const struct io *base;
	bool (*mapped)(const char *path);
	char *root;
	dev_t dev;
	bool busy; /* Images are being built, so nothing is recorded. */
	/* The first call that could not be recorded.  The code is 0 if there is none. */
	struct err bad;
	struct record_node *nodes;
	size_t n_nodes;
	struct record_event *events;
	size_t n_events;
	size_t n_initial; /* Number of leading events that describe the initial contents. */
	size_t n_calls;
	struct record_marked *marks;
	size_t n_marks;
};

/* A directory entry. */
struct record_entry {
	size_t dir;
	size_t node;
	const char *name;
};

struct record_names {
	struct record_entry *v;
	size_t n;
};

struct disk_model;

/* Selects one of the states that a crash may leave. */
struct model_choice {
	enum record_mix mix;
	uint64_t seed;
	bool any_order;
	enum record_mapped mapped;
};

/*
 * The contents of a file in an image.  They are borrowed from the model unless `owned` is set,
 * which the caller then frees.
 */
struct model_bytes {
	const char *data;
	char *owned;
	size_t len;
	uint64_t hash;
};

/* Creates an empty model.  The recording must not change while the model is in use. */
struct disk_model *model_new(const struct record_io *r);
void model_free(struct disk_model *m);
/* Applies the next event, given by its index, to the model. */
void model_step(struct disk_model *m, size_t event);
bool model_is_dirty(const struct disk_model *m);
/* Returns true if the model has a mapped file, durable or not. */
bool model_has_mapped(const struct disk_model *m);
/*
 * Computes the directory entries of an image, including those of unreachable directories.  The
 * caller frees names->v.
 */
void model_names(const struct disk_model *m, const struct model_choice *c,
                 struct record_names *names);
struct model_bytes model_content(struct disk_model *m, size_t node, const struct model_choice *c);

/* ---- record_names.c: directory entries, and the pending changes that an image keeps */

struct pending_name {
	const struct record_event *event;
	bool durable;
};

/* Initializes *to with a copy of the entries in *from. */
void names_copy(struct record_names *to, const struct record_names *from);
void names_apply(struct record_names *names, const struct record_event *ev);
/* Applies to the durable names those pending changes that the choice keeps. */
void names_choose(struct record_names *names, const struct pending_name *pending, size_t n,
                  size_t n_nodes, const struct model_choice *c);

/* ---- Utilities for all parts of record_io */

uint64_t record_rand(uint64_t *state);
uint64_t record_hash(const void *p, size_t n, uint64_t seed);
/* Allocates zeroed memory, and aborts on failure. */
void *record_alloc(size_t n);
void *record_grow(void *v, size_t n, size_t size);
char *record_strdup(const char *s);
void record_check_buf(const struct buf *b);

/* ---- record_note.c: adding events.  `call` is NULL for changes that were observed, not called */

size_t record_find_node(const struct record_io *r, const struct stat *st);
/* Returns the node of a path's directory, and sets *ret_name to the last component of the path. */
size_t record_find_dir(const struct record_io *r, int dir, const char *path, const char **ret_name);
/* Formats (dir, name) as a path relative to the root. */
void record_path(const struct record_io *r, size_t dir, const char *name, char path[PATH_MAX]);
size_t record_add_node(struct record_io *r, const struct stat *st);
void record_add_enter(struct record_io *r, size_t node, size_t dir, const char *name,
                      const char *call);
void record_add_remove(struct record_io *r, size_t node, size_t dir, const char *name,
                       const char *call);
/* Records a rename.  `target` is the node that had the new name before, or RECORD_NONE. */
void record_add_rename(struct record_io *r, size_t node, size_t dir, const char *name,
                       size_t to_dir, const char *to_name, size_t target);
/*
 * Records a write.  `what` comes from record_describe(), and the recording takes ownership of it.
 */
void record_add_write(struct record_io *r, size_t node, const void *p, size_t len, size_t at,
                      char *what);
void record_add_size(struct record_io *r, size_t node, size_t size, char *what);
void record_add_sync(struct record_io *r, size_t node, const char *call, int result);
char *record_describe(const struct record_io *r, const char *call, size_t node, const char *more);
/* Records the changes that were made through mappings since the last scan. */
void record_scan_mapped(struct record_io *r);
void record_set_unsupported(struct record_io *r, const char *call, const char *name,
                            const char *why);
void record_free(struct record_io *r);

/* ---- record_tree.c: directory trees on disk */

struct tree_file {
	char *path; /* relative to the root */
	size_t node;
	struct model_bytes bytes; /* The contents, for a regular file. */
};

struct disk_tree {
	struct tree_file *v; /* Each directory precedes its contents. */
	size_t n;
	uint64_t hash;
	bool has_mapped;
};

/* Records the initial contents of the root. */
int record_read_tree(struct record_io *r, struct err *e);
void tree_build(struct disk_tree *t, struct disk_model *m, const struct record_io *r,
                const struct model_choice *c);
void tree_done(struct disk_tree *t);
int tree_write(const struct disk_tree *t, const struct record_io *r, const char *dir,
               struct err *e);
/* Fails if the tree, built from the recording, differs from the real contents of the root. */
int tree_compare(struct disk_tree *t, struct record_io *r, struct err *e);

#endif
