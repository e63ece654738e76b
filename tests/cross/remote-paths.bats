# No tool creates a local file whose name was meant as a remote location.
bats_require_minimum_version 1.5.0

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export STATE_DIRECTORY=$PWD/state EVLOG_STORE=$PWD/events
	export DLOCK_STORE=$STATE_DIRECTORY
	echo 1 | evlog append -q s -t T
	evlog backup copy
	shoal backup copies
	tally inc runs_total 1
	echo empty >map.jq
	echo 'create table t (id text primary key);' >schema.sql
	mkdir work
	cd work || return
}

# Each row has the expected outcome and a command that would create the path $P.  A wrapper that
# only observes still runs its command.
commands() {
	cat <<-'END'
	fails shoal backup $P
	fails shoal metrics --textfile $P
	fails EVLOG_STORE=$P shoal restore --only evlog ../copies
	fails evlog init $P
	fails echo 1 | evlog -s $P append s -t T
	fails evlog backup $P
	fails evlog -s $P restore ../copy
	fails evlog project a -j ../map.jq --into $P
	fails evlog project b -j ../map.jq --into file:$P
	fails evlog project c -j ../map.jq --schema ../schema.sql --into sqlite:$P
	fails sagarun -s $P submit job
	fails dlock --store $P name true
	fails dlock fence --token 1 $P true
	fails dcache -s $P incr name
	fails dcache run 1h --output $P -- true
	fails dcache keygen $P
	fails bulkhead -s $P -N name -j 1 -- true
	fails breaker -s $P trip name
	warns breaker -N name --else-last $P -- echo 1
	fails ratelimit -s $P -N name 1/s -- true
	fails backoff -s $P --budget name:10% -- true
	warns backoff --metrics-file $P -- true
	fails tally -s $P inc runs_total 1
	fails tally show --textfile $P
	warns span -s $P run name -- true
	warns jlog run --file $P -- echo text
	runs vigil run -s $P name -- true
	fails vigil check -s $P
	fails vigil serve -s $P --listen 127.0.0.1:0
	fails vigil keygen $P
	fails raftctl keygen $P
	fails raftctl -s unix:../absent --timeout 1s snapshot save $P
	fails raftd --data $P --listen 127.0.0.1:0
	fails raftd --dev --port-file $P --listen 127.0.0.1:0
	fails chordd --data $P --listen 127.0.0.1:0
	END
}

is_refused() {
	local reasons='remote location|No such file|is not (a kind of store|a file name|sqlite)'
	[[ -z $(ls -A) && $output != *secret* ]] || return
	case $1 in
	fails) [[ $status -ne 0 && $output =~ $reasons ]] ;;
	warns) [[ $output =~ $reasons ]] ;;
	runs) [ "$status" -eq 0 ] ;;
	esac
}

@test "every tool refuses a remote URL or USER@HOST:PATH where it expects a local path" {
	local path outcome command failures=0
	for path in gs://bucket/x sftp://ann:secret@host/x ann@host:/x/y ann@host:/; do
		while read -r outcome command; do
			P=$path run timeout 20 sh -c "$command" </dev/null 3>&-
			is_refused "$outcome" && continue
			echo "$command, with $path: status $status, created '$(ls -A)': $output"
			failures=$((failures + 1))
			find . -mindepth 1 -delete
		done < <(commands)
	done
	[ "$failures" -eq 0 ]
}

# bats test_tags=quick
@test "shoal backup accepts a path with a colon if the path is clearly local" {
	local path
	run -78 shoal backup s3://bucket/shoal
	run -78 shoal backup host:/srv
	mkdir -p s3:/bucket ann@host:
	for path in ./s3://bucket/shoal ./bob@host:/x db@02:30 2027-01-05T02:30:00Z copies/a:b; do
		shoal backup "$path"
		shoal restore --list "$path"
	done
	run -78 shoal backup s3://bucket/shoal
	evlog init ann@host:/events
}

@test "shoal backup refuses HOST:PATH, even if a local directory has that name" {
	run -78 shoal backup vault:shoal/a
	[[ $output == *"REMOTE COPIES"*"put './' before"* && ! -e vault:shoal ]]
	shoal backup ./vault:shoal
	run -78 shoal backup vault:shoal
}
