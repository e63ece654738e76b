/*
 * hello: fuzzes the request that opens a link between nodes.  An accepted request is within the
 * limits and round-trips.
 */
#include <string.h>

#include "fuzz.h"
#include "raftd/replica/hello.h"

static const struct http_limits limits = {.head_max = 4096, .headers_max = 32, .body_max = 64};

static bool read_hello(struct span bytes, struct hello *ret)
{
	struct http_in *in = http_in_new(HTTP_REQUESTS, &limits);
	struct err e;
	bool is_one;

	CHECK(in != NULL);
	is_one = http_in_feed(in, bytes.p, bytes.len, &e) >= 0 && http_in_is_complete(in) &&
	         hello_parse_request(in, ret, &e) == 0;
	http_in_free(in);
	return is_one;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct hello first;
	struct hello again;
	struct buf b = {0};

	if (read_hello((struct span){(const char *)data, size}, &first)) {
		CHECK(first.from != 0 && first.name[0] != '\0' && first.address[0] != '\0');
		hello_put_request(&b, &first);
		CHECK(read_hello((struct span){b.data, b.len}, &again));
		CHECK(first.cluster == again.cluster && first.from == again.from &&
		      first.to == again.to && first.expect == again.expect &&
		      strcmp(first.name, again.name) == 0 &&
		      !hello_cluster_names_differ(&first, &again) &&
		      strcmp(first.address, again.address) == 0 &&
		      strcmp(first.at, again.at) == 0 &&
		      memcmp(&first.start, &again.start, sizeof(first.start)) == 0 &&
		      memcmp(&first.seen, &again.seen, sizeof(first.seen)) == 0);
		buf_done(&b);
	}
	return 0;
}
