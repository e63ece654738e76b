# Tests that tests/lib/trace.bash reports a failure exactly as bats itself does.
bats_require_minimum_version 1.5.0

load common

# Writes a file of tests that each fail in a different way.
setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	cat >helpers.bash <<-'END'
	[ -z "${TRACE-}" ] || source "$TRACE"
	fails() {
		true
		false
		true
	}
	returns() { return 1; }
	calls() {
		fails x
	}
	END
	sed 's/^test/@&/' >some.bats <<-'END' # With a literal @, bats would run these tests here.
	load ./helpers
	setup() { [[ $BATS_TEST_DESCRIPTION != setup ]]; }
	teardown() { [[ $BATS_TEST_DESCRIPTION != teardown ]]; }
	test "a command" {
		true
		false
	}
	test "a condition" {
		[[ a = a ]]
		[[ a = b ]]
	}
	test "a function" {
		fails
	}
	test "the status of a function" {
		returns
	}
	test "a function in a function, with another IFS" {
		IFS=,
		calls
	}
	test "run, with a warning" {
		run -0 false
	}
	test "an unset variable" {
		set -u
		echo "$none"
	}
	test "an exit" {
		exit 3
	}
	test "a loop" {
		for i in 1 2; do
			[ "$i" = 1 ]
		done
	}
	test "setup" { true; }
	test "teardown" { true; }
	END
	printf '%s\n' 'load ./helpers' 'setup_file() { calls; }' 'test "any" { true; }' |
	    sed 's/^test/@&/' >file.bats
}

# report TRACE FILE: runs bats on the file and prints its report.  If TRACE is not empty, the tests
# source it.
report() {
	env -u BATS_TEST_TIMEOUT TRACE="$1" bats --formatter tap "$2" 2>&1 3>&- |
	    sed 's/^ *# *//; s/^  *//'
}

@test "the location of a failure is reported exactly as bats reports it" {
	local file
	for file in some.bats file.bats; do
		report "" $file >own
		report "$(realpath "$BATS_TEST_DIRNAME")/trace.bash" $file >ours
		grep -q 'function .fails. in file .*helpers.bash, line 4' own
		diff own ours
	done
}
