/* The views of the whole fleet and of one host: notices, problems, and the table of jobs. */

const PAGE_ROWS = 100, FIRST_PROBLEMS = 20, ALL_PROBLEMS = 1000, MUTED_HOSTS_SHOWN = 20;

/* ---- Notices about the server and about mutes */

const notice = (key, tone, text, button) =>
	withKey(key, element("li", "notice " + tone, make("span", text), button));

function makeNotices(status, route, now, job) {
	const {mutes, pending} = status, list = [], hosts = Object.entries(mutes.hosts);
	const addMute = (target, subject, until) => list.push(notice(toQuery(target), "busy",
		subject + " is muted until " + formatTime(until, now) + ".", changeButton("Unmute", target)));
	if (!route.host && status.receivers === 0)
		list.push(notice("receivers", "warn",
			"This server has no receiver. Each host sends its own alerts. See vigil-notify(7)."));
	if (!route.host && pending > 0)
		list.push(notice("pending", "warn", countOf(pending, "message") + (pending === 1 ? " is" : " are") +
			" pending. If a delivery fails, the server logs the error and retries."));
	if (mutes.all) addMute(ALL_HOSTS, "Everything", mutes.all);
	for (const [host, until] of hosts.slice(0, MUTED_HOSTS_SHOWN)) addMute({host}, "Host " + host, until);
	if (hosts.length > MUTED_HOSTS_SHOWN)
		list.push(notice("hosts", "busy", countOf(hosts.length, "host") + " are muted in total."));
	if (mutes.job) addMute({...jobKey(job), shared: job.hosts && 1}, "This job", mutes.job);
	return withKey("notices", element("ul", "notices", ...list));
}

/* ---- Problems */

function makeHostLinks(p) {
	const more = p.host_count - p.hosts.length;
	const links = p.hosts.flatMap((host, i) => [i > 0 && ", ", link({host}, host, "plain")]);
	return [...links, more > 0 && " and " + countOf(more, "more host")];
}

/* The title and the advice for each kind of incident.  A "%" stands for the job or the host. */
const INCIDENT_HELP = {
	failed: ["Job % has failed", "Open the job to read its output, fix the cause, and run it again."],
	late: ["Job % is late", "Check that cron or its timer starts it, and that it is not skipped. Remove it if it is obsolete."],
	missed: ["Job % has missed a run", "Run it now, or wait for its next scheduled run."],
	hung: ["Job % has run too long", "Stop the run if it is stuck. If it needs more time, raise its --max-time."],
	flapping: ["Job % is flapping", "Open the job, and compare its failed runs to find the intermittent cause."],
	gone: ["Host % is gone", "Check that the host is up, runs 'vigil check' and can reach this server. Remove it if it is retired."]};

/* The same for problems of a host, by the first word of the id.  A "%" stands for the rest of it. */
const HOST_HELP = new Map([
	["disk", ["Disk % is almost full", "Delete or move files, or enlarge the disk. 'du -x' shows what uses the space."]],
	["memory", ["Memory is low", "Find the largest processes with 'top -o %MEM', and restart or limit them."]],
	["load", ["The load is high", "Find the busy processes with 'top', and check for a slow disk."]],
	["clock", ["The clock has jumped", "Check that NTP keeps the clock synchronized, and that no job was skipped or repeated."]],
	["run", ["Some run files cannot be read", "Repair or delete the file that the error names, or correct its permissions."]],
	["jobs", ["The jobs % are not reported", "Remove 'vigil check' from that user's crontab, unless the user wants separate alerts."]],
	["vigil", ["Runs cannot be stored", "Free space on the disk of vigil's store, and check that the store is writable."]]]);

/* A text that starts in lower case gets a label, because its first word may be a user's name. */
const labeled = (label, text) => /^[A-Z]/.test(text) ? text : label + ": " + text;

/* Returns the title and the advice of a problem that a job has found. */
function describeFinding(p) {
	return [labeled("Problem", p.title || p.text), p.advice ? labeled("Advice", p.advice) :
		"Fix the cause that the output of " + p.job + " reports. The problem ends when a run no longer finds it."];
}

/* Returns the title and the advice of any problem. */
function describeProblem(p) {
	if (p.kind === "problem" && p.job) return describeFinding(p);
	const [word, ...rest] = p.id?.split(" ") ?? [], name = p.id ? rest.join(" ") : p.job || p.hosts[0];
	const help = p.id ? HOST_HELP.get(word) : INCIDENT_HELP[p.kind];
	return help ? [help[0].replace("%", () => name), p.advice ?? help[1]] :
		["Problem: " + p.id, "Run 'vigil check' on this host, and fix the errors that it reports."];
}

/* The mute of a host, or of everything, has its button in the notices. */
function makeMuteButton(p) {
	const host = p.hosts[0], job = jobKey({...p, host});
	const target = p.kind === "problem" ? {problem: p.id, found_on: host} : job;
	if (!p.muted) return changeButton("Mute", target);
	return p.muted_alone ? changeButton("Unmute", target) : p.muted_job && changeButton("Unmute", job);
}

/* An alert is queued a moment after the time that it records. */
function describeAlert({told}, status, now) {
	if (!told || status.receivers === 0) return "";
	return Date.parse(told) + 1000 > Date.parse(status.pending_since) ? "alert pending" : "alerted " + formatTime(told, now);
}

function makeProblem(p, status, now) {
	const [title, advice] = describeProblem(p), text = formatTimesIn(p.text ?? "", now);
	const saga = p.id?.match(/^sagarun\/stuck\/(.+)/)?.[1];
	const detail = p.kind === "gone" ? [text] : p.kind === "problem" && p.job ?
		[saga && "id " + saga + " · ", "found by " + p.job + " on ", ...makeHostLinks(p)] :
		["on ", ...makeHostLinks(p), text && " · " + text];
	const state = p.kind === "problem" && !p.job ? "WARNING" : stateOfKind(p.kind);
	const alert = p.muted ? "muted until " + formatTime(p.muted, now) : describeAlert(p, status, now);
	return withKey([p.hosts[0], p.user, p.job, p.kind, p.id].join(" "), element("li", "", badge(state, p.muted),
		element("div", "what", element("div", "", link(jobKey({...p, host: p.hosts[0]}), title, "name")),
			element("small", "soft", ...detail)),
		element("div", "since", make("div", "since " + formatTime(p.since, now)),
			element("small", "soft", formatSpan(p.since, now), alert && " · " + alert)),
		makeMuteButton(p),
		/* The advice follows this switch and is not inside it, so that only a narrow screen collapses it. */
		withKey("help", element("details", "help", make("summary", "Advice"))),
		make("p", advice, "advice"),
		p.command && element("p", "command", make("code", p.command), make("button", "Copy", "copy"))));
}

function makeProblems(status, route, now) {
	if (status.count === 0) return [];
	const rest = status.count - status.problems.length;
	return [section("Problems", element("ul", "problems", ...status.problems.map((p) => makeProblem(p, status, now))),
		rest > 0 && element("p", "soft", countOf(rest, "more problem") + ". ",
			!route.problems && link({...route, problems: "all"}, "Show more problems")))];
}

const getStatus = (route) =>
	getJson("v1/problems", {...jobKey(route), max: route.problems ? ALL_PROBLEMS : FIRST_PROBLEMS});

/* ---- The table of jobs */

/* Draws the results of recent runs, newest on the right.  They differ in height as well as color. */
function drawStrip(j) {
	/* Green would contradict the problems that the runs found, and a skip for another host is normal. */
	const SLOTS = 32, {recent} = j, bars = {o: [j.only_problems ? "quiet" : "good", 4, 14], x: ["bad", 0, 22],
		"-": [isDoneElsewhere(j) ? "quiet" : "warn", 9, 4], " ": ["empty", 4, 14]};
	const slots = [...recent.padStart(SLOTS)], countSlots = (letter) => slots.filter((s) => s === letter).length;
	const svg = draw("svg", {class: "strip", viewBox: "0 0 " + SLOTS * 7 + " 22", preserveAspectRatio: "none",
		role: "img"});
	svg.append(drawText("title", {}, countOf(recent.length, "recent run") + ": " + countSlots("x") + " failed, " +
		countSlots("-") + " skipped"));
	for (const [letter, [tone, y, height]] of Object.entries(bars)) {
		const d = slots.map((s, i) => s === letter ? `M${i * 7 + 1} ${y}h5v${height}h-5z` : "").join("");
		if (d) svg.append(draw("path", {class: tone, d}));
	}
	return svg;
}

function makeJobRow(j, now) {
	const isMuted = j.muted && new Date(j.muted) > now;
	const notes = [j.every ? (/^\d\S*$/.test(j.every) ? "every " : "") + j.every : "no schedule",
		j.due && (new Date(j.due) > now ? "next run " : "was due ") + formatTime(j.due, now),
		j.problems && formatFound(j.problems.length),
		j.merged && "runs on one of " + countOf(j.merged + 1, "host"),
		j.skipped && "last run skipped: " + formatTimesIn(j.skip_text, now),
		j.state === "running" && "since " + formatTime(j.begin, now),
		isMuted && "muted until " + formatTime(j.muted, now)].filter(Boolean).join(" · ");
	const result = j.measures ? [make("b", formatValue(j.value)), make("small", formatBounds(j), "soft")] :
		j.took_ms === undefined ? "–" : formatDuration(j.took_ms);
	return {key: toQuery(jobKey(j)), cells: [
		badge(j.only_problems ? "PROBLEM" : j.state, isMuted),
		[link(jobKey(j), j.job, "name"), j.user !== "root" && j.user !== j.host && make("span", " " + j.user, "soft"),
			make("small", notes, "soft")],
		link({host: j.host}, j.host, "plain"),
		drawStrip(j),
		formatLastSuccess(j, now),
		result]};
}

function makeJobList(jobs, route, page, now) {
	const first = (page - 1) * PAGE_ROWS, end = first + jobs.list.length;
	const columns = [["State", "state"], ["Job", "job"], ["Host", "host"], ["Recent runs", "recent"],
		["Last success", "success"], ["Duration or value", "result number"]];
	if (jobs.list.length === 0 && jobs.found > 0)
		return [element("p", "soft", "This page has no jobs. ", link({...route, page: ""}, "Show the first page"))];
	if (jobs.list.length === 0)
		return [make("p", route.find ? "No job, host or state matches." : "There are no jobs to show.", "soft")];
	const table = makeTable("jobs", columns, jobs.list.map((j) => makeJobRow(j, now)));
	if (jobs.found <= PAGE_ROWS) return [table];
	return [table, element("nav", "pages",
		make("span", grouped(first + 1) + " to " + grouped(end) + " of " + grouped(jobs.found), "soft"),
		page > 1 && withKey("previous", link({...route, page: page - 1}, "Previous")),
		end < jobs.found && withKey("next", link({...route, page: page + 1}, "Next")))];
}

/* ---- The view */

/* Returns the arguments of say(). */
function describeFleet(status, jobs, route, now) {
	const open = status.count - status.muted_count, muted = status.muted_count, isTls = location.protocol === "https:";
	const scope = !route.host ? "Monitoring " + countOf(jobs.jobs, "job") + " on " + countOf(jobs.hosts, "host") + "." :
		status.last_report ? "Last report: " + formatTime(status.last_report, now) + "." : "";
	const more = scope + (muted ? " " + countOf(muted, "problem") + (muted === 1 ? " is" : " are") + " muted." : "") +
		(!route.host && jobs.skipped ? " " + countOf(jobs.skipped, "job") + " skipped the last run." : "");
	if (open > 0)
		return ["bad", countOf(open, "problem") + (open > 1 ? ", the oldest" : "") + " since " +
			formatTime(status.since, now), more];
	if (jobs.jobs === 0)
		return ["warn", "No job has reported yet", "Run this once on each host: vigil join " +
			(location.port || location.pathname !== "/" ? BASE_URL : location.origin + (isTls ? ":443" : ":80")) +
			(isTls ? " <token" : " <hosts.key")];
	if (muted > 0) return ["warn", "All problems are muted", more];
	return !route.host && jobs.skipped ? ["warn", "No problems", more] : ["good", "No problems", more];
}

async function loadFleetView(route) {
	const page = Math.max(1, parseInt(route.page) || 1);
	const [status, jobs] = await Promise.all([getStatus(route),
		getJson("v1/jobs", {host: route.host, find: route.find, max: PAGE_ROWS,
			skip: (page - 1) * PAGE_ROWS})]);
	const now = new Date(status.now), open = status.count - status.muted_count;
	return {status, state: describeFleet(status, jobs, route, now),
		title: [open > 0 && countOf(open, "problem"), route.host].filter(Boolean).join(" · "),
		/* The results of a search follow its box directly. */
		parts: [makeNotices(status, route, now), ...route.find ? [] : makeProblems(status, route, now)],
		list: makeJobList(jobs, route, page, now)};
}
