#include "net/server/http_server_errors.h"

#include <assert.h>

#include "net/server/http_server_impl.h"

void conn_count_error(struct http_server *s, unsigned status)
{
	if (status >= HTTP_ERROR_FIRST && status <= HTTP_ERROR_LAST)
		s->error_counts[status - HTTP_ERROR_FIRST]++;
}

uint64_t http_server_error_count(const struct http_server *s, unsigned status)
{
	assert(status >= HTTP_ERROR_FIRST && status <= HTTP_ERROR_LAST);
	return s->error_counts[status - HTTP_ERROR_FIRST];
}
