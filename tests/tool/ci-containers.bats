# Jobs in the containers of GitLab's and GitHub's runners, which signal a job in their own ways.
bats_require_minimum_version 1.5.0
load ../lib/common
load ../lib/container

setup() {
	needs_pid_namespace
	cd "$BATS_TEST_TMPDIR" || return
	export STATE_DIRECTORY=$PWD/state
	export DLOCK_STORE=$STATE_DIRECTORY
	# The first attempt runs until it is stopped, and any further attempt succeeds.  As with
	# make and ssh, the exit status does not show the signal.
	cat >work <<-'END'
		echo attempt >>attempts
		[ -e started ] || sh -c ': >started; exec sleep infinity' || exit 75
	END
}

teardown() {
	cat log || :
	[ -z "${container-}" ] || container_kill "$container"
	stop_started
}

assert_not_continued() {
	[ "$(cat attempts)" = attempt ]
	[ ! -e later ]
}

# ---- GitLab's Docker executor

start_gitlab_job() {
	"${gitlab_container[@]}" "$1"$'\ntouch later' >log 2>&1 3>&- &
	container=$!
	wait_for 60 test -e "${2-started}"
}

# check_gitlab SCRIPT [FILE]: cancels the job when the file, by default "started", exists.
check_gitlab() {
	start_gitlab_job "$@"
	gitlab_cancel "$container"
	assert_not_continued
}

@test "GitLab: backoff does not retry a command that the cancellation has killed" {
	check_gitlab "backoff --delay 1ms -- sh -ec \
	    'echo attempt >>attempts; [ -e started ] || { : >started; exec sleep infinity; }'"
}

@test "GitLab: backoff neither retries nor runs --between after a cancellation" {
	check_gitlab "backoff --delay 1ms --between 'touch later' -- sh work"
}

@test "GitLab: nested wrappers do not retry a cancelled command" {
	check_gitlab "backoff --delay 1ms -- span run s -- dlock x sh -c \
	    'deadline 1h -- backoff --delay 1ms -- sh work; exit' | cat"
}

@test "GitLab: backoff does not retry while processes that ignore TERM delay its signal" {
	echo '[ -e started ] || (trap "" TERM; sleep infinity & sleep infinity &) >&- 2>&-' >helpers
	check_gitlab "backoff --delay 1ms -- sh -c 'sh helpers; sh work'"
}

@test "GitLab: a breaker that the cancellation has opened does not run its fallback" {
	check_gitlab "backoff --delay 1ms -- breaker -N b --in-a-row 1 --else 'touch later' \
	    -- sh work"
}

@test "GitLab: dlock --restart does not restart a cancelled service" {
	check_gitlab 'dlock --restart x sh work'
}

@test "GitLab: a waiting dlock does not take over from a cancelled holder" {
	mkfifo gate
	cat >waiter <<-'END'
		read -r _ <gate
		exec dlock -v x touch later 2>waiter.log
	END
	check_gitlab 'sh waiter & dlock x sh work &
	    until [ -e started ]; do sleep 0.1; done; echo >gate
	    until grep -qs held waiter.log; do sleep 0.1; done; : >ready; wait; exit 1' ready
}

@test "GitLab: dcache does not replace a cancelled command with a stale result" {
	: >started
	dcache run 1ms --stale 1h -- sh work
	rm started attempts
	check_gitlab 'dcache run 1ms --stale 1h -- sh work'
}

@test "GitLab: sagarun step does not retry a cancelled command, and the script rolls back" {
	printf '%s\n' 'set -e' 'sagarun on-rollback touch undone' \
	    'sagarun step a --retry 3 -- sh work' 'touch later' >script
	check_gitlab 'sagarun run s -- sh script'
	sagarun run s -w 1m --recover -- true
	[ -e undone ]
}

define_saga() {
	echo '{"saga": "s", "steps": [{"id": "a", "run": "sh work", "retry": {"delay": "1ms"}},
	    {"id": "b", "run": "touch later"}]}' >s.json
}

@test "GitLab: a saga does not retry a cancelled step, and can be resumed" {
	define_saga
	check_gitlab 'sagarun run -i 1 s.json'
	sagarun resume 1
	[ -e later ]
}

@test "GitLab: a worker does not retry a cancelled job" {
	sagarun submit -q jobs x
	# After TERM a worker exits with status 0, as its manual says.
	check_gitlab 'sagarun work --drain --delay 1ms jobs -- sh work; exit 1'
}

@test "GitLab: evlog consume does not retry a cancelled batch" {
	evlog append -q s -t a -d n:=1
	check_gitlab 'evlog consume c -- sh work'
}

@test "GitLab: evlog project does not retry a cancelled target command" {
	evlog append -q s -t a -d n:=1
	echo .type >type.jq
	check_gitlab "evlog project p -j type.jq --into 'cmd:sh work'"
}

@test "GitLab: a command that TERM has ended is not retried, whatever stop script the runner has" {
	local line
	gitlab_stop_script=${gitlab_stop_script/kill -TERM/kill}
	sed -i 's/ || exit 75//' work
	: >started
	dcache run 1ms --stale 1h -- sh work
	for line in 'backoff --delay 1ms -- sh work' 'dcache run 1ms --stale 1h -- sh work' \
	    'sagarun run s -- sagarun step a --retry 3 -- sh work'; do
		rm started attempts
		check_gitlab "$line"
	done
}

@test "GitLab: a script that ignores the failure of its cancelled command is rolled back" {
	local rest
	for rest in : 'sagarun on-rollback true; touch later' 'sagarun step b -- touch later' \
	    'sagarun pivot'; do
		printf '%s\n' 'set -e' 'sagarun on-rollback touch undone' 'sh work || :' \
		    "$rest" >script
		check_gitlab 'sagarun run s -- sh script'
		sagarun run s -w 1m --recover -- true
		rm undone started attempts
	done
}

@test "GitLab: dcache and dlock --once record no success for a command that was cut short" {
	local tool
	for tool in 'dcache run 1h --' 'dlock --once=1d x'; do
		check_gitlab "$tool sh -c 'sh work || :'; exit"
		$tool sh -c 'sh work || :'
		[ "$(wc -l <attempts)" -eq 2 ]
		rm started attempts
	done
}

@test "GitLab: the wait after status 143 leaves time for a retry within a limit" {
	local limit attempt='[ -e tried ] || { : >tried; exit 143; }'
	for limit in 'deadline 9s -- backoff' 'deadline 9s -- env backoff' 'backoff --for 9s'; do
		GITLAB_CI=true $limit --delay 1ms -- sh -c "$attempt" 2>log
		grep -q 'GitLab may be cancelling' log
		rm tried
	done
}

@test "GitLab: a wrapper that starts after the cancellation can still clean up" {
	check_gitlab "trap 'dlock x touch cleaned' EXIT; sh work"
	[ -e cleaned ]
}

@test "GitLab: a command that TERM has ended is retried if the job is not cancelled" {
	start_gitlab_job "backoff --delay 1ms -- sh -c '[ -e started ] || {
	    : >started; until [ -e entered ]; do sleep 0.1; done; kill \$\$; }'"
	container_exec "$container" sh -c ': >entered; exec sleep infinity' 3>&- &
	started $!
	wait "$container"
	[ -e later ]
}

# ---- GitHub's jobs with `container:`

# documented PATTERN: prints the first match in docs/ci.md.
documented() { grep -o -m 1 "$1" "$BATS_TEST_DIRNAME/../../docs/ci.md"; }

start_github_container() {
	"${new_container[@]}" sh -c ': >ready; exec tail -f /dev/null' 3>&- &
	container=$!
	wait_for 60 test -e ready
}

# start_github_step LINE...: sets $client to the only process that the runner can signal.
start_github_step() {
	local script
	script=$(mktemp "$BATS_TEST_TMPDIR/step.XXXXXX")
	printf '%s\n' "$@" >"$script"
	container_exec "$container" env --default-signal CI=true GITHUB_ACTIONS=true \
	    "GITHUB_ENV=$script.env" "RUNNER_TEMP=$BATS_TEST_TMPDIR" sh -e "$script" \
	    >>"$BATS_TEST_TMPDIR/log" 2>&1 3>&- &
	client=$!
}

# The step's processes inherit a lock on the file "running".
check_github() {
	start_github_container
	start_github_step "$(documented 'echo $$ .*')" 'exec 8>running; flock 8' "$1" 'touch later'
	wait_for 60 test -e started
	kill -KILL "$client"
	run -1 flock -n running true
	start_github_step "$(documented 'kill "$(cat .*')"
	wait "$client"
	flock -w 60 running true
	assert_not_continued
}

@test "GitHub: the documented cleanup stops backoff in a container" {
	check_github 'backoff --delay 1ms -- sh work'
}

@test "GitHub: the documented cleanup stops nested wrappers in a container" {
	check_github "span run s -- sh -c 'backoff --delay 1ms -- dlock x sh work; exit' | cat"
}

@test "GitHub: the documented cleanup stops a retried saga step in a container" {
	define_saga
	check_github 'sagarun run -i 1 s.json'
}

@test "GitHub: the documented line lets dcache --git cache a checkout of another user" {
	local build="dcache run 1h --git . -- sh -c 'echo build >>../builds'"
	needs git
	export HOME=$PWD GIT_CONFIG_NOSYSTEM=1
	start_github_container
	git init -q checkout
	git init -q checkout/module
	git -C checkout/module -c user.name=t -c user.email=t commit -q --allow-empty -m 1
	git -C checkout add --no-warn-embedded-repo module
	echo source >checkout/file
	chown -R nobody checkout
	start_github_step 'cd checkout' "$build" "$build"
	wait "$client"
	[ "$(wc -l <builds)" -eq 2 ]
	start_github_step 'cd checkout' "$(documented 'git config [^`]*')" "$build" "$build"
	wait "$client"
	[ "$(wc -l <builds)" -eq 3 ]
}
