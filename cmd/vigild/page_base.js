/* The helpers that all views of vigil's page share. */

/* ---- Times, durations and numbers */

const HOUR_MS = 3600000;
const twoDigits = (n) => String(n).padStart(2, "0");
const startOfDay = (d) => new Date(d.getFullYear(), d.getMonth(), d.getDate());
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/* Formats a time in the zone of the browser.  `now` is by the clock of the server. */
function formatTime(text, now) {
	const t = new Date(text), time = twoDigits(t.getHours()) + ":" + twoDigits(t.getMinutes());
	const days = Math.round((startOfDay(t) - startOfDay(now)) / (24 * HOUR_MS));
	if (Math.abs(days) <= 1) return ["yesterday ", "", "tomorrow "][days + 1] + time;
	return MONTHS[t.getMonth()] + " " + t.getDate() + (Math.abs(days) > 300 ? ", " + t.getFullYear() : "") +
		" " + time;
}

/* Tools write exact UTC times into their messages, such as the reason for a skipped run. */
const formatTimesIn = (text, now) => text.replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g,
	(time) => Date.parse(time) ? formatTime(time, now) : time);

const isDoneElsewhere = (job) => job.skipped === "slot-done" || job.skipped === "locked-elsewhere";

function formatLastSuccess(job, now) {
	return job.last_ok ? formatTime(job.last_ok, now) : isDoneElsewhere(job) ? "not on this host" : "never";
}

function formatDuration(ms) {
	const s = Math.floor(ms / 1000), units = [["d", 86400], ["h", 3600], ["m", 60], ["s", 1]];
	if (s <= 0) return Math.max(0, Math.round(ms)) + "ms";
	if (s < 10) return +(ms / 1000).toFixed(1) + "s";
	const i = units.findIndex(([, n]) => s >= n), next = units[i + 1], rest = s % units[i][1];
	return Math.floor(s / units[i][1]) + units[i][0] +
		(next && rest >= next[1] ? Math.floor(rest / next[1]) + next[0] : "");
}

/* Formats the time between two dates in whole minutes, so that the text does not keep changing. */
function formatSpan(from, to) {
	const minutes = Math.floor((new Date(to) - new Date(from)) / 60000);
	return minutes < 1 ? "less than 1m" : formatDuration(minutes * 60000);
}

const formatValue = (n) => n === undefined ? "no value" : String(n);
const countOf = (n, noun) => grouped(n) + " " + noun + (n === 1 ? "" : "s");
const formatFound = (n) => "found " + countOf(n, "problem");

function formatBounds({min, max}) {
	if (min !== undefined && max !== undefined) return "from " + min + " to " + max;
	return min !== undefined ? "at least " + min : max !== undefined ? "at most " + max : "";
}

/* ---- URLs */

/* All URLs are relative to the page, which a reverse proxy may serve below a path. */
const BASE_URL = new URL(".", location.href).href;
const readRoute = (hash = location.hash) => Object.fromEntries(new URLSearchParams(hash.slice(1)));
const toQuery = (params) => String(new URLSearchParams(Object.entries(params).filter(([, value]) => value)));
const jobKey = ({host, user, job}) => ({host, user, job});
const getJson = async (path, params) => JSON.parse(await get(path + "?" + toQuery(params)));
/* A name that is too long gets status 400. */
const isNotFound = (why) => why === "status 404" || why === "status 400";

/* ---- Building elements */

/* Strings among the children are inserted as text, and children that are false are omitted. */
function element(tag, className, ...children) {
	const e = make(tag, undefined, className);
	for (const child of children) {
		if (typeof child === "string" && child) e.append(make("span", child).textContent);
		else if (child) e.append(child);
	}
	return e;
}

function link(route, text, className) {
	const a = make("a", text, className);
	a.setAttribute("href", "#" + toQuery(route));
	return a;
}

function drawText(tag, attributes, text) {
	const e = draw(tag, attributes);
	put(e, text);
	return e;
}

/* The key tells update() which of the existing elements this element stands for. */
function withKey(key, e) {
	e.dataset.key = key;
	return e;
}

const section = (title, ...children) => withKey(title, element("section", "", make("h2", title), ...children));

/* `columns` has the title and the class of each column, and each row has a cell for each. */
function makeTable(className, columns, rows) {
	const head = columns.map(([title, name]) => Object.assign(make("th", title, name), {scope: "col"}));
	const body = rows.map(({key, cells, isCurrent}) => withKey(key, element("tr", isCurrent ? "current" : "",
		...cells.map((cell, i) => element("td", columns[i][1], ...[cell].flat())))));
	return element("table", className, element("thead", "", element("tr", "", ...head)),
		element("tbody", "", ...body));
}

const TONES = {FAILED: "bad", HUNG: "bad", LATE: "bad", GONE: "bad", PROBLEM: "bad", FLAPPING: "warn",
	WARNING: "warn", skipped: "warn", ok: "good", running: "busy"};
const badge = (state, isMuted) => make("span", state, "badge " + (!isMuted && TONES[state] || "quiet"));

const KIND_STATES = {missed: "LATE"};
const stateOfKind = (kind) => KIND_STATES[kind] || kind.toUpperCase();

/* ---- Updating the document */

function updateNode(old, fresh) {
	if (old.isEqualNode(fresh)) return;
	if (old.nodeType === Node.TEXT_NODE) {
		old.data = fresh.data;
		return;
	}
	/* The user decides whether a <details> element is open. */
	for (const name of old.getAttributeNames())
		if (!fresh.hasAttribute(name) && name !== "open") old.removeAttribute(name);
	for (const {name, value} of fresh.attributes) old.setAttribute(name, value);
	update(old, [...fresh.childNodes]);
}

/*
 * Makes the children of `parent` equal to `fresh`, and reuses the existing nodes.  Replacing them
 * at each poll would lose the focus, the selected text and the scroll position.
 */
function update(parent, fresh) {
	const keyOf = (node, i) => node.nodeName + " " + (node.dataset?.key ?? i);
	const unused = new Map([...parent.childNodes].map((node, i) => [keyOf(node, i), node]));
	const focus = document.activeElement;
	const wanted = fresh.map((node, i) => {
		const old = unused.get(keyOf(node, i));
		if (!old) return node;
		unused.delete(keyOf(node, i));
		updateNode(old, node);
		return old;
	});
	const kept = new Set(wanted);
	for (const node of [...parent.childNodes]) if (!kept.has(node)) node.remove();
	let next = parent.firstChild;
	for (const node of wanted) {
		if (node === next) next = next.nextSibling;
		else parent.insertBefore(node, next);
	}
	if (focus !== document.activeElement && parent.contains(focus)) focus.focus({preventScroll: true});
}
