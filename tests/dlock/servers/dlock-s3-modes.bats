# Locks on S3 servers that differ from MinIO, which the modes of s3_proxy.py imitate.

load ../lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

record() { s3_curl locks/job.dlock | jq "$@"; }
modes() { echo "$@" >s3_modes; }

# imitate MODE...: starts s3_proxy.py, and makes it behave like an S3 server with these quirks.
imitate() {
	start_s3_proxy
	modes "$@"
}

start_https_proxy() {
	raftctl keygen --tls localhost >/dev/null 2>&1
	start_s3_proxy localhost.pem localhost.key
	export AWS_CA_BUNDLE=$PWD/ca.pem
}

@test "locks work whether the server expects quoted or unquoted ETags" {
	start_s3_proxy
	for mode in bare-etag quoted-etag bare-etag; do
		modes $mode
		run -0 dlock -n job true
		[ -z "$output" ]
		: >s3_requests
		dlock -n job true
		[ "$(s3_requests)" = 'GET PUT PUT' ]
		timeout 60 dlock --once=365d "$mode" echo ran >>runs
		run dlock doctor
		[[ $output == *'1 of 8 competing writes succeeded'* ]]
	done
	[ "$(wc -l <runs)" -eq 2 ]
}

@test "concurrent probes of a server's conditional writes all succeed, and every command runs" {
	imitate bare-etag
	seq 12 | xargs -P 12 -I {} dlock -w 60 job{} true
	[ -z "$(dlock ls)" ]
}

@test "a server without a usable If-Match is refused with status 78, also for an existing lock" {
	start_s3_proxy
	dlock existing true
	for name in new existing; do
		modes bare-etag quoted-etag
		run -78 dlock -n $name touch ran
		[[ $output == *'refuses If-Match with the current ETag'* ]]
		modes bare-etag ignore-bare
		run -78 dlock -n $name touch ran
		[[ $output == *'ignores the conditions of writes'* ]]
	done
	[ ! -e ran ]
}

@test "a 501 reply gives status 78 and the message that the server cannot keep locks" {
	imitate no-conditions
	run -78 dlock job true
	[[ $output == *' 501 '*'cannot keep locks'* ]]
}

@test "Content-Type is signed, so locks and dcache work on a server that requires this" {
	imitate signed-type
	dlock job true
	run -0 dcache -s s3://ci-data/cache run 1h -- echo built
	[ "$(dcache -s s3://ci-data/cache ls --results --json | wc -l)" -eq 1 ]
}

@test "locks work in a bucket with Object Lock" {
	imitate object-lock
	dlock --once job true
}

@test "a waiter returns to polling after a 429 instead of repeating its write" {
	hold job --ttl 1h
	start_s3_proxy
	dlock -n other true
	# The first three writes are dlock's check of conditional writes on the new endpoint.
	printf 'PUT %s\n' pass pass pass 429 >s3_faults
	dlock --fair job true 3>&- &
	started $!
	wait_for 60 eval '[ "$(grep -c "^PUT .*/job.dlock" s3_requests)" -ge 2 ]'
	[ "$(grep -A 2 'job.dlock 429' s3_requests | cut -d ' ' -f 1 | xargs)" = 'PUT GET GET' ]
}

@test "a throttled check of the server's conditional writes succeeds after 16 replies of 429" {
	start_s3_proxy
	printf 'PUT 429\n%.0s' {1..16} >s3_faults
	dlock -n job true
}

@test "a bulkhead runs all its commands on a server that allows only one write per second" {
	imitate throttle
	seq 3 | xargs -P 3 -I {} bulkhead -N job -j 2 -- touch ran{}
	ls ran1 ran2 ran3
}

@test "doctor tests concurrent writes over HTTPS, and reports if they are not atomic" {
	start_https_proxy
	# With the descriptors of bats closed, a child's connection gets a descriptor number that
	# libcurl has used before.
	run sh -c 'exec dlock doctor 3>&- 4>&- 5>&-'
	[[ $output == *'1 of 8 competing writes succeeded'* ]]
	modes not-atomic
	run -1 dlock doctor -q
	[[ $output == *'a lock can have two holders'* ]]
}

@test "doctor does not report ok for a check that it could not perform" {
	imitate failing-race
	run -1 dlock doctor
	[[ $output == *'bad   server   cannot test competing writes'* ]]
	hold dlock-doctor
	modes no-conditions
	run -1 dlock doctor
	[[ $output == *'note  lock     not tested'*'bad   server '*'cannot keep locks'* ]]
}

@test "short jobs that never wait still remove a dead holder from a lock with --holders" {
	use_short_ttl
	hold job --holders 2 --ttl "$ttl"
	kill -9 "$holder"
	run_short_job() {
		# This job runs until it has renewed its lease once, which takes a fifth of the TTL.
		hold job -n --holders 2 --ttl "$ttl"
		wait_for 60 record -e '.holders[-1].beat > 1'
		kill "$holder"
		wait "$holder" || :
		record -e '.holders == []'
	}
	wait_for 60 run_short_job
}

@test "waiters that each give up before the TTL still expire a dead holder's lock between them" {
	hold job --ttl 12s
	kill -9 "$holder"
	imitate clock-ahead
	# A waiter can be killed just after it has taken the lock, and becomes the next dead holder.
	wait_for 120 timeout -s KILL 6 dlock -n --ttl 12s job touch ran
	[ -e ran ]
}

@test "bulkhead --on-away run does not wait forever for a server that replies only with errors" {
	start_s3_proxy
	printf 'GET 502\n%.0s' {1..2000} >s3_faults
	timeout 120 bulkhead -N job -j 1 --on-away run -- touch ran
	[ -e ran ]
}

@test "bulkhead --on-away run still waits for a free place after a short server outage" {
	local first direct=$AWS_ENDPOINT_URL
	hold job --holders 1 --ttl 1h
	start_s3_proxy
	printf 'GET 502\n%.0s' {1..8} >s3_faults
	bulkhead -N job -j 1 --on-away run -- touch ran 3>&- &
	started $!
	AWS_ENDPOINT_URL=$direct
	# bulkhead's first wait has a time limit.  A new owner id in the queue shows that this wait
	# has ended and that bulkhead is waiting again.
	wait_for 60 record -e '.waiters[0]'
	first=$(record '.waiters[0].owner')
	wait_for 60 record -e ".waiters[0].owner // $first | . != $first"
	[ ! -e ran ]
	kill "$holder"
	wait_for 60 test -e ran
}

@test "the credential command runs again if the server refuses its keys" {
	jq -n '{Version: 1, AccessKeyId: env.AWS_ACCESS_KEY_ID,
	        SecretAccessKey: env.AWS_SECRET_ACCESS_KEY}' >keys.json
	start_s3_proxy
	SHOAL_AWS_CREDENTIAL_PROCESS='echo >>calls; cat keys.json' hold job --ttl 30s
	echo 'PUT 403' >s3_faults
	wait_for 60 eval '[ "$(wc -l <calls)" -ge 2 ]'
	kill -0 "$holder"
}

@test "a renewal after a jump of the server's clock removes only the dead holders of a lock" {
	use_short_ttl
	start_s3_proxy
	hold job --holders 4 --ttl 1m
	hold job --holders 4 --ttl "$ttl"
	hold job --holders 4 --ttl "$ttl"
	kill -9 "$holder"
	modes clock-ahead
	wait_for 60 record -e '.holders | length == 2'
	record -e ".holders[1].holder.pid == ${children[-2]}"
}

@test "overdue holders (late with a renewal) are listed, but do not count as holding the lock" {
	hold job --holders 2 --ttl 5m
	kill -9 "$holder"
	imitate clock-ahead
	run -1 dlock who job --json
	jq -en 'input | .state == "overdue"' <<<"$output"
	[ -z "$(dlock ls --json)" ]
	bulkhead status job | grep '1 of 2 taken'
	run shoal status
	[[ $output == *'0 held'* ]]
	needs_terminal
	script -qec 'dlock ls' /dev/null >seen
	run ! grep '^job ' seen
}

@test "the CA file is read once, and not for each request" {
	needs strace
	start_https_proxy
	strace -o trace -e trace=openat dlock job true
	[ "$(grep -c /ca.pem trace)" -eq 1 ]
}

@test "AWS_CA_BUNDLE replaces the system's certificates, and SHOAL_CA_FILE adds to them" {
	unshare -rm true || skip "by design: this needs a mount namespace"
	start_https_proxy
	mkdir certs
	cp ca.pem certs
	openssl rehash certs
	openssl req -x509 -newkey ed25519 -nodes -subj /CN=other -keyout other.key -out other.pem
	lock() { unshare -rm sh -c 'mount --bind certs /etc/ssl/certs && dlock -n job true'; }
	AWS_CA_BUNDLE=$PWD/other.pem run ! lock
	[[ $output == *'only the CAs in'* ]]
	AWS_CA_BUNDLE='' SHOAL_CA_FILE=$PWD/other.pem lock
}

@test "reads over HTTPS share a connection, and a conditional write has its own" {
	needs strace
	start_https_proxy
	for name in {a..j}; do dlock --once "$name" true; done
	: >s3_requests
	connections() { grep -c "AF_INET,.*htons($(<s3_proxy.port))" trace; }
	strace -f -o trace -e trace=connect dlock ls >/dev/null
	[ "$(wc -l <s3_requests)" -gt 10 ]
	[ "$(connections)" -eq 1 ]
	: >s3_requests
	strace -f -o trace -e trace=connect dlock job true
	[ "$(connections)" -gt "$(grep -c ^PUT s3_requests)" ]
}
