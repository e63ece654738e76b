/* The view of one job: its facts, its week, its incidents, and its runs with their output. */

const ALL_RUNS = 500;
const RESULT_STATES = {good: "ok", failed: "FAILED", "left out": "skipped", lost: "FAILED"};

/* Returns the arguments of say(). */
function describeJob(job, status, now) {
	const since = status.problems.map((p) => p.since).sort()[0];
	const texts = {ok: "is healthy", new: "has not succeeded yet", running: "is running", skipped: "skipped its last run",
		FAILED: job.trouble?.kind === "problems" ? "has been finding problems" : "has been failing",
		LATE: "has been late", HUNG: "has been running too long",
		FLAPPING: "has been flapping", GONE: "has had no report from its host"};
	const tone = job.state === "running" ? "good" : TONES[job.state] || "warn";
	const text = texts[job.state] || "is " + job.state;
	const own = status.problems.find((p) => p.job && p.kind !== "problem"), alert = own && describeAlert(own, status, now);
	return [tone, job.job + " " + text + (since ? " since " + formatTime(since, now) : ""),
		own && sentence(formatTimesIn(own.text, now)) + (alert && " " + sentence(alert))];
}

function makeFacts({job, last}, now) {
	const fact = (title, value, note) => element("div", "", make("dt", title, "soft"),
		element("dd", "", make("b", value), note && make("small", note, "soft")));
	const usage = [job.cpu_ms && formatDuration(job.cpu_ms) + " CPU", job.memory_kb && bytes(job.memory_kb * 1024)];
	return withKey("facts", element("dl", "facts",
		job.measures ? fact("Value", formatValue(job.value), formatBounds(job)) :
			fact("Duration", job.end && !job.lost ? formatDuration(job.took_ms) : "–", usage.filter(Boolean).join(", ")),
		fact(job.problems ? "Last completed run" : "Last success", formatLastSuccess(job, now),
			job.failed > 0 && countOf(job.failed, "failure") + " since then"),
		job.running > 0 ? fact("Running since", formatTime(job.begin, now)) :
			fact(new Date(job.due) < now ? "Was due" : "Next run", job.due ? formatTime(job.due, now) : "–",
				job.grace_ms && "late after another " + formatDuration(job.grace_ms)),
		fact("Schedule", job.every || "no schedule", (job.zone ? job.zone + ", " : "") + "user " + job.user +
			(job.hosts ? ", on one of " + countOf(job.hosts.length, "host") : ""))));
}

/* The URL has a placeholder, because the server stores only the hashes of tokens and UUIDs. */
function makePingSection({job, every, grace_ms, zone}) {
	return section("Pings", element("article", "", make("code", BASE_URL + "ping/KEY/" + job),
		make("p", "If the server requires tokens, replace KEY with a token that has the right to ping.", "soft"),
		element("p", "actions", make("button", "Copy URL", "copy"),
			changeButton("Schedule", {job, every, grace_ms, zone}, "Set period"))));
}

function makeIncidents(incidents, now) {
	const rows = incidents.map((t) => ({key: t.kind + t.since, cells: [badge(stateOfKind(t.kind), t.resolved),
		formatTime(t.since, now), t.resolved ? formatTime(t.resolved, now) : "still open",
		formatSpan(t.since, t.resolved || now)]}));
	return section("Incidents", rows.length === 0 ? make("p", "No incident of this job is recorded.", "soft") :
		makeTable("incidents", [["Kind", "state"], ["Began", ""], ["Resolved", "resolved"], ["Lasted", "number"]], rows));
}

function makeRuns({job, runs, more_runs: hasMore}, route, now) {
	const rows = runs.map((r) => {
		const isCurrent = r.id === (route.run || job.run);
		const begin = link({...route, run: r.id}, formatTime(r.begin, now));
		if (isCurrent) begin.setAttribute("aria-current", "true");
		const state = r.result === "good" && r.problem_count ? "PROBLEM" : RESULT_STATES[r.result];
		return {key: r.id, isCurrent, cells: [badge(state),
			[begin, job.hosts && make("small", "on " + r.host, "soft"), r.problem_count && make("small", formatFound(r.problem_count), "soft")],
			r.result === "lost" ? "end unknown" : r.measures ? formatValue(r.value) : formatDuration(r.took_ms)]};
	});
	const columns = [["Result", "state"], ["Began", ""], [job.measures ? "Value" : "Duration", "number"]];
	return section("Runs", rows.length === 0 ? make("p", "No run is stored.", "soft") :
		element("div", "scroll", makeTable("runs", columns, rows)),
		hasMore && element("p", "", link({...route, runs: "all"}, "Show earlier runs")));
}

/* ---- Output.  The server has removed escape sequences and chosen the last lines. */

function makeOutput({lines, omitted}) {
	const box = make("pre");
	if (omitted) box.append(make("span", "… " + countOf(omitted, "earlier line"), "soft"), "\n");
	for (const line of lines.slice(0, -1).split("\n")) box.append(make("span", line.replace(/\t/g, "    ")), "\n");
	/* The style of this element opens it at the end, where the error usually is. */
	return Object.assign(element("div", "output", box), {tabIndex: 0});
}

function describeEnd(run, problemCount, now) {
	if (run.lost) return "killed, end unknown";
	if (!run.end) return "no result";
	/* With a list of problems, these statuses are not failures; see record_classify_end(). */
	const hasOnlyFound = problemCount > 0 && [0, 1, 74].includes(run.status);
	const how = run.timeout ? "ended by its time limit" : run.signal ? "ended by signal " + run.signal :
		hasOnlyFound ? formatFound(problemCount) : "exit " + (run.exit ?? run.status);
	return [how + " after " + formatDuration(run.took_ms), run.broken_rule,
		run.skipped && "skipped: " + formatTimesIn(run.skip_detail || run.skipped, now)].filter(Boolean).join(" · ");
}

function makeRunOutput(title, run, [text, tree], now) {
	const problems = Array.isArray(run.problems) ? run.problems.filter((p) => typeof p?.text === "string" && p.text) : [];
	const unprinted = problems.filter((p) => !text?.lines.includes(p.text));
	const output = element("div", "",
		unprinted.length > 0 && element("ul", "", ...unprinted.map((p) => make("li", p.text))),
		text ? makeOutput(text) : make("p", "The run had no output.", "soft"));
	return withKey(title, element("article", "",
		element("h3", "", title + ": " + formatTime(run.begin || run.at, now),
			make("small", describeEnd(run, problems.length, now), "soft")),
		run.command && make("p", "Command: " + run.command, "soft"),
		/* The top of the page already lists the open problems. */
		problems.length === 0 ? output :
			element("details", "", make("summary", "Output with " + countOf(problems.length, "problem")), output),
		tree && element("details", "", make("summary", "Trace of this run"), makeOutput(tree))));
}

function makeLatestOutputs({last, failure, text}, now) {
	const parts = [text.said && element("article", "", make("h3", "Output so far"), makeOutput(text.said)),
		last && makeRunOutput("Last run", last, [text.last, text.tree], now),
		failure && makeRunOutput("Last failed run", failure, [text.failure], now)].filter(Boolean);
	return parts.length > 0 ? parts : [make("p", "No output is stored.", "soft")];
}

function makeOutputs(detail, chosen, now) {
	const parts = chosen === undefined ? makeLatestOutputs(detail, now) :
		chosen === null ? [make("p", "This run is no longer stored.", "soft")] :
		[makeRunOutput("Run", chosen.run, [chosen.text.run, chosen.text.tree], now)];
	return Object.assign(section("Output", detail.error && make("p", "Cannot read the store: " + detail.error, "bad tone"),
		...parts), {id: "output"});
}

/* ---- The view */

/* Returns null if the run is not stored. */
async function getRun(route) {
	try {
		return await getJson("v1/run", {...jobKey(route), run: route.run});
	} catch (why) {
		if (isNotFound(why)) return null;
		throw why;
	}
}

async function loadJobView(route) {
	const [status, detail, chosen] = await Promise.all([getStatus(route),
		getJson("v1/job", {...jobKey(route), runs: route.runs && ALL_RUNS}), route.run ? getRun(route) : undefined]);
	const now = new Date(status.now), {job} = detail;
	return {status, job, title: job.job + " on " + job.host, state: describeJob(job, status, now), parts: [
		makeNotices(status, route, now, job),
		makeFacts(detail, now),
		...job.host === "ping" && job.user === "ping" ? [makePingSection(job)] : [],
		...job.problems ? makeProblems(status, route, now) : [],
		section((job.measures ? "Values" : "Durations") + " of the last week", detail.week.length > 0 ?
			drawWeek(detail, now) : make("p", "No run has ended in the last week.", "soft")),
		makeIncidents(detail.incidents, now),
		withKey("runs", element("div", "columns", makeRuns(detail, route, now), makeOutputs(detail, chosen, now)))]};
}
