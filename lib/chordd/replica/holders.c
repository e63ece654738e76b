#include "chordd/replica/holders.h"

#include <string.h>

static bool is_same_machine(const struct chord_peer *a, const struct chord_peer *b)
{
	return memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

size_t chord_choose_holders(const struct chord_peer *owner, const struct chord_peer *successors,
                            size_t n, size_t count, struct chord_peer *ret)
{
	bool taken[CHORD_PEERS_MAX] = {false};
	size_t chosen = 0;
	size_t out = 0;

	for (size_t i = 0; i < n && chosen < count; i++) {
		bool is_new = !is_same_machine(owner, &successors[i]);

		for (size_t k = 0; k < i; k++)
			is_new &= !taken[k] || !is_same_machine(&successors[k], &successors[i]);
		taken[i] = is_new;
		chosen += is_new;
	}
	for (size_t i = 0; i < n && chosen < count; i++) {
		chosen += !taken[i];
		taken[i] = true;
	}
	for (size_t i = 0; i < n; i++)
		if (taken[i])
			ret[out++] = successors[i];
	return out;
}
