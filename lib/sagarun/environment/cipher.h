/*
 * cipher: encrypts a snapshot (snapshot.h) for the store.
 *
 * Pure.  An encrypted environment is a text of its id and its ciphertext in base64.  The id has 8
 * hex digits that identify the key, and 24 of a keyed hash of the snapshot.  The id also serves as
 * the nonce.  Equal snapshots thus have equal ids, so a record can refer to an environment that is
 * already stored, and a reader without the key learns only its size and what it is equal to.
 */
#ifndef SHOAL_SAGARUN_ENVIRONMENT_CIPHER_H
#define SHOAL_SAGARUN_ENVIRONMENT_CIPHER_H

#include "base/buf.h"
#include "base/crypt.h"

#define CIPHER_KEY_ID_LEN 8u
#define CIPHER_ID_LEN     32u

struct cipher_key {
	unsigned char bytes[CRYPT_KEY_LEN];
	char id[CIPHER_KEY_ID_LEN];
};

struct cipher_id {
	char text[CIPHER_ID_LEN + 1];
};

void cipher_make_key(struct cipher_key *ret, struct span secret);
struct cipher_id cipher_identify(const struct cipher_key *key, struct span snapshot);

/* Returns true if an encrypted environment, or its id, names this key. */
bool cipher_needs_key(struct span encrypted, const struct cipher_key *key);

/* Appends the encrypted environment.  If memory runs out, to->failed is set. */
void cipher_encrypt(struct buf *to, const struct cipher_key *key, struct span snapshot);
/* Appends the snapshot.  Fails with EBADMSG if the text was not made with this key. */
int cipher_decrypt(struct buf *to, const struct cipher_key *key, struct span encrypted,
                   struct err *e);

#endif
