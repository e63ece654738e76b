/* cron_service: finds the calls of vigil in the service of a systemd timer, and their stores. */
#ifndef SHOAL_CMD_VIGIL_CRON_SERVICE_H
#define SHOAL_CMD_VIGIL_CRON_SERVICE_H

#include "cron/cron_store.h"

/* Calls f->on_call for each call of vigil in the ExecStart= lines of a timer's service. */
void cron_service_resolve_calls(struct call_finder *f, const struct cron_timer *timer);

/* Appends an element of the property ExecStartEx as a shell command with the same words. */
void cron_service_put_command(struct buf *b, struct json_value command);

/* Returns true if the text is a number that systemd assigns to services with DynamicUser=. */
bool cron_service_is_dynamic_uid(struct span text);

#endif
