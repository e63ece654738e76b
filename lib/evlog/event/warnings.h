/*
 * warnings: detects input lines that are valid but probably not what the user meant.
 *
 * Pure.  Each function returns the rest of a sentence about the line, including advice, or NULL if
 * there is nothing to warn about.
 */
#ifndef SHOAL_EVLOG_EVENT_WARNINGS_H
#define SHOAL_EVLOG_EVENT_WARNINGS_H

#include "base/json/json.h"
#include "base/span.h"

/*
 * Checks an event that has no data.  In {"type":"sale","amount":5} the amount is an attribute,
 * although most users mean it as data.  There is no warning for a full CloudEvent, or for an event
 * with only well-known attributes.
 */
const char *event_attributes_warning(const struct json_doc *event);

/*
 * Warns if an event has a subject that differs from its stream.  The subject will be dropped,
 * because evlog uses the stream as the subject.  There is no warning for events that an evlog store
 * has printed.
 */
const char *event_subject_warning(const struct json_doc *event, struct span stream);

/*
 * Warns if the data of an event is an array of objects, because most users expect one event for
 * each element.
 */
const char *event_data_warning(const struct json_value *data);

#endif
