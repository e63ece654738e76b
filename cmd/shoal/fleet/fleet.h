/*
 * fleet: declarations shared by the forms of `shoal fleet`; see shoal-fleet(7).
 *
 * Like the rest of this program, these functions exit on errors, and the texts that they return
 * stay valid until then.
 */
#ifndef SHOAL_CMD_SHOAL_FLEET_H
#define SHOAL_CMD_SHOAL_FLEET_H

#include <sys/types.h>

#include "host/store.h"
#include "host/tool_call.h"
#include "host/tool_output.h"
#include "os/own_addresses.h"
#include "tool/fleet_file.h"
#include "tool/out.h"
#include "tool/tool.h"

#define ENV_FILE        "/etc/shoal/env"
#define KEY_FILE        "/etc/shoal/key"
#define SERVER_KEY_FILE "/etc/shoal/vigil-hosts.key"
#define HOST_KEY_FILE   "/etc/shoal/vigil.key"
#define RECEIVERS_PATH  "/etc/shoal/vigil-receivers"
#define CRON_FILE       "/etc/cron.d/vigil"
#define LOCAL_VIGIL_URL "http://127.0.0.1:8520"

enum fleet_port { RAFTD_PORT = 8500, CHORDD_PORT = 8510, VIGIL_PORT = FLEET_VIGIL_PORT };

/* ---- hosts.c: examines this host and the members. */

/* Returns the text of a file, or "" if the file is missing. */
const char *read_text_or_empty(const char *path);
/* Returns the receivers of this host, in the form of struct fleet. */
struct span read_own_receivers(void);
/* Returns a path at which our child processes can read the text, which stays off the disk. */
const char *make_secret_path(struct span text);
const char *key_as_text(const unsigned char key[CRYPT_KEY_LEN]);

const char *fleet_address(const char *host, enum fleet_port port);
const char *fleet_host_url(const char *host, enum fleet_port port);
const char *fleet_store_url(const struct fleet *f, enum fleet_port port);
/* Returns the name under which a vigil server lists the server on this host as its peer. */
const char *peer_name_of(const char *host);

/* Returns the position of this host among the members, or f->host_count if it is not listed. */
size_t find_own_position(const struct fleet *f);
/* Reads the members and keys from this host's settings, which may have been written by hand. */
void read_current_fleet(struct fleet *f);

/* Returns the URL after --server in the active line of the cron file, or an empty span. */
struct span find_reporting_url(const char *cron);

/* Returns true if a server listens at "HOST:PORT". */
bool accepts_connections(const char *address);

/* Runs `raftctl status --json` for each member's own node, in parallel. */
void probe_members(const struct fleet *f, struct tool_call ret[FLEET_HOSTS_MAX]);

struct raftd_member {
	const char *name, *id, *address;
};

/* Lists the members in the output of `raftctl status --json`, and returns their number. */
#define RAFTD_MEMBERS_MAX 32
size_t list_raftd_members(const char *status, struct raftd_member ret[RAFTD_MEMBERS_MAX]);

/* ---- plan.c: checks this host, and lists the changes that a join needs. */

/* A step either writes a file or runs a command. */
struct join_step {
	const char *path, *text;
	mode_t mode; /* The mode of a new file.  The text of a file with mode 0600 is secret. */
	struct tool_call command;
	bool may_find_nothing; /* Status 1 of the command is not an error. */
};

#define JOIN_STEPS_MAX 32

struct join_plan {
	const struct fleet *fleet;
	struct fleet record; /* The file of the last join, without hosts if there was none. */
	size_t position;     /* As from find_own_position(). */
	char address
	    [OWN_ADDRESS_MAX]; /* A member's IP address, because daemons listen on no name. */
	bool has_key;          /* This host already has the fleet's cluster key. */
	bool has_quorum;       /* This host's raftd is part of a working cluster. */
	struct join_step steps[JOIN_STEPS_MAX];
	size_t count;
};

/* Exits if this host cannot join.  Changes nothing. */
void plan_join(struct join_plan *p, bool is_client);
void plan_write(struct join_plan *p, const char *path, const char *text, mode_t mode);
struct join_step *plan_command(struct join_plan *p, struct tool_call command);

/* Returns true if a join writes this variable into ENV_FILE. */
bool is_fleet_setting(struct span name);

[[noreturn]] void refuse_join(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* ---- daemons.c */

/* Plans the options and the start of this member's daemons. */
void plan_daemons(struct join_plan *p);

/* ---- The forms of the verb. */

int fleet_join(const struct fleet *f, bool is_client, bool is_dry_run);
int fleet_retire(const char *host);

#endif
