# The page of vigil serve in a browser.  Screenshots are saved in $B/screenshots.
bats_require_minimum_version 1.5.0

load ../lib/server
load ../lib/ping
load ../lib/shared_job
load ../../lib/browser

setup() {
	browser_setup
	needs node
	server_setup
	export at
}
teardown() { server_teardown; }

@test "the page lists each problem once, and every view has a URL" {
	serve --silence 24h
	node "$BATS_TEST_DIRNAME/../lib/fleet.js" "$at"
	drive <<-'JS'
	await page.open(env.at);
	await page.shows("5 problems, the oldest since");
	await page.shows("This server has no receiver");
	assert.deepEqual(await page.texts(".problems .name"), ["Disk / is almost full",
		"Problem: raftd: member node3 is down", "Job renew-certs has failed",
		"Job mail-queue has failed",
		"Problem: sagarun: saga order-4711 is stuck in step charge-card"]);
	await page.shows("found by shoal-doctor on db1, web1, web2");
	assert.equal((await page.texts(".strip")).length, 10);
	assert((await page.texts(".strip")).includes("32 recent runs: 9 failed, 0 skipped"));

	await page.click(".jobs a", "web2");
	await page.shows("3 problems");
	assert.equal((await page.texts(".strip")).length, 4);
	await page.click(".jobs a", "fetch-rates");
	await page.shows("fetch-rates is healthy");
	assert.deepEqual(await page.texts("text.limit"), ["limit 45s"]);
	assert.deepEqual(await page.texts(".incidents .badge"), ["FAILED", "FAILED"]);
	assert.equal((await page.texts(".runs a")).length, 20);
	await page.click("a", "Show earlier runs");
	await page.until(() => document.querySelectorAll(".runs a").length === 168);
	await page.click(".runs tr:has(.bad) a");
	await page.lacks("fetched 168 rates");
	await page.reload();
	await page.shows("curl: (28) Operation timed out");
	assert.match(await page.text(), /^Run: .*\nexit 28 after 30s$/m);
	for (const text of ["fetched 168 rates", "Show earlier runs", "3 problems",
		"5 problems"]) {
		await page.back();
		await page.shows(text);
	}

	await page.open(env.at + "/#host=web2&user=root&job=mail-queue");
	await page.shows("The value is 165, above 100; 9 times in a row.");
	assert.deepEqual(await page.texts("text.limit"), ["max 100"]);
	/* Exactly the hours with a failure reach above the limit. */
	assert(await page.evaluate(() => [...document.querySelectorAll(".hour")].every((h) =>
		h.matches(".bad") === +h.querySelector(".high, .low").getAttribute("y") <
		document.querySelector("line.limit").getAttribute("y1"))));
	for (const [fragment, text] of [["host=db9", "There is no such host"],
		["host=db1&user=root&job=x", "There is no such job"],
		["host=db1&user=root&job=backup&run=x", "This run is no longer stored"]]) {
		await page.evaluate((f) => location.hash = f, fragment);
		await page.shows(text);
	}

	for (const [view, fragment, text] of [["fleet", "", "sitemap"],
		["job", "host=web2&user=root&job=mail-queue", "Incidents"]]) {
		await page.evaluate((f) => location.hash = f, fragment);
		await page.shows(text);
		assert.doesNotMatch(await page.text(), /NaN|undefined|Invalid|\bfalse\b/);
		for (const [name, scheme, width] of [["light", "light", 1280],
			["dark", "dark", 1280], ["phone", "dark", 360]]) {
			await page.emulate(scheme, width, 1100);
			assert(await page.evaluate(() =>
				document.documentElement.scrollWidth <= innerWidth));
			await page.screenshot(`${env.B}/screenshots/vigil-${view}-${name}.png`);
		}
	}
	JS
}

@test "a job can be found, opened and muted on the web page with the keyboard" {
	local i
	serve --silence 24h
	{
		word db1
		for i in {100..220}; do ended db1 "job$i" -60 1 0; done
	} | report
	drive <<-'JS'
	const tabTo = async (text) => {
		for (let i = 0; i < 30; i++) {
			await page.press("Tab");
			if (await page.evaluate((t) => document.activeElement.textContent === t,
				text)) return;
		}
		assert.fail("the Tab key does not reach " + text);
	};
	await page.open(env.at);
	await page.shows("No problems");
	await page.click("a", "Next");
	await page.shows("101 to 121 of 121");
	await page.press("/");
	await page.type("job21");
	await page.until(() => document.querySelectorAll(".strip").length === 10);
	await page.reload();
	await page.shows("job219");
	assert.equal(await page.evaluate(() => document.querySelector("#find").value), "job21");
	await page.press("/");
	await tabTo("job212");
	await fetch(env.at + "/v1/forget?host=db1&user=root&job=job210", {method: "POST"});
	await page.lacks("job210");
	await page.press("Enter");
	await page.shows("job212 is healthy");
	await page.until(() => document.activeElement.id === "name");
	await tabTo("Mute job");
	await page.press("Enter");
	await page.press("ArrowDown");
	await tabTo("Mute");
	await page.press("Enter");
	await page.shows("This job is muted until");
	JS
	[ "$(json '[.list[] | select(.muted).job] | join(" ")')" = job212 ]
	json '(.mutes.job[:19] + "Z" | fromdate) - now | . > 7 * 3600 and . <= 8 * 3600' \
	    '/v1/problems?host=db1&user=root&job=job212' | grep -x true
}

@test "muting a job, a host or everything requires a token with the right to write" {
	make_tokens
	serve --silence 24h --token-file tokens
	[[ $(curl -sS "$at/") == vigil:* ]]
	{ word db1 && ended db1 backup -60 1 1; } >runs
	[ "$(call POST /v1/report --data-binary @runs)" = 200 ]
	drive <<-'JS'
	const mutes = async () => (await (await fetch(
		env.at + "/v1/problems?host=db1&user=root&job=backup",
		{headers: {Authorization: "Bearer read"}})).json()).mutes;
	const enter = async (field, text) => {
		await page.click(field);
		await page.type(text);
		await page.press("Enter");
	};
	const change = async (button, verb) => {
		await page.click("header button", button);
		await page.click("dialog button", verb);
	};
	await page.open(env.at);
	await page.shows("A token is needed");
	assert.deepEqual(await page.texts("h1"), ["vigil"]);
	await enter("#token", "read");
	await page.shows("1 problem since");

	for (const wrong of ["read", "guess", "\u20ac"]) {
		await page.click("header button", "Mute everything");
		await page.shows("This change requires a token with the right to write");
		await enter("#mute-token", wrong);
		await page.shows("This token does not have the right to write");
		await page.press("Escape");
	}
	assert.deepEqual(await mutes(), {hosts: {}});
	await page.reload();
	await page.click("header button", "Mute everything");
	await enter("#mute-token", "write");
	await page.shows("Everything is muted until");
	await page.shows("All problems are muted");
	assert((await mutes()).all);
	await change("Unmute everything", "Unmute");
	await page.shows("1 problem since");

	await page.click(".jobs a", "db1");
	await change("Mute host", "Mute");
	await page.shows("Host db1 is muted until");
	await page.click(".jobs a", "backup");
	await change("Mute job", "Mute");
	await page.shows("This job is muted until");
	await page.click(".notice button[aria-label='Unmute host db1']");
	await page.click("dialog button", "Unmute");
	await page.lacks("Host db1 is muted");
	assert.deepEqual(Object.keys(await mutes()), ["job", "hosts"]);
	await change("Unmute job", "Unmute");
	await page.lacks("This job is muted");
	assert.deepEqual(await mutes(), {hosts: {}});
	JS
}

@test "hostile text in runs, problems and URLs stays text" {
	export evil='<img src=x onerror=alert(1)></script><i>'
	serve --silence 24h
	{
		word __proto__ "\"notes\":[{\"name\":\"<i>disk\",\"text\":\"$evil\"}]"
		ended __proto__ a+b -90 1 1 "\\u001b[31mout $evil\\u202e" "$evil" |
		    with '{broken_rule: env.evil, tree: "tree \(env.evil)\n", measures: true,
			value: -1e300, min: -1e308, max: 1e308}'
		ended __proto__ doctor -60 1 1 |
		    with '{problems: [{id: env.evil, text: (env.evil + "w" * 300)}]}'
		ended __proto__ fetch -60 1 75 |
		    with '{skipped: "breaker-open", skip_detail: env.evil}'
	} | report | jq -e '.refused == 0'
	drive <<-'JS'
	const check = async (...texts) => {
		for (const text of texts) await page.shows(text);
		assert.deepEqual(await page.texts("body img, body i"), []);
		assert.doesNotMatch(await page.evaluate(() =>
			document.querySelector("main").innerHTML), /NaN|Infinity|undefined|\u202e/);
		assert(await page.evaluate(() =>
			document.documentElement.scrollWidth <= innerWidth));
	};
	await page.emulate("light", 360, 800);
	await page.open(env.at);
	await check("<i>disk", env.evil + "www", "(" + env.evil + ")");
	await page.click(".jobs a", "a+b");
	await page.click("article summary");
	await check("out " + env.evil + "?", "tree " + env.evil);
	await page.click("h1 a", "__proto__");
	await check("Mute host");
	await page.click(".jobs a", "doctor");
	await check("doctor has been finding problems", env.evil + "www");
	for (const [key, text] of [["host", "no such host"], ["find", "No job, host or state"],
		["job", "no such job"]]) {
		await page.open(`${env.at}/#${key}=${encodeURIComponent(env.evil)}`);
		await check(text);
	}
	JS
}

@test "a job that has only found problems is not shown as failed or as ok" {
	local found='{problems: [{id: "a/b", text: "b"}, {id: "a/c", text: "c"}, {id: "d/"}]}'
	serve --silence 24h
	{
		word db1
		ended db1 doctor -90 1 1 | with "$found"
		ended db1 crashed -90 1 1 | with "$found"
		ended db1 crashed -60 1 70
	} | report | jq -e '.refused == 0'
	[ "$(json '[.list[].state] | join(" ")')" = 'FAILED FAILED' ]
	drive <<-'JS'
	await page.open(env.at);
	await page.shows("found 2 problems");
	assert.deepEqual(await page.texts(".jobs .badge, .jobs .name"),
		["FAILED", "crashed", "PROBLEM", "doctor"]);
	assert.deepEqual(await page.texts(".jobs tr:last-child .strip .good"), []);
	await page.click(".jobs a", "doctor");
	await page.shows("found 2 problems after 1s");
	assert.deepEqual(await page.texts(".runs .badge, .runs small"),
		["PROBLEM", "found 2 problems"]);
	assert.doesNotMatch(await page.text(), /exit 1|no failures|FAILED|Last success/);
	JS
}

@test "a job that moves between hosts has one mute, one history and one alert" {
	shared_job_setup
	receiver hook 200
	serve_hosts --webhook "http://$receiver/"
	slot db1 true
	drive <<-'JS'
	await page.open(env.at);
	await page.shows("Monitoring 1 job on 3 hosts");
	await page.shows("runs on one of 3 hosts");
	await page.click(".jobs a", "payroll");
	await page.click("header button", "Mute job");
	await page.shows("Mute payroll on all its hosts");
	await page.click("dialog button", "Mute");
	await page.shows("This job is muted until");
	JS
	slot web2 false
	slot web1 false
	vigil mute -s "$at" payroll 2h
	[ "$(json .count /v1/problems) $(json .pending /v1/problems)" = '1 0' ]
	[ ! -s hook ]
	drive <<-'JS'
	await page.open(env.at + "/#find=muted+pay");
	await page.shows("runs on one of 3 hosts");
	await page.open(env.at);
	await page.click(".problems button", "Unmute");
	await page.click("dialog button", "Unmute");
	await page.lacks("muted");
	JS
	check_on web1
	wait_for 60 grep -q '"status":"firing".*"host":"web1"' hook
	slot db1 true
	wait_for 60 grep -q '"status":"resolved".*"host":"web1"' hook
	[ "$(grep -c '"alerts"' hook)" = 2 ]
	drive <<-'JS'
	await page.open(env.at + "/#host=web2&user=root&job=payroll");
	await page.shows("on one of 3 hosts");
	assert.deepEqual(await page.texts(".runs .badge, .runs small"),
		["ok", "on db1", "FAILED", "on web1", "FAILED", "on web2", "ok", "on db1"]);
	assert.deepEqual(await page.texts(".incidents .badge"), ["FAILED"]);
	for (const [view, fragment] of [["shared-job", "host=db1&user=root&job=payroll"],
		["shared-fleet", ""]]) {
		await page.open(env.at + "/#" + fragment);
		await page.shows("on one of 3 hosts");
		for (const width of [390, 1366]) {
			await page.emulate("light", width, 900);
			await page.screenshot(`${env.B}/screenshots/vigil-${view}-${width}.png`);
		}
	}
	JS
}

@test "the page opens long output at its end, and finds jobs by several words" {
	serve --silence 24h --notify false
	{
		word web07
		ended web07 backup -7200 1 1 "$(printf 'line %d\\n' {1..124})" 1h |
		    with "{due: \"$(stamp -3600)\"}"
		ended web07 other -60 1 0
	} | report
	drive <<-'JS'
	await page.open(env.at);
	await page.shows("alert pending");
	assert(await page.evaluate(() => document.querySelector("#find").offsetTop < 300));
	for (const find of ["backup web07", "back " + "é".repeat(90), "fail"]) {
		await page.open(env.at + "/#find=" + encodeURIComponent(find));
		await page.shows(find.includes("é") ? "No job, host or state matches" : "backup");
		await page.lacks("other");
	}
	await page.open(env.at + "/#page=9");
	await page.click("a", "Show the first page");
	await page.click(".jobs a", "backup");
	await page.shows("Was due");
	assert(await page.evaluate(() => {
		const box = document.querySelector(".output");
		return box.scrollHeight > box.clientHeight &&
			box.querySelector("span:last-of-type").getBoundingClientRect().bottom <=
			box.getBoundingClientRect().bottom;
	}));
	JS
}

has_gone_host() { [ "$(json '.gone | length')" = 1 ]; }
has_pending_message() { [ "$(json .pending /v1/problems)" -gt 0 ]; }

@test "the page shows an empty server, a gone host, pending messages and a missing schedule" {
	serve --silence 1s --notify false
	read_page "$at" | grep -x 'No job has reported yet'
	{
		word old-db7
		ended old-db7 adhoc -60 1 0 | jq -c 'del(.data.every, .data.due)'
	} | report
	wait_for 60 has_gone_host
	wait_for 60 has_pending_message
	read_page "$at" >text
	grep -x '1 problem since .*' text
	grep -A 1 -x 'Host old-db7 is gone' text | grep -x 'does not report'
	grep '^Check that the host is up' text
	grep '^1 message is pending' text
	grep -A 1 -x adhoc text | grep -x 'no schedule'
	run -1 grep 'no receiver' text
}
