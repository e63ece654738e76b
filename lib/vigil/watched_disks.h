/* watched_disks: the file systems whose space vigil check watches, besides that of its store. */
#ifndef SHOAL_VIGIL_WATCHED_DISKS_H
#define SHOAL_VIGIL_WATCHED_DISKS_H

#define WATCHED_DISKS 5

extern const char *const watched_disks[WATCHED_DISKS]; /* a path on each */

#endif
