# The recipes of docs/ci.md, with servers on loopback.  A directory stands for the host "web".
bats_require_minimum_version 1.5.0

load ../../lib/postgres
load ../../vigil/lib/server
load ../../vigil/lib/ping

# block LANGUAGE N: prints the Nth such code block of the page.
block() {
	awk -v fence="\`\`\`$1" -v wanted="$2" '
	/^```/ { open = !open && $0 == fence && ++count == wanted; next }
	open' "$root/docs/ci.md"
}

program() { # PATH SCRIPT
	printf '#!/bin/sh\n%s\n' "$2" >"$1"
	chmod +x "$1"
}

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

# The action gets an archive with links to the programs under test.
serve_archive() {
	local port
	mkdir -p public/bin
	ln -s "$B"/bin/* public/bin
	tar -czf public/shoal.tar.gz -C public bin
	port=$(free_port)
	python3 -m http.server -b 127.0.0.1 -d public "$port" >/dev/null 2>&1 3>&- &
	servers+=($!)
	export SHOAL_URL=http://127.0.0.1:$port/shoal.tar.gz
	SHOAL_SHA256=$(sha256sum <public/shoal.tar.gz | cut -d ' ' -f 1)
	export SHOAL_SHA256
	wait_for 60 curl -fso /dev/null "$SHOAL_URL"
}

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../../..")
	server_setup
	unset VIGIL_STORE DLOCK_STORE SAGARUN_STORE SPAN_STORE
	use_noon_zone
	top=$PWD
	admin_sql -c "create database ci$BATS_TEST_NUMBER owner shoal"
	export SHOAL_STORE=postgresql://shoal:hunter2@127.0.0.1:$POSTGRES_PORT/ci$BATS_TEST_NUMBER
	export VIGIL_TOKEN=ping SHOAL_CA_FILE=$PWD/ca.pem
	vigil keygen --tls localhost >/dev/null 2>&1
	make_tokens
	serve -s server --token-file tokens --tls-cert localhost.pem --tls-key localhost.key
	receiver spans 200
	serve_archive
	mkdir -p bin web/releases/first
	ln -s releases/first web/current
	program bin/ssh "cd $PWD/web && shift && eval \"\$*\""
	program bin/scp "cp -r \"\$2\" $PWD/web/\"\${3#web:}\""
	PATH=$PWD/bin:$PATH
}
teardown() {
	cd "$top" || return
	[[ -z ${home-} ]] || kill_job_processes
	server_teardown
}

# checkout NUMBER [HEALTH-CHECK]: enters a new runner with its own disk, for that pipeline.
checkout() {
	local system count=0
	cd "$top" && rm -rf runner-*
	cd "$(mktemp -d "$top/runner-XXXXXX")" || return
	home=$PWD
	export STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys
	export GITHUB_SHA=5f2c1d CI_COMMIT_SHA=5f2c1d
	export GITHUB_RUN_NUMBER=$1 CI_PIPELINE_IID=$1
	mkdir -p .github/actions dist secret
	cp -r "$root/.github/actions/setup" .github/actions/shoal
	block sh 1 >test.sh
	block sh 2 >rollback.sh
	block sh 3 >deploy.sh
	# shellcheck disable=SC2154 # server.bash sets these variables.
	for system in github gitlab kubernetes; do
		count=$((count + 1))
		block yaml "$count" | sed -e "s|https://otel.example.org|http://$receiver|" \
		    -e "s|vigil.example.org:8520|localhost:${at##*:}|" >"$system.yml"
	done
	printf 'all:\ncheck:\n\t@test -e warm || { touch warm; echo connection reset; false; }\n' \
	    >Makefile
	echo "$1" >dist/number
	program dist/check-health "${2-true}"
	program report.sh "echo sent >>$top/reports; ${2-true}"
	echo "$VIGIL_TOKEN" >secret/VIGIL_TOKEN
}

start_job() { # SYSTEM JOB
	HOME=$home /usr/bin/python3 "$root/tests/lib/pipeline.py" "$1" "$1.yml" "$2" \
	    >log 2>&1 3>&- &
	runner=$!
}

kill_job_processes() {
	local pid
	# shellcheck disable=SC2013 # The words are numbers.
	for pid in $(grep -lsxzF "HOME=$home" /proc/[0-9]*/environ | cut -d/ -f3); do
		kill -KILL "$pid" 2>/dev/null || :
	done
}

# finish_job: returns the status of the job, and then kills the processes that it has left.
finish_job() {
	local status=0
	wait "$runner" || status=$?
	cat log
	kill_job_processes
	return "$status"
}

run_job() { start_job "$@" && finish_job; }
deployed() { cat "$top/web/current/number"; }

# The killed holders of a lock or saga would otherwise keep it for up to a minute.
expire_leases() {
	admin_sql -d "ci$BATS_TEST_NUMBER" -c "$(admin_sql -d "ci$BATS_TEST_NUMBER" -c "
	    select format('update %I.%I set %I = now();', table_schema, table_name, column_name)
	    from information_schema.columns natural join information_schema.tables
	    where column_name = 'until' and table_type = 'BASE TABLE'")"
}

check_releases() { # SYSTEM
	checkout 12
	run_job "$1" release
	[ "$(deployed)" = 12 ]
	grep -q "attempt 1 of 'make' has failed" log
	grep -q '^  test .*ok' log
	grep -q pipeline "$top/spans"
	run ! grep hunter2 log
	expire_leases

	checkout 11
	run_job "$1" release
	[ "$(deployed)" = 12 ]
	expire_leases

	checkout 13 false
	exits_with 1 run_job "$1" release
	[ "$(deployed)" = 12 ]
	expire_leases

	checkout 14 ": >$top/checking; exec sleep infinity"
	start_job "$1" release
	wait_for 60 test -e "$top/checking"
	kill -TERM "$runner"
	finish_job || :
	# GitLab's after_script leaves the rollback to the next job if dlock has not exited yet.
	[[ $1 == gitlab || $(deployed) == 12 ]]
	expire_leases

	rm "$top/checking"
	checkout 15 ": >$top/checking; exec sleep infinity"
	start_job "$1" release
	wait_for 60 test -e "$top/checking"
	kill_job_processes
	finish_job || :
	[ "$(deployed)" = 15 ]
	expire_leases

	checkout 16 false
	exits_with 1 run_job "$1" release
	[ "$(deployed)" = 12 ]
	[ "$(find "$top/web/releases" -mindepth 1 -maxdepth 1 | wc -l)" -eq 2 ]
}

reported_state() {
	echo read >"$top/token" && chmod 600 "$top/token"
	SHOAL_TOKEN_FILE=$top/token vigil ls -s "https://localhost:${at##*:}" --json | jq -r .state
}

check_reports() { # SYSTEM
	checkout 1 'exit 3'
	exits_with 3 run_job "$1" report
	[ "$(reported_state)" = FAILED ]
	checkout 2
	run_job "$1" report
	[ "$(reported_state)" = ok ]
}

@test "GitHub: a release is retried, traced, never older, and rolled back by another runner" {
	check_releases github
}

@test "GitLab: a release is retried, traced, never older, and rolled back by another runner" {
	check_releases gitlab
}

@test "GitHub: the schedule is monitored" { check_reports github; }

@test "GitLab: the schedule is monitored" { check_reports gitlab; }

@test "Kubernetes: a failed pod is repeated, and a second pod does nothing" {
	check_reports kubernetes
	checkout 3
	run_job kubernetes report
	[ "$(wc -l <"$top/reports")" -eq 2 ]
}

@test "the setup action refuses an archive with another checksum" {
	checkout 1
	SHOAL_SHA256=0 exits_with 65 run_job github report
	[ ! -e "$top/reports" ]
}

@test "actionlint accepts the workflow" {
	PATH=$PATH:$root/build/actionlint/bin
	needs actionlint
	checkout 1
	mkdir .git .github/workflows
	block yaml 1 >.github/workflows/release.yml
	actionlint
}
