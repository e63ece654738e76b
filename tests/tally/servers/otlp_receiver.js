// otlp_receiver: an OTLP/HTTP server that uses OpenTelemetry's own protobuf definitions.
//
// usage: otlp_receiver.js PORT-FILE LOG
//
// LOG gets a line of JSON for each request, with its path, headers, size and decoded message.  The
// message has the same form for both encodings.  The query selects the reply: "status=400" an
// error, "lost=2" a partial success, and "message=TEXT" the text of either.
const fs = require("fs");
const http = require("http");
const zlib = require("zlib");
const {Writer} = require("protobufjs/minimal");
const generated = require("@opentelemetry/otlp-transformer/build/src/generated/root.js");

const [, , portFile, log] = process.argv;
const {trace, metrics} = generated.opentelemetry.proto.collector;
const TRACES = [trace.v1.ExportTraceServiceRequest, trace.v1.ExportTraceServiceResponse];
const METRICS = [metrics.v1.ExportMetricsServiceRequest, metrics.v1.ExportMetricsServiceResponse];

// Ids are hex in OTLP's JSON, and base64 in protobuf's JSON.
const readIds = (key, value) =>
	/^(traceId|spanId|parentSpanId)$/.test(key) ? Buffer.from(value, "hex") : value;

function encodeReply(Response, query, isProtobuf) {
	const message = query.get("message") || "", rejected = query.get("lost");
	if (query.has("status")) {
		// The package lacks google.rpc.Status, whose fields 1 and 2 are a code and a message.
		return isProtobuf ? Writer.create().uint32(8).int32(3).uint32(18).string(message).finish()
			: JSON.stringify({code: 3, message});
	}
	const reply = Response.fromObject(rejected === null ? {} : {partialSuccess:
		{rejectedSpans: rejected, rejectedDataPoints: rejected, errorMessage: message}});
	return isProtobuf ? Response.encode(reply).finish() : JSON.stringify(reply);
}

const server = http.createServer(async (request, reply) => {
	const url = new URL(request.url, "http://receiver"), headers = request.headers;
	const [Request, Response] = url.pathname.endsWith("metrics") ? METRICS : TRACES;
	const isProtobuf = headers["content-type"] === "application/x-protobuf";
	const chunks = [];
	for await (const chunk of request) chunks.push(chunk);
	const sent = Buffer.concat(chunks);
	const body = headers["content-encoding"] === "gzip" ? zlib.gunzipSync(sent) : sent;
	const decoded = isProtobuf ? Request.decode(body)
		: Request.fromObject(JSON.parse(body.toString(), readIds));
	const message = Request.toObject(decoded, {longs: String, bytes: String, arrays: true, json: true});
	fs.appendFileSync(log,
		JSON.stringify({path: url.pathname, headers, size: sent.length, message}) + "\n");
	reply.writeHead(Number(url.searchParams.get("status") || 200),
		{"Content-Type": headers["content-type"]});
	reply.end(encodeReply(Response, url.searchParams, isProtobuf));
});

server.listen(0, "127.0.0.1", () => fs.writeFileSync(portFile, String(server.address().port)));
