/*
 * secret: the keys that encrypt saved environments.
 *
 * A key comes from $SAGARUN_SECRET, or else from the file secret/key in the caller's private
 * directory.  `shoal backup` saves that file only with --keys.
 */
#ifndef SHOAL_CMD_SAGARUN_SECRET_H
#define SHOAL_CMD_SAGARUN_SECRET_H

#include "sagarun/environment/cipher.h"
#include "store/store.h"

#define SECRET_VARIABLE "SAGARUN_SECRET"

/* Gets the key for new work, and creates its file if necessary.  Exits after an error. */
void secret_get_own_key(struct saga_store *p, struct cipher_key *ret);

/* Finds the key of an encrypted environment, or of its id.  Returns false if we lack that key. */
bool secret_find_key(struct saga_store *p, struct span encrypted, struct cipher_key *ret);

/* In a shared store, exits unless the variable is set.  `need` says what could not work. */
void secret_require_if_shared(struct saga_store *p, const char *need);

#endif
