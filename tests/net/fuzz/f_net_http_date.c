/* net_http_date: an HTTP date is either rejected or can be written in RFC 3339 format. */
#include "fuzz.h"

#include <errno.h>

#include "base/text.h"
#include "net/http/http_date.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char text[TEXT_TIME_LEN];
	struct err e;
	int64_t ns;
	int64_t again;

	if (http_date_parse((struct span){(const char *)data, size}, &ns, &e) < 0) {
		CHECK(e.code == EBADMSG);
		return 0;
	}
	text_put_time(text, ns);
	CHECK(text_get_time(text, sizeof(text), &again, &e) == 0 && again == ns);
	return 0;
}
