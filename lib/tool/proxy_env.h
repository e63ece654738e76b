/* proxy_env: decides from the environment whether a post to an http:// URL may use a proxy. */
#ifndef SHOAL_TOOL_PROXY_ENV_H
#define SHOAL_TOOL_PROXY_ENV_H

#include "net/client/post.h"
#include "tool/tool.h"

static inline enum post_route proxy_env_route(void)
{
	const bool has_proxy = tool_env("http_proxy") != NULL || tool_env("all_proxy") != NULL;

	return has_proxy ? POST_DIRECT_OR_PROXY : POST_DIRECT;
}

#endif
