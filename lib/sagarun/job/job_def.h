/*
 * job_def: the definitions that a worker runs.
 *
 * Pure.  Any process that can write the store chooses the parameters of a job, and can forge the
 * outputs of its steps.  A worker therefore runs only definitions in which these values stay data.
 *
 * A job of a plain command has a generated definition with one step.  That definition records the
 * step's settings, which the journal cannot be replayed without, but not the command.  The command
 * is filled in after parsing, so it never comes from the journal.
 */
#ifndef SHOAL_SAGARUN_JOB_JOB_DEF_H
#define SHOAL_SAGARUN_JOB_JOB_DEF_H

#include "sagarun/job/job.h"

#define JOB_DEF_ID_LEN     16u
#define JOB_DEF_COMMAND_ID "0000000000000000" /* The id of all definitions of plain commands. */
#define JOB_DEF_ANY_ID     "*" /* A worker in a private store continues all other definitions. */

/*
 * Fails with EBADMSG if a value from the store could select a program, a directory or an inner
 * saga, or could become the code of a shell.
 */
int job_def_check(const struct saga_def *d, struct err *e);

/*
 * Returns the word that a shell in argv[0] would execute as code or as a script, or NULL.  Unless
 * the shell is the program itself, its name may be a mere argument, so only -c counts.
 */
const char *job_def_find_shell_operand(char *const *argv, bool is_program);

/*
 * Appends the definition for a job of a plain command, which accepts the job's parameters.
 * `settings` has further members for the step, each after a comma.
 */
void job_def_put_command(struct buf *to, const struct job_request *r, struct span settings);

/* Returns true if a valid definition has nothing but what job_def_put_command() writes. */
bool job_def_is_command(struct span definition);

/*
 * Sets the command of such a definition, from a JSON array of words that are used literally.  If
 * the definition has the parameter JOB_ARGUMENT, that becomes the last argument.  After
 * `sh -c CODE`, it becomes both $0 and $1.
 */
int job_def_set_command(struct saga_def *d, struct span command, struct err *e);

/* Appends a valid, compact definition without the comments of the saga and of its steps. */
void job_def_strip_comments(struct buf *to, struct span definition);

/* Computes the id by which workers say which definitions they have. */
void job_def_id(char ret[JOB_DEF_ID_LEN + 1], struct span definition);

/*
 * Appends a definition without steps that has the same name and parameters, but not their default
 * values.  Submitters check their parameters against it.
 */
void job_def_put_signature(struct buf *to, const struct saga_def *d);

#endif
