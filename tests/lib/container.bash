# container: models of the CI runners that run a job in a container.  Source it after common.bash.
#
# A container is a PID namespace, which is identified by the pid of its `unshare`.  nsenter plays
# the part of `docker exec`: its command has no parent in the container, and gets no signal from it.

new_container=(unshare --pid --fork --kill-child --mount-proc)

container_init() { pgrep -P "$1"; }

# container_exec CONTAINER COMMAND...: replaces this shell, so call it in the background.
container_exec() { exec nsenter -t "$(container_init "$1")" --pid --mount --wd="$PWD" "${@:2}"; }

container_kill() {
	local init
	if init=$(container_init "$1"); then kill -KILL "$init" 2>/dev/null || :; fi
	wait_for 60 gone "$1"
}

# ---- GitLab's Docker executor

# Add a job's script to these words.  Process 1 is bash, and runs the script in a subshell.
# shellcheck disable=SC2034 # The tests use this.
gitlab_container=(env CI=true GITLAB_CI=true "${new_container[@]}"
    bash -e -o pipefail -c '(eval "$0") </dev/null; exit')

# The executor lists the processes once, and sends TERM to each in turn, highest pid first.  It
# checks once a second whether that process is gone, and continues after six seconds at most.  The
# first lines make sure that the script sees only the processes of the container.
gitlab_stop_script='
read -r self _ </proc/self/stat
[ "$PPID $self" = "0 $$" ] || exit 1
for pid in $(ls /proc | grep -x "[0-9]*" | grep -vx -e 1 -e $$ | sort -rn); do
	kill -TERM "$pid" 2>/dev/null || continue
	for _ in 1 2 3 4 5 6; do
		sleep 1
		[ -e "/proc/$pid" ] || break
	done
done'

# gitlab_cancel CONTAINER: the executor allows ten seconds for its script, and `docker stop` allows
# another ten before it kills the container.
gitlab_cancel() {
	container_exec "$1" sh -c "$gitlab_stop_script" 3>&- &
	started $!
	wait_for 20 gone "$1" || container_kill "$1"
}
