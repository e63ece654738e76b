/* Simulates an operator who copies a data directory or removes files from it. */
#include <stdlib.h>
#include <string.h>

#include "disk_impl.h"

struct sim_disk *sim_disk_copy(const struct sim_disk *from, uint64_t seed)
{
	struct sim_disk *d = sim_disk_new(seed);

	for (size_t i = 0; i < from->root->count; i++) {
		const struct inode *f = from->root->entries[i].inode;
		struct inode *to;

		if (f->is_dir)
			continue;
		to = sim_disk_inode_new(d, false);
		sim_disk_inode_reserve(to, f->size);
		if (f->size > 0)
			memcpy(to->cache, f->cache, f->size);
		to->size = f->size;
		sim_disk_inode_mark(to, 0, f->size);
		sim_disk_inode_sync(to);
		sim_disk_change(d->root, NULL, from->root->entries[i].name, to);
	}
	sim_disk_dir_sync(d->root);
	return d;
}

void sim_disk_remove(struct sim_disk *d, unsigned i)
{
	char name[DISK_NAME_MAX + 1];

	if (i >= d->root->count)
		return;
	memcpy(name, d->root->entries[i].name, sizeof(name));
	sim_disk_change(d->root, name, NULL, NULL);
	sim_disk_dir_sync(d->root);
	sim_disk_collect(d);
}

unsigned sim_disk_names(const struct sim_disk *d)
{
	return (unsigned)d->root->count;
}
