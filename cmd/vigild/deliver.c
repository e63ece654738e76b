#include "deliver.h"

#include "net/client/post.h"
#include "tool/tool.h"

int deliver_json(const char *url, const char *path, struct span body, const unsigned char *key,
                 struct buf *reply, struct err *e)
{
	struct post_request p = {.url = url,
	                         .path = path,
	                         .type = "application/json",
	                         .body = body,
	                         .key = key,
	                         .is_url_secret = true,
	                         .ca_files = {tool_env("SHOAL_CA_FILE")},
	                         .reply_body = reply};

	return post_send(&p, e);
}
