/* The system view: one card for each kind of part that shoal doctor has found on the hosts. */

/* A collapsed card has these limits, so that the job list stays near in a large fleet. */
const CARD_STORES = 3, CARD_ROWS = 6;
const SYSTEM_POLL_MS = 5000, SYSTEM_OLD_MS = 30000;

/* ---- Rows.  Each function returns a status and then details.  `age` is that of r.since. */

const positiveCount = (n, noun) => n > 0 && countOf(+n, noun);
const prefixed = (prefix, value) => value !== undefined && prefix + " " + value;
const joinPresent = (texts, separator) => texts.filter(Boolean).join(separator);

const describeMember = (r) => [joinPresent([r.role, r.state], ", "),
	r.lag > 0 && "lag " + grouped(r.lag), positiveCount(r.records, "record")];
const describeLock = (r, age) => [positiveCount(r.waiters, "waiter"),
	joinPresent(["held", prefixed("by", r.program), prefixed("on", r.host), prefixed("for", age)], " "),
	prefixed("pid", r.pid), positiveCount(r.holders, "holder"), positiveCount(r.standbys, "standby host")];
/* The status of a queue with a problem is red, so it must not be a harmless "0 due". */
const describeQueue = (r, age) => [...r.failed > 0 ? [grouped(r.failed) + " failed"] :
	r.bad && !r.due ? ["has a problem"] : [],
	joinPresent([r.paused && "paused", grouped(+r.due || 0) + " due"], ", "),
	prefixed("oldest", age), grouped(+r.running || 0) + " running", r.workers >= 0 && countOf(+r.workers, "worker")];
const describeSaga = (r, age) => [joinPresent([r.state, prefixed("for", age)], " "),
	prefixed(r.undo ? "undoing step" : "at step", r.step),
	prefixed("exit status", r.exit), prefixed("awaits signal", r.signal), prefixed("id", r.id)];
const describeConsumer = (r, age) => [positiveCount(r.parked, "parked event"),
	r.lag >= 0 && countOf(+r.lag, "event") + " behind", prefixed("waiting for", age),
	r.projection && "projection", r.state].filter(Boolean);
const describeBreaker = (r, age) => [joinPresent([r.state, prefixed("for", age)], " ")];

const PART_KINDS = [
	{kind: "cluster", title: "Clusters", noun: "member", describe: describeMember},
	{kind: "ring", title: "Rings", noun: "member", describe: describeMember},
	{kind: "locks", title: "Locks", noun: "lock", describe: describeLock},
	{kind: "queues", title: "Queues", noun: "queue", describe: describeQueue},
	{kind: "sagas", title: "Sagas", noun: "saga", describe: describeSaga},
	{kind: "consumers", title: "Consumers and projections", noun: "consumer", describe: describeConsumer},
	{kind: "breakers", title: "Breakers", noun: "breaker", describe: describeBreaker}];

/* ---- Reading the reply */

/* The server does not check the parts.  Converting a host's object to text could throw an error. */
const scalarMembers = (object) =>
	Object.fromEntries(Object.entries(object ?? {}).filter(([, value]) => typeof value !== "object"));

/* A collapsed card shows only the first rows, so the rows of most interest come first. */
const compareRows = (a = {}, b = {}) => (b.role === "leader") - (a.role === "leader") || !!b.bad - !!a.bad ||
	(b.waiters > 0) - (a.waiters > 0) || (Date.parse(a.since) || Infinity) - (Date.parse(b.since) || Infinity) ||
	b.lag - a.lag;
const compareParts = (a, b) => !!b.bad - !!a.bad || !!b.source.stale - !!a.source.stale ||
	compareRows(a.rows[0], b.rows[0]);

function readPart({part, ...source}) {
	const rows = Array.isArray(part?.rows) ? part.rows.map(scalarMembers) : [];
	/* A lock's waiters include the hosts that stand by for a service, which are not contention. */
	for (const r of rows) if (r.standbys > 0) r.waiters -= r.standbys;
	return {...scalarMembers(part), source, rows: rows.sort(compareRows)};
}

/* ---- Cards */

/* An age ends at the time of the data, because a lock may have been released since then. */
function makePartRow(r, describe, time) {
	const [status, ...details] = describe(r, Date.parse(r.since) ? formatSpan(r.since, time) : undefined);
	const tone = r.bad || r.failed > 0 ? "bad" : "quiet";
	return element("li", "", make("b", r.name ?? "?"), make("span", status || "", "tone " + tone),
		make("small", joinPresent(details, " · ")));
}

const isOldPart = (part, now) => part.source.stale || system.hasFailed || now - new Date(system.now) > SYSTEM_OLD_MS;

function makePart(part, {noun, describe}, rowsMax, now) {
	const {source} = part, rows = part.rows.slice(0, rowsMax), store = String(part.store ?? "");
	const isOld = isOldPart(part, now);
	const omitted = part.rows.length - rows.length + (part.omitted > 0 ? +part.omitted : 0);
	const error = part.state === "unreadable" ? "This store could not be read." :
		part.bad && !part.rows.some((r) => r.bad) && "This store has a problem; see the list above.";
	return element("div", isOld ? "part stale" : "part",
		element("small", "source soft",
			element("span", "", "from ", ...makeHostLinks({...source, hosts: [source.host]}),
				prefixed(" · user", part.owner)),
			make("span", (isOld ? "Old data: " : "") + formatSpan(source.time, now) + " ago", "age")),
		make("small", store.startsWith(source.host + ":/") ? store.slice(source.host.length + 1) : store, "soft"),
		error && make("p", error, "bad tone"),
		part.state === "unlisted" && make("p", "Not listed: Redis and buckets are not scanned.", "soft"),
		element("ul", "", ...rows.map((r) => makePartRow(r, describe, source.time))),
		omitted > 0 && make("small", countOf(omitted, "more " + noun) + " not shown", "soft"));
}

function makeSystemCard(type, allParts, route, now) {
	const parts = allParts.filter((p) => p.kind === type.kind), isExpanded = route.expand === type.kind;
	const shown = isExpanded ? parts : parts.slice(0, CARD_STORES), rest = parts.slice(shown.length);
	const rowsMax = isExpanded ? Infinity : CARD_ROWS / shown.length;
	const unhealthy = rest.filter((p) => p.bad || p.source.stale).length;
	const toggle = rest.length > 0 ? "Show " + countOf(rest.length, "more store") :
		isExpanded ? "Show less" : shown.some((p) => p.rows.length > rowsMax) && "Show more";
	return parts.length > 0 && withKey(type.kind, element("article", "", make("h3", type.title),
		...shown.map((p) => makePart(p, type, rowsMax, now)),
		toggle && element("p", "", link({...route, expand: !isExpanded && type.kind}, toggle),
			unhealthy > 0 && make("span", " (" + unhealthy + " with problems or old data)", "bad tone"))));
}

/* ---- Healthy clusters and rings, which take one line each */

const isHealthyGroup = (part, now) => (part.kind === "cluster" || part.kind === "ring") && !part.bad &&
	!isOldPart(part, now) && part.rows.length > 0 && part.rows.every((r) => r.state === "up" && !r.bad);

function makeHealthyLine({kind, rows, omitted, store}, route) {
	const members = countOf(rows.length + (omitted > 0 ? +omitted : 0), "member");
	return element("li", "", link({...route, expand: kind}, kind === "ring" ? "Ring" : "Cluster", "name"),
		" " + members + " up", rows[0].role === "leader" && prefixed(", leader", rows[0].name),
		store && make("span", " · " + store, "soft"));
}

/* ---- The view */

let system = {}; /* The last reply, and the host and the time of its request. */

function drawSystem(route, now) {
	const healthy = system.parts.filter((p) => p.kind !== route.expand && isHealthyGroup(p, now)).slice(0, CARD_ROWS);
	const others = system.parts.filter((p) => !healthy.includes(p));
	const cards = PART_KINDS.map((type) => makeSystemCard(type, others, route, now)).filter(Boolean);
	const skip = Object.assign(make("button", "Skip to jobs"), {onclick: () => $("list").scrollIntoView()});
	update($("system"), cards.length + healthy.length === 0 && !system.hasFailed ? [] : [
		element("div", "heading", make("h2", "System"), skip),
		element("ul", "healthy", ...healthy.map((p) => makeHealthyLine(p, route))),
		element("div", "parts", ...cards),
		system.hasFailed && make("p", "The system view could not be loaded.", "bad tone"),
		system.omitted > 0 && make("p", countOf(system.omitted, "more store") + " not shown." +
			(route.host ? "" : " The page of a host lists its stores."), "soft")].filter(Boolean));
}

/* The request waits until the browser has painted the problems and the jobs. */
async function showSystem(route, now) {
	if (!system.parts || system.host !== route.host) system = {host: route.host, parts: [], requested: -Infinity};
	const current = system;
	drawSystem(route, now);
	if (performance.now() - current.requested < SYSTEM_POLL_MS) return;
	current.requested = performance.now();
	await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
	try {
		const reply = await getJson("v1/system", {host: route.host});
		Object.assign(current, reply, {parts: reply.parts.map(readPart).sort(compareParts), hasFailed: false});
	} catch {
		current.hasFailed = true;
	}
	if (current === system) drawSystem(readRoute(), now);
}
