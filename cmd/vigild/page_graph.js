/*
 * The graph of a job's week, with a bar for each hour.  Horizontal positions are percentages, so
 * the graph fits any width without scaling its text.
 */

const WEEK_HOURS = 168, PLOT_TOP = 18, PLOT_BOTTOM = 190, GRAPH_HEIGHT = 222;
const DURATION_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400];
const WEEKDAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
const percent = (part) => (100 * part).toFixed(3) + "%";

/* Returns the limits of a job in the unit of its samples, each with its label. */
function limitsOfJob(job, last) {
	if (job.measures)
		return ["max", "min"].filter((key) => job[key] !== undefined).map((key) => [job[key], key + " " + job[key]]);
	const ms = last?.limit ? new Date(last.limit) - new Date(last.begin) : 0;
	return ms > 0 ? [[ms / 1000, "limit " + formatDuration(ms)]] : [];
}

/* Returns round values for the grid, from 0 or below up to at least the greatest number. */
function chooseTicks(numbers, isDuration) {
	/* Samples are floats, and a limit beyond their range would overflow the calculation. */
	const low = Math.max(Math.min(0, ...numbers), -1e39), high = Math.min(Math.max(0, ...numbers), 1e39);
	const rough = Math.max((high - low || 1) / 4, 1e-30), power = 10 ** Math.floor(Math.log10(rough));
	const step = isDuration && rough >= 1 && DURATION_STEPS.find((s) => s >= rough) ||
		power * [1, 2, 5, 10, 20].find((n) => n * power >= rough);
	const first = Math.floor(low / step), last = Math.max(Math.ceil(high / step), first + 1);
	return Array.from({length: last - first + 1}, (_, i) => +((first + i) * step).toPrecision(6));
}

function drawDays(svg, beginMs) {
	const xOf = (date) => (date - beginMs) / (WEEK_HOURS * HOUR_MS), day = startOfDay(new Date(beginMs));
	for (; xOf(day) < 1; day.setDate(day.getDate() + 1)) {
		const x = percent(xOf(day));
		if (xOf(day) < 0) continue;
		svg.append(draw("line", {class: "grid", x1: x, x2: x, y1: PLOT_TOP, y2: GRAPH_HEIGHT - 4}));
		if (xOf(day) > .93) continue;
		const label = drawText("text", {x, dx: 5, y: GRAPH_HEIGHT - 6}, WEEKDAYS[day.getDay()]);
		label.append(drawText("tspan", {class: "date"}, " " + day.getDate()));
		svg.append(label);
	}
}

/* A bar is solid up to the least sample of its hour, and lighter up to the greatest. */
function drawHour(h, {beginMs, barHours, yOf, format, now}) {
	const middle = (new Date(h.hour) - beginMs) / HOUR_MS + .5, width = .8 * barHours;
	const group = draw("g", {class: h.failed ? "hour bad" : "hour busy"});
	const addRect = (name, y, height) => group.append(draw("rect",
		{class: name, x: percent((middle - width / 2) / WEEK_HOURS), width: percent(width / WEEK_HOURS), y, height}));
	const addBar = (name, value) => {
		const height = Math.max(PLOT_BOTTOM - yOf(value), 1.5);
		addRect(name, PLOT_BOTTOM - height, height);
	};
	const range = h.low === undefined ? "no result" : format(h.low) + (h.high > h.low ? " to " + format(h.high) : "");
	group.append(drawText("title", {}, formatTime(h.hour, now) + ": " + range + (h.failed ? ", a run failed" : "")));
	addRect("target", PLOT_TOP, PLOT_BOTTOM - PLOT_TOP);
	if (h.high > h.low) addBar("high", h.high);
	if (h.low !== undefined) addBar("low", h.low);
	if (h.failed) addRect("failure", PLOT_BOTTOM + 4, 6);
	return group;
}

const formatTick = (n) => n !== 0 && (Math.abs(n) >= 1e15 || Math.abs(n) < .001) ? n.toExponential() :
	n.toLocaleString("en", {notation: "compact", maximumSignificantDigits: 3});

function drawWeek({job, last, week}, now) {
	const samples = week.flatMap((h) => h.low === undefined ? [] : [h.low, h.high]), limits = limitsOfJob(job, last);
	const ticks = chooseTicks([...samples, ...limits.map(([value]) => value)], !job.measures);
	const format = job.measures ? formatValue : (s) => formatDuration(s * 1000);
	const partOf = (value) => Math.min(1, Math.max(0, (value - ticks[0]) / (ticks.at(-1) - ticks[0])));
	const yOf = (value) => Math.round(PLOT_BOTTOM - (PLOT_BOTTOM - PLOT_TOP) * partOf(value));
	const beginMs = (Math.floor(now / HOUR_MS) + 1 - WEEK_HOURS) * HOUR_MS;
	const failed = week.filter((h) => h.failed).length;
	const summary = [samples.length && "lowest " + format(Math.min(...samples)),
		samples.length && "highest " + format(Math.max(...samples)),
		failed ? countOf(failed, "hour") + " with a failure" : !job.problems && "no failures",
		job.problems && formatFound(job.problems.length)].filter(Boolean).join(" · ");
	const svg = draw("svg", {height: GRAPH_HEIGHT, role: "img", "aria-label": "Graph of the last week: " + summary});
	const drawLevel = (name, value) => draw("line", {class: name, x1: 0, x2: "100%", y1: yOf(value), y2: yOf(value)});

	for (const tick of ticks)
		svg.append(drawLevel("grid", tick), drawText("text", {class: "tick", x: -8, y: yOf(tick) + 4},
			job.measures || tick === 0 ? formatTick(tick) : format(tick)));
	drawDays(svg, beginMs);
	/* A job that runs seldom has room for wider bars, which are easier to see on a phone. */
	const barHours = Math.min(4, ...week.slice(1).map((h, i) => (new Date(h.hour) - new Date(week[i].hour)) / HOUR_MS));
	svg.append(...week.map((h) => drawHour(h, {beginMs, barHours, yOf, format, now})));
	/* The second label is further right, because the two limits may be close together. */
	limits.forEach(([value, label], i) => svg.append(drawLevel("limit", value),
		drawText("text", {class: "limit", x: percent(i * .4), dx: 6, y: yOf(value) - 6}, label)));
	return element("figure", "graph", svg, make("figcaption", summary, "soft"));
}
