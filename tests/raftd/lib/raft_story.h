/*
 * raft_story: scripted scenarios for a Raft cluster, with the output of each command below it.
 *
 *	# The possible bug, the implementations that had it, and how raftd avoids it.
 *	nodes 3
 *	campaign 1; quiet stabilize
 *	propose 1 x
 *	    1: writes 3.2
 *	expect 1 commit 2
 *
 * A line that begins with four spaces is output of the command above it.  The other lines are
 * comments (#), and commands, several on a line with "; " between them.  story_run() regenerates
 * the whole text, so that an intended change can be reviewed as a diff.  A failed `expect` or a
 * violated invariant (raft_story_world.h) fails the story regardless of the recorded output.
 *
 *	nodes N [OPTION=VALUE ...]       a cluster of N voters; the first entry of each log has them
 *	node N [OPTION=VALUE ...]        add a node with an empty disk
 *	                                 options: heartbeat election stall (ms), entries inflight
 *	                                 uncommitted chunk trailing trailing-max seed
 *	campaign N                       N's clock moves to its next election
 *	tick [N] MS                      advance N's clock, or all clocks
 *	sleep N MS                       advance N's clock without running the node
 *	propose N TEXT ...               one entry each
 *	read N                           request a read; reads are numbered from 1
 *	change N WHAT ID[, WHAT ID]      add, add-promote, promote, demote, remove
 *	transfer N TO
 *	deliver [WHICH]                  deliver the queued messages.  WHICH: N>M, N>, >M,
 *	                                 a type (append-reply), first=K; all filters must match
 *	drop [WHICH]                     discard the messages
 *	hold POCKET [WHICH]              set the messages aside under the name POCKET
 *	release POCKET                   queue copies of these messages; can be repeated
 *	queue                            print the queued and held messages
 *	stabilize [N ...]                persist and deliver until all nodes, or these, are idle
 *	beat N COUNT                     COUNT heartbeats of N, with stabilize after each
 *	pass MS                          advance all clocks, with stabilize after every 10 ms
 *	cut N>M | N-M | N ...            cut one direction, both directions, or all links of N
 *	heal                             restore all links
 *	persist N [COUNT]                the first writes reach the disk
 *	hang N | unhang N                stabilize skips, or resumes, the writes of N
 *	crash N [keep=K]                 the first K unsynced writes survive
 *	restart N [OPTION=VALUE ...]
 *	copy N                           save a copy of N's disk
 *	put-back N [unnoticed]           restore that copy; N detects this unless `unnoticed`
 *	snapshot N                       take a snapshot of the applied state
 *	lose-snapshot N                  make the snapshot unreadable
 *	unreachable N PEER
 *	disconnected N PEER              N sees the connection from PEER close
 *	forge TYPE FIELD=N ...           deliver a fabricated message: see
 *	                                 raft_story_command_net.c
 *	status [N]                       print a node, or all
 *	clock [N]                        print the node's view of the cluster clock
 *	quiet COMMAND                    print nothing
 *
 *	expect leader N | no-leader      of the nodes that are up
 *	expect agree [N ...]             same last entry, commit and applied commands
 *	expect N role|term|vote|leader|commit|durable|last|log|conf|applied|clock VALUE ...
 *	expect N has|has-not TEXT        applied
 *	expect N on-disk TERM VOTE LAST  the durable state; LAST is INDEX.TERM
 *	expect N up|down
 *	expect N peer P WORD             probe, replicate, snapshot
 *	expect read R granted|refused|waits
 *	expect said TEXT | silent        the output of the previous command
 */
#ifndef SHOAL_TESTS_LIB_RAFT_STORY_H
#define SHOAL_TESTS_LIB_RAFT_STORY_H

#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

#define STORY_WORDS_MAX 24

struct story_world;

struct story {
	struct story_world *world;
	struct buf text;  /* the script with the actual output */
	struct buf wrong; /* "line N: ...", empty when all expectations hold */
	struct buf said;  /* the output of the previous command */
	unsigned line;
};

/* Runs a story.  The caller frees the buffers in s with story_done(). */
void story_run(struct story *s, struct span script);
void story_done(struct story *s);

/* A story's text as a chart: a column for each node, an arrow for each message. */
void story_chart(struct buf *to, struct span text);

/* These functions run a command or an `expect`.  They return NULL, or an error message. */
const char *story_command(struct story *s, int n, char **word);
const char *story_expect(struct story *s, int n, char **word);

/* The commands in raft_story_command_net.c. */
const char *story_deliver(struct story *s, int n, char **word);
const char *story_drop(struct story *s, int n, char **word);
const char *story_hold(struct story *s, int n, char **word);
const char *story_release(struct story *s, int n, char **word);
const char *story_queue(struct story *s, int n, char **word);
const char *story_stabilize(struct story *s, int n, char **word);
const char *story_beat(struct story *s, int n, char **word);
const char *story_pass(struct story *s, int n, char **word);
const char *story_cut(struct story *s, int n, char **word);
const char *story_heal(struct story *s, int n, char **word);
const char *story_forge(struct story *s, int n, char **word);
const char *story_forge_snapshot(struct story *s, int n, char **word);

/* Parses a number.  Returns UINT64_MAX if the word is NULL or is not a number. */
uint64_t story_number(const char *word);

#endif
