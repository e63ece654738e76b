/* trace_state: the output for an accepted list is accepted again, and stays unchanged. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/trace_state.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf text = {0}, list = {0}, again = {0};

	buf_add(&text, data, size);
	buf_add_char(&text, '\0');
	if (!text.failed && trace_state_put(&list, text.data)) {
		CHECK(list.len > 0 && list.len <= size);
		buf_add_char(&list, '\0');
		CHECK(trace_state_put(&again, list.data));
		CHECK(again.len + 1 == list.len && memcmp(again.data, list.data, again.len) == 0);
	} else {
		CHECK(list.len == 0);
	}
	buf_done(&text);
	buf_done(&list);
	buf_done(&again);
	return 0;
}
