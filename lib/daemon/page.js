"use strict";
/* The script that all status pages share.  A page ends with show(look), which polls look(). */
const $ = (id) => document.getElementById(id);
const EVERY_MS = 1000, KEEP = 120;

/*
 * Shows data from the daemon as plain text, without control characters; see lib/base/printable.h.
 */
const printable = (text) => String(text).replace(/[\0-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]/g, "?");
function put(e, text) {
	e.textContent = printable(text);
}
function make(tag, text, className) {
	const e = document.createElement(tag);
	if (text !== undefined) put(e, text);
	if (className) e.className = className;
	return e;
}

function draw(tag, attributes) {
	const e = document.createElementNS("http://www.w3.org/2000/svg", tag);
	for (const name in attributes) e.setAttribute(name, attributes[name]);
	return e;
}

/* ---- Formatting numbers */

const grouped = (n) => Math.round(n).toLocaleString("en").replace(/,/g, "\u202f");
/* Formats a rate.  The rate is NaN after the first poll, because it takes two samples. */
const rate = (n) => isNaN(n) ? "–" : n < 10 ? String(Math.round(n * 10) / 10) : grouped(n);
function time(s) {
	if (s < 0.001) return grouped(s * 1e6) + " µs";
	if (s < 1) return (s < 0.01 ? +(s * 1000).toFixed(1) : Math.round(s * 1000)) + " ms";
	if (s < 90) return (s < 10 ? s.toFixed(1) : Math.round(s)) + " s";
	return s < 5400 ? Math.round(s / 60) + " min" : Math.round(s / 3600) + " h";
}
function bytes(n) {
	let unit = 0;
	for (; n >= 1024 && unit < 4; unit++) n /= 1024;
	return (unit > 0 && n < 10 ? n.toFixed(1) : Math.round(n)) + " " + ["B", "KiB", "MiB", "GiB", "TiB"][unit];
}
const clock = (date) => date.toTimeString().slice(0, 8);

const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1) + ".";
const count = (n, what) => n + " " + what + (n === 1 ? "" : "s");

/* ---- Parsing /metrics into numbers by name, and histograms as lists of [bound, count] */

function readMetrics(text) {
	const m = {times: {}};
	for (const line of text.split("\n")) {
		const [, name, label, value] = line.match(/^(\w+)(?:\{(.*)\})? (\S+)$/) || [];
		const le = label && label.match(/^le="(.*)"$/);
		if (le) (m.times[name] = m.times[name] || []).push([le[1] === "+Inf" ? Infinity : +le[1], +value]);
		else if (name && !label) m[name] = +value;
	}
	return m;
}

/* Returns the quantile `part` of the durations recorded since `old`, or null if there were none. */
function quantile(now, old, name, part) {
	const to = now.times[name + "_bucket"], from = old.times[name + "_bucket"];
	if (!to || !from) return null;
	const counts = to.map(([, n], i) => n - from[i][1]);
	const want = counts[counts.length - 1] * part;
	if (want <= 0) return null;
	const i = counts.findIndex((n) => n >= want);
	const low = i > 0 ? to[i - 1][0] : 0, below = i > 0 ? counts[i - 1] : 0;
	return to[i][0] === Infinity ? low : low + (to[i][0] - low) * (want - below) / (counts[i] - below);
}

/* ---- Cards, each with a number, a graph of the last two minutes, and a caption */

const cards = {};
function card(title, value, word, history) {
	let c = cards[title];
	if (!c) {
		c = cards[title] = {box: make("div", undefined, "card"), value: make("strong"), word: make("small", "", "soft")};
		c.svg = draw("svg", {viewBox: "0 0 " + (KEEP - 1) + " 30", preserveAspectRatio: "none",
			"aria-hidden": "true"});
		c.paths = ["area", "line"].map((name) => draw("path", {class: name}));
		c.svg.append(...c.paths);
		c.box.append(make("small", title, "soft"), c.value, c.svg, c.word);
		$("cards").append(c.box);
	}
	put(c.value, value);
	put(c.word, word);
	const top = Math.max(...history, 1e-9), begin = KEEP - history.length;
	const line = history.map((v, i) => (begin + i) + " " + (29 - 27 * v / top).toFixed(2)).join("L");
	c.paths[0].setAttribute("d", history.length > 1 ? "M" + begin + " 30L" + line + "L" + (KEEP - 1) + " 30Z" : "");
	c.paths[1].setAttribute("d", history.length > 1 ? "M" + line : "");
}

/* ---- The status line */

function say(tone, title, more) {
	const s = $("state"), b = make("b", title);
	if (s.className === tone && s.textContent === title + (more || "")) return;
	s.className = tone;
	s.replaceChildren(b);
	if (more) s.append(make("p", more));
}

/* ---- Rates between the last two polls, and latencies over the last minute */

const looks = [], history = {};
function keep(name, v) {
	const h = history[name] = history[name] || [];
	if (!isNaN(v)) h.push(v);
	if (h.length > KEEP) h.shift();
	return h;
}

/*
 * Compares the metrics m with earlier samples.  Returns per(counter), which gives a rate per
 * second, and times(histogram), which describes the latencies as text.
 */
function compare(m) {
	const now = {at: performance.now(), m}, old = looks[looks.length - 1], minute = looks[0] || now;
	looks.push(now);
	if (looks.length > 60) looks.shift();
	const dt = old ? (now.at - old.at) / 1000 : 1;
	const per = (name) => old ? Math.max(0, m[name] - old.m[name]) / dt : NaN;
	const between = (earlier, name) => {
		const [half, most] = [.5, .99].map((part) => quantile(m, earlier, name, part));
		return half === null ? null : "median " + time(half) + ", p99 " + time(most);
	};
	/*
	 * A page that has been open for less than a minute falls back to the totals since the
	 * start.
	 */
	const times = (name) => {
		const recent = between(minute.m, name);
		if (recent || now.at - minute.at >= 59 * EVERY_MS) return recent || "none in the last minute";
		const zeros = (m.times[name + "_bucket"] || []).map(([bound]) => [bound, 0]);
		return (between({times: {[name + "_bucket"]: zeros}}, name) || "none") + " since the start";
	};
	return {per, times};
}

/* Shows the card with the process's memory and uptime, which every daemon reports. */
function showProcess(m) {
	card("Process memory", bytes(m.process_resident_memory_bytes), "up for " +
		time(Date.now() / 1000 - m.process_start_time_seconds), keep("memory", m.process_resident_memory_bytes));
}

/* ---- The access token */

/* A reverse proxy may serve several daemons below different paths of one origin. */
const TOKEN_KEY = "token " + location.pathname;
const readToken = () => sessionStorage.getItem(TOKEN_KEY) || localStorage.getItem(TOKEN_KEY);

/*
 * A remembered token has no copy in the tab, so that forgetting it affects all tabs.  A token for
 * this tab alone, such as a token for writing, leaves the remembered token in place.
 */
function saveToken(token, shouldRemember) {
	sessionStorage.removeItem(TOKEN_KEY);
	(shouldRemember ? localStorage : sessionStorage).setItem(TOKEN_KEY, token);
}

function forgetToken() {
	for (const storage of [sessionStorage, localStorage]) storage.removeItem(TOKEN_KEY);
	location.reload();
}

async function fetchWithToken(path, timeoutMs) {
	const token = readToken();
	/* fetch() would report characters that a header cannot contain like a network error. */
	if (token && /[^ -~]/.test(token)) throw "token";
	return fetch(path, {headers: token ? {Authorization: "Bearer " + token} : {}, cache: "no-store",
		signal: AbortSignal.timeout(timeoutMs)});
}

/* A link cannot send the token, so the page fetches its target and shows it below the footer. */
async function openFooterLink(e) {
	if (!e.target.href || !readToken()) return;
	e.preventDefault();
	const lines = await fetchWithToken(e.target.href, 30000).then((reply) => reply.text())
		.catch(() => "The request failed. Try again.");
	$("reply").textContent = lines.split("\n").map(printable).join("\n");
	$("reply").hidden = false;
	$("reply").focus();
}

/* ---- Polling the daemon */

let heard = null;
async function get(path) {
	const r = await fetchWithToken(path, 5 * EVERY_MS);
	if (r.status === 401 || r.status === 403) throw "token";
	if (!r.ok) throw "status " + r.status;
	return r.text();
}

async function turn(look) {
	const tabToken = sessionStorage.getItem(TOKEN_KEY);
	try {
		if (!document.hidden) {
			$("forget").hidden = !readToken();
			await look();
			heard = new Date();
			$("ask").hidden = true;
			$("all").hidden = false;
			document.body.className = "";
		}
	} catch (why) {
		/* A refused token in this tab must not hide the remembered token. */
		if (why === "token" && tabToken && localStorage.getItem(TOKEN_KEY) &&
			tabToken === sessionStorage.getItem(TOKEN_KEY)) {
			sessionStorage.removeItem(TOKEN_KEY);
			return turn(look);
		}
		document.body.className = "old";
		if (why === "token") {
			$("ask").hidden = false;
			$("all").hidden = true;
			for (const e of document.querySelectorAll("#reply, header .actions")) e.replaceChildren();
			$("reply").hidden = true;
			say("warn", "A token is needed",
				(readToken() ? "The token was refused. " : "") + "Enter a token with the right to read.");
		} else {
			say("bad", "This node does not respond", heard ? "The data below is from " + clock(heard) + "." : "");
		}
	}
	setTimeout(turn, EVERY_MS, look);
}

function show(look) {
	$("ask").addEventListener("submit", (e) => {
		e.preventDefault();
		saveToken($("token").value.trim(), $("remember").checked);
		$("token").value = "";
	});
	$("forget").addEventListener("click", forgetToken);
	document.querySelector("footer").addEventListener("click", openFooterLink);
	turn(look);
}
