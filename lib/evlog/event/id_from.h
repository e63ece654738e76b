/*
 * id_from: takes the id of an event from its data, so that an import can be repeated.
 *
 * Pure.  A path is one or more keys, each preceded by a dot: .order, .customer.id, ."order no".  It
 * must lead to a string or a number, whose text becomes the id.  Equal numbers give the same id,
 * however they are written.
 */
#ifndef SHOAL_EVLOG_EVENT_ID_FROM_H
#define SHOAL_EVLOG_EVENT_ID_FROM_H

#include "base/json/json.h"
#include "base/span.h"
#include "evlog/event/model.h"

/* Checks the syntax of an id path, and fails with EINVAL if it is invalid. */
int id_path_check(struct span path, struct err *e);

/*
 * Sets the event's id and old_id from a checked path; they point into the data or into *text.
 * Fails with EVLOG_BAD_EVENT if the path does not lead to an id.
 */
int id_from_data(struct span path, const struct json_value *data, struct buf *text,
                 struct event *ev, struct err *e);

#endif
