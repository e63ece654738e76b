/* gzip_dynamic_impl: the functions of zlib that are loaded at run time. */
#ifndef SHOAL_OS_LOAD_GZIP_DYNAMIC_IMPL_H
#define SHOAL_OS_LOAD_GZIP_DYNAMIC_IMPL_H

/* Makes zlib declare its input pointer as const. */
#define ZLIB_CONST
#include <zlib.h>

#include "os/load/dynamic.h"

/* Each row has a member of struct zlib_functions, and its function. */
#define ZLIB_FUNCTIONS(ROW) \
	ROW(init, deflateInit2_) ROW(bound, deflateBound) ROW(run, deflate) ROW(end, deflateEnd)

struct zlib_functions {
	ZLIB_FUNCTIONS(DYNAMIC_MEMBER)
};

#endif
