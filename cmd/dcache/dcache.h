/* dcache: declarations that the files of the dcache(1) command line share. */
#ifndef SHOAL_CMD_DCACHE_H
#define SHOAL_CMD_DCACHE_H

#include "dcache/store.h"
#include "tool/opt.h"
#include "tool/report/status.h"

/* Time that the store may use before a command runs without it. */
#define BUDGET_NS        (300 * INT64_C(1000000))
/* Time allowed for each byte of a result that is transferred, outside the budget. */
#define BYTE_NS          100
/* Timeout for store operations that have no such fallback. */
#define STORE_TIMEOUT_NS (5 * INT64_C(1000000000))
/* Time for which dcache keeps what it knows about files and earlier runs. */
#define NOTE_TTL_NS      (INT64_C(1000000000) * 86400 * 7)

#define DCACHE_LATE     1510 /* Error code: the time in $DEADLINE has passed. */
#define DCACHE_NO_STORE 1511 /* Error code: no store was specified, and there is no default. */

/* ---- store.c */

/*
 * The options that all verbs accept.  parse_cache_store_option() handles them, and returns false
 * for any other option.
 */
extern const struct opt store_options[];
bool parse_cache_store_option(const struct opts *o, int id);

/*
 * Opens the store that the options or DCACHE_STORE select.  Returns NULL on error.  A missing
 * directory is created, except for a listing, which fails with ENOENT.
 */
struct cache *open_cache(unsigned needs, struct err *e);
/* Like open_cache(), but exits on error. */
struct cache *open_cache_or_exit(unsigned needs);

/*
 * Opens the user's private cache on this host, for data that other users must not see.  That is the
 * store itself if it is a directory.  Returns NULL if the cache is missing or cannot be created.
 */
struct cache *open_private_cache(bool create);

/*
 * These functions keep data under a kind and an id in the private cache, and ignore errors.
 * Loading fills an empty buffer.
 */
void load_private_note(const char *kind, const char *id, struct buf *ret);
void save_private_note(const char *kind, const char *id, struct span note);

/*
 * Returns the store as the user has specified it, or NULL for the default.  Call this after opening
 * the store.
 */
const char *store_name(void);
/* Returns the path of the store, or NULL if the store is not a directory. */
const char *store_directory(void);
enum url_scheme store_scheme(void);

/* Parses the operand TTL, and exits if it is invalid. */
int64_t parse_ttl_operand(const char *text);

/* Parses the operand KEY, and exits if it is invalid. */
struct span parse_key_operand(const char *text);

/*
 * Parses the options of a verb that has only the store's options and possibly --json, and starts
 * the verb's time limit.  Returns true if --json was given.
 */
bool parse_value_verb_options(struct opts *o);

/* Executes a request for the value "dcache:KIND:ID".  A kind has at most 15 bytes. */
void execute_note_request(struct cache *c, const char *kind, const char *id, struct cache_op *op,
                          int64_t timeout_ns);

/* Returns the prefix of all keys, which may be empty.  Exits if DCACHE_PREFIX is invalid. */
struct span key_prefix(void);

/* ---- time_limit.c */

/* Returns $DEADLINE as a wall-clock time, or DEADLINE_NEVER. */
int64_t time_limit_due_ns(void);
/* Returns the deadline for a wait that begins now, as a time of clock_mono_ns(). */
int64_t time_limit_end_ns(void);
/*
 * Makes the process exit with status 124 at time_limit_end_ns(), for waits that have no limit of
 * their own.  `what` completes the message "the time in DEADLINE has passed while ...".  status_fd
 * may be -1.
 */
void time_limit_start(const char *what, int status_fd);
void time_limit_stop(void);
/* Calls time_limit_start() for the whole duration of a verb that runs no command. */
void time_limit_whole_verb(void);

/* ---- sign.c */

struct signing {
	/* Paths from --sign and --trust or their environment variables, or NULL. */
	const char *key_path, *trust_path;
	unsigned char secret[CRYPT_KEY_LEN];
	struct buf trusted; /* The trusted public keys, concatenated. */
};

/* Loads the signing key and the trusted keys, and exits if their files are invalid. */
void load_signing_keys(struct signing *s);
/* Returns the secret key for signing, or NULL if there is none. */
const unsigned char *signing_key(const struct signing *s);
/* Returns true if a valid blob is signed with a trusted key, or if no key is in use. */
bool is_result_trusted(const struct signing *s, struct span blob);
int dcache_keygen(struct opts *o);

/* ---- ls.c */

/*
 * Opens the store and appends its results as an array of struct cache_listed, newest first.
 * Returns NULL if the store does not exist yet, and exits on error.
 */
struct cache *list_cached_results(struct buf *ret);

/* ---- values.c */

/* Opens the store and executes the requests.  Returns how many found their key, or exits. */
int execute_ops_or_exit(unsigned needs, struct cache_op *ops, size_t count);
/* Returns an array with a request for the key in each operand.  The caller frees it. */
struct cache_op *parse_key_operands(const struct opts *o, enum cache_verb verb);

/* ---- The verbs. */

int dcache_run(struct opts *o);
int dcache_why(struct opts *o);
int dcache_forget(struct opts *o);
int dcache_get(struct opts *o);
int dcache_set(struct opts *o);
int dcache_del(struct opts *o);
int dcache_touch(struct opts *o);
int dcache_incr(struct opts *o);
int dcache_stat(struct opts *o);
int dcache_ls(struct opts *o);
int dcache_pipe(struct opts *o);
int dcache_nodes(struct opts *o);

extern const struct opt run_options[], why_options[], forget_options[], ls_options[],
    json_options[];

#endif
