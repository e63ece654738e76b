/*
 * raft_random: generates valid configurations and messages from a seed.
 */
#ifndef SHOAL_TESTS_LIB_RAFT_RANDOM_H
#define SHOAL_TESTS_LIB_RAFT_RANDOM_H

#include <stdint.h>

#include "raftd/raft/conf.h"
#include "raftd/raft/message.h"

/* Generates up to `max` members with ids 1 to 99, including a voter.  The result may be joint. */
void raft_random_conf(uint64_t *rand, uint32_t max, struct raft_conf *ret);

#define RAFT_RANDOM_ENTRIES 5
#define RAFT_RANDOM_DATA    40

/* Storage for the data that a random message points to. */
struct raft_random_room {
	struct raft_conf conf;
	struct raft_entry entries[RAFT_RANDOM_ENTRIES];
	char data[RAFT_RANDOM_DATA];
};

/* Returns a random message of this type, which points into `room`. */
struct raft_message raft_random_message(uint64_t *rand, enum raft_message_type type,
                                        struct raft_random_room *room);

#endif
