/*
 * file_identity: keeps the fencing tokens of a lock rising when its file is removed or replaced by
 * a copy.
 *
 * The lock file has a second name, the hard link .NAME.last.  If NAME.lock is removed, it is linked
 * again from the second name, so the tokens continue and the holder keeps the lock.
 *
 * The file also records its own identity in a third slot, after the two token slots: the number in
 * that slot is the inode number, and the text is the file's birth time.  If these do not match, the
 * file was copied or restored from a backup, and later tokens may have been issued in the meantime.
 * Its next token is then greater than the current time in milliseconds since 1970.
 *
 * A copy may have replaced a file that is still held.  That file is found through the second name
 * or with dlock/replaced.h, and remains the lock until its last holder has exited.  A second
 * lock on the directory would avoid the search, but every command would inherit a directory
 * descriptor.
 *
 * If a file has no second name or no identity slot, its next holder adds both.
 */
#ifndef SHOAL_DLOCK_DIR_FILE_IDENTITY_H
#define SHOAL_DLOCK_DIR_FILE_IDENTITY_H

#include "dlock/dir/file_impl.h"

/* Formats the identity slot (the third slot of a lock file) for the file that is open as fd. */
int file_identity_format_slot(char to[SLOT_SIZE], int fd, struct err *e);

/* If the open file has replaced a file that is still held, switches f->lock.fd to that file. */
void file_identity_follow_holders(struct dir_lock *f);

/* If the directory was removed and created again, switches f->dir to the new one. */
void file_identity_follow_dir(struct dir_lock *f);

/*
 * Checks, after the open file was locked, that it is still the right file to lock.  Returns false
 * if the file was removed or replaced, in which case the caller must open it again.  Sets
 * f->needs_identity and f->is_replaced.  With lock_options.restores_file, it also protects the file
 * from systemd-tmpfiles.
 */
bool file_identity_confirm(struct dir_lock *f);

/* The second name is created and used only if lock_options.restores_file is set. */

/*
 * Restores a missing NAME.lock as a hard link to the file's second name.  Returns 1 if NAME.lock
 * now exists, 0 if there is no second name, or -1 on error.
 */
int file_identity_restore_name(const struct dir_lock *f, struct err *e);
/*
 * Creates the second name of the lock file.  Errors are ignored, because the lock works without it.
 */
void file_identity_link_second(const struct dir_lock *f);
/*
 * Removes the second name of the lock file.  Call it when removing NAME.lock, which could otherwise
 * be restored from the second name.
 */
void file_identity_unlink_second(const struct dir_lock *f);

/*
 * Raises f->last_token to cover the tokens that a removed or replaced file may have issued.  The
 * caller must hold the lock exclusively, or SLOT_BYTE.  If this sets f->needs_identity, call
 * file_identity_update() once the next token is on disk.
 */
int file_identity_raise_token(struct dir_lock *f, struct err *e);
/* Rewrites the identity slot and the second name, if f->needs_identity is set. */
void file_identity_update(struct dir_lock *f);

#endif
