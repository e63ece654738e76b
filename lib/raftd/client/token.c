#include "raftd/client/token.h"

#include <ctype.h>

bool raftd_token_name_is_valid(struct span name)
{
	for (size_t i = 0; i < name.len; i++) {
		const char c = name.p[i];

		if (!isalnum((unsigned char)c) && (i == 0 || (c != '.' && c != '_' && c != '-')))
			return false;
	}
	return name.len > 0 && name.len <= RAFTD_TOKEN_NAME_MAX;
}

struct span raftd_token_name(struct span token)
{
	const size_t tail = 1 + RAFTD_TOKEN_SECRET_LEN;

	if (!span_take_prefix(&token, RAFTD_TOKEN_PREFIX))
		return span_str("");
	/* A token that was cut off must be refused, and not be ignored like a foreign token. */
	if (token.len <= tail)
		return span_str("-");
	return (struct span){token.p, token.len - tail};
}
