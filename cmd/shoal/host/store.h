/* store: the kinds of stores that a backup can hold, and what it records about each store. */
#ifndef SHOAL_CMD_SHOAL_HOST_STORE_H
#define SHOAL_CMD_SHOAL_HOST_STORE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "host/account.h"

/* The subdirectory of sagarun's private directory with the key that encrypts variables. */
#define SAGA_SECRET_DIR "/secret"

enum store_form {
	FORM_EVENTS, /* An event store, which evlog copies. */
	FORM_FILES,  /* Selected files of one directory. */
	FORM_FENCE,  /* A file of `dlock fence`.  Only its fencing token is saved. */
	FORM_SHARED, /* The data of a raftd cluster or a chordd ring, saved as one file. */
};

enum kind_id {
	KIND_SETTINGS,
	KIND_DAEMON_SETTINGS,
	KIND_KEYS,
	KIND_SAGA_KEYS,
	KIND_EVLOG,
	KIND_SAGARUN,
	KIND_SAGA_FILES,
	KIND_SAGA_SECRET,
	KIND_VIGIL_TABLE,
	KIND_VIGIL_RUNS,
	KIND_VIGIL,
	KIND_SERVER_TABLE,
	KIND_SERVER,
	KIND_SERVER_MESSAGES,
	KIND_SERVER_QUEUE,
	KIND_FENCE,
	KIND_DLOCK,
	KIND_TALLY,
	KIND_DCACHE,
	KIND_BREAKER,
	KIND_RATELIMIT,
	KIND_BACKOFF,
	KIND_SPAN,
	KIND_RAFTD,
	KIND_CHORDD,
	KIND_COUNT
};

struct store_kind {
	const char *name;
	enum store_form form;
	const char *tool;     /* The tool whose directory contains the store, or NULL. */
	const char *variable; /* The environment variable that names the tool's directory. */
	const char *subpath;  /* Path of the store within the tool's directory, or NULL. */
	/* For FORM_FILES, `patterns` (base/patterns.h) or `includes_file` selects the files. */
	const char *patterns;
	bool (*includes_file)(int dir, const char *file);
	const char *why_left_out; /* Why this kind is never saved, or NULL if it is saved. */
	bool is_secret;           /* Saved only with --keys. */
	/* A restore keeps files that have changed since the backup, and does not fail. */
	bool is_transient;
	bool is_auxiliary; /* Only supplements an event store, so its last copy is not preserved. */
	/* A new directory at the same path is another store, with new counters or a new key. */
	bool has_dir_identity;
};

extern const struct store_kind store_kinds[KIND_COUNT];

/*
 * Returns true if the file in `dir` belongs to a store of this kind, which must be of FORM_FILES.
 */
bool store_kind_has_file(enum kind_id kind, int dir, const char *file);

enum store_state {
	STORE_FOUND, /* Found, but not saved yet. */
	STORE_SAVED,
	STORE_LEFT_OUT,
	STORE_FAILED,
	STORE_GONE,    /* No longer exists, but an older backup has it. */
	STORE_EXPIRED, /* Removed from an old backup that is kept for other stores. */
};

/* How the directory is chosen to which a store is restored. */
enum store_place {
	/* The directory that the kind's variable or default names at restore time. */
	PLACE_VARIABLE,
	/* Like PLACE_VARIABLE, but named in the settings file, which is also restored. */
	PLACE_SETTING,
	PLACE_HOME, /* The same path relative to the user's home directory. */
	PLACE_PATH, /* The same absolute path. */
};

struct ownership { /* `owner` is NULL in backups of version 0.1.0. */
	const char *owner, *group;
	mode_t mode;
};

/*
 * A store found on this host or listed in a backup.  All strings stay valid until the program
 * exits, and are NULL where they do not apply.
 */
struct host_store {
	enum kind_id kind;
	enum store_state state;
	enum store_place place;
	const char *name; /* Name of the store's directory or file within a backup. */
	const char *path; /* Path of the store's directory. */
	const char *file; /* If the store is a single file, its name in that directory. */
	const char *tail; /* The part of `path` below the tool's directory or the home directory. */
	const char *user; /* The store's user, if root found it among another user's stores. */
	const char *why;  /* Why the store was not saved, or was saved only in part. */
	const char *id;   /* Identity of the store, which changes if another store replaces it. */
	uint64_t last; /* The last sequence of an event store, or the fencing token of a fence. */
	uint64_t size; /* The size of a ring's export in bytes, or 0 if it was not recorded. */
	struct ownership dir, files; /* `files` is used only for event stores and fences. */
	/* "OWNER:GROUP:MODE/" for each parent directory, from the innermost outward. */
	const char *parents;
	ino_t inode; /* Inode and device of `path` when it was found.  They are not saved. */
	dev_t device;
};

#define STORES_MAX 20000

struct store_list {
	struct host_store *at;
	size_t count;
};

/* Adds a copy of s to the list.  This invalidates pointers into the list. */
void store_list_add(struct store_list *l, const struct host_store *s);
struct host_store *store_list_find(const struct store_list *l, const char *name);
void store_list_done(struct store_list *l);

/* Returns the position after the last store.  An empty list may have no array to add 0 to. */
static inline const struct host_store *store_list_end(const struct store_list *l)
{
	return l->count > 0 ? l->at + l->count : l->at;
}

static inline enum store_form store_form(const struct host_store *s)
{
	return store_kinds[s->kind].form;
}

static inline bool store_is_complete(const struct host_store *s)
{
	return s->state == STORE_SAVED && s->why == NULL;
}

/*
 * Returns true for the caller's main stores of evlog, sagarun and vigil.  Once such a store has
 * been backed up, a later backup fails if it is missing.
 */
bool store_is_primary(const struct host_store *s);

/* Returns true if the saved copy `newer` makes the saved copy `old` unnecessary. */
bool store_supersedes(const struct host_store *newer, const struct host_store *old);

/* Returns the store's name for messages.  Shared stores are shown without their file extension. */
const char *store_display_name(const struct host_store *s);

/*
 * Returns true if the text is valid UTF-8.  The lists in a backup are JSON, which cannot hold other
 * text.
 */
bool store_is_utf8(const char *text);

struct ownership ownership_of(const struct stat *st);

/* Formats a string that stays valid until the program exits.  Exits if memory runs out. */
const char *format_permanent(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* These functions return such a string with the same text.  keep_text() also frees the buffer. */
const char *keep_span(struct span text);
const char *keep_text(struct buf *b);
/* Returns such a string with the text in printable form. */
const char *keep_printable(struct span text);

#endif
