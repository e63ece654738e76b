# The system view, the problems of shoal doctor, and the access token on the page of vigil serve.
bats_require_minimum_version 1.5.0

load ../lib/server
load ../lib/ping
load ../../lib/browser

setup() {
	browser_setup
	needs node
	server_setup
	export at
}
teardown() { server_teardown; }

# doctor HOST BEGIN MEMBERS: reports a run of shoal doctor.  MEMBERS is part of a jq object.
doctor() {
	{
		word "$1"
		ended "$1" doctor "$2" 1 0 | with "{problems: [], $3}" |
		    with '{status: ([(.data.problems | length), 1] | min)}'
	} | report | jq -e '.refused == 0'
}

@test "the system view shows the state of locks, queues, sagas and clusters" {
	local cluster='{kind: "cluster", store: "c", scope: "5ca1ab1e",
	    rows: [{name: "n1", role: "leader", state: "up"}]}'
	serve --silence 24h
	doctor web1 -5 "overview: {parts: [$cluster]}"
	since=$(stamp -7230) doctor web2 -5 "overview: {parts: [$cluster,"'
	    {kind: "locks", store: "l", owner: "app", omitted: 7, rows: [
		{name: "migrate", host: "db1", program: "psql", pid: 9,
		 since: env.since, waiters: 2}]},
	    {kind: "locks", store: "redis://cache", state: "unlisted"},
	    {kind: "queues", store: "q", rows: [{name: "mail", due: 40, running: 1, failed: 3,
		since: env.since, workers: 0}]},
	    {kind: "sagas", store: "q", rows: [{name: "order", state: "stuck", step: "pay",
		exit: 7}]},
	    {kind: "cluster", store: "d", bad: true, rows: [{name: "n2", role: "follower"}]},
	    {kind: "consumers", store: "e", state: "unreadable", bad: true}]}'
	doctor db1 -3630 'overview: {parts: [{kind: "ring", rows: [{name: "r1", state: "up"}]}]}'
	drive <<-'JS'
	await page.open(env.at);
	for (const text of ["Cluster 1 member up, leader n1", "held by psql on db1 for 2h · pid 9",
		"2 waiters", "user app", "7 more locks not shown", "are not scanned", "3 failed",
		"40 due · oldest 2h · 1 running · 0 workers", "at step pay · exit status 7",
		"could not be read", "This store has a problem", "Old data: 1h"])
		await page.shows(text);
	await page.lacks("Breakers");
	assert.deepEqual(await page.texts(".stale b"), ["r1"]);
	await page.click(".healthy a", "Cluster");
	await page.shows("leader, up");
	await page.shows("and 1 more host");
	const [fresh, stale] = await page.evaluate(() => [".part:not(.stale) b", ".stale b"]
		.map((s) => getComputedStyle(document.querySelector(s)).color));
	assert.notEqual(fresh, stale);

	await page.click(".jobs a", "web1");
	await page.lacks("migrate");
	await page.shows("leader n1");
	await page.evaluate(() => {
		const real = fetch;
		window.fetch = (url, options) => real(url.replace("system", "missing"), options);
	});
	await page.shows("The system view could not be loaded");
	assert.deepEqual(await page.texts(".stale b"), ["n1"]);
	await page.click(".jobs a", "doctor");
	await page.lacks("Clusters");
	JS
}

@test "the system view of many hosts neither hides nor delays the job list" {
	local i
	serve --silence 24h
	for i in {1..30}; do
		doctor "web$i" -5 'overview: {parts: [{kind: "locks", store: "l", rows: [range(20) |
		    {name: "lock\(.)", waiters: (if . * '"$i"' == 19 * 17 then 4 else 0 end)}]}]}'
	done
	{ word web1 && ended web1 "$(printf 'long_name_%s' {1..9})" -60 1 0; } | report
	drive <<-'JS'
	await page.emulate("light", 1366, 768);
	await page.open(env.at);
	await page.shows("4 waiters");
	assert.equal((await page.texts(".part li")).length, 6);
	assert(await page.evaluate(() => [...document.querySelectorAll("td.host a")].every((a) =>
		a.offsetHeight < 30)), "a long job name breaks the names of hosts");
	await page.click("a", "Show 27 more stores");
	await page.until(() => document.querySelectorAll(".part li").length === 600);
	await page.click("button", "Skip to jobs");
	await page.until(() => document.querySelector("#list").getBoundingClientRect().top < 50);
	await page.click("a", "Show less");
	await page.shows("18 more locks not shown");
	await page.evaluate(() => {
		const real = fetch;
		window.fetch = (url, options) =>
			url.includes("system") ? new Promise(() => {}) : real(url, options);
	});
	await page.click(".jobs a", "web2");
	await page.until(() => document.querySelectorAll(".strip").length === 1);
	assert.deepEqual(await page.texts(".part"), []);
	JS
}

@test "a problem is shown once, with a title, advice and a command that can be copied" {
	serve --silence 24h
	doctor new -5 'problems: [{id: "a", text: "a long text"}], output: "a long text\n",
	    overview: {parts: [], problems: [{id: "a", title: "order is stuck",
		advice: "Fix the step.", command: "sagarun -s \"/a  b\" status 7"}]}'
	doctor plain -90 'problems: [{id: "b", text: "raftd: n3 is down"}]'
	drive <<-'JS'
	await page.open(env.at);
	await page.shows("2 problems");
	assert.deepEqual(await page.texts(".problems .name, .advice"),
		["Problem: order is stuck", "Fix the step.", "Problem: raftd: n3 is down",
			"Fix the cause that the output of doctor reports. " +
			"The problem ends when a run no longer finds it."]);
	/* Over plain http, only a page on loopback has navigator.clipboard. */
	await page.evaluate(() => delete Navigator.prototype.clipboard);
	await page.click("button", "Copy");
	await page.reload();
	assert.equal(await page.clipboard(), 'sagarun -s "/a  b" status 7');
	await page.click("a", "Problem: order is stuck");
	await page.shows("Incidents");
	await page.lacks("a long text");
	await page.click("summary", "Output with 1 problem");
	assert.equal((await page.text()).match(/a long text/g).length, 1);
	JS
}

@test "the system view does not render HTML that a host has sent" {
	local i=0 value
	export markup='<img src=x></script><i>'
	serve --silence 24h
	for value in 'env.markup + "\u202e" + "w" * 50' '{toString: 1}' null true '[[]]' -1; do
		# shellcheck disable=SC2016 # for jq
		doctor "web$((++i))" -5 'problems: [{id: "a", text: "text"}],
		    overview: (('"$value"') as $v | {
		    problems: [{id: "a", title: $v, advice: $v, command: $v}],
		    parts: [{kind: $v}, {kind: "ring", rows: $v},
			{store: $v, owner: $v, omitted: $v,
			kind: ("cluster", "locks", "queues", "sagas", "consumers", "breakers"),
			rows: [$v, ([{(("name", "role", "state", "lag", "host", "since", "due",
			    "workers", "step", "waiters")): $v}] | add)]}]})'
	done
	drive <<-'JS'
	await page.emulate("light", 360, 800);
	for (let i = 6; i > 0; i--) {
		await page.open(env.at + "/#host=web" + i);
		await page.shows("Breakers");
		assert.deepEqual(await page.texts("body img, body i"), []);
		assert.doesNotMatch(await page.text(), /NaN|undefined|null|false|object|\u202e/);
		assert(await page.evaluate(() =>
			document.documentElement.scrollWidth <= innerWidth));
	}
	await page.shows("at step " + env.markup);
	assert((await page.texts(".command code"))[0].startsWith(env.markup));
	JS
}

# Reports ten problems of different kinds, and healthy and unhealthy parts.
report_ten_problems() {
	{
		word db1 '"notes":[{"name":"disk /var","text":"91% full, 3.1 GiB free"},
		    {"name":"memory","text":"96% in use, 80 MiB left"},
		    {"name":"load","text":"9.5 over 15 minutes, on 2 processors"},
		    {"name":"clock","text":"it has jumped ahead by 5m"}]' | jq -c .
		ended db1 iOS-build -60 1 1
		ended db1 send-invoices -100000 1 0
	} | report | jq -e '.refused == 0'
	doctor web1 -5 'problems: [{id: ("a", "b", "c", "d"), text: "text"}], overview: {problems: [
	    {id: "a", title: "Saga order is stuck while undoing step charge-card",
		advice: "Fix the step.", command: "sagarun status order-4711"},
	    {id: "b", title: "Ring node 10.0.0.13:8600 is unhealthy", advice: "Start the node."},
	    {id: "c", title: "the disk is full"},
	    {id: "d", title: "Queue mail has failed jobs", advice: "Retry them."}], parts: [
	    {kind: "cluster", store: ("http://10.0.0.1:8500,10.0.0.2:8500,10.0.0.3:8500", "b"),
		rows: [{name: "n1", role: "leader", state: "up"},
		    {name: ("n2", "n3"), role: "follower", state: "up"}]},
	    {kind: "ring", store: "r", rows: [{name: "r\(range(6))", state: "up"}]},
	    {kind: "ring", store: "s", bad: true,
		rows: [{name: "s1", state: "up"}, {name: "s2", state: "down", bad: true}]},
	    {kind: "locks", store: "l", rows: [{name: "service", waiters: 2, standbys: 2},
		{name: "migrate", waiters: 3, standbys: 1}]},
	    {kind: "queues", store: "q", rows: [{name: "mail", due: 0, failed: 1, bad: true},
		{name: "thumbnails", due: 12, failed: 0}]}]}'
}

@test "every problem has a capitalized title and advice" {
	serve --silence 24h
	report_ten_problems
	drive <<-'JS'
	await page.open(env.at);
	await page.shows("10 problems");
	const titles = await page.texts(".problems .name"), advice = await page.texts(".advice");
	for (const title of ["Job iOS-build has failed", "Job send-invoices is late",
		"Disk /var is almost full", "Memory is low", "The load is high",
		"The clock has jumped", "Problem: the disk is full"])
		assert(titles.includes(title), title);
	assert.equal(new Set(advice).size, 10);
	for (const text of advice) assert.match(text, /^[A-Z].*\.$/);
	JS
}

@test "healthy clusters take one line, and only problems have a color in the system view" {
	serve --silence 24h
	report_ten_problems
	drive <<-'JS'
	await page.open(env.at);
	await page.shows("Ring 6 members up");
	assert.deepEqual(await page.texts("#system h3"), ["Rings", "Locks", "Queues"]);
	assert.deepEqual(await page.texts("#system :is(.good, .warn, .bad)"), ["down", "1 failed"]);
	assert.deepEqual(await page.texts("[data-key=locks] li > *"),
		["migrate", "2 waiters", "held · 1 standby host",
			"service", "", "held · 2 standby hosts"]);
	await page.emulate("light", 390, 844);
	assert.deepEqual(await page.evaluate(() => [...document.querySelectorAll(".healthy li")]
		.map((e) => e.offsetHeight < 40)), [true, true, true]);
	JS
}

@test "on a phone with ten problems, the jobs begin within two screens" {
	serve --silence 24h
	report_ten_problems
	drive <<-'JS'
	for (const scheme of ["light", "dark"]) for (const width of [1366, 390]) {
		await page.emulate(scheme, width, 844);
		await page.open(env.at);
		await page.shows("Queues");
		const {top, height, isNarrow} = await page.evaluate(() => ({
			top: document.querySelector(".jobs tbody").getBoundingClientRect().top,
			height: document.body.scrollHeight,
			isNarrow: document.documentElement.scrollWidth <= innerWidth}));
		await page.emulate(scheme, width, height);
		await page.screenshot(`${env.B}/screenshots/vigil-problems-${width}-${scheme}.png`);
		assert(isNarrow);
		assert(width > 390 || top < 2 * 844, "the jobs begin at " + top);
	}
	assert(await page.evaluate(() => [...document.querySelectorAll(".jobs .name")]
		.every((a) => a.getClientRects().length === 1)), "a short job name is wrapped");
	await page.lacks("Open the job to read its output");
	await page.click("[data-key*=iOS-build] summary");
	await page.shows("Open the job to read its output");
	await page.emulate("light", 1366, 844);
	assert.match(await page.text(), /Retry them/);
	JS
}

@test "the button of a problem mutes that problem, or the job that has failed" {
	serve --silence 24h
	report_ten_problems
	drive <<-'JS'
	const change = async (verb, target) => {
		await page.click(`.problems button[aria-label="${verb} ${target}"]`);
		await page.click("dialog button", verb);
		await page.until(() => !document.querySelector("dialog").open);
	};
	await page.open(env.at);
	await change("Mute", "iOS-build on db1");
	await page.shows("1 problem is muted");
	await page.evaluate(() => {
		const real = fetch;
		window.posts = [];
		window.fetch = async (url, options) => {
			if (options.method === "POST") return posts.push(url), new Response("{}");
			const reply = await (await real(url, options)).json();
			for (const p of reply.problems ?? [])
				if (p.id === "a" && posts.length === 1)
					Object.assign(p, {muted: reply.now, muted_alone: true});
			return Response.json(reply);
		};
	});
	assert.equal((await page.texts(".problems li > button")).length, 10);
	await change("Mute", "problem a");
	await change("Unmute", "problem a");
	await change("Mute", "problem disk /var");
	assert.deepEqual(await page.evaluate(() => posts), ["problem=a&found_on=web1&for=2h",
		"problem=a&found_on=web1&for=0s", "problem=disk+%2Fvar&found_on=db1&for=2h"]
		.map((query) => "v1/mute?" + query));
	JS
}

@test "a refused token in the tab gives way to the remembered token" {
	make_tokens
	serve --silence 24h --token-file tokens
	drive <<-'JS'
	await page.open(env.at);
	await page.evaluate(() => {
		saveToken("read", true);
		saveToken("revoked", false);
	});
	await page.reload();
	await page.shows("No job has reported yet");
	assert.deepEqual(await page.evaluate(() => Object.values(sessionStorage)), []);
	JS
}

@test "the web page keeps the token across sessions only if the user chooses to remember it" {
	make_tokens
	serve --silence 24h --token-file tokens
	drive <<-'JS'
	const enter = async (field, text) => {
		await page.click(field);
		await page.type(text);
		await page.press("Enter");
	};
	const endSession = async () => {
		await page.evaluate(() => sessionStorage.clear());
		await page.reload();
	};
	const remembered = () => page.evaluate(() => Object.values(localStorage));
	await page.open(env.at);
	await enter("#token", "read");
	await page.shows("No job has reported yet");
	await endSession();
	await page.click("#remember");
	await enter("#token", "\u20ac");
	await page.shows("The token was refused");
	await enter("#token", "read");
	await endSession();
	await page.click("button", "Mute everything");
	await enter("#mute-token", "write");
	await page.shows("Everything is muted");
	assert.deepEqual(await remembered(), ["read"]);

	await page.click("footer a", "metrics");
	await page.shows("process_resident_memory_bytes");
	await page.follow("button", "Forget token");
	await page.shows("A token is needed");
	assert.deepEqual(await remembered(), []);
	JS
}
