/* local_path: keeps tools from creating a local file whose name was meant as a remote location. */
#ifndef SHOAL_OS_LOCAL_PATH_H
#define SHOAL_OS_LOCAL_PATH_H

#include "base/err.h"

/*
 * Fails with EOPNOTSUPP if the path has the form SCHEME://HOST/PATH, or the form [USER@]HOST:/PATH
 * and its first component does not exist locally.  Other paths cost no system call.
 */
int local_path_check(const char *path, struct err *e);

#endif
