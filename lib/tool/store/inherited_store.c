#include "tool/store/inherited_store.h"

#include <stdlib.h>
#include <string.h>

#include "base/url/url.h"
#include "tool/settings.h"
#include "tool/tool.h"

static bool is_same_directory(const char *store, const char *dir)
{
	struct err ignored;
	struct url url;
	char *path;
	bool is_same;

	if (url_parse(&url, store, &ignored) < 0)
		return false;
	path = url.scheme == URL_FILE ? realpath(url.path, NULL) : NULL;
	is_same = path != NULL && strcmp(path, dir) == 0;
	free(path);
	url_done(&url);
	return is_same;
}

void warn_if_lock_store_inherited(void)
{
	const char *dir = getenv("DLOCK_STORE");
	const char *configured;

	/* dlock exports a canonical path, so any other value is the user's choice. */
	if (getenv("DLOCK_OWNER") == NULL || dir == NULL || !is_same_directory(dir, dir))
		return;
	configured = settings_get("DLOCK_STORE");
	if (configured != NULL && !is_same_directory(configured, dir))
		tool_warn("this lock is in '%s', like the enclosing lock, and does not exclude "
		          "holders in the store of the settings: run it with 'env -u DLOCK_STORE' "
		          "to use that store, or name a store with --store",
		          dir);
}
