#include "vigil/watched_disks.h"

const char *const watched_disks[WATCHED_DISKS] = {"/", "/var", "/home", "/srv", "/boot"};
