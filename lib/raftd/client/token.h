/* token: the form raftd-NAME-SECRET of the access tokens that a raftd cluster stores itself. */
#ifndef SHOAL_RAFTD_CLIENT_TOKEN_H
#define SHOAL_RAFTD_CLIENT_TOKEN_H

#include "base/span.h"

#define RAFTD_TOKEN_PREFIX     "raftd-"
#define RAFTD_TOKEN_SECRET_LEN 64
#define RAFTD_TOKEN_NAME_MAX   64

/* Returns true for letters, digits, '.', '_' and '-', if the first is a letter or a digit. */
bool raftd_token_name_is_valid(struct span name);
/* Returns the name in a token, or an empty span if the token lacks the prefix. */
struct span raftd_token_name(struct span token);

#endif
