# faults: injects disk and network faults, and runs clients that check that no data was lost.
#
# bats: load lib/faults     in addition to the tool's own helpers
#
# Files are created in the current directory.  The programs that these helpers use are in
# tests/programs, and each is documented at the top of its source.

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/common.bash"

# hold_fault_for SECONDS: lets a fault last that long.  This sleep does not wait for any event.
hold_fault_for() { sleep "$1"; }

# ---- Disks.

# with_faulty_disk DIR COMMAND...: runs a command or function so that set_disk_faults can inject
# faults for the files below DIR.  ASan's check that its library is loaded first is disabled.
with_faulty_disk() {
	local -x LD_PRELOAD=$B/tests/programs/disk_preload.so
	local -x FAULT_DIR=$PWD/$1 FAULT_FILE=$PWD/faults-of-$1
	local -x ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
	shift
	"$@"
}

# set_disk_faults DIR [LINE...]: sets the faults from now on.  Without a LINE, the disk is healthy.
set_disk_faults() {
	printf '%s\n' "${@:2}" >"faults-of-$1.new"
	mv "faults-of-$1.new" "faults-of-$1"
}

# ---- Links.

# start_proxy NAME=TARGET...: starts proxied links that link() can break.  `link_port NAME` prints
# the port on which a link listens.
start_proxy() {
	mkfifo links
	"$B/tests/programs/proxy" ports "$@" <links >links.done 2>proxy.log 3>&- &
	proxy=$!
	exec {links_fd}>links
	wait_for 20 test -e ports
}

link_port() { sed -n "s/^$1 //p" ports; }

# link COMMAND...: sends a command (see tests/programs/proxy.c) to the proxy, and waits until it is
# applied.
link() {
	local before
	before=$(wc -l <links.done)
	echo "$*" >&"$links_fd"
	wait_for 20 proxy_has_applied "$before"
}

proxy_has_applied() { [ "$(wc -l <links.done)" -gt "$1" ]; }

end_proxy() {
	[ -z "${proxy-}" ] || stop "$proxy"
	proxy=
}

# ---- Clients.

# start_load [OPTION...] URL...: runs clients in the background until end_load, for at most ten
# minutes.  They run as fast as the nodes reply only in a soak run, because that uses a whole
# processor.
start_load() {
	local pause=4
	[ -z "${SOAK-}" ] || pause=1
	rm -f history
	"$B/tests/programs/load" -s 600 -p "$pause" history "$@" >load.log 2>&1 3>&- &
	load=$!
}

# Stops the clients.  Fails if an acknowledged write was lost or the history is not linearizable.
end_load() {
	local code=0
	kill "$load"
	wait "$load" || code=$?
	load=
	[ "$code" -eq 0 ] || {
		echo "load ended with $code"
		cat load.log
		return 1
	}
	tail -n 1 load.log
}

# Removes all faults.  Call it in teardown, before the processes are stopped.
end_faults() {
	rm -f faults-of-*
	[ ${#nodes[@]} -eq 0 ] || kill -CONT "${nodes[@]}" 2>/dev/null || :
	[ -z "${load-}" ] || stop "$load"
	load=
	end_proxy
}
