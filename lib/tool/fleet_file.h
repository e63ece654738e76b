/*
 * fleet_file: the text that describes a fleet; shoal-fleet(7) has its format.
 *
 * `shoal fleet join` saves the text without its keys as FLEET_RECORD.  No error message quotes the
 * text, because any line may contain a secret.
 */
#ifndef SHOAL_TOOL_FLEET_FILE_H
#define SHOAL_TOOL_FLEET_FILE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/crypt.h"

#define FLEET_RECORD     "/etc/shoal/fleet"
#define FLEET_FILE_MAX   131072
#define FLEET_HOSTS_MAX  7
#define FLEET_HOST_MAX   200
#define FLEET_VIGIL_PORT 8520

struct fleet {
	uint64_t serial; /* A newer file has a greater number. */
	/* The first host runs the vigil server, and the second host runs its peer. */
	char hosts[FLEET_HOSTS_MAX][FLEET_HOST_MAX + 1];
	size_t host_count;
	bool has_keys;
	unsigned char key[CRYPT_KEY_LEN], vigil_key[CRYPT_KEY_LEN];
	struct buf receivers; /* Lines as in a receivers file, without comments. */
};

/* Adds a name or an address.  An IPv6 address may be in brackets. */
int fleet_add_host(struct fleet *f, struct span host, struct err *e);
/* Returns the position of a host, or f->host_count if it is not listed. */
size_t fleet_find_host(const struct fleet *f, struct span host);
/* Fails unless the number of hosts suits a majority vote. */
int fleet_check_size(const struct fleet *f, struct err *e);
/* Appends the lines of a receivers file that are neither empty nor comments. */
void fleet_add_receivers(struct buf *b, struct span text);

/* Appends "HOST:PORT", with an IPv6 address in brackets. */
void fleet_put_address(struct buf *b, const char *host, unsigned port);

/* Parses the text into the zeroed *f, or fails with EBADMSG. */
int fleet_parse(struct fleet *f, struct span text, struct err *e);
void fleet_put(struct buf *b, const struct fleet *f, bool with_keys);

/* Reads FLEET_RECORD into the zeroed *f.  If the file is missing, *f has no hosts. */
int fleet_read_record(struct fleet *f, struct err *e);
void fleet_done(struct fleet *f);

#endif
