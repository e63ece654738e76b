/*
 * event_key: classifies the keys of an input line for event.c.
 *
 * Pure.  The functions are inline because they are called several times for every line.
 */
#ifndef SHOAL_EVLOG_EVENT_EVENT_KEY_H
#define SHOAL_EVLOG_EVENT_EVENT_KEY_H

#include <string.h>

#include "base/span.h"

enum key {
	KEY_ATTRIBUTE, /* An extension attribute, which is stored unchanged. */
	KEY_DATA,
	KEY_DATA_BASE64,
	KEY_DROPPED, /* A key that the store sets itself, so the input's value is ignored. */
	KEY_EXPECT,
	KEY_ID,
	KEY_SOURCE,
	KEY_SPECVERSION,
	KEY_STREAM,
	KEY_STREAMDELETED,
	KEY_STREAMVERSION,
	KEY_SUBJECT,
	KEY_TIME,
	KEY_TYPE
};

static inline bool key_is(struct span s, const char *name)
{
	return memcmp(s.p, name, s.len) == 0;
}

/*
 * Returns the kind of a key.  Switching on the length first leaves at most three names to compare.
 */
static inline enum key classify_event_key(struct span k)
{
	switch (k.len) {
	case 2:
		return key_is(k, "id") ? KEY_ID : KEY_ATTRIBUTE;
	case 4:
		if (key_is(k, "type"))
			return KEY_TYPE;
		if (key_is(k, "data"))
			return KEY_DATA;
		return key_is(k, "time") ? KEY_TIME : KEY_ATTRIBUTE;
	case 6:
		if (key_is(k, "stream"))
			return KEY_STREAM;
		if (key_is(k, "source"))
			return KEY_SOURCE;
		return key_is(k, "expect") ? KEY_EXPECT : KEY_ATTRIBUTE;
	case 7:
		return key_is(k, "subject") ? KEY_SUBJECT : KEY_ATTRIBUTE;
	case 8:
		return key_is(k, "sequence") ? KEY_DROPPED : KEY_ATTRIBUTE;
	case 11:
		if (key_is(k, "specversion"))
			return KEY_SPECVERSION;
		return key_is(k, "data_base64") ? KEY_DATA_BASE64 : KEY_ATTRIBUTE;
	case 12:
		return key_is(k, "recordedtime") ? KEY_DROPPED : KEY_ATTRIBUTE;
	case 13:
		if (key_is(k, "streamdeleted"))
			return KEY_STREAMDELETED;
		return key_is(k, "streamversion") ? KEY_STREAMVERSION : KEY_ATTRIBUTE;
	default:
		return KEY_ATTRIBUTE;
	}
}

#endif
