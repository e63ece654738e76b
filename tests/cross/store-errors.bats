# The exit status and message of each tool for a store that is missing, damaged, unreachable or of
# the wrong kind.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export STATE_DIRECTORY=$PWD/state
	unset BREAKER_STORE RATELIMIT_STORE DCACHE_STORE TALLY_STORE SPAN_STORE
	unset EVLOG_STORE DLOCK_STORE SAGARUN_STORE RAFTD_STORE CHORDD_STORE
}
teardown() {
	[ -z "${holder-}" ] || stop "$holder"
	[ -z "${open-}" ] || rm -r "$open"
}

# Reserves a port that refuses connections, and sets $at to its address.
hold_port() {
	perl -MSocket -e 'socket(S, PF_INET, SOCK_STREAM, 0);
	    bind(S, sockaddr_in(0, INADDR_LOOPBACK));
	    open(F, ">", "port.new"); print F (sockaddr_in(getsockname(S)))[0]; close(F);
	    rename("port.new", "port"); sleep' 3>&- &
	holder=$!
	wait_for 60 test -e port
	at=127.0.0.1:$(cat port)
}

daemons='http://HOST:PORT, https://HOST:PORT or unix:'
password="a password in a store's URL can be seen"
other='the URL must not have a user name or other parameters'
refused='connect: Connection refused'

# answers: reads lines of the form STATUS | VARIABLE | STORE | COMMAND | TEXT from stdin.  The
# command must exit with STATUS and print TEXT, whether the option or the variable names the store.
answers() {
	local want variable store command text way
	while IFS='|' read -r want variable store command text; do
		for way in option variable; do
			# shellcheck disable=SC2086 # the words of a command
			if [ "$way" = option ]; then
				run --separate-stderr ${command/ / --store $store }
			else
				run --separate-stderr env "$variable=$store" $command
			fi </dev/null
			[[ $status -eq $want && $stderr == *"$text"* && $stderr != *hunter2* ]] || {
				echo "$way $store: $command: wanted $want '$text'"
				echo "$status '$stderr'"
				return 1
			}
		done
	done < <(sed 's/ *| */|/g')
}

@test "each tool reports a missing or damaged store" {
	evlog -s hurt append -q s -t a <<<'{}'
	printf xxxx | dd of=hurt/log/0000000000000001.evl bs=1 seek=20 conv=notrunc status=none
	dlock --store locks job true
	echo junk >locks/job.lock
	mkdir full
	touch file full/other
	answers <<-'LINES'
	66 | EVLOG_STORE | absent | evlog read s | no store at 'absent'; 'evlog init absent'
	73 | EVLOG_STORE | absent/below | evlog append s -t a | create store 'absent/below'
	66 | EVLOG_STORE | file | evlog read s | Not a directory
	66 | EVLOG_STORE | full | evlog read s | no store at 'full'
	73 | EVLOG_STORE | full | evlog append s -t a | the directory is not empty
	8 | EVLOG_STORE | hurt | evlog rm s | writes are refused
	66 | SAGARUN_STORE | absent | sagarun list | no sagas at 'absent'
	66 | SAGARUN_STORE | file | sagarun list | Not a directory
	66 | SAGARUN_STORE | absent | sagarun wait a | no sagas at 'absent'
	73 | BREAKER_STORE | absent/below | breaker check job | make directory 'absent/below'
	73 | BREAKER_STORE | file | breaker check job | Not a directory
	73 | RATELIMIT_STORE | file | ratelimit reset job | Not a directory
	73 | DCACHE_STORE | absent/below | dcache get a | make directory 'absent/below'
	73 | DCACHE_STORE | file | dcache get a | Not a directory
	1 | SPAN_STORE | absent | span tree | there is no trace yet
	73 | SPAN_STORE | file | span tree | Not a directory
	73 | TALLY_STORE | absent/below | tally inc a_total | make directory 'absent/below'
	73 | TALLY_STORE | file | tally inc a_total | Not a directory
	66 | VIGIL_STORE | absent | vigil ls | no runs are recorded in 'absent'
	66 | VIGIL_STORE | file | vigil check | Not a directory
	73 | DLOCK_STORE | absent/below | dlock job true | make directory 'absent/below'
	73 | DLOCK_STORE | file | dlock job true | Not a directory
	74 | DLOCK_STORE | locks | dlock job true | 'job.lock' is damaged
	LINES
}

@test "each tool refuses an unsupported or invalid store URL" {
	hold_port
	answers <<-LINES
	78 | EVLOG_STORE | http://$at | evlog read s | or postgresql://; http URLs are not
	78 | SAGARUN_STORE | redis://$at | sagarun list | or postgresql://; redis URLs are not
	78 | SAGARUN_STORE | redis://$at | sagarun submit a | redis URLs are not
	78 | SAGARUN_STORE | redis://$at | sagarun work --drain | redis URLs are not
	78 | SAGARUN_STORE | redis://$at | sagarun wait a | redis URLs are not
	78 | RAFTD_STORE | dir | raftctl get a | 'file' is not supported; use $daemons
	78 | CHORDD_STORE | etcd://$at | chordctl get a | 'etcd' is not supported; use $daemons
	78 | BREAKER_STORE | etcd://$at | breaker check job | etcd: cannot store breakers
	78 | RATELIMIT_STORE | etcd://$at | ratelimit reset job | etcd: cannot store rate limits
	78 | RATELIMIT_STORE | nosuch://h | ratelimit reset job | 'nosuch:' is not a kind
	78 | DLOCK_STORE | memcached://$at | bulkhead -N a -j 1 -- true | is not a store for locks
	78 | DCACHE_STORE | etcd://$at | dcache get a | etcd: cannot be used as a cache
	78 | SPAN_STORE | http://$at | span tree | path or file:DIR); http URLs are not
	78 | TALLY_STORE | http://$at | tally inc a_total | path or file:DIR); http URLs are not
	78 | VIGIL_STORE | http://$at | vigil check | path or file:DIR); http URLs are not
	78 | DLOCK_STORE | memcached://$at | dlock job true | 'memcached:' is not a store for locks
	78 | EVLOG_STORE | nosuch://h | evlog read s | store 'nosuch://h': 'nosuch:' is not a kind
	78 | RAFTD_STORE | nosuch://h | raftctl get a | store 'nosuch://h': 'nosuch:' is not a kind
	64 | DLOCK_STORE | nosuch://h | dlock job true | dlock: 'nosuch:' is not a kind
	78 | RAFTD_STORE | http://$at/path | raftctl get a | must not have a path
	78 | RAFTD_STORE | http://$at?x=hunter2 | raftctl get a | store 'http://$at...': $other
	78 | RAFTD_STORE | http://$at?cluster= | raftctl get a | cluster is empty
	78 | CHORDD_STORE | http://$at?cluster=one | chordctl get a | a user name or parameters
	LINES
}

@test "each tool refuses an unknown or contradictory parameter before it connects" {
	hold_port
	answers <<-LINES
	78 | DLOCK_STORE | redis://$at?sslmode=require | dlock job true | 'sslmode' is unknown
	78 | DLOCK_STORE | redis://$at?tls=maybe | dlock job true | ?tls must be true or false
	78 | DLOCK_STORE | rediss://$at?ssl=0 | dlock job true | both on and off
	78 | DLOCK_STORE | redis://$at?ssl_ca_certs=ca | dlock job true | write rediss://
	78 | DLOCK_STORE | redis://$at/1?db=2 | dlock job true | different databases
	78 | DLOCK_STORE | etcd://$at?ca-file=ca | dlock job true | write etcds://
	78 | DLOCK_STORE | etcd://$at?tls=1 | dlock job true | 'tls' is unknown
	78 | DLOCK_STORE | http://$at?token=hunter2 | dlock job true | 'token' is unknown
	78 | DLOCK_STORE | s3://b?Endpoint=http://$at | dlock job true | 'Endpoint' is unknown
	78 | DLOCK_STORE | redis://$at?prefix=a | bulkhead -N a -j 1 -- true | 'prefix' is unknown
	78 | RATELIMIT_STORE | http://$at?clustr=a | ratelimit reset a | 'clustr' is unknown
	78 | BREAKER_STORE | redis://$at?timout=1s | breaker -N a -- true | 'timout' is unknown
	78 | DCACHE_STORE | memcached://$at?db=1 | dcache get a | 'db' is unknown
	78 | DCACHE_STORE | file:cache?sise=1G | dcache get a | 'sise' is unknown
	78 | EVLOG_STORE | file:log?size=1G | evlog init | a directory has no parameters
	78 | TALLY_STORE | file:metrics?a=b | tally inc a_total | a directory has no parameters
	78 | VIGIL_STORE | http://$at?tls=1 | vigil ls | a user name or parameters
	LINES
	run -78 vigil check --server "http://$at?tls=1"
}

@test "an address without a scheme, or with unexpanded shell syntax, gets a specific error" {
	hold_port
	answers <<-LINES
	69 | RAFTD_STORE | $at | raftctl get a | $refused
	69 | CHORDD_STORE | localhost:${at##*:},$at | chordctl get a | $refused
	78 | RAFTD_STORE | ${at##*:} | raftctl get a | $daemons
	64 | DLOCK_STORE | $at | dlock job true | has no scheme: write http://$at for a server
	78 | DCACHE_STORE | $at | dcache get a | has no scheme: write http://$at for a server
	78 | EVLOG_STORE | ~/log | evlog read s | begins with '~', which a shell replaces
	78 | DLOCK_STORE | "locks" | dlock job true | is in quotes, which only a shell would
	78 | RAFTD_STORE | 'http://$at' | raftctl get a | write http://$at without them
	LINES
	[ -z "$(find . -name '*lo[cg]*' -o -name "$at")" ]
	# If a directory with such a name exists, it is used.
	mkdir '"locks"'
	DLOCK_STORE='"locks"' dlock job true
}

@test "daemons require addresses in the form HOST:PORT" {
	local daemon text
	for daemon in raftd chordd; do
		for text in 28999 localhost http://127.0.0.1:1 :1; do
			for option in listen join advertise; do
				run -64 --separate-stderr "$daemon" --data d --$option "$text"
				[[ $stderr == "$daemon: option '--$option': "*"not HOST:PORT: "* ]]
			done
		done
		[ ! -e d ]
		"$daemon" --dev --listen localhost:0 --port-file port 2>log 3>&- &
		holder=$!
		wait_for 60 test -s port
		curl -sSf "http://127.0.0.1:$(<port)/healthz"
		wait_for 60 grep -q "address=127.0.0.1:$(<port)" log
		stop "$holder"
		rm port
	done
}

@test "a password in a URL is refused and not printed" {
	local store command
	hold_port
	answers <<-LINES
	78 | EVLOG_STORE | http://u:hunter2@$at | evlog read s | 'http://...': $password
	78 | SAGARUN_STORE | http://u:hunter2@$at | sagarun list | 'http://...': $password
	78 | RAFTD_STORE | http://u:hunter2@$at | raftctl get a | 'http://...': $password
	78 | CHORDD_STORE | http://u:hunter2@$at | chordctl get a | 'http://...': $password
	78 | VIGIL_STORE | http://u:hunter2@$at | vigil ls | 'http://...': $password
	64 | DLOCK_STORE | http://u:hunter2@$at | dlock job true | dlock: $password
	78 | RATELIMIT_STORE | http://u:hunter2@$at | ratelimit reset job | $password
	78 | RAFTD_STORE | http://hunter2@$at | raftctl get a | store 'http://...': $other
	LINES
	# Only a variable may hold the password of these servers.
	for store in {redis,postgresql}"://u:hunter2@$at"; do
		for command in 'ratelimit reset job' 'breaker status' 'dcache del job'; do
			# shellcheck disable=SC2086 # the words of a command
			run -78 ${command/ / --store $store }
			[[ $output == *"$password"* && $output != *hunter2* ]]
		done
	done
}

@test "a malformed store address is refused without printing its password" {
	local store before
	before=$(ls -A)
	for store in ' redis://:hunter2@db' :hunter2@db:6379 10.0.0.1:6380,password=hunter2 \
	    db:6380,Password=hunter2,ssl=True 'host=db password=hunter2'; do
		DLOCK_STORE=$store run -64 dlock job touch ran
		[[ $output != *hunter2* ]]
		DLOCK_STORE=$store run -78 bulkhead -N job -j 1 -- touch ran
		[[ $output != *hunter2* ]]
		RATELIMIT_STORE=$store run -78 ratelimit -N job 1/s -- touch ran
		[[ $output != *hunter2* ]]
		BREAKER_STORE=$store run -78 breaker -N job -- touch ran
		[[ $output != *hunter2* ]]
		DCACHE_STORE=$store run -78 dcache run 1m -- touch ran
		[[ $output != *hunter2* ]]
		EVLOG_STORE=$store run -78 evlog append s -t a <<<'{}'
		[[ $output != *hunter2* ]]
		DLOCK_STORE=$store EVLOG_STORE=$store run shoal doctor
		[[ $output == *DLOCK_STORE* || $output == *dlock* ]]
		[[ $output != *hunter2* ]]
	done
	[ "$(ls -A)" = "$before" ]
}

@test "the password of a URL is not printed if the URL is misplaced or has no host" {
	run -64 dlock doctor redis://:hunter2@db
	[[ $output == *"'redis://:*@db'"* ]]
	run ! breaker status redis://u:hun@ter2@db
	[[ $output != *ter2* ]]
	BREAKER_STORE=redis://:hunter2 run -78 breaker -N job -- true
	[[ $output != *hunter2* ]]
	run -64 dlock doctor 'http://db:80/a@b,http://[::1]:80'
	[[ $output == *"'http://db:80/a@b,http://[::1]:80'"* ]]
}

@test "an unreachable daemon causes exit status 69" {
	hold_port
	answers <<-LINES
	69 | RAFTD_STORE | unix:absent | raftctl get a | 'absent': connect: No such file
	69 | CHORDD_STORE | unix:absent | chordctl get a | 'absent': connect: No such file
	69 | DLOCK_STORE | unix:absent | dlock job true | 'absent': connect: No such file
	69 | VIGIL_STORE | unix:absent | vigil ls | 'absent': connect: No such file
	69 | RAFTD_STORE | http://$at | raftctl get a | '$at': $refused
	69 | RATELIMIT_STORE | http://$at | ratelimit reset job | '$at': $refused
	69 | RATELIMIT_STORE | redis://$at | ratelimit reset job | Connection refused
	69 | DLOCK_STORE | http://$at | bulkhead -N a -j 1 -- true | '$at': $refused
	69 | CHORDD_STORE | http://$at,$at | chordctl get a | refused; '$at': $refused
	69 | DLOCK_STORE | http://$at | dlock job true | '$at': $refused
	LINES
}

@test "the store option overrides the variable, which overrides the state directory" {
	evlog -s named append -q s -t a <<<'{}'
	EVLOG_STORE=other evlog -s named head
	EVLOG_STORE=named evlog head
	run -66 evlog head
	[[ $output == *"no store at '$PWD/state'"* ]]
	run -66 sagarun list
	[[ $output == *"no sagas at '$PWD/state'"* ]]
}

@test "another user's private directory causes exit status 77" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	open=$(mktemp -d /tmp/shoal-stores.XXXXXX)
	chmod 755 "$open"
	cp "$B"/bin/{evlog,dlock,sagarun} "$open"
	chmod 755 "$open"/*
	mkdir -m 700 "$open/own"
	evlog init "$open/own/events"
	other() { (cd "$open" && setpriv --reuid 65534 --regid 65534 --clear-groups "$@"); }
	run -77 other ./evlog -s own/events read --all
	run -77 other ./sagarun -s own/events list
	run -77 other ./dlock --store own/locks job true
	[[ $output == *"Permission denied"* ]]
	# Without HOME there is no default store.
	for tool in './evlog head' './sagarun list' './dlock job true'; do
		# shellcheck disable=SC2086 # the words of a command
		run -78 other env -u STATE_DIRECTORY -u XDG_STATE_HOME -u HOME $tool
		[[ $output == *"no default state directory: HOME is not set"* ]]
	done
}

@test "a connection string of libpq is refused, and does not become a directory" {
	local store text='is a connection string'
	for store in 'host=db dbname=shop' 'dbname = shop' service=shop; do
		DLOCK_STORE=$store run -78 dlock job touch ran
		[[ $output == "dlock: DLOCK_STORE $text"*postgresql://* ]]
		run -78 dlock --store "$store" job touch ran
		run -78 bulkhead -s "$store" -N job -j 1 -- touch ran
		RATELIMIT_STORE=$store run -78 ratelimit -N job 1/s -- touch ran
		BREAKER_STORE=$store run -78 breaker -N job -- touch ran
		DCACHE_STORE=$store run -78 dcache run 1m -- touch ran
		EVLOG_STORE=$store run -78 evlog append s -t a <<<'{}'
		run -78 evlog -s "$store" append s -t a <<<'{}'
		run -78 evlog init "$store"
		SAGARUN_STORE=$store run -78 sagarun submit job
		# A monitoring wrapper reports the mistake, and still runs its command.
		VIGIL_STORE=$store run -0 vigil run job -- true
		[[ $output == *"$text"* ]]
		SPAN_STORE=$store run -0 span run job -- true
		TALLY_STORE=$store run tally inc jobs_total
		[[ ! -e $store && ! -e ran ]]
	done
	dlock --store ./host=web1 job true
	dlock --store host=web1 job true
	dlock --store year=2026 job true
}

@test "the error for a /proc with only processes names systemd's ProcSubset" {
	subset() {
		unshare -Urmpf sh -c 'mount -t proc -o subset=pid proc /proc && "$@"' - "$@"
	}
	subset true || skip 'by design: /proc cannot be mounted here'
	run -66 subset evlog -s log append a -t T -d n:=1
	[[ $output == *ProcSubset=pid* ]]
	run -66 subset ratelimit -N a 1/h -- true
	[[ $output == *ProcSubset=pid* ]]
}
