/* systemd: asks systemd through its own programs: systemctl, busctl and journalctl. */
#ifndef SHOAL_CMD_VIGIL_SYSTEMD_H
#define SHOAL_CMD_VIGIL_SYSTEMD_H

#include "base/buf.h"
#include "base/json/json_each.h"
#include "os/clock.h"

#define PROGRAM_FAILED         ECHILD
#define SYSTEMD_REPLY_MAX      (32u << 20)
/*
 * How far apart systemd's time of a start and the begin of its run may be.  Either can be first,
 * because systemd reads the clock after it has forked.
 */
#define SYSTEMD_START_SLACK_NS (10 * CLOCK_NS_PER_SEC)
/*
 * Begins a line with a run that a service has written to the journal.  The run's id follows, and
 * then each line of its file after a tab.
 */
#define SYSTEMD_RECORD         "vigil-record "

/* Returns true if systemd manages this host, or with is_user if this user's manager runs. */
bool systemd_is_running(bool is_user);

/*
 * Runs a program for at most ten seconds, and appends its output to *reply, even after a failure.
 * Fails with PROGRAM_FAILED if its exit status is not 0, or with EINTR if a signal has killed it.
 */
int program_call(const char *const *argv, size_t size_max, struct buf *reply, struct err *e);

/*
 * Gets all properties of a unit, which is given by its name or by the id of its latest invocation.
 * *ret points into *reply.
 */
int systemd_get_unit(bool is_user, struct span unit, struct buf *reply, struct json_value *ret,
                     struct err *e);

/* Returns a property from systemd_get_unit(), or the type JSON_NONE if it is unknown. */
struct json_value systemd_property(const struct json_value *unit, const char *name);

/* Returns true if the property is a string in the list; see shell_is_listed(). */
bool systemd_property_is(const struct json_value *unit, const char *name, const char *list);

/* Returns an element of a D-Bus array or structure. */
struct json_value systemd_field(struct json_value structure, size_t index);

/* Returns a string with its JSON escapes, or an empty span for another type. */
struct span systemd_text(struct json_value string);
/* Appends such a string without its escapes. */
void systemd_put_text(struct buf *b, struct json_value string);

/* Converts microseconds to nanoseconds.  Returns 0 for "infinity" and for other types. */
int64_t systemd_ns(struct json_value microseconds);

#endif
