/*
 * location: finds the store of a tool from its option, its environment variable, or the default.
 *
 * A tool declares once which stores it accepts, and every verb finds the store with one call:
 *
 *	static const struct store_rules rules = {.variable = "EVLOG_STORE", .kinds = STORE_DIR};
 *	struct store_target store;
 *	store_target_find(&store, &rules, given);
 *	... store.url ...
 *	store_target_done(&store);
 */
#ifndef SHOAL_TOOL_STORE_LOCATION_H
#define SHOAL_TOOL_STORE_LOCATION_H

#include "base/buf.h"
#include "base/crypt.h"
#include "base/url/url.h"
#include "net/client/credentials.h"

enum store_kinds {
	STORE_DIR = 1,    /* a path or file:DIR */
	STORE_DAEMON = 2, /* http://HOST:PORT,..., https:// or unix:PATH */
	STORE_SERVER = 4, /* the other URLs: redis://, etcd:// and so on */
	STORE_POSTGRESQL = 8,
	STORE_ANY = 15
};

/* Describes which stores a tool accepts. */
struct store_rules {
	const char *variable;   /* the environment variable: "EVLOG_STORE" */
	const char *inherited;  /* The variable with an enclosing call's store, or NULL. */
	const char *url;        /* The default store, or NULL for the tool's state directory. */
	enum store_kinds kinds; /* The accepted kinds, ORed together. */
	const char *param;      /* The only parameter allowed in a daemon's URL, or NULL. */
	/*
	 * Set for dlock, where -s means --shared.  Messages then do not suggest -s or repeat the
	 * store, and a URL that cannot be parsed is a usage error.
	 */
	bool has_no_letter;
	bool allows_size; /* The URL of a directory may have the parameter `size`. */
	bool allows_path; /* A daemon's URL may have a path; see remote_base_path(). */
};

struct store_target {
	/* The store as the user named it (borrowed), or NULL for the state directory. */
	const char *text;
	struct url url;
	bool is_default; /* neither the option nor the variable was given */
	/* The remaining members are set only for daemons. */
	/* The value of the Authorization header, or empty if there is no access token. */
	struct buf bearer;
	/* `key` is the cluster key, or else the token's hash if the token would cross a network. */
	bool has_key, key_is_token;
	unsigned char key[CRYPT_KEY_LEN];
};

/* Returns the credentials for a daemon, which borrow from t. */
struct credentials store_target_credentials(const struct store_target *t);

/*
 * Determines the store.  `given` is the argument of the store option, or NULL.  Warns about a
 * world-writable directory, but does not check that the store exists.  Free the result with
 * store_target_done().
 *
 * Exits with status 78 if the tool does not accept this kind of store, if the URL contains a
 * password or an unknown parameter, or if tool_key() or read_bearer_token() fails.  No message
 * shows a secret.
 */
void store_target_find(struct store_target *ret, const struct store_rules *rules,
                       const char *given);
void store_target_done(struct store_target *t);

/*
 * From now on, the process exits silently if its store is a missing directory.  TAB completion uses
 * this, because a listing verb might otherwise create the store.
 */
void store_target_require_existing(void);

/*
 * Like store_target_find(), for tools that accept only STORE_DIR and perhaps STORE_POSTGRESQL.
 * Returns the path of the directory or the text of the URL, which the caller frees.
 */
char *find_store_dir(const struct store_rules *rules, const char *given, bool *ret_default);

/*
 * Warns if path is a world-writable directory.  With the sticky bit, as on /tmp, there is no
 * warning, because only the owner of a file can remove it.
 */
void warn_if_all_can_write(const char *path);

#endif
