# model: plays histories of job_history.h with the programs on PATH.

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

model_player=$(realpath "${BASH_SOURCE[0]%/*}/../model/play.py")

# Runs a command in new namespaces, so that all of its processes end when it exits.
in_namespaces() {
	local user=()
	[ "$(id -u)" = 0 ] || user=(--map-root-user)
	unshare "${user[@]}" --mount --net --pid --kill-child --mount-proc "$@"
}

needs_model_host() {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs python3
	in_namespaces true 2>/dev/null || skip 'by design: this user cannot create namespaces'
}

# play_history SEED: exits with status 3 if the programs disagree with the model.
play_history() {
	echo "SEED=$1"
	in_namespaces python3 -B "$model_player" "$B" "$1" 3>&-
}
