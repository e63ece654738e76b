# Backups of the cluster and the ring, which several hosts share.

load ../chordd/lib/chordd
load ../lib/released_stores
load ../lib/verdict
load lib/backup
load lib/doctor

hour_has_time_left() { ((EPOCHSECONDS % 3600 < 3540)); }

setup() {
	chordd_setup
	doctor_setup
	needs_host_names
	wait_for 90 hour_has_time_left
	raftd --dev --listen 127.0.0.1:0 --port-file port 2>log 3>&- &
	raftd=$!
	started "$raftd"
	wait_for 60 test -s port
	RAFTD_STORE=http://127.0.0.1:$(<port)
	export RAFTD_STORE
	start_node 1 --dev
	use_all
	raftctl put key 1
	chordctl put name 1 --timeout 60s
}

teardown() {
	stop_started
	chordd_teardown
}

has_both() { [[ -s $1/raftd.snap && -s $1/chordd.jsonl ]]; }
has_neither() { [[ -d $1 && ! -e $1/raftd.snap && ! -e $1/chordd.jsonl ]]; }

# before_export SCRIPT: creates faulty/bin/shoal, whose chordctl runs the script before an export.
before_export() {
	local bin
	bin=$(dirname "$(command -v shoal)")
	mkdir -p faulty/bin
	cp "$bin/shoal" faulty/bin
	ln -sf "$bin"/{dlock,raftctl,evlog} faulty/bin
	cat >faulty/bin/chordctl <<-END
	#!/bin/sh
	if [ "\$1" = export ]; then $1; fi
	exec '$bin/chordctl' "\$@"
	END
	chmod +x faulty/bin/chordctl
}

@test "a host's backup skips the cluster and the ring if another host has just saved them" {
	local skipped path
	has_both "$(./on h1 shoal backup nightly)"
	has_both "$(./on h1 vigil run backup -- shoal backup offsite)"
	[ "$(vigil ls --json | jq -r .state)" = ok ]
	skipped=$(./on h2 shoal backup nightly)
	has_neither "$skipped"
	[ -z "$(dlock --store "$RAFTD_STORE" ls --json)" ]
	shoal doctor
	for path in nightly nightly/h2 "$skipped"; do
		run -66 ./on h2 shoal restore --only raftd "$path"
		[[ $output == *"raftctl import '"*nightly/h1/*/raftd.snap* ]]
	done
}

@test "only one of several simultaneous backups saves the cluster and the ring" {
	seq 4 | xargs -P 4 -I{} ./on h{} shoal backup b
	[ "$(find b -name raftd.snap -o -name chordd.jsonl | wc -l)" = 2 ]
}

@test "if one host's backup fails to save the ring, the next host's backup saves it" {
	./on h0 env -u CHORDD_STORE shoal backup b
	before_export 'exit 75'
	run -74 ./on h1 faulty/bin/shoal backup b
	has_both "$(./on h2 shoal backup b)"
	run -66 shoal restore --shared b/h1
	[[ $output == *"chordctl import '"*b/h2/* ]]
	shoal restore --only raftd b/h1
}

@test "after a killed backup, this host or another host saves the cluster and the ring" {
	local host
	before_export 'touch exporting; exec tail -f /dev/null'
	for host in h1 h2; do
		./on h1 faulty/bin/shoal backup "$host" 3>&- &
		wait_for 60 rm exporting
		kill -9 $!
		wait $! || :
		has_both "$(./on "$host" timeout 60 shoal backup "$host")"
		raftctl del dlock,backup
	done
}

@test "a backup is completed even if the cluster fails while the ring is saved" {
	before_export "kill -9 $raftd"
	faulty/bin/shoal backup b >name
	has_both "$(<name)"
}

@test "a copy whose ring is unknown does not displace the last copy of a known ring" {
	local known
	back_up --shared --keep 1 b
	known=$made
	before_export :
	sed -i '2i [ "$1" != ring ] || exit 69' faulty/bin/chordctl
	PATH=$PWD/faulty/bin:$PATH back_up --shared --keep 1 b
	[ "$(echo b/*/*/chordd.jsonl)" = "$known/chordd.jsonl $made/chordd.jsonl" ]
}

@test "an export that 0.5.0 has marked as incomplete is restored if its backup is named" {
	local complete
	back_up --shared b
	complete=$made
	chordctl put name 2
	back_up --shared b
	sed -i '/"chordd.jsonl"/s/"last":"1"/"why":"the export may be incomplete"/' "$made/CONTENTS"
	chordctl put name 3
	run -66 shoal restore --shared b
	[[ $output == *"chordctl import '$complete/chordd.jsonl'"* && $(chordctl get name) == 3 ]]
	[[ $output == *"in use"*"chordctl import --lost '$complete/chordd.jsonl'"* ]]
	run -0 shoal restore --only chordd "$made"
	[ "$(chordctl get name)" = 2 ]
	back_up --shared --keep 1 b
	[ "$(echo b/*/*Z)" = "$made" ]
}

@test "a truncated export is refused, and the export of an empty ring is restored" {
	chordctl put second 2
	back_up b
	for _ in 1 2; do
		sed -i '$d' "$made/chordd.jsonl"
		run -65 shoal restore --only chordd b
	done
	chordctl del name
	chordctl del second
	shoal backup empty
	shoal restore --only chordd empty
}

@test "a backup without sizes restores an empty ring, and its truncated export is refused" {
	unpack_case backup-empty-ring
	shoal restore --only chordd backups/db1
	rm -r backups
	unpack_sample 4507114 ./backups
	truncate -s 0 backups/db1/*/chordd.jsonl
	run -65 shoal restore --only chordd backups/db1
}

@test "a backup says how its token gets the right admin, and status names a refusal" {
	stop "$raftd"
	rm port
	token=$(raftctl token add backup write --file tokens)
	raftd --dev --listen 127.0.0.1:0 --port-file port --token-file tokens 2>log 3>&- &
	started $!
	wait_for 60 test -s port
	RAFTD_STORE=http://127.0.0.1:$(<port)
	shoal status | grep 'raftd  *permission denied'
	export SHOAL_TOKEN=$token
	raftctl put key 1 --timeout 60s
	run -74 shoal backup b
	[[ $output == *"lacks the right 'admin'"*"begin the token's line with 'admin'"* ]]
	sed -i 's/^write/admin/' tokens
	has_both "$(shoal backup other)"
}

# use_team_token: replaces the cluster and the ring, and exports a token with prefixes for both.
use_team_token() {
	admin=$(raftctl token add operators --admin --file tokens)
	SHOAL_TOKEN=$(raftctl token add ci --write shop/ --file tokens)
	raftd --dev --listen 127.0.0.1:0 --port-file raftd.port --token-file tokens 2>log 3>&- &
	started $!
	chordd --dev --listen 127.0.0.1:0 --port-file ring.port --token-file tokens 2>log2 3>&- &
	started $!
	wait_for 60 test -s raftd.port -a -s ring.port
	RAFTD_STORE=http://127.0.0.1:$(<raftd.port) CHORDD_STORE=http://127.0.0.1:$(<ring.port)
	export SHOAL_TOKEN CHORDD_STORE
	raftctl put shop/a 1 --timeout 60s
	chordctl put shop/a 1 --timeout 60s
}

@test "a team's backup saves its own stores, and names the cluster and the ring as left out" {
	use_team_token
	run -77 shoal backup b
	[[ $output == *'limited to prefixes'*'no backup was made'* ]]
	[ -z "$(find b -name CONTENTS -o -name '*.part')" ]
	evlog append -q s -t T -d a=1
	back_up --keep 1 b 2>messages
	[ "$(grep -c '^shoal: \(raftd\|chordd\): not included.*prefixes.* export' messages)" = 2 ]
	has_neither "$made"
	back_up --keep 1 b
	[ "$(find b -name CONTENTS)" = "$made/CONTENTS" ]
	rm -r "$EVLOG_STORE"
	shoal restore b
	[ "$(evlog read s -o data)" = '{"a":"1"}' ]
	# The operators may have given the team a token for the cluster only.
	SHOAL_TOKEN=$(SHOAL_TOKEN=$admin raftctl token add web --write web/) shoal backup other
}

@test "a token with prefixes fails a backup that must have the cluster and the ring" {
	use_team_token
	evlog append -q s -t T -d a=1
	run -77 shoal backup --shared asked
	[[ $output == *'raftd: '*'limited to prefixes'*--admin* ]]
	SHOAL_TOKEN=$admin back_up b
	wait_for 10 next_second "$made"
	run -77 shoal backup --keep 1 b
	[[ $output == *'raftd: '*'limited to prefixes'*'new DIR'* ]]
	has_both "$made"
	SHOAL_TOKEN=unknown run -74 shoal backup other
}
