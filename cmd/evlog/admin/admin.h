/* admin: the verbs that create, check, repair, back up and shrink a store. */
#ifndef SHOAL_EVLOG_CMD_ADMIN_H
#define SHOAL_EVLOG_CMD_ADMIN_H

#include "evlog/store/store.h"
#include "tool/opt.h"

/* admin.c */
extern const struct opt init_options[];
extern const struct opt backup_options[];
extern const struct opt restore_options[];
int init_run(struct opts *o);
int reindex_run(struct opts *o);
int backup_run(struct opts *o);
int restore_run(struct opts *o);

/* check.c */
extern const struct opt verify_options[];
int stat_run(struct opts *o);
int verify_run(struct opts *o);
int repair_run(struct opts *o);

/* shrink.c */
extern const struct opt rm_options[];
extern const struct opt retain_options[];
extern const struct opt compact_options[];
int rm_run(struct opts *o);
int retain_run(struct opts *o);
int compact_run(struct opts *o);

#endif
