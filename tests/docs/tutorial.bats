# The commands of docs/tutorial.md do what the page says.
bats_require_minimum_version 1.5.0

load ../lib/walkthrough

setup() {
	walkthrough_setup
	page=$BATS_TEST_DIRNAME/../../docs/tutorial.md
}

teardown() { walkthrough_teardown; }

@test "all commands of the tutorial run in order" {
	sed "s/:18500/:$(free_port)/g; t; s/:18520/:$(free_port)/g" "$page" >ports.md
	# The reader opens the web page in a browser just before stopping the servers.
	url=$(sed -n 's/^Open <\(http:[^>]*\)>.*/\1/p' ports.md)
	sed -e "/^kill /i curl -fsS -H 'Accept: text/html' $url >$PWD/page.html" \
	    -e "/^kill /i curl -fsS ${url}v1/jobs?lines >$PWD/jobs" ports.md >tutorial.md
	walk_through tutorial.md
	grep -qi '<title>.*vigil' page.html
	[ "$(jq -r 'select(.job == "backup") | .hosts[]? // .host' jobs | sort | paste -sd ' ')" = \
	    "host1 host2 host3" ]
	[ "$(tar -xzOf tmp.*/disk/data.tar.gz data/orders)" = "order 42" ]
}

@test "the crontab of the tutorial runs the backup once for three hosts" {
	printf '#!/bin/sh\necho "$VIGIL_HOST" >>ran\n' >backup
	chmod +x backup
	job=$(sed -n 's|/usr/local/bin/backup|./backup|; s/^0 2 \* \* \*  root  //p' "$page")
	for host in host1 host2 host3; do
		STATE_DIRECTORY=$PWD/$host VIGIL_HOST=$host DLOCK_STORE=$PWD/locks sh -c "$job"
	done
	[ "$(<ran)" = host1 ]
	tally -s host1 show | grep -x 'backup_seconds_count 1'
	vigil ls -s host2 | grep skipped
}

@test "the crontab of the tutorial gives an alert if the cluster has no majority" {
	raftd --data node --listen 127.0.0.1:0 --port-file port --bootstrap-expect 3 \
	    --listen unix:raftd.sock 2>raftd.log 3>&- &
	node=$!
	wait_for 60 socket_listens raftd.sock
	export DLOCK_STORE=unix:$PWD/raftd.sock VIGIL_STORE=$PWD/jobs
	job=$(sed -n 's/-w 1h/-w 1s/; s/^0 2 \* \* \*  root  //p' "$page")
	run ! timeout 60 sh -c "$job"
	[ "$status" -ne 124 ]
	run -0 vigil check --no-host
	[[ $output == 'backup on '*' failed'* ]]
	kill "$node"
	wait "$node" || :
}
