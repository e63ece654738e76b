/* verbs: the table of dlock's verbs, and the functions that run them. */
#ifndef SHOAL_CMD_DLOCK_VERBS_H
#define SHOAL_CMD_DLOCK_VERBS_H

#include "tool/opt.h"

extern const struct tool_spec dlock_verbs;

int run_fence(struct opts *o);
int run_who(struct opts *o);
int run_ls(struct opts *o);
int run_dlock_watch(struct opts *o);
int run_hold(struct opts *o);
int run_release(struct opts *o);
int run_audit(struct opts *o);
int run_doctor(struct opts *o);
int run_jobs(struct opts *o);
int run_dlock_export(struct opts *o);
int run_dlock_import(struct opts *o);

/* Returns the store of the innermost enclosing lock, unless that lock has another name, or NULL. */
const char *find_held_store(const char *name);

#endif
