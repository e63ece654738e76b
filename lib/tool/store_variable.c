#include "tool/store_variable.h"

#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "base/url/url.h"
#include "os/access/secret.h"
#include "tool/tool.h"

/* A URL without its password.  These are never freed, like the values of the environment. */
struct public_url {
	struct public_url *next;
	char text[];
};

bool variable_follows_shoal_store(const char *name)
{
	static const char *const names[] = {"DLOCK_STORE", "EVLOG_STORE", "RATELIMIT_STORE",
	                                    "SAGARUN_STORE"};

	for (size_t i = 0; i < COUNT(names); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}

void refuse_empty_store_variable(const char *name)
{
	static const char *const names[] = {"BACKOFF_STORE", "BREAKER_STORE",   "DLOCK_STORE",
	                                    "EVLOG_STORE",   "RATELIMIT_STORE", "SAGARUN_STORE",
	                                    "SHOAL_STORE"};
	const char *value = getenv(name);

	for (size_t i = 0; value != NULL && *value == '\0' && i < COUNT(names); i++)
		if (strcmp(name, names[i]) == 0)
			tool_dief(TOOL_CONFIG,
			          "%s is empty, which usually means that a secret is missing; "
			          "set it to a store, or unset it",
			          name);
}

const char *read_shoal_store(void)
{
	const char *value = tool_env("SHOAL_STORE");

	refuse_empty_store_variable("SHOAL_STORE");
	if (value != NULL && !url_is_postgresql(value))
		tool_dief(TOOL_CONFIG,
		          "SHOAL_STORE must begin with postgresql://; for other stores, "
		          "set the variable of each tool, such as EVLOG_STORE");
	return value;
}

static const char *keep_public_url(const char *text)
{
	static struct public_url *known;
	struct public_url *u = known;

	while (u != NULL && strcmp(u->text, text) != 0)
		u = u->next;
	if (u != NULL)
		return u->text;
	u = tool_alloc(1, sizeof(*u) + strlen(text) + 1);
	memcpy(u->text, text, strlen(text));
	u->next = known;
	known = u;
	return u->text;
}

const char *hide_store_password(const char *value)
{
	struct buf text = {0};
	struct span password;
	struct url url;
	struct err e;

	if ((!url_is_postgresql(value) && !url_is_redis(value)) ||
	    !url_remove_password(value, &text, &password))
		return value;
	if (buf_ok(&text, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	/* The caller refuses a URL that is invalid, so its password is not needed. */
	if (url_parse(&url, text.data, &e) == 0) {
		if (secret_keep_password(&url, password, &e) < 0)
			tool_die(TOOL_OSERR, &e);
		url_done(&url);
	}
	value = keep_public_url(text.data);
	buf_done(&text);
	return value;
}
