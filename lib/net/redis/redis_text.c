#include "net/redis/redis_text.h"

#include <errno.h>
#include <string.h>

#include "base/count.h"

/*
 * A user name is sent only if the URL has one, because Redis 5 does not support `AUTH USER
 * PASSWORD`.  Without a name, the password is that of the default user.
 */
size_t redis_build_auth_command(const struct url *url, struct span password,
                                struct span ret[REDIS_LOGIN_ARGS])
{
	size_t count = 0;

	ret[count++] = span_str("AUTH");
	if (url->user != NULL)
		ret[count++] = span_str(url->user);
	ret[count++] = password;
	return count;
}

static const struct error_pattern {
	const char *text;
	enum redis_error means;
} words[] = {
    /*
     * This pattern must come first, because the error repeats the command's arguments, which could
     * match any other pattern.
     */
    {"ERR unknown command ", REDIS_ERROR_COMMAND},
    {"without any password configured", REDIS_ERROR_NONE},
    {"but no password is set", REDIS_ERROR_NONE},
    {"NOAUTH ", REDIS_ERROR_PASSWORD},
    {"WRONGPASS ", REDIS_ERROR_PASSWORD},
    {"ERR invalid password", REDIS_ERROR_PASSWORD},
    {"Protocol error: unauthenticated ", REDIS_ERROR_PASSWORD},
    {"NOPERM ", REDIS_ERROR_RIGHTS},
    {"ACL failure in script", REDIS_ERROR_RIGHTS},
    {"The user executing the script can't", REDIS_ERROR_RIGHTS},
    {"LOADING ", REDIS_ERROR_TEMPORARY},
    {"BUSY ", REDIS_ERROR_TEMPORARY},
    {"READONLY ", REDIS_ERROR_TEMPORARY},
    {"MASTERDOWN ", REDIS_ERROR_TEMPORARY},
    {"NOREPLICAS ", REDIS_ERROR_TEMPORARY},
    {"CLUSTERDOWN ", REDIS_ERROR_TEMPORARY},
    {"TRYAGAIN ", REDIS_ERROR_TEMPORARY},
    {"MISCONF ", REDIS_ERROR_TEMPORARY},
    {"OOM ", REDIS_ERROR_TEMPORARY},
    {"max number of clients reached", REDIS_ERROR_TEMPORARY},
    {"MOVED ", REDIS_ERROR_CLUSTER},
    {"ASK ", REDIS_ERROR_CLUSTER},
    {"CROSSSLOT ", REDIS_ERROR_CLUSTER},
    {"access a non local key", REDIS_ERROR_CLUSTER},
    {"not allowed in cluster mode", REDIS_ERROR_CLUSTER},
    {"EVICTING ", REDIS_ERROR_EVICTING},
    {"WRONGTYPE ", REDIS_ERROR_DATA},
    {"user_script:1: attempt to ", REDIS_ERROR_DATA},
};

/*
 * Returns true if `text` occurs in the error at the start of a word.  The match need not be at the
 * start of the error, because Redis 6 embeds a script's error in its own: "... -READONLY You ...".
 */
static bool error_contains_phrase(const char *error, const char *text)
{
	const char *at = strstr(error, text);

	return at != NULL && (at == error || at[-1] == '-' || at[-1] == ' ');
}

enum redis_error redis_classify_error(const char *error)
{
	for (size_t i = 0; i < COUNT(words); i++)
		if (error_contains_phrase(error, words[i].text))
			return words[i].means;
	return REDIS_ERROR_OTHER;
}

bool redis_is_failover_error(const char *error)
{
	static const char *const codes[] = {"READONLY ", "LOADING ", "MASTERDOWN ", "CLUSTERDOWN "};

	for (size_t i = 0; i < COUNT(codes); i++)
		if (error_contains_phrase(error, codes[i]))
			return redis_classify_error(error) == REDIS_ERROR_TEMPORARY;
	return false;
}

/* Essential advice precedes the server's text, which may be too long to fit. */
int redis_set_error(const char *error, struct err *e)
{
	/* The arguments of an unknown command are left out: they can be a password or a value. */
	const char *args = strstr(error, ", with args beginning with");
	int len = (int)strnlen(error, ERR_MSG_MAX);

	if (args != NULL && args - error < len)
		len = (int)(args - error);
	switch (redis_classify_error(error)) {
	case REDIS_ERROR_PASSWORD:
		return err_set(e, EPERM, "%s%.*s",
		               strstr(error, "unauthenticated") != NULL ? "a password is required: "
		                                                        : "",
		               len, error);
	case REDIS_ERROR_RIGHTS:
		return err_set(e, EPERM, "%.*s; shoal-redis(7) lists the permissions", len, error);
	case REDIS_ERROR_CLUSTER:
		return err_set(e, EOPNOTSUPP, REDIS_CLUSTER_ADVICE ": %.*s", len, error);
	case REDIS_ERROR_COMMAND:
		return err_set(
		    e, EOPNOTSUPP,
		    "it is a Redis Sentinel, which needs redis+sentinel://HOST/NAME, or has "
		    "disabled a command: %.*s",
		    len, error);
	case REDIS_ERROR_EVICTING:
		return err_set(e, EOPNOTSUPP, "%s", strchr(error, ' ') + 1);
	default:
		return err_set(e, EPROTO, "%.*s", len, error);
	}
}
