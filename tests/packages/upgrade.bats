# Upgrades a busy host from the programs of the previous release to the packages of this tree.
bats_require_minimum_version 1.5.0

load lib/debian
load ../lib/released

setup_file() {
	debian_can_run || return 0
	cd "$BATS_FILE_TMPDIR" || return
	(cd "$debs_top" && scripts/released)
	debs_of_build .
	debian_for shoal_*.deb shoal-server_*.deb
}
setup() {
	debian_setup
	use_previous_release
}
teardown() {
	inside touch /srv/stop || :
	power_off
}

# old_package NAME PROGRAM...: packages the release's programs with the current names and paths.
old_package() {
	local name=$1 root=old/$1 program
	shift
	rm -rf "$root"
	mkdir -p "$root"/{DEBIAN,usr/bin,usr/libexec/shoal,lib/systemd/system}
	for program; do cp "$released/$release/bin/$program" "$root/usr/bin/"; done
	cat >"$root/DEBIAN/control" <<-END
	Package: $name
	Version: 0~$release
	Architecture: $(dpkg --print-architecture)
	Maintainer: nobody <nobody@packages.invalid>
	Description: a release of shoal
	END
	if [ "$name" = shoal ]; then
		cp "$released/$release"/libexec/* "$root/usr/libexec/shoal/"
	else
		for program; do
			old_unit "$program" >"$root/lib/systemd/system/$program.service"
		done
	fi
	dpkg-deb -Znone -b "$root" "old/$name.deb"
}
old_unit() {
	cat <<-END
	[Service]
	Type=notify
	EnvironmentFile=/etc/default/$1
	ExecStart=/usr/bin/$1 \$OPTIONS
	User=$1
	StateDirectory=shoal/$1
	StateDirectoryMode=0700
	[Install]
	WantedBy=multi-user.target
	END
}

install_old() {
	local name
	apt-get install -q -y jq libuv1 libsqlite3-0 curl
	for name in raftd chordd; do useradd -r "$name"; done
	dpkg -i /mnt/old/shoal.deb /mnt/old/shoal-server.deb
	echo 'OPTIONS=--listen 127.0.0.1:8500' >/etc/default/raftd
	echo 'OPTIONS=--listen 127.0.0.1:8510 --replicas 1' >/etc/default/chordd
	systemctl enable --now raftd chordd
}

stores() { export RAFTD_STORE=http://127.0.0.1:8500 CHORDD_STORE=http://127.0.0.1:8510; }

# repeat FUNCTION: calls the function with increasing numbers until /srv/stop exists.  Records the
# numbers of the acknowledged calls in /srv/FUNCTION.
repeat() {
	local n=0
	stores
	until [ -e /srv/stop ]; do
		n=$((n + 1))
		if "$1" "$n"; then
			echo "$n" >>"/srv/$1"
		else
			echo "$n" >>"/srv/$1.failed"
		fi
	done
}
event() { echo "{\"n\":$1}" | evlog append -q load -t Counted; }
key() { raftctl put "load/$1" "$1" --timeout 60s; }
record() { chordctl put "load-$1" "$1" --timeout 60s; }

# hold NAME [OPTION]...: holds this lock until /srv/go exists.
hold() {
	dlock "${@:2}" "$1" sh -c 'touch "/srv/held-$DLOCK_NAME"; until [ -e /srv/go ]; do
	    sleep 0.1; done'
	touch "/srv/given-back-$1"
}
is_held() { exits_with 75 dlock -n "${@:2}" "$1" true; }

saga_that_is_killed() {
	local run
	cat >/srv/saga.json <<-'END'
	{"saga":"move","steps":[
	  {"id":"a","run":["sh","-c","echo a >>steps"],"undo":["true"]},
	  {"id":"b","run":["sh","-c","echo b >>steps; until [ -e go ]; do sleep 0.1; done"]}]}
	END
	cd /srv || return
	sagarun run saga.json -i move &
	run=$!
	wait_for 120 grep -qs b steps
	kill -9 "$run"
}
saga_ends() {
	cd /srv || return
	sagarun resume move
	[ "$(grep -c a steps)" -eq 1 ]
	[ "$(sagarun list --state committed | grep -c move)" -eq 1 ]
}

count() { inside sh -c 'cat "$1" 2>/dev/null | wc -l' - "/srv/$1"; }

# at_work COUNT: succeeds if each of the three writers has made COUNT more writes since note_done.
at_work() {
	local name
	for name in event key record; do
		[ "$(count "$name")" -ge $(($1 + ${done_before[$name]-0})) ] || return
	done
}
note_done() {
	local name
	for name in event key record; do
		done_before[$name]=$(count "$name")
	done
}

nothing_lost() {
	local n
	stores
	evlog read load -o data | jq .n | sort >/srv/read
	[ -z "$(sort /srv/event | comm -23 - /srv/read)" ]
	while read -r n; do [ "$(raftctl get "load/$n")" = "$n" ]; done </srv/key
	while read -r n; do [ "$(chordctl get "load-$n")" = "$n" ]; done </srv/record
}

@test "an upgrade under load loses no data, no lock and no saga" {
	local load=() locks=() name
	local -A done_before=()
	old_package shoal evlog dlock sagarun raftctl chordctl
	old_package shoal-server raftd chordd
	boot
	inside install_old
	for name in event key record; do
		inside repeat "$name" >"$name.log" 2>&1 3>&- &
		load+=($!)
	done
	inside hold here >here.log 2>&1 3>&- &
	locks+=($!)
	inside hold fleet --store http://127.0.0.1:8500 >fleet.log 2>&1 3>&- &
	locks+=($!)
	inside saga_that_is_killed
	wait_for 120 inside ls /srv/held-here /srv/held-fleet
	wait_for 120 at_work 20

	inside install_both
	note_done
	wait_for 120 at_work 20 # new clients, old daemons
	inside systemctl restart raftd chordd
	note_done
	wait_for 120 at_work 20

	inside is_held here
	inside is_held fleet --store http://127.0.0.1:8500
	inside touch /srv/go
	wait "${locks[@]}"
	inside ls /srv/given-back-here /srv/given-back-fleet
	inside saga_ends
	inside touch /srv/stop
	wait "${load[@]}"
	inside nothing_lost
	inside test ! -e /srv/event.failed # evlog needs no daemon, so no append may fail
}
