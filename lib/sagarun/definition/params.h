/*
 * params: builds the parameters of a saga, a JSON object of strings, and checks them against its
 * definition.
 *
 * Pure.  JSON cannot hold a value that is not UTF-8, such as a file name in Latin-1.  The member
 * NAME then has replacement characters, and a second member NAME:base64 has the exact bytes.
 */
#ifndef SHOAL_SAGARUN_DEFINITION_PARAMS_H
#define SHOAL_SAGARUN_DEFINITION_PARAMS_H

#include "base/buf.h"
#include "sagarun/definition/def.h"

/*
 * Appends words of the form NAME=VALUE as an object.  The last value of a name counts.  The members
 * are sorted by name, so that equal parameters always give the same text.
 */
void saga_params_encode(struct buf *to, const char *const *pairs, size_t count);

/*
 * Appends all parameters of the definition, in its order, with their values from the object `given`
 * or else their defaults.  Fails with EINVAL if `given` has a parameter that the definition lacks,
 * or lacks a parameter that has no default.
 */
int saga_params_resolve(struct buf *to, const struct saga_def *d, struct span given, struct err *e);

/* Returns the value of a parameter as a JSON string, or an empty span if it is absent. */
struct span saga_params_find(struct span params, const char *name);

/* Appends the exact bytes of a parameter's value. */
int saga_params_put_value(struct buf *to, struct span params, struct span name, struct err *e);

/* Returns true if the key has the form NAME:base64. */
bool saga_params_is_bytes_key(struct span key);

#endif
