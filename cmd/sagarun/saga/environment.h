/*
 * environment: saves the variables and the umask of this call, and gives them to its later work.
 *
 * An `encrypted` span is an encrypted environment (sagarun/environment/cipher.h).  These functions
 * exit if memory runs out.
 */
#ifndef SHOAL_CMD_SAGARUN_ENVIRONMENT_H
#define SHOAL_CMD_SAGARUN_ENVIRONMENT_H

#include "saga/saga.h"
#include "store/secret.h"

#define FRESH_VARIABLE "SAGARUN_FRESH"

/* ---- Saving. */

/*
 * These two fill an empty buffer with the environment of this process, or exit if it is too large.
 */
void environment_encrypt(struct buf *to, struct saga_store *p);
void environment_encrypt_with(struct buf *to, const struct cipher_key *key);

/* Fills an empty buffer with the environment of a saga.  Exits if this process lacks its key. */
void environment_copy(struct buf *to, struct saga_store *p, const struct saga_journal *j);

/* ---- Restoring. */

/* Returns true if the user has named this very variable as one to keep. */
bool environment_names_own(struct span name);

/* Returns true if environment_open() would not fail for lack of a key.  An id is enough. */
bool environment_can_open(struct saga_store *p, struct span encrypted);

/* The changes that a command needs.  Free `changes` with buf_done(). */
struct opened_environment {
	struct buf changes; /* Entries for saga_env_add(). */
	mode_t umask;
	struct span run; /* An input; see struct snapshot_restore. */
};

/*
 * Decrypts an environment.  `is_later` is false if it was saved by a descendant of this process.
 * Fails with ENOKEY or EBADMSG.
 */
int environment_open(struct opened_environment *o, struct saga_store *p, struct span encrypted,
                     bool is_later, struct err *e);
void environment_apply_to_step(const struct opened_environment *o, struct saga_def *def,
                               size_t step);

/* Fails with ENOKEY unless this process can run the commands of a saga that is not a job. */
int environment_check_saga(struct saga_store *p, const struct saga_journal *j, struct err *e);

/*
 * Gives this process the umask, and the saga's commands the variables, of the call that began the
 * saga.  Exits if that is not possible.
 */
void environment_restore_saga(struct saga_store *p, struct saga_journal *j);

/*
 * Does the same for each step of a script that may still run or be undone.  The steps that have
 * started after the sequence `own_after` were called by descendants of this process.
 */
void environment_restore_steps(struct saga_store *p, struct saga_journal *j, uint64_t own_after);

/* Exits unless the user accepts this process's variables for a script of format 1. */
void environment_require_own(const struct saga_journal *j);

/* Names the variables of this process whose values were replaced by the saved values. */
void environment_report_replaced(const char *id);

#endif
