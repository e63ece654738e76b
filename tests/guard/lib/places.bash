# Tests of bulkhead that run with a directory and with each server: load lib/places

# shellcheck source=tests/lib/faults.bash
source "${BASH_SOURCE[0]%/*}/../../lib/faults.bash"

# The first two inner commands wait for each other, so both places are in use at once.
nested_calls_keep_the_limit() {
	cat >work <<-'END'
	mkdir "run.$$"
	set -- run.*
	[ $# -le 2 ] || echo "$#" >>wrong
	echo >>begun
	until [ "$(wc -l <begun)" -ge 2 ]; do sleep 0.01; done
	bulkhead -N disk -j 2 --strict -- sh -c 'echo >>ended'
	rmdir "run.$$"
	END
	timeout 120 bulkhead -N disk -j 2 -- sh -c \
	    'for i in 1 2 3 4 5 6; do bulkhead -N disk -j 2 -- sh work & done; wait' 2>err
	[ "$(wc -l <ended)" -eq 6 ]
	[ ! -e wrong ]
	[ ! -s err ]
	# A nested command cannot borrow the outer place while another nested command is using it.
	mkfifo go
	cat >outer <<-'END'
	bulkhead -N one -j 1 -- sh -c 'echo >go; read -r _ <go' &
	read -r _ <go
	bulkhead -N one -j 1 -w 0 -- echo second
	echo "status $?"
	echo >go
	wait
	END
	[ "$(timeout 120 bulkhead -N one -j 1 -- sh outer 2>err)" = 'status 75' ]
	[ "$(timeout 120 bulkhead -N one -j 1 -- sh -c \
	    'bulkhead -N one -j 1 -- seq 100000 | bulkhead -N one -j 1 -- tail -n 1')" = 100000 ]
}

close_frees_the_place() {
	mkfifo go
	timeout 60 bulkhead -N disk -j 1 --close -- sh -c 'read -r _ <go &' >/dev/null 2>&1 3>&-
	bulkhead -N disk -j 1 -w 60 -- true
	echo >go
}

slow_ignores_the_wait() {
	export BREAKER_STORE=$PWD/breakers
	mkfifo go
	bulkhead -N disk -j 1 -- sh -c 'touch ready; read -r _ <go' 3>&- &
	started $!
	wait_for 60 test -e ready
	breaker -N api --in-a-row 1 --slow 3 -- bulkhead -N disk -j 1 -- true 3>&- &
	local waiter=$!
	wait_for 60 waiting disk 1
	hold_fault_for 3.1
	echo >go
	wait "$waiter"
	breaker check api
}
