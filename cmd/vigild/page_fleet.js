/* The views of the whole fleet and of one host: notices, problems, and the table of jobs. */

const PAGE_ROWS = 100, FIRST_PROBLEMS = 20, ALL_PROBLEMS = 1000, MUTED_HOSTS_SHOWN = 20;

/* ---- Notices about the server and about mutes */

const notice = (key, tone, text, button) =>
	withKey(key, element("li", "notice " + tone, make("span", text), button));

function makeNotices(status, route, now) {
	const {mutes, pending} = status, list = [], hosts = Object.entries(mutes.hosts);
	const addMute = (target, subject, until) => list.push(notice(toQuery(target), "busy",
		subject + " is muted until " + formatTime(until, now) + ".", changeButton("Unmute", target)));
	if (!route.host && status.receivers === 0)
		list.push(notice("receivers", "warn",
			"This server has no receiver, so nobody is notified of alerts. See vigil-notify(7)."));
	if (!route.host && pending > 0)
		list.push(notice("pending", "warn", countOf(pending, "message") + (pending === 1 ? " is" : " are") +
			" pending. If a delivery fails, the server logs the error and retries."));
	if (mutes.all) addMute(ALL_HOSTS, "Everything", mutes.all);
	for (const [host, until] of hosts.slice(0, MUTED_HOSTS_SHOWN)) addMute({host}, "Host " + host, until);
	if (hosts.length > MUTED_HOSTS_SHOWN)
		list.push(notice("hosts", "busy", countOf(hosts.length, "host") + " are muted in total."));
	if (mutes.job) addMute(jobKey(route), "This job", mutes.job);
	return withKey("notices", element("ul", "notices", ...list));
}

/* ---- Problems */

function makeHostLinks(p) {
	const more = p.host_count - p.hosts.length;
	const links = p.hosts.flatMap((host, i) => [i > 0 && ", ", link({host}, host, "plain")]);
	return [...links, more > 0 && " and " + countOf(more, "more host")];
}

/* Returns the headline of a problem and the line below it, and then any advice. */
function describeProblem(p) {
	const host = p.hosts[0], job = {...p, host};
	if (p.kind === "gone") return [[link({host}, host, "name")], [p.text]];
	if (!p.job) return [[link({host}, p.id, "name"), " on ", ...makeHostLinks(p)], [p.text]];
	if (p.kind !== "problem") return [[link(jobKey(job), p.job, "name"), " on ", ...makeHostLinks(p)], [p.text]];
	/* Hosts of 0.3.0 send only the text, "PART: WHAT", with any advice after a colon or semicolon. */
	const [title, advice] = p.title ? [p.title, p.advice] :
		p.text.match(/^((?:.*?: )?.*?)(?:[:;] (.*))?$/s).slice(1);
	return [[link(jobKey(job), title, "name")], ["found by " + p.job + " on ", ...makeHostLinks(p)], advice];
}

function makeProblem(p, now) {
	const [headline, detail, advice] = describeProblem(p);
	const state = p.kind === "problem" && !p.job ? "WARNING" : stateOfKind(p.kind);
	const alert = p.muted ? "muted until " + formatTime(p.muted, now) :
		p.told ? "alerted " + formatTime(p.told, now) : "";
	return withKey([p.hosts[0], p.user, p.job, p.kind, p.id].join(" "), element("li", "", badge(state, p.muted),
		element("div", "what", element("div", "", ...headline), element("small", "soft", ...detail)),
		element("div", "since", make("div", "since " + formatTime(p.since, now)),
			element("small", "soft", formatSpan(p.since, now), alert && " · " + alert)),
		advice && make("p", advice, "advice"),
		p.command && element("p", "command", make("code", p.command), make("button", "Copy", "copy"))));
}

function makeProblems(status, route, now) {
	if (status.count === 0) return [];
	const rest = status.count - status.problems.length;
	return [section("Problems", element("ul", "problems", ...status.problems.map((p) => makeProblem(p, now))),
		rest > 0 && element("p", "soft", countOf(rest, "more problem") + ". ",
			!route.problems && link({...route, problems: "all"}, "Show more problems")))];
}

const getStatus = (route) =>
	getJson("v1/problems", {...jobKey(route), max: route.problems ? ALL_PROBLEMS : FIRST_PROBLEMS});

/* ---- The table of jobs */

/* Draws the results of recent runs, newest on the right.  They differ in height as well as color. */
function drawStrip(recent) {
	const SLOTS = 32, bars = {o: ["good", 4, 14], x: ["bad", 0, 22], "-": ["warn", 9, 4], " ": ["empty", 4, 14]};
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
		j.problems && "found " + countOf(j.problems.length, "problem"),
		j.skipped && "last run skipped: " + j.skip_text,
		j.state === "running" && "since " + formatTime(j.begin, now),
		isMuted && "muted until " + formatTime(j.muted, now)].filter(Boolean).join(" · ");
	const result = j.measures ? [make("b", formatValue(j.value)), make("small", formatBounds(j), "soft")] :
		j.took_ms === undefined ? "–" : formatDuration(j.took_ms);
	return {key: toQuery(jobKey(j)), cells: [
		badge(j.state, isMuted),
		[link(jobKey(j), j.job, "name"), j.user !== "root" && j.user !== j.host && make("span", " " + j.user, "soft"),
			make("small", notes, "soft")],
		link({host: j.host}, j.host, "plain"),
		drawStrip(j.recent),
		j.last_ok ? formatTime(j.last_ok, now) : "never",
		result]};
}

function makeJobList(jobs, route, page, now) {
	const first = (page - 1) * PAGE_ROWS, end = first + jobs.list.length;
	const columns = [["State", "state"], ["Job", "job"], ["Host", "host"], ["Recent runs", "recent"],
		["Last success", "success"], ["Duration or value", "result number"]];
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
	return !route.host && jobs.skipped ? ["warn", "No problems", more] : ["good", "All is well", more];
}

async function loadFleetView(route) {
	const page = Math.max(1, parseInt(route.page) || 1);
	const [status, jobs] = await Promise.all([getStatus(route),
		getJson("v1/jobs", {host: route.host, find: route.find, max: PAGE_ROWS, skip: (page - 1) * PAGE_ROWS})]);
	const now = new Date(status.now), open = status.count - status.muted_count;
	return {status, state: describeFleet(status, jobs, route, now),
		title: [open > 0 && countOf(open, "problem"), route.host].filter(Boolean).join(" · "),
		parts: [makeNotices(status, route, now), ...makeProblems(status, route, now)],
		list: makeJobList(jobs, route, page, now)};
}
