# Kills each writing verb of vigil at each system call; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed
load ../lib/released_stores

setup() {
	killed_setup
	export VIGIL_STORE=v
	helpers=(is_once check_all)
}
teardown() { killed_teardown; }

# Runs `vigil check` and saves its output in the file told.  A check removes empty run files only
# after a minute, so they are backdated first.
check_all() {
	find v/runs -type f -empty -exec touch -d '1 hour ago' {} +
	vigil check --no-host >told
}

# is_once JOB STATUS...: the job has at most one run, which either has one of these statuses or is
# recorded as lost.
is_once() {
	local end
	end=$(vigil log --json "$1" 2>/dev/null | jq 'if .lost then "lost" else .status end') || :
	[[ " ${*:2} \"lost\"  " == *" $end "* ]]
	[ "$(vigil log --json "$1" 2>/dev/null | wc -l)" -le 1 ]
}

@test "vigil run: after a kill, the job has run at most once and is not shown as running" {
	world() { vigil ping other; }
	victim() { vigil run a -- sh -c 'echo ran >>ran; exit 3'; }
	promise() {
		[ ! -e ran ] || [ "$(wc -l <ran)" -le 1 ]
		wait_for 30 sh -c '! vigil ls --json | grep -q "\"running\":1"'
		check_all
		is_once a 3 137 143 # the kill may have hit the command
		[ "$status" -ne 3 ] || [ "$(vigil log --json a | jq .status)" = 3 ]
	}
	helpers+=(wait_for)
	killed_at_each_call
}

@test "vigil start, vigil end: after a kill, the run is recorded at most once, as ended or lost" {
	world() { vigil ping other; }
	victim() { vigil start a && vigil end a 4; }
	promise() {
		check_all
		vigil end a 4 2>/dev/null || :
		check_all
		is_once a 4
	}
	killed_at_each_call
}

@test "vigil ping: a kill records the ping at most once, and keeps an acknowledged ping" {
	world() { vigil ping other; }
	victim() { vigil ping a; }
	promise() {
		check_all
		is_once a 0
		[ "$status" -ne 0 ] || [ "$(vigil log a | wc -l)" -eq 1 ]
	}
	killed_at_each_call
}

@test "vigil check: after a kill and a retry, the failed job is reported and no run is lost" {
	world() {
		local i
		for i in 1 2 3; do vigil run "good$i" -- true; done
		! vigil run bad -- false
	}
	victim() { vigil check --no-host; }
	promise() {
		check_all
		cat ../out told >both
		grep -q '^bad on .* failed' both
		[ "$(vigil log | wc -l)" -eq 4 ]
		check_all
		[ ! -s told ]
		[ -z "$(find v/runs -type f)" ]
		evlog -s v/events verify
	}
	killed_at_each_call
}

@test "vigil check: retries after a kill deliver the alert to the receiver" {
	world() {
		(umask 077 && echo 'command cat >>inbox' >receivers)
		! vigil run bad -- false
	}
	victim() { vigil check --no-host --receivers receivers; }
	promise() {
		# A delivery that outlives the killed check keeps its queue locked for a moment.
		until victim && [ -z "$(vigil notify --json)" ]; do :; done
		grep -q '^bad on .* failed' inbox
	}
	killed_at_each_call
}

@test "vigil check: with --server, a retry after a kill stores each run on the server once" {
	VIGIL_STORE=$PWD/server vigil serve --listen 127.0.0.1:0 --port-file port 2>served 3>&- &
	servers+=($!)
	wait_for 60 test -e port
	at=http://127.0.0.1:$(<port)
	export at
	world() {
		vigil run good -- true
		! vigil run bad -- false
	}
	victim() { vigil check --no-host --server "$at"; }
	promise() {
		vigil check --no-host --server "$at"
		# Each kill starts from a new copy of the store, which resends the same two runs.
		vigil ls -s "$at" --json | jq -se 'length == 2 and all(.history | length == 1)'
	}
	killed_at_each_call
}

# server: starts the server, and waits until it listens or has exited.  Sets $server to its pid.
server() {
	rm -f port
	[ -p never ] || mkfifo never
	vigil serve -s mon --listen 127.0.0.1:0 --port-file port --gather 0 \
	    --notify 'cat >>mail' 2>>log &
	server=$!
	until [ -e port ] || ! kill -0 "$server" 2>/dev/null; do read -rt 0.01 <>never || :; done
}
# ping_all STATUS: pings the jobs a, b and c, and prints the jobs whose ping was acknowledged.
ping_all() {
	local job
	for job in a b c; do
		! curl -sf -m 10 -o answer "http://127.0.0.1:$(cat port)/ping/x/$job/$1" ||
		    echo "$job"
	done
}

@test "vigil serve: a restart after a kill keeps acknowledged pings, and failed jobs are reported" {
	world() { :; }
	victim() {
		server
		ping_all 1 2>/dev/null
		kill "$server"
		wait "$server"
	}
	promise() {
		server
		vigil ls -s "http://127.0.0.1:$(cat port)" --json >seen
		while read -r job; do grep "\"job\":\"$job\"" seen; done <../out
		ping_all 1 | wc -l | grep -x 3
		# Each failure must be reported, whichever process was killed.
		for job in a b c; do wait_for 30 grep -q "$job on ping failed" mail; done
		kill "$server"
		wait "$server"
		evlog -s mon/server/events verify
		evlog -s mon/server/messages verify
	}
	helpers=(server ping_all wait_for)
	may_stay='\.tmp\.[0-9]+$|^\./(mail|answer|seen|never|port|log)$'
	killed_at_each_call
}

@test "vigil keygen: a kill leaves either no key file or a valid, private key file" {
	world() { :; }
	victim() { vigil keygen key; }
	promise() {
		[ -e key ] || victim
		[ "$(stat -c %a key)" = 600 ]
		vigil serve -s mon --check --key-file key --listen 127.0.0.1:0
	}
	killed_at_each_call
}

@test "vigil join: a kill leaves no partial key or cron file, and a retry succeeds" {
	world() {
		vigil keygen key
		vigil keygen other
		mkdir image
	}
	victim() { vigil join --root image http://mon:8520 <key; }
	promise() {
		# Each file is either complete or absent, and a second join finishes the work.
		[ ! -e image/etc/shoal/vigil.key ] || cmp key image/etc/shoal/vigil.key
		[ ! -e image/etc/cron.d/vigil ] || grep -q 'check --server' image/etc/cron.d/vigil
		vigil join --root image http://mon:8520 <key
		vigil join --root image http://mon:8520 <other
		cmp other image/etc/shoal/vigil.key
	}
	killed_at_each_call
}

@test "vigil setup: a kill leaves no partial cron file, and a retry completes the setup" {
	world() { mkdir image; }
	victim() { vigil setup --root image; }
	promise() {
		[ ! -e image/etc/cron.d/shoal ] || grep -q 'shoal backup' image/etc/cron.d/shoal
		victim
		grep -q 'vigil check' image/etc/cron.d/shoal
		[ "$(stat -c %a image/var/lib/shoal/vigil/runs)" = 1777 ]
	}
	killed_at_each_call
}

@test "vigil mute, vigil forget: retries after a kill mute one job and remove the other job" {
	world() {
		vigil ping a
		vigil ping b
		vigil check --no-host
	}
	victim() { vigil mute a 2h && vigil forget b; }
	promise() {
		check_all
		vigil mute a 2h
		! vigil show b 2>/dev/null || vigil forget b
		check_all
		[ "$(vigil ls --json | jq -r '.job + (.muted != null | tostring)')" = atrue ]
	}
	killed_at_each_call
}

@test "vigil adopt: a retry after a kill moves all jobs to the new host name without an alert" {
	world() {
		VIGIL_HOST=old vigil ping a
		VIGIL_HOST=old vigil ping b
		VIGIL_HOST=old vigil check --no-host
	}
	victim() { VIGIL_HOST=new vigil adopt old; }
	promise() {
		victim
		VIGIL_HOST=new check_all
		[ ! -s told ]
		[ "$(vigil ls --json | jq -r '.host + ":" + .job' | xargs)" = "new:a new:b" ]
	}
	killed_at_each_call
}

# The jobs archive and ledger exist only in the table, whose version follows its position and CRC.
@test "vigil check: a kill while it converts the first format of the table loses no job" {
	unpack_sample b2da2d5
	export sample=$PWD/vigil VIGIL_HOST=db1
	world() { cp -a "$sample" v; }
	victim() { vigil check --no-host; }
	promise() {
		check_all
		[ "$(od -An -tu4 -j 36 -N 4 v/table)" -eq 2 ]
		[ "$(vigil ls --json | jq -r .job | grep -cx 'archive\|ledger')" -eq 2 ]
	}
	killed_at_each_call
}

@test "vigil check: a kill while it converts the status of a queue loses no message" {
	unpack_case vigil-pending
	export sample=$PWD VIGIL_HOST=db1
	world() { cp -a "$sample/host" v && cp -p "$sample/receivers" .; }
	victim() { vigil check --no-host --receivers receivers; }
	promise() {
		jq -e '.tries >= 2' v/pending/command-1.*/status
		touch up
		victim
		[ "$(grep -o '^[a-z]* on db1 failed' slow | cut -d ' ' -f 1 | xargs)" = 'one two' ]
	}
	killed_at_each_call
}
