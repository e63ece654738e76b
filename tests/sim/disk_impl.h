/*
 * disk_impl: the internals that the disk*.c files share.
 */
#ifndef SHOAL_SIM_DISK_IMPL_H
#define SHOAL_SIM_DISK_IMPL_H

#include "disk.h"

#define DISK_NAME_MAX 63

struct inode {
	struct inode *next; /* the disk's list, in order of creation */
	bool is_dir;
	bool seen;     /* marked as reachable by sim_disk_collect() */
	int locked_by; /* an fd, or -1 */
	unsigned opens;

	/*
	 * These fields are for a file. Both arrays have room for cap bytes, and are zero past their
	 * sizes.
	 */
	unsigned char *cache, *platter;
	size_t size, platter_size, cap;
	uint64_t *dirty; /* a bit for each sector */

	/* These fields are for a directory. */
	struct entry *entries, *kept;
	size_t count, kept_count;
	struct sim_disk_change *changes;
	size_t change_count;
};

struct entry {
	char name[DISK_NAME_MAX + 1];
	struct inode *inode;
};

/* An unsynced directory change: a created name, a removed name, or both for a rename. */
struct sim_disk_change {
	char gone[DISK_NAME_MAX + 1];
	char made[DISK_NAME_MAX + 1];
	struct inode *inode;
};

struct sim_disk {
	uint64_t rand;
	struct inode *inodes;
	struct inode *root;
	unsigned armed[DISK_FAULTS];
	unsigned hits[DISK_FAULTS];
};

/* Returns true if the fault must occur at this call. */
bool sim_disk_is_due(struct sim_disk *d, enum disk_fault f);

struct inode *sim_disk_inode_new(struct sim_disk *d, bool is_dir);
/* Grows the file's arrays to at least n bytes.  Returns 0, and aborts if memory runs out. */
int sim_disk_inode_reserve(struct inode *f, size_t n);
void sim_disk_inode_mark(struct inode *f, size_t from, size_t to);
/* A sync makes all dirty sectors durable.  sim_disk_inode_lose() keeps only a random subset. */
void sim_disk_inode_sync(struct inode *f);
void sim_disk_inode_lose(struct sim_disk *d, struct inode *f);
/* Frees the inodes that have neither a name nor an open descriptor. */
void sim_disk_collect(struct sim_disk *d);
/* Closes all descriptors of the disk. */
void sim_disk_close_all(struct sim_disk *d);

struct entry *sim_disk_find(struct inode *dir, const char *name);
/* Removes the name `gone` and adds the name `made`.  Either may be NULL. */
int sim_disk_change(struct inode *dir, const char *gone, const char *made, struct inode *inode);
void sim_disk_dir_sync(struct inode *dir);
void sim_disk_dir_lose(struct sim_disk *d, struct inode *dir);

#endif
