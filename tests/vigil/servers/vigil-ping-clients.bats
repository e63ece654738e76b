# Real clients of Healthchecks ping vigil serve, with only their base URL changed.
bats_require_minimum_version 1.5.0

load ../lib/server
load ../lib/ping

uuid=5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278

setup() {
	server_setup
	export HOME=$PWD no_proxy=127.0.0.1
}
teardown() { server_teardown; }

serve_with_uuid() {
	make_tokens
	serve --token-file tokens
	[ "$(call POST '/v1/uuids?job=a' -d $uuid)" = 200 ]
}

# back_up ADDRESS REPOSITORY: runs a borgmatic backup that pings /ping/ADDRESS.
back_up() {
	cat >config.yaml <<-YAML
	location:
	    source_directories: [$PWD/data]
	    repositories: [$PWD/$2]
	hooks:
	    healthchecks:
	        ping_url: $at/ping/$1
	YAML
	borgmatic -c config.yaml --syslog-verbosity -1 --monitoring-verbosity 2 create
}

@test "borgmatic reports failed and successful backups by ping" {
	needs borgmatic borg
	mkdir data
	borg init -e none repo
	serve_with_uuid
	for pair in "a $uuid" 'b ping/b' 'c ping/c?every=6h'; do
		read -r name address <<<"$pair"
		run ! back_up "$address" missing
		[ "$(job "$name" '"\(.job.state) \(.job.running)"')" = 'FAILED 0' ]
		job "$name" .last.output | grep -q 'missing does not exist'
		back_up "$address" repo
		[ "$(job "$name" '"\(.job.state) \(.last.took_ms > 0)"')" = 'ok true' ]
	done
	[ "$(job_names) $(job c .job.every)" = 'a b c 6h' ]
	run -1 grep -ra $uuid store log
}

@test "wget can ping the server" {
	needs wget
	serve_with_uuid
	for pair in "a $uuid" 'b ping/b'; do
		read -r name address <<<"$pair"
		wget -q -T 60 --spider "$at/ping/$address/start"
		[ "$(state_of "$name")" = running ]
		wget -q -T 60 -O reply --post-data 'no space' "$at/ping/$address/2"
		[ "$(job "$name" '"\(.job.state) \(.last.output)"')" = 'FAILED no space' ]
		wget -q -T 60 -O reply "$at/ping/$address"
		[ "$(<reply) $(state_of "$name")" = 'OK ok' ]
	done
}

# fetch_all ADDRESS JOB: sends start, success and failure pings with Node's fetch, and checks that
# the job has failed.
fetch_all() {
	node -e '(async url => {
		for (const [action, options] of [["/start", {}], ["", {method: "HEAD"}],
		    ["/fail", {method: "POST", body: "no space"}]])
			console.log((await fetch(url + action, options)).status);
	})(process.argv[1])' "$at/ping/$1" >statuses
	[ "$(paste -sd ' ' statuses)" = '200 200 200' ]
	[ "$(job "$2" '"\(.job.state) \(.last.output)"')" = 'FAILED no space' ]
}

@test "Node's fetch can ping the server, with and without tokens" {
	needs node
	serve_with_uuid
	fetch_all $uuid a
	fetch_all ping/b b
	stop "$server"
	VIGIL_STORE=$PWD/open serve
	fetch_all $uuid "uuid-$(hash_of $uuid | cut -c -12)"
	fetch_all any/b b
}

@test "a page in a real browser cannot ping a server without tokens" {
	needs chromium
	serve
	cat >page.html <<-HTML
	<img src="$at/ping/any/image">
	<script>
	fetch("$at/ping/any/script", {mode: "no-cors", headers: {"Accept-Language": "*"}})
	    .then(() => document.title = "replied")
	</script>
	HTML
	# The browser resolves no names, so it reaches nothing but this server.
	chromium --headless --no-sandbox --user-data-dir=profile --virtual-time-budget=10000 \
	    --no-proxy-server --host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE 127.0.0.1' \
	    --dump-dom "file://$PWD/page.html" >dom 2>chromium.log 3>&-
	grep -q '<title>replied' dom
	[ "$(job_names)" = '' ]
}
