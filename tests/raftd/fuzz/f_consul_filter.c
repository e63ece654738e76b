/* consul_filter: any expression evaluates to true or false, or is refused. */
#include <string.h>

#include "fuzz.h"
#include "raftd/consul/filter.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char node[] = "{\"Node\":\"a\",\"Meta\":{\"b\":\"c\"},\"Tags\":[\"x\"],"
				   "\"None\":null,\"Index\":7}";
	struct json_doc d;
	struct err e;

	CHECK(json_scan(node, strlen(node), &d, &e) == 0);
	CHECK(consul_filter_matches((struct span){(const char *)data, size}, &d.value, &e) <= 1);
	return 0;
}
