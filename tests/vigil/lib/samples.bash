# samples: prepares the stores that past releases wrote.
#
# bats: load lib/samples

# clock_after SECONDS: from now on the clock of each program is that long after the stores were
# written.
clock_after() {
	[ -n "${FAKETIME-}" ] || LD_PRELOAD=$(faketime -f +0 printenv LD_PRELOAD)
	printf -v FAKETIME %+d $(($(<written) + $1 - EPOCHSECONDS))
	export LD_PRELOAD FAKETIME
}

# adopt_root_runs STORE: gives the run files to the user of the test, because root wrote them.
adopt_root_runs() { [ "$(id -u)" -eq 0 ] || mv "$1/runs/0" "$1/runs/$(id -u)"; }
