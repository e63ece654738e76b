/*
 * fleet: reports a week of runs to vigil serve, in the form in which hosts send them.
 *
 * usage: node fleet.js URL          a small fleet with problems of many kinds
 *        node fleet.js URL HOSTS    HOSTS hosts with 10 hourly jobs each
 *        node fleet.js URL HOSTS overviews
 *                                   one day of HOSTS hosts with 99 hourly jobs and shoal doctor
 */
"use strict";
const [url, hostCount, mode] = process.argv.slice(2);
const MINUTE = 60, HOUR = 3600, DAY = 86400, WEEK = 7 * DAY, REPORT_RUNS = 500;
const now = Math.floor(Date.now() / 1000);
const stamp = (seconds) => new Date((now + seconds) * 1000).toISOString().replace("Z", "000Z");

let seed = 1;
const random = () => (seed = seed * 48271 % 2147483647) / 2147483647;

/* Returns a run that began at `begin`, in seconds from now.  `max_s` is its --max-time. */
function makeRun(host, job, [every, period], begin, {took_s: took = 1, max_s: max, ...more}) {
	return JSON.stringify({type: "RunEnded", id: `run-${now + begin}`.padEnd(36, "0"), data: {host, user: "root", job,
		begin: stamp(begin), every, due: stamp(begin + period), grace_ms: Math.max(period / 10, 600) * 1000,
		limit: max && stamp(begin + max), end: stamp(begin + took), took_ms: Math.round(took * 1000), status: 0,
		cpu_ms: Math.round(took * 300), memory_kb: 30120, ...more}});
}

async function report(host, runs, {time = 0, complete = true, notes} = {}) {
	const heartbeat = {host, time: stamp(time), boot_ns: (2 * WEEK + time) + "000000000", boot_id: "7".repeat(32),
		complete, notes};
	const reply = await fetch(url + "/v1/report",
		{method: "POST", body: [JSON.stringify(heartbeat), ...runs, ""].join("\n")});
	const text = await reply.text();
	if (!reply.ok || JSON.parse(text).taken !== runs.length) throw new Error("the server replied: " + text);
}

/* Returns a week of runs up to `lastBegin`.  resultOf() gets the age of each run in seconds. */
function makeWeek(host, job, schedule, lastBegin, resultOf) {
	const runs = [];
	for (let begin = lastBegin; begin > -WEEK; begin -= schedule[1])
		runs.unshift(makeRun(host, job, schedule, begin, resultOf(-begin)));
	return runs;
}

const DAILY = ["24h", DAY], HOURLY = ["1h", HOUR], OFTEN = ["20m", 20 * MINUTE];
const steady = (seconds, output) => () => ({took_s: seconds * (.8 + .4 * random()), output});

function queueLength(age) {
	const wave = 22 + 20 * Math.sin(age / DAY * 2 * Math.PI) + 25 * random();
	const surge = age < 3 * HOUR ? 165 - age / 150 : Math.abs(age - 4 * DAY) < HOUR ? 85 : 0;
	const value = Math.round(age < 3 * HOUR ? surge : wave + surge), isOver = value > 100;
	return {took_s: .02, measures: true, value, max: 100, output: value + "\n",
		...isOver && {status: 1, exit: 0, broken_rule: `the value is ${value}, above 100`}};
}

function fetchRates(age) {
	if (Math.abs(age - 10 * HOUR) > HOUR && Math.abs(age - 3 * DAY) > 2 * HOUR)
		return {took_s: 8 + 9 * random(), max_s: 45, output: "fetched 168 rates\n"};
	return {took_s: 30, max_s: 45, status: 28,
		output: "fetching rates for 168 currencies\ncurl: (28) Operation timed out after 30001 milliseconds\n"};
}

const doctor = (found) => (age) => {
	const problems = found.filter(([, , since]) => age < since).map(([id, text]) => ({id, text, scope: "5ca1ab1e"}));
	return {took_s: .3, status: +(problems.length > 0), problems};
};

async function reportSmallFleet() {
	const member = ["raftd/member-down/node3", "raftd: member node3 is down", 45 * MINUTE];
	const saga = ["sagarun/stuck/order-4711", "sagarun: saga order-4711 is stuck in step charge-card", 5 * HOUR];
	const hosts = {
		db1: [["backup", DAILY, -7 * HOUR, steady(250, "copied 4123 files\n")],
			["replica-check", HOURLY, -12 * MINUTE, steady(2)], ["shoal-doctor", OFTEN, -90, doctor([member])]],
		web1: [["renew-certs", DAILY, -2 * HOUR, (age) => age > DAY ? {took_s: 6} :
			{took_s: 2, status: 1, output: "connection refused\n"}],
			["sitemap", HOURLY, -21 * MINUTE, steady(14)], ["shoal-doctor", OFTEN, -80, doctor([member, saga])]],
		web2: [["fetch-rates", HOURLY, -17 * MINUTE, fetchRates], ["mail-queue", OFTEN, -60, queueLength],
			["send-invoices", DAILY, -4 * HOUR, steady(95)], ["shoal-doctor", OFTEN, -70, doctor([member, saga])]],
	};
	for (const [host, jobs] of Object.entries(hosts)) {
		const runs = jobs.flatMap((job) => makeWeek(host, ...job));
		while (runs.length > REPORT_RUNS) await report(host, runs.splice(0, REPORT_RUNS), {complete: false});
		await report(host, runs, {notes: host === "db1" ? [{name: "disk /", text: "91% full, 3.1 GiB free"}] : []});
	}
}

/* Each report has one day of a host.  One run in 500 fails, and every second job prints a number. */
async function reportLargeFleet() {
	const hosts = Array.from({length: +hostCount}, (_, i) => "host" + (i + 1));
	for (let time = DAY - WEEK; time <= 0; time += DAY) {
		for (const host of hosts) {
			const runs = Array.from({length: 24 * 10}, (_, i) => makeRun(host, "job" + i % 10, HOURLY,
				time - DAY + Math.floor(i / 10) * HOUR + 55 * MINUTE,
				{took_s: 1 + 60 * random(), status: +(random() < .002), output: "processed 4123 records\n",
					...i % 2 && {measures: true, value: Math.round(90 * random()), max: 100}}));
			await report(host, runs, {time});
		}
	}
}

/* Returns the overview of a busy host: a shared cluster, and 50 rows in stores of its own. */
function makeOverview(host) {
	const since = stamp(-HOUR);
	const part = (kind, row) => ({kind, store: "/var/lib/shoal/" + kind,
		rows: Array.from({length: 10}, (_, i) => ({name: kind + i, ...row}))});
	return {problems: [], parts: [
		{kind: "cluster", store: "http://node0:8500", scope: "5ca1ab1e",
			rows: ["leader", "follower", "follower"].map((role, i) => ({name: "node" + i, role, state: "up"}))},
		part("locks", {host, program: "psql", pid: 4711, since, waiters: 1}),
		part("queues", {due: 12, running: 2, failed: 0, since, workers: 2}),
		part("sagas", {id: "release-42", state: "waiting", step: "approval", signal: "approved", since}),
		part("consumers", {lag: 8, parked: 0}),
		part("breakers", {state: "half-open", since})]};
}

async function reportFleetWithOverviews() {
	for (let n = 1; n <= hostCount; n++) {
		const host = "host" + n;
		const runs = Array.from({length: 24 * 99}, (_, i) => makeRun(host, "job" + i % 99, HOURLY,
			-DAY + Math.floor(i / 99) * HOUR + 55 * MINUTE,
			{took_s: 1 + 60 * random(), status: +(random() < .002), output: "processed 4123 records\n"}));
		while (runs.length > 0) await report(host, runs.splice(0, REPORT_RUNS), {complete: false});
		await report(host, [makeRun(host, "shoal-doctor", OFTEN, -1, {problems: [], overview: makeOverview(host)})]);
	}
}

if (mode === "overviews") reportFleetWithOverviews();
else if (hostCount) reportLargeFleet();
else reportSmallFleet();
