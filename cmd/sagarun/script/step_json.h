/* step_json: the parts of a step's JSON definition that `step` and `on-rollback` share. */
#ifndef SHOAL_CMD_SAGARUN_STEP_JSON_H
#define SHOAL_CMD_SAGARUN_STEP_JSON_H

#include "script/script.h"

/* Appends the elements of an array, with "${" escaped so that it does not begin a placeholder. */
void step_json_put_words(struct buf *to, char *const *words);

/*
 * Appends the current directory and the variables of --env.  These members are not compared when
 * the script runs again.
 */
void step_json_put_origin(struct buf *to, const struct saga_script *s);

/*
 * Returns a definition with only this step, which lacks its closing brace.  Exits if it is invalid.
 */
struct saga_def *step_json_parse(const struct buf *text);

#endif
