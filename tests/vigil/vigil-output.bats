# Tests which output vigil run records, and what it does if it cannot write that output.

load lib/vigil

setup() { vigil_setup; }

@test "a run whose output is lost is recorded as failed, with the reason" {
	run -74 bash -c 'vigil run a -- echo result >/dev/full 2>&1'
	[ "$(vigil log --json a | jq .status)" = 74 ]
	run vigil check
	[[ $output == *result*'write to standard output: No space left on device'* ]]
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

recorded() { vigil log --json "$1" | jq -j '.output // empty' | xargs; }

@test "standard output that is redirected apart from standard error is not recorded" {
	local ci job=(sh -c 'echo row; echo why >&2')
	for ci in false true; do
		CI=$ci vigil run "file-$ci" -- "${job[@]}" >dump 2>log
		{ CI=$ci vigil run "pipe-$ci" -- "${job[@]}" | cat >>dump; } 2>&1 | cat >>log
		[ "$(xargs <dump)/$(xargs <log)" = 'row row/why why' ]
		[ "$(recorded "file-$ci")/$(recorded "pipe-$ci")" = why/why ]
	done
}

@test "standard output is recorded if it shares a log with standard error, as under cron" {
	vigil run file -- sh -c 'echo row; echo why >&2' >log 2>&1
	vigil run pipe -- sh -c 'echo row; echo why >&2' 2>&1 | cat
	[ "$(recorded file)/$(recorded pipe)" = 'row why/row why' ]
}

@test "standard output in a pipe of its own is not recorded, in CI or elsewhere" {
	mkfifo out err
	for ci in false true; do
		cat out >/dev/null 3>&- &
		cat err >/dev/null 3>&- &
		CI=$ci sh -c 'vigil run apart -- echo row; vigil run joined -- echo failed 2>&1' \
		    >out 2>err
	done
	[ "$(recorded apart)/$(recorded joined)" = '/failed failed' ]
}

@test "--min reads its number even if standard output is redirected" {
	vigil run rows --min 10 -- echo 5 >/dev/null
	[ "$(vigil ls --json | jq -r .state)/$(recorded rows)" = FAILED/5 ]
}

@test "secrets are masked in the span tree of a run" {
	export SHOAL_TRACE=1 SPAN_STORE=$PWD/spans
	DB_PASSWORD=from-outside run -1 vigil run job -- span run 'get from-outside' -- false
	grep -rqF 'get ************' "$VIGIL_STORE"
	run -1 grep -r from-outside "$VIGIL_STORE"
}
