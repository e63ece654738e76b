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

@test "secrets are masked in the record and the alert, but not in the output that is passed on" {
	cat >job <<-'END'
	set -x
	DB_PASSWORD=set-by-the-script
	echo "$API_TOKEN" "$DB_PASSWORD" postgresql://app:in-a-url@db/shop
	exit 1
	END
	API_TOKEN=from-outside run -1 vigil run job 1h -- sh job
	[[ $output == *'from-outside set-by-the-script postgresql://app:in-a-url@db/shop'* ]]
	vigil check --no-host >alert || :
	grep -F '************ ***************** postgresql://app:********@db/shop' alert
	run -1 grep -r -e from-outside -e set-by-the-script -e in-a-url alert "$VIGIL_STORE"
}

@test "a secret is masked even if the recorded output begins inside it" {
	local script='echo "$API_TOKEN"; head -c 65520 /dev/zero | tr "\0" x'
	export API_TOKEN=beginning-and-the-secret-end
	vigil run file 1h -- sh -c "$script" >log 2>&1
	vigil run pipe 1h -- sh -c "$script" 2>&1 | cat >log
	run -1 grep -r secret-end "$VIGIL_STORE"
	[ "$(grep -rlF '*****' "$VIGIL_STORE" | wc -l)" -eq 2 ]
}
