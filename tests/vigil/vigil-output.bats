# Tests vigil run when it cannot write the output of its command.

load lib/vigil

setup() { vigil_setup; }

@test "a run whose output is lost is recorded as failed, with the reason" {
	run -74 bash -c 'vigil run a -- echo result >/dev/full'
	[ "$(vigil log --json a | jq .status)" = 74 ]
	run vigil check
	[[ $output == *result*'write to standard output: No space left on device'* ]]
}

@test "a failed write of a daemon's output is reported" {
	mkfifo go
	vigil run a -- sh -c '(read -r _ <go; echo late) &' >/dev/full 2>err 3>&-
	echo >go
	wait_for 60 grep -q '^vigil: later output of the command is lost: .*No space left' err
}
