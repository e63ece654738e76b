/*
 * watched_disks: the file systems whose free space vigil check monitors, in addition to that of its
 * store.
 */
#ifndef SHOAL_VIGIL_WATCHED_DISKS_H
#define SHOAL_VIGIL_WATCHED_DISKS_H

#define WATCHED_DISKS 5

/* A path on each monitored file system. */
static const char *const watched_disks[WATCHED_DISKS] = {"/", "/var", "/home", "/srv", "/boot"};

#endif
