/*
 * scripts/lint-tidy includes this file first.  It shows clang-tidy's analyzer that these functions
 * always return -1, which err.h states only in comments.
 */
#include "base/err.h"

#define err_set(...)  (err_set(__VA_ARGS__), -1)
#define err_sys(...)  (err_sys(__VA_ARGS__), -1)
#define err_wrap(...) (err_wrap(__VA_ARGS__), -1)
