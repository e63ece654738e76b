/*
 * token_attr: keeps the greatest token of a file in an extended attribute as well.
 *
 * A backup that is copied over a file changes its contents but not its inode, so only the attribute
 * shows that the contents are out of date.  The token is part of the attribute's name because
 * `cp -a` overwrites the values of attributes but removes none.
 *
 * Errors are ignored: the contents suffice on file systems without extended attributes.
 */
#ifndef SHOAL_DLOCK_TOKEN_ATTR_H
#define SHOAL_DLOCK_TOKEN_ATTR_H

#include <stdint.h>

/* Returns the greatest token in the file's extended attributes, or 0 if it has none. */
uint64_t token_attr_get(int fd);

/*
 * Stores the token in an extended attribute and removes the attributes of other tokens.  The file
 * must be locked, and the token or a greater number must already be durable in its contents.
 */
void token_attr_set(int fd, uint64_t token);

#endif
