/* settings: the options that chordd has in addition to those common to all daemons. */
#ifndef SHOAL_CHORDD_SETTINGS_H
#define SHOAL_CHORDD_SETTINGS_H

#include <stdint.h>

#include "base/url/url.h"
#include "tool/main/service.h"

#define CHORDD_LISTEN "127.0.0.1:8510"

struct chordd_settings {
	unsigned replicas, write_quorum, read_quorum;
	uint64_t compare_ns, leave_ns;
	struct url raftd; /* It has no hosts without --tokens-from. */
};

extern const struct opt chordd_options[];

/*
 * Parses one of chordd's own options.  This is a callback for struct service_spec; `ctx` is the
 * struct chordd_settings.
 */
void chordd_parse_option(void *ctx, struct opts *o, int c);
/*
 * Sets the defaults and checks the options after all have been parsed.  Exits with status 64 for
 * wrong usage, or 78 for a configuration that is not allowed.
 */
void chordd_check_options(struct chordd_settings *s, struct service *t);

#endif
