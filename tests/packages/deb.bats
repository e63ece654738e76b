# The packages of `make deb` are reproducible, and work on a minimal Debian.
bats_require_minimum_version 1.5.0

load lib/debian

# Builds the packages from a clone whose path needs quoting.
setup_file() {
	debian_can_run || return 0
	cd "$BATS_FILE_TMPDIR" || return
	git clone -q "file://$debs_top" "a clone's"
	make -s -C "a clone's" deb
	cp "a clone's"/build/deb/shoal*.deb .
	debian_for shoal_*.deb shoal-server_*.deb
}
setup() { debian_setup; }
teardown() { power_off; }

@test "the release archive builds identical packages in another directory and for another user" {
	local deb
	make -s -C "a clone's" dist
	mkdir -p archive home
	tar -C archive -xf "a clone's"/build/shoal-*.tar.gz
	(umask 077 && cd archive/shoal-* && env HOME="$BATS_FILE_TMPDIR/home" TZ=Asia/Tokyo \
	    LC_ALL=C USER=nobody CCACHE_DISABLE=1 make -s deb)
	for deb in shoal*.deb; do cmp "$deb" archive/shoal-*/build/deb/"$deb"; done
}

@test "lintian reports no problems" {
	run --separate-stderr lintian --fail-on error,warning shoal_*.deb shoal-server_*.deb
	[[ $status -eq 0 && -z $output ]] || {
		echo "$output"
		return 1
	}
}

first_minute() {
	apt-get install -q -y /mnt/shoal_*.deb
	[ "$(dlock nightly echo locked)" = locked ]
	echo '{"total":30}' | evlog append -q order-42 -t Placed
	[ "$(evlog read order-42 -o data)" = '{"total":30}' ]
	vigil run backup 24h -- true
	vigil ls | grep 'backup .* ok'
}

@test "apt installs the tools on a minimal Debian, and they work without configuration" {
	in_system "$debian" first_minute
}

none_runs() {
	[ "$(cat /proc/[0-9]*/comm | grep -cE '^(raftd|chordd|vigil.*|dlock|sleep)$')" -eq 0 ]
}

removal_ends_them() {
	echo 'OPTIONS="--listen 127.0.0.1:8500"' >/etc/default/raftd
	echo "COMMAND=sleep infinity" >/etc/default/dlock@job
	systemctl start raftd dlock@job
	systemctl is-active raftd dlock@job
	raftctl put a 1
	apt-get remove -q -y shoal
	none_runs
	ls -d /var/lib/shoal/raftd/*
}

@test "under systemd, daemons start only on request, and stop when the package is removed" {
	boot
	inside install_both
	inside none_runs
	inside apt-get install -q -y --no-install-recommends autopkgtest dpkg-dev
	mkdir source && cp -r "$debs_top/debian" source/
	inside autopkgtest --no-built-binaries --summary /mnt/summary /mnt/source/ -- null
	[ "$(xargs <summary)" = "tools PASS daemons PASS" ]
	inside removal_ends_them
}
