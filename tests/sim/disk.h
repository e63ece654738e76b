/*
 * disk: a simulated disk in memory, which implements struct io.
 *
 * One process uses a disk at a time.  A file has contents in the page cache and on the platter, in
 * sectors of 512 bytes.  A write makes cached sectors dirty, and a sync copies them to the platter.
 * A change to a name is visible at once, and durable after an fsync of its directory.  A power loss
 * keeps a random subset of the dirty sectors and unsynced name changes.  A file's size is then old,
 * new or in between, with zeros where no data was stored.
 *
 * Descriptors are not kernel descriptors.  All disks share one table of them.
 */
#ifndef SHOAL_SIM_DISK_H
#define SHOAL_SIM_DISK_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"
#include "os/file.h"

#define DISK_SECTOR 512

extern const struct io disk_io;

/* Injectable faults. sim_disk_arm() makes a fault occur once, at the n-th call from now. */
enum disk_fault {
	DISK_SYNC_EIO,    /* fdatasync, fsync: EIO; dirty data is kept or lost at random */
	DISK_WRITE_FULL,  /* pwrite, fallocate: ENOSPC */
	DISK_WRITE_SHORT, /* pwrite: writes only some of the bytes */
	DISK_READ_EIO,    /* pread: EIO */
	DISK_FAULTS
};

struct sim_disk;

struct sim_disk *sim_disk_new(uint64_t seed);
void sim_disk_free(struct sim_disk *d);

/* Returns a descriptor of the root directory. sim_disk_kill() closes all descriptors. */
int sim_disk_root(struct sim_disk *d);

/* Simulates a kill of the process: closes its descriptors, and keeps the page cache. */
void sim_disk_kill(struct sim_disk *d);

/* Simulates a power loss, which also closes all descriptors. */
void sim_disk_power_loss(struct sim_disk *d);

/* Removes all files. */
void sim_disk_wipe(struct sim_disk *d);

void sim_disk_arm(struct sim_disk *d, enum disk_fault f, unsigned nth);
void sim_disk_disarm(struct sim_disk *d);
/* Returns how often this fault has occurred. */
unsigned sim_disk_hits(const struct sim_disk *d, enum disk_fault f);

/*
 * Gets the name and size of the i-th file on the disk, in order of creation.  The name is valid
 * until the next change.  Returns false if there is no such file.
 */
bool sim_disk_file(const struct sim_disk *d, unsigned i, struct span *ret_name, size_t *ret_size);

/* Flip a bit of the i-th file, in the cache and on the platter. */
void sim_disk_rot(struct sim_disk *d, unsigned i, size_t at, unsigned bit);

/* Returns a new disk with durable copies of the files that are now in the root directory. */
struct sim_disk *sim_disk_copy(const struct sim_disk *d, uint64_t seed);
/* sim_disk_remove() durably removes the root's i-th entry.  sim_disk_names() counts the entries. */
void sim_disk_remove(struct sim_disk *d, unsigned i);
unsigned sim_disk_names(const struct sim_disk *d);

/* Returns a byte of the i-th file, or 0 past its end. */
unsigned char sim_disk_byte(const struct sim_disk *d, unsigned i, size_t at);

/* Returns the number of bytes that are not durable yet. */
size_t sim_disk_dirty(const struct sim_disk *d);

#endif
