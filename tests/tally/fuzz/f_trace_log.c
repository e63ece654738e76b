/*
 * trace_log: parses arbitrary input as a trace file and as labels.  Any file can be exported in
 * both encodings.
 */
#include <string.h>

#include "base/json/json.h"
#include "fuzz.h"
#include "trace/otlp_protobuf.h"
#include "trace/trace_otlp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct trace_batch batch = {0};
	struct trace_log log;
	struct trace_context place;
	struct buf json = {0}, protobuf = {0};
	struct json_doc doc;
	char text[80] = "";
	struct err e;

	memcpy(text, data, size < sizeof(text) - 1 ? size : sizeof(text) - 1);
	if (trace_context_parse(&place, text))
		CHECK(strlen(place.trace) == TRACE_ID_LEN && strlen(place.span) == TRACE_SPAN_LEN);
	CHECK(trace_log_read(&log, (struct span){(const char *)data, size}, &e) == 0);
	trace_batch_add(&batch, &log, "0af7651916cd43dd8448eb211c80319c", 0);
	trace_batch_sort(&batch, 0);
	trace_batch_put(&json, &batch, 0, batch.count, span_str("{\"service.name\":\"a\"}"));
	trace_batch_done(&batch);
	CHECK(json_scan(json.data, json.len, &doc, &e) == 0);
	otlp_protobuf_from_json(&protobuf, buf_span(&json));
	CHECK(protobuf.len > 0 && protobuf.len < json.len);
	buf_done(&protobuf);
	trace_log_done(&log);
	buf_done(&json);
	return 0;
}
