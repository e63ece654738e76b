/*
 * message_text: escapes the text of a notification for a service, and shortens it to a size limit.
 *
 * Pure.  The text has a line for each alert, followed by indented lines of output.  Output is
 * removed first, from its beginning, because the last lines usually name the error.  If that is not
 * enough, the end of the text is cut off between two characters.  Each cut leaves a note.
 */
#ifndef SHOAL_VIGIL_NOTIFY_MESSAGE_TEXT_H
#define SHOAL_VIGIL_NOTIFY_MESSAGE_TEXT_H

#include "base/buf.h"

enum message_escape {
	MESSAGE_PLAIN,
	MESSAGE_ENTITIES,   /* The characters &, < and > become HTML entities. */
	MESSAGE_CODE_BLOCK, /* A zero-width space follows each backtick, so the block cannot end. */
};

/*
 * Appends at most `max` bytes, where `max` is at least 64.  A limit in bytes also satisfies the
 * same limit in characters or in UTF-16 units.
 */
void message_text_put(struct buf *to, struct span text, enum message_escape escape, size_t max);

#endif
