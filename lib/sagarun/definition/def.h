/*
 * def: parses the JSON definition of a saga, as described in sagarun-format(5).
 *
 * Pure.  A struct saga_def owns everything that it points to.  It does not change after parsing,
 * except that a script adds steps to its definition.  Steps are numbered in the order of the text.
 * Errors are reported with line and column: an unknown key, a value of the wrong type, a dependency
 * on a missing step, a cycle, or a placeholder that can never be filled.
 */
#ifndef SHOAL_SAGARUN_DEFINITION_DEF_H
#define SHOAL_SAGARUN_DEFINITION_DEF_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/arena.h"
#include "base/backoff.h"
#include "base/err.h"
#include "base/json/json_each.h"
#include "base/span.h"
#include "guard/rate.h"

/* Maximum bytes of a definition, or of one step of a script. */
#define SAGA_DEF_MAX      (4u << 20)
#define SAGA_STEPS_MAX    10000u
#define SAGA_PARAMS_MAX   100u
#define SAGA_NAME_MAX     64u /* Maximum bytes in the name of a step or parameter. */
#define SAGA_JOBS_MAX     64u
#define SAGA_JOBS         8u   /* Default for `jobs`. */
#define SAGA_EXIT_MAX     255u /* Greatest exit status. */
#define SAGA_CODES_MAX    599u /* Greatest HTTP status. */
#define SAGA_FACTOR_MAX   100u
#define SAGA_HOLDERS_MAX  64u   /* Maximum holders of a step's `limit`. */
#define SAGA_BULKHEAD_MAX 1000u /* Maximum holders of a step's `bulkhead`. */

#define SAGA_SHELL_WORDS 16u /* Maximum words in the key `shell`. */

#define SAGA_VARIABLES_MAX 100u /* Maximum environment variables that a definition can require. */

#define SAGA_NO_STEP UINT16_MAX

/* Format 1 has no saved environments, and runs shell text without the options -e and -u. */
#define SAGA_FORMAT 2u

/* Flags for the failures that are retried, in addition to the statuses in `codes`. */
enum saga_retry_flags {
	SAGA_ON_TEMP = 1,    /* Exit status 75: a temporary failure without effect. */
	SAGA_ON_TIMEOUT = 2, /* The attempt timed out, so its outcome is unknown. */
	SAGA_ON_SIGNAL = 4,  /* A signal killed the command, so its outcome is unknown. */
	/* Connecting failed, or the connection was lost with an unknown outcome. */
	SAGA_ON_CONN = 8,
};

/* A set of exit statuses and HTTP statuses, as a bitmap. */
struct saga_codes {
	uint64_t bits[(SAGA_CODES_MAX + 64) / 64];
};

static inline void saga_codes_add(struct saga_codes *c, unsigned status)
{
	c->bits[status / 64] |= UINT64_C(1) << (status % 64);
}

static inline bool saga_codes_have(const struct saga_codes *c, unsigned status)
{
	return status <= SAGA_CODES_MAX && (c->bits[status / 64] >> (status % 64) & 1) != 0;
}

struct saga_retry {
	uint32_t max;     /* Maximum number of attempts, or 0 for no limit. */
	int64_t delay_ns; /* Delay before the second attempt. */
	int64_t cap_ns;   /* Upper limit for the delay. */
	unsigned factor;  /* The delay is multiplied by this factor after each attempt. */
	enum backoff_jitter jitter;
	unsigned on; /* Flags of enum saga_retry_flags. */
	/* Statuses to retry: exit statuses up to SAGA_EXIT_MAX, and HTTP statuses above that. */
	struct saga_codes codes;
};

struct step_kind;

/* The action of a step, of its check or undo, or of a hook. */
struct saga_command {
	/* The kind of action (step_kind.h), or NULL if the command is absent. */
	const struct step_kind *kind;
	const void *spec; /* Data that kind->parse() creates for the other functions of the kind. */
	char *const *argv; /* The arguments, terminated by NULL. */
	bool shell;        /* argv[0] is shell code, in which no placeholders are expanded. */
	char *const *shell_words;  /* The shell and its options, or NULL for /bin/sh -c. */
	const char *signal;        /* Name of the signal that a `wait` step waits for, or NULL. */
	const char *const *params; /* NAME=VALUE pairs for an inner saga, terminated by NULL. */
	int64_t timeout_ns;        /* Timeout of one attempt, or 0 for no limit. */
	int64_t kill_after_ns;     /* Time between SIGTERM and SIGKILL. */
	struct saga_retry retry;
};

/* Format of a step's output, which is a command's stdout or the body of an HTTP reply. */
enum saga_output { SAGA_OUTPUT_NONE, SAGA_OUTPUT_TEXT, SAGA_OUTPUT_JSON };

/* Which steps are undone when the saga fails. */
enum saga_undo_on {
	SAGA_UNDO_DONE,   /* Only steps that were done. */
	SAGA_UNDO_MAYBE,  /* Also steps that may have been done. */
	SAGA_UNDO_STARTED /* Also steps that have failed. */
};

/* Under `sagarun run NAME -- COMMAND` a step is required, unless it is optional. */
enum saga_necessity { SAGA_SCRIPT_DECIDES, SAGA_REQUIRED, SAGA_OPTIONAL };

struct saga_step_def {
	const char *name;
	/*
	 * Working directory of the step's commands, or NULL for the directory where the saga began.
	 */
	const char *dir;
	/* Shell for the step's shell code, or NULL for the saga's shell. */
	char *const *shell_words;
	const char *lock; /* Name of a dlock(1) lock that the step's commands hold, or NULL. */
	/* Name of a lock that up to limit_holders processes can hold at once, or NULL. */
	const char *limit;
	uint32_t limit_holders;
	bool limit_in_order; /* Waiters for that lock are served in order, as by bulkhead(1). */
	const char *breaker; /* Name of a breaker(1) that must admit each attempt, or NULL. */
	/* Name of a ratelimit(1) limit that must admit each attempt, or NULL. */
	const char *rate_name;
	struct rate_rules rate; /* Rate and burst of that limit, if rate_name is set. */
	/* A jq program that decides whether the step runs, or NULL to always run it. */
	const char *when;
	/* In format 1: the variables " A B " that were set for its shell code, or NULL. */
	const char *variables;
	/* In format 1: the checksums " A=1f B=0" of variables, where 0 means unset, or NULL. */
	const char *checksums;
	/*
	 * NULL unless the step is a registration.  In format 1 it may name a file of variables, and
	 * otherwise it is "".
	 */
	const char *saved_variables;
	const char *file_checksum; /* Of the whole file that was the input, or NULL. */
	mode_t umask;
	bool has_umask;         /* Otherwise the commands inherit the umask of their runner. */
	bool had_pipe;          /* The call had input that the command does not get. */
	const char *const *env; /* If not NULL, this takes the place of the saga's `env`. */
	enum saga_necessity necessity;
	struct saga_command run;
	/* Finds out whether the step took effect: exits with 0 if so, 1 if not. */
	struct saga_command check;
	struct saga_command undo;
	enum saga_output output;
	enum saga_undo_on undo_on;
	bool pivot;     /* After this step is done, the saga cannot be rolled back. */
	bool has_input; /* In a script: the step cannot run without the script's standard input. */
	bool once;      /* The step is not retried if its outcome is unknown. */
	/* If the outcome of a `once` step is unknown, undo it instead of getting stuck. */
	bool undo_if_unknown;
	const uint16_t *needs; /* Indexes of the steps that must be done first. */
	size_t need_count;
};

struct saga_param {
	const char *name;
	const char *value; /* The default value, or NULL if the parameter is required. */
};

/* Settings that apply to each step that does not override them. */
struct saga_step_defaults {
	struct saga_retry retry;
	enum saga_undo_on undo_on;
	char *const *shell_words; /* The shell and its options, or NULL for /bin/sh -c. */
};

/* Hooks are commands that run when a saga has ended, is stuck, or waits for a signal. */
enum saga_hook { SAGA_ON_COMMITTED, SAGA_ON_UNDONE, SAGA_ON_STUCK, SAGA_ON_WAITING };
#define SAGA_HOOKS 4

/* The form of `sagarun run NAME -- COMMAND` that has begun a script's saga. */
enum saga_wrapping {
	SAGA_UNWRAPPED,
	SAGA_WRAPPED_WITHOUT_ID,
	SAGA_WRAPPED_WITH_ID,
	SAGA_WRAPPED_PARALLEL
};
extern const char *const saga_wrapping_words[];

struct saga_def {
	const char *name;
	struct saga_command hooks[SAGA_HOOKS];
	struct saga_step_def *steps;
	size_t count;
	uint16_t pivot; /* Index of the pivot step, or SAGA_NO_STEP. */
	const struct saga_param *params;
	size_t param_count;
	/* Environment variables that the commands require, beginning with those in `secret`. */
	const char **variables;
	size_t variable_count, secret_count;
	/* The variables of all commands, from the key `env` and the option --env, or NULL. */
	const char *const *env;
	int64_t timeout_ns; /* Timeout of the whole saga, or 0 for no limit. */
	uint32_t jobs;      /* Maximum number of steps that run at the same time. */
	bool continue_undo; /* The rollback continues with other steps after an undo has failed. */
	bool sticky;        /* A job stays on the host on which it has begun. */
	bool script;        /* A script adds the steps one by one, and also ends the saga. */
	enum saga_wrapping wrapping;
	bool is_parallel;  /* It has begun with --parallel, as its journal says. */
	bool has_consumer; /* It has begun for an event, as its journal says. */
	unsigned format;   /* The format of its journal, or SAGA_FORMAT if it has none. */
	/*
	 * A bit matrix with one row per step, marking the steps that it depends on directly or
	 * indirectly.  Every step that does not come after the pivot counts as coming before it.
	 * NULL if no step has `needs`, in which case the steps form a plain sequence.
	 */
	const uint64_t *before;
	size_t row; /* Number of 64-bit words in a row of `before`. */
	struct arena memory;
	/* private: */
	size_t capacity; /* Number of steps that are allocated. */
	/* Hash table of step names.  A slot holds a step's index plus 1, or 0 if empty. */
	uint16_t *names;
	/* Defaults for steps, kept for the steps that a script adds later. */
	struct saga_step_defaults inherit;
};

/*
 * Parses a definition.  Returns NULL on error: EBADMSG with a message such as "line 3, column 7:
 * unknown key 'rnu'", EMSGSIZE if a limit is exceeded, or ENOMEM.
 */
struct saga_def *saga_def_parse(struct span text, struct err *e);

/*
 * Adds a step to the definition of a script, which invalidates pointers to its steps.  Fails with
 * EBADMSG like saga_def_parse(), or with EMSGSIZE beyond SAGA_STEPS_MAX, and then adds nothing.
 */
int saga_def_add_step(struct saga_def *d, struct span step, struct err *e);

void saga_def_free(struct saga_def *d); /* Accepts NULL. */

/*
 * Passes the saga's parameters, a JSON object of strings, to the steps that need them before they
 * run.  Fails with EBADMSG if a value is invalid for a step.
 */
int saga_def_set_params(struct saga_def *d, struct span params, struct err *e);

/* Returns true if step a must finish before step b starts. */
static inline bool saga_def_precedes(const struct saga_def *d, size_t a, size_t b)
{
	return d->before == NULL ? a < b : (d->before[b * d->row + a / 64] >> (a % 64) & 1) != 0;
}

/* Returns the parameter with this name, or NULL. */
const struct saga_param *saga_def_find_param(const struct saga_def *d, struct span name);

/*
 * Returns true if this is a valid name for a step, parameter or saga: 1 to SAGA_NAME_MAX letters,
 * digits, '_' and '-', not starting with '-'.  Names appear in idempotency keys, variables and
 * placeholders.
 */
bool saga_name_is_valid(const char *p, size_t len);

/* Makes a valid name from the beginning of any text, and from a hash that keeps it unique. */
void saga_name_make(char ret[SAGA_NAME_MAX + 1], const char *text, uint64_t hash);
/* Returns the name that is stored for a script's step, which is `text` itself if that is valid. */
const char *saga_name_for_step(char room[SAGA_NAME_MAX + 1], const char *text);

/* Returns the index of the step with this name, or SAGA_NO_STEP. */
uint16_t saga_def_find_step(const struct saga_def *d, struct span name);

/* Returns true for a step of `on-rollback`, which has an undo but no work. */
static inline bool saga_step_is_registration(const struct saga_step_def *d)
{
	return d->saved_variables != NULL;
}

bool saga_def_has_registrations(const struct saga_def *def);

/* Returns true if the step's commands must acquire a lock or limit first. */
static inline bool saga_step_has_lock(const struct saga_step_def *d)
{
	return d->lock != NULL || d->limit != NULL;
}

/* Returns true if the definition has this command. */
static inline bool saga_command_is_set(const struct saga_command *c)
{
	return c->kind != NULL;
}

/* Returns the value of a valid JSON object or array.  An empty span has no members. */
static inline struct json_value saga_json_value(struct span json)
{
	return (struct json_value){.p = json.p,
	                           .len = json.len,
	                           .type = json.len == 0    ? JSON_NONE
	                                   : *json.p == '{' ? JSON_OBJECT
	                                                    : JSON_ARRAY};
}

static inline void saga_json_begin(struct json_each *it, struct span json)
{
	const struct json_value v = saga_json_value(json);

	json_each_begin(it, &v);
}

/*
 * ---- Lists of variables end with NULL.  An entry NAME=VALUE sets a variable, and NAME unsets it.
 */

#define SAGA_ENV_MAX 20000u

/* The names of --env, each after a space.  The steps of a script and inner sagas inherit them. */
#define SAGA_ENV_NAMES "SAGA_RECORDED_NAMES"

struct span saga_env_name(const char *entry);
/* These two accept a list that is NULL. */
const char *saga_env_find(const char *const *env, struct span name);
size_t saga_env_count(const char *const *env);

/*
 * Adds variables to the list *env.  Each entry in `entries` ends in a NUL, and is skipped if the
 * list already has a variable of that name.  The new list and its entries belong to `d`.
 */
int saga_env_add(struct saga_def *d, const char *const **env, struct span entries, struct err *e);
/* The same for a JSON array of entries, or an empty span. */
int saga_env_add_json(struct saga_def *d, const char *const **env, struct span array,
                      struct err *e);

#endif
