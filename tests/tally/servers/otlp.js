// otlp: compares a request body with the output of the @opentelemetry encoder for the same data.
//
// usage: otlp.js spans BODY TRACE-FILE
//        otlp.js metrics BODY TEXT        TEXT is the output of tally show in tally-otlp.bats
const assert = require("assert").strict;
const fs = require("fs");
const path = require("path");
const otlp = require("@opentelemetry/otlp-transformer");
const generated = require("@opentelemetry/otlp-transformer/build/src/generated/root.js");

const [, , kind, body, other] = process.argv;
const ours = JSON.parse(fs.readFileSync(body, "utf8"));
const text = fs.readFileSync(other, "utf8");
const resource = {attributes: {"service.name": "shop", "host.name": require("os").hostname()}};
const SECOND = 1000000000n;
const time = (ns) => [Number(BigInt(ns) / SECOND), Number(BigInt(ns) % SECOND)];
const decode = (bytes) => JSON.parse(Buffer.from(bytes).toString());

// The reference, b, may have extra members if they are empty.  It may also use numbers for 64-bit
// integers, which OTLP's JSON encodes as strings.
function same(a, b, at) {
	if (a === undefined && (!b || b.length === 0)) return;
	if (b === null || typeof b !== "object") {
		assert.equal(a, /Nano$|intValue|[cC]ount/.test(at) ? String(b) : b, at);
		return;
	}
	assert.equal(typeof a, "object", at);
	for (const key of new Set([...Object.keys(a), ...Object.keys(b)]))
		same(a[key], b[key], at + "." + key);
}

// The request must survive a protobuf round trip through the classes that are generated from the
// OTLP definitions.  They drop unknown members, so this shows that a receiver understands it all.
const AS_JSON = {longs: String, bytes: Buffer, arrays: true};

function checkReceived(signal, name) {
	const Request = generated.opentelemetry.proto.collector[signal].v1[name];
	// Bytes are hex in OTLP's JSON, and base64 in protobuf's JSON.
	const ids = (key, value) =>
		/^(traceId|spanId|parentSpanId)$/.test(key) ? Buffer.from(value, "hex") : value;
	const message = Request.fromObject(changeAll(ours, ids));
	const received = Request.decode(Request.encode(message).finish());
	const hex = (key, value) => Buffer.isBuffer(value) ? value.toString("hex") : value;
	assert.equal(Request.verify(received), null);
	same(ours, changeAll(Request.toObject(received, AS_JSON), hex), "");
}

function changeAll(value, change, key = "") {
	const changed = change(key, value);
	if (changed !== value || value === null || typeof value !== "object") return changed;
	if (Array.isArray(value)) return value.map((v) => changeAll(v, change));
	return Object.fromEntries(Object.entries(value).map(([k, v]) => [k, changeAll(v, change, k)]));
}

// ---- Spans, from the lines of a trace: lib/trace/trace_log.h.

function newSpan(line, traceId) {
	return {
		name: line.name, kind: {server: 1, client: 2}[line.kind] || 0,
		startTime: time(line.time), attributes: {...line.labels}, executable: line.executable,
		spanContext: () => ({traceId, spanId: line.begin, traceFlags: 1}),
		parentSpanContext: line.parent && {spanId: line.parent},
		events: [], links: [], status: {code: 0}, resource, instrumentationScope: {name: "shoal"},
		droppedAttributesCount: 0, droppedEventsCount: 0, droppedLinksCount: 0,
	};
}

function describeRequest(span) {
	const [method, address] = span.name.split(" "), [host, port] = address.split(":");
	span.attributes["http.request.method"] = method;
	span.attributes["server.address"] = host;
	if (port) span.attributes["server.port"] = Number(port);
}

function endSpan(span, line) {
	const fail = (message, type) => {
		span.status = {code: 2, message};
		span.attributes["error.type"] = String(type);
	};
	span.endTime = time(line.time);
	if (line.http) span.attributes["http.response.status_code"] = line.http;
	else if (line.status !== undefined) span.attributes["process.exit.code"] = line.status;
	if (span.kind === 2) describeRequest(span);
	if (span.executable) span.attributes["process.executable.name"] = span.executable;
	if (line.pid) span.attributes["process.pid"] = line.pid;
	if (line.killed) fail("killed", "killed");
	else if (line.http === 0) fail("no answer", "no_reply");
	else if (line.http >= 400) fail("HTTP " + line.http, line.http);
	else if (line.status) fail("exit " + line.status, line.status);
	if (line.killed) span.attributes["shoal.duration"] = "unknown";
	return span;
}

function checkSpans() {
	const spans = new Map(), all = [], traceId = path.basename(other, ".trace");
	for (const line of text.trim().split("\n").map(JSON.parse)) {
		if (line.begin) spans.set(line.begin, newSpan(line, traceId));
		else if (line.end) all.push(endSpan(spans.get(line.end), line));
		else if (line.event) spans.get(line.event).events.push(
			{name: line.name, time: time(line.time), attributes: line.labels});
	}
	const theirs = decode(otlp.JsonTraceSerializer.serializeRequest(all));
	// This version of the encoder omits the flags.  A new trace is sampled and has a random id.
	for (const span of theirs.resourceSpans[0].scopeSpans[0].spans) span.flags = 3;
	same(ours, theirs, "");
	for (const message of ["exit 3", "killed", "HTTP 404", "no answer"])
		assert(all.some((s) => s.status.message === message), message);
}

// ---- Metrics.

function checkMetrics() {
	const given = ours.resourceMetrics[0].scopeMetrics[0].metrics;
	const bounds = [], counts = [];
	for (const [, le, n] of text.matchAll(/build_seconds_bucket\{le="(.*)"\} (\d+)/g)) {
		if (le !== "+Inf") bounds.push(Number(le));
		counts.push(Number(n) - counts.reduce((a, b) => a + b, 0));
	}
	// The times are copied from the request.  A gauge has no start time.
	function metric(name, type, member, values, isMonotonic) {
		const point = given.find((m) => m.name === name)[member].dataPoints[0];
		const startTime = time(point.startTimeUnixNano || 0), endTime = time(point.timeUnixNano);
		return {
			descriptor: {name, unit: "", valueType: 1,
				description: text.match(`# HELP ${name} (.*)`)[1]},
			aggregationTemporality: 1, dataPointType: type, isMonotonic,
			dataPoints: values.map(([attributes, value]) =>
				({attributes, value, startTime, endTime})),
		};
	}
	const metrics = [
		metric("build_seconds", 0, "histogram",
			[[{}, {buckets: {boundaries: bounds, counts}, count: 2, sum: 2000002}]]),
		metric("orders_total", 3, "sum", [[{city: "x\ny", shop: '"a" \\ b'}, 3], [{}, 4]], true),
		metric("queue_length", 2, "gauge", [[{}, -17.5]]),
	];
	const theirs = decode(otlp.JsonMetricsSerializer.serializeRequest(
		{resource, scopeMetrics: [{scope: {name: "shoal"}, metrics}]}));
	delete theirs.resourceMetrics[0].scopeMetrics[0].metrics[2].gauge.dataPoints[0].startTimeUnixNano;
	same(ours, theirs, "");
}

if (kind === "spans") {
	checkReceived("trace", "ExportTraceServiceRequest");
	checkSpans();
} else {
	checkReceived("metrics", "ExportMetricsServiceRequest");
	checkMetrics();
}
