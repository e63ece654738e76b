# The tools in CI jobs and containers: cancelled steps, locks for several steps, and messages.
bats_require_minimum_version 1.5.0
load ../lib/common
load ../lib/runner

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export STATE_DIRECTORY=$PWD/state DLOCK_STORE=$PWD/locks
	mkfifo gate
	cat >work <<'END'
trap 'echo TERM >>signals; exit 1' TERM
echo working
: >started
cat gate & wait
END
}
teardown() {
	job_end
	stop_started
}

# hold_lock [WRAPPER...]: keeps the lock "production" until release_lock is called.
hold_lock() {
	rm -f unlock held
	mkfifo unlock
	"$@" dlock production sh -c ': >held; cat unlock' 3>&- &
	started $!
	wait_for 60 test -e held
}
release_lock() { : >unlock; }
is_free() { dlock -n production true; }

wrappers=('dlock production' 'backoff --' 'deadline 1h --' 'breaker -N b --' 'bulkhead -N h -j 1 --'
    'ratelimit -N r 9/1s --' 'dcache run 1h --' 'span run s --' 'tally time t_seconds --'
    'jlog run --' 'vigil run job --' 'span run s -- backoff -- dlock production')

@test "cancelling a CI step makes each wrapper send exactly one TERM to its command" {
	for wrapper in "${wrappers[@]}"; do
		echo "$wrapper"
		rm -f started signals
		step_start "$wrapper sh work; touch later"
		wait_for 60 test -e started
		step_cancel
		wait_for 60 job_is_idle
		[ "$(cat signals)" = TERM ]
		[ ! -e later ]
	done
}

@test "cancelling a CI step stops a dlock inside a script, pipeline or command substitution" {
	echo 'dlock production sh work; true' >script
	# shellcheck disable=SC2016 # The step's shell expands this.
	for line in 'sh script' 'dlock production sh work | cat' 'x=$(dlock production sh work)' \
	    'timeout 1h dlock production sh work' 'dlock production sh work </dev/null'; do
		for step_shell in bash sh; do
			echo "$step_shell: $line"
			rm -f started signals
			step_start "$line; true"
			wait_for 60 test -e started
			step_cancel
			wait_for 60 test -e signals
			wait_for 60 is_free
		done
	done
}

@test "cancelling a CI step stops the running saga step, and the next saga step does not start" {
	echo '{"saga":"s","steps":[{"id":"a","run":"sh work"},{"id":"b","run":"touch b"}]}' >s.json
	step_start 'sagarun run -i 1 s.json; true'
	wait_for 60 test -e started
	step_cancel
	wait_for 60 job_is_idle
	[ -e signals ]
	[ ! -e b ]
}

@test "a waiting dlock gives up when its step is cancelled" {
	hold_lock
	step_start 'dlock -v --fair -w 30m production touch deployed; true'
	wait_for 60 grep -q 'is held by' "$log"
	step_cancel
	wait_for 60 job_is_idle
	[ ! -e deployed ]
}

is_held_by_step() { [[ $(dlock who production) =~ touch|hold\ --job ]]; }
# Succeeds once the helper process shoal-ci has polled a few times.  It can notice a cancellation
# only after it has seen the step's shell waiting.
has_looked() {
	local pid
	for pid in $(job_processes); do
		grep -qsx shoal-ci "/proc/$pid/comm" &&
		    awk '/^voluntary/ { exit $2 < 3 }' "/proc/$pid/status" && return
	done
	return 1
}

@test "a waiting dlock does not run its command if it gets the lock after its step is cancelled" {
	[ "$(cat /proc/1/wchan 2>/dev/null)" != '' ] || skip 'by design: /proc has no wchan here'
	for line in 'dlock production touch deployed; true' \
	    'dlock hold --job production; touch deployed'; do
		hold_lock
		step_start "$line"
		wait_for 60 has_looked
		kill -INT "$shell"
		release_lock
		wait_for 60 is_held_by_step
		step_terminate
		wait_for 60 job_is_idle
		[ ! -e deployed ]
		is_free
	done
}

@test "a dlock that waits in a CI step runs its command when the lock becomes free" {
	hold_lock
	step_start 'dlock -w 30m production touch deployed; true'
	wait_for 60 has_looked
	release_lock
	wait "$shell"
	[ -e deployed ]
}

@test "a dlock started in the background keeps running after its CI step ends" {
	local wrapper='dlock production sh work' wait='until [ -e started ]; do sleep 0.01; done'
	echo "$wrapper &" >script
	for line in "$wrapper &" "nohup $wrapper &" "($wrapper &)" "setsid -f $wrapper" \
	    'sh script' "set -m; $wrapper &" "sh -c '$wrapper; true' &" \
	    "{ $wrapper; true; } &" \
	    "python3 -c 'import subprocess; subprocess.Popen(\"$wrapper\".split())'"; do
		echo "$line"
		rm -f started
		step "$line"$'\n'"$wait"
		wait_for 60 has_no_watcher
		timeout 60 tee gate </dev/null
		wait_for 60 job_is_idle
		[ ! -e signals ]
	done
}

@test "a background wrapper also outlives a step whose input is /dev/null" {
	local wrapper='dlock production sh work' wait='until [ -e started ]; do sleep 0.01; done'
	for line in "timeout 1h $wrapper &" "f() { $wrapper; }; f &"; do
		rm -f started
		step "exec </dev/null; $line"$'\n'"$wait"
		wait_for 60 has_no_watcher
		timeout 60 tee gate </dev/null
		wait_for 60 job_is_idle
		[ ! -e signals ]
	done
}

@test "a background dlock outlives a CI step that then runs only shell builtins" {
	step 'exec </dev/null; timeout 1h dlock production sh work &
	    until [ -e started ]; do :; done'
	wait_for 60 has_no_watcher
	timeout 60 tee gate </dev/null
	wait_for 60 job_is_idle
	[ ! -e signals ]
}

@test "a wrapper started by a Python CI step keeps running after the step ends" {
	cat >step.py <<-'END'
		import subprocess
		command = 'backoff -n 1 -- sh work'.split()
		subprocess.Popen(command, stdout=subprocess.PIPE).stdout.readline()
	END
	step 'exec python3 step.py'
	wait_for 60 has_no_watcher
	timeout 60 tee gate </dev/null
	wait_for 60 job_is_idle
	[ ! -e signals ]
}

has_no_watcher() {
	local pid
	for pid in $(job_processes); do ! grep -qsx shoal-ci "/proc/$pid/comm" || return; done
}

@test "a cancelled backoff prints the output that it was holding" {
	step_start 'backoff -- sh work; true'
	wait_for 60 test -e started
	step_cancel
	wait_for 60 grep -qx working "$log"
}

@test "dlock hold --job keeps a lock for later steps, until it is released or the job ends" {
	step 'dlock hold --job --fair -w 1m production'
	[ ! -s "$log" ]
	run -75 is_free
	step 'dlock assert production; dlock -n production touch nested'
	step 'dlock release production'
	is_free
	job_end
	step 'dlock hold --job production'
	run -75 is_free
	job_end
	wait_for 60 is_free
}

@test "dlock hold --pid holds a lock during a CI step, and releases it when the step ends" {
	# shellcheck disable=SC2016 # The step's shell expands this.
	step 'eval "$(dlock hold production --pid $$ || echo exit 75)"; dlock assert production'
	wait_for 60 is_free
}

@test "dlock hold --job -n fails its CI step if the lock is already held" {
	hold_lock
	exits_with 75 step 'dlock hold --job -n production; touch later'
	[ ! -e later ]
	exits_with 64 step 'dlock hold --job -n -E 0 production'
	exits_with 78 step 'DLOCK_STORE= dlock hold --job production'
	run -64 dlock hold --job production
}

@test "losing the lock of a job stops the step that is running" {
	step 'dlock hold --job production'
	step_start 'sh work; touch later'
	wait_for 60 test -e started
	dlock release --force production --why test
	wait_for 60 test -e signals
	exits_with 143 wait "$shell"
	[ ! -e later ]
	wait_for 60 grep -q "'production' was released by .*test" "$log"
}

@test "losing the lock of a job between two steps stops the next step" {
	step 'dlock hold --job production'
	dlock release --force production --why test 3>&- &
	started $!
	exits_with 143 step 'cat gate'
}

@test "after a CI job loses its lock, a step is terminated even if the steps are very short" {
	step 'dlock hold --job production'
	step 'cat gate >/dev/null 2>&1 &'
	dlock release --force production --why test 3>&- &
	started $!
	# On a busy host, each short step can end before dlock has found it in /proc.  dlock must
	# then still have its only signal for a step that waits.
	wait_for 2 exits_with 143 step 'ls >/dev/null; ls >/dev/null' ||
	    exits_with 143 step 'timeout 60 cat gate'
}

# runner_start NAME STEP...: runs the steps below a process with this name, and sets $runner.
runner_start() {
	ln -sf "$BASH" "$1"
	# shellcheck disable=SC2016 # The inner shell expands this.
	"./$1" -c 'source "$0"; for line; do step "$line"; done' \
	    "$BATS_TEST_DIRNAME/../lib/runner.bash" "${@:2}" 3>&- &
	runner=$!
}

@test "a CI job's lock is released after the runner is killed and the running step ends" {
	for name in Runner.Worker act; do
		rm -f started
		runner_start $name 'dlock hold --job production' \
		    'setsid -f tail -f /dev/null >/dev/null 2>&1' 'sh work'
		wait_for 60 test -e started
		kill -KILL "$runner"
		run -75 dlock -w 1.2s production true
		: >gate
		wait_for 60 is_free
		[ ! -e signals ]
		job_end
	done
}

@test "dlock hold --job keeps its lock after the exit of a parent that is not a CI runner" {
	runner_start launcher 'dlock hold --job production'
	wait "$runner"
	run -75 dlock -w 1.2s production true
	dlock release --force production --why test
	wait_for 60 job_is_idle
}

@test "a CI job's lock stays held if the runner's process group is outside its container" {
	needs_pid_namespace
	ln -s "$BASH" act
	# shellcheck disable=SC2016 # The inner shell expands this.
	run -75 unshare -pf --mount-proc ./act -c 'source "$0"; step "dlock hold --job production"
	    dlock -w 1.2s production true; exit' "$BATS_TEST_DIRNAME/../lib/runner.bash"
}

@test "TERM to the process that holds a CI job's lock releases the lock" {
	step 'dlock hold --job production'
	kill "$(dlock who production --json | jq .pid)"
	wait_for 60 job_is_idle
	is_free
}

@test "dlock hold works for process 1 of a container" {
	needs_pid_namespace
	# shellcheck disable=SC2016 # The inner shell expands this.
	run -0 unshare -pf --mount-proc sh -c \
	    'eval "$(dlock hold x --pid $$ || echo exit 75)"; echo "$$ $DLOCK_NAME"'
	[ "$output" = '1 x' ]
}

@test "dlock -v names the holder's CI job while it waits" {
	local url=https://github.com/shop/app/actions/runs/7
	hold_lock env GITHUB_SERVER_URL=https://github.com GITHUB_REPOSITORY=shop/app \
	    GITHUB_RUN_ID=7
	[ "$(dlock who production --json | jq -r .ci_job)" = "$url" ]
	run -75 --separate-stderr dlock -v -w 100ms production true
	[[ -z $output && $stderr == "dlock: 'production' is held by "*"; see $url"* ]]
}

@test "a CI_JOB_URL that is too long or needs escaping is not recorded with the lock" {
	for url in $'https://a/\e[31m' 'https://a/"' "https://a/$(printf %0300d 0)"; do
		run -0 env CI_JOB_URL="$url" dlock x dlock who x --json
		[[ $output != *ci_job* ]]
	done
}

@test "without pidfd, wrappers exit with status 71, but monitoring wrappers still run the command" {
	needs strace
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: the leak checker cannot run under strace'
	for wrapper in "${wrappers[@]}"; do
		rm -f ran
		# shellcheck disable=SC2086 # The wrapper has several words.
		run strace -o /dev/null -f -e inject=pidfd_open:error=ENOSYS $wrapper touch ran
		echo "$wrapper: $status $output"
		[[ $output == *'Linux 5.3'* ]]
		case $wrapper in
		*' -- '*) [[ $status = 71 && ! -e ran ]] ;;
		span* | tally* | jlog* | vigil*) [[ $status = 0 && -e ran ]] ;;
		*) [[ $status = 71 && ! -e ran ]] ;;
		esac
	done
}
