# What the packages do when they are installed, upgraded, removed and purged.
bats_require_minimum_version 1.5.0

load ../lib/debs
load ../lib/docs

setup_file() { ! debs_can_run || debs_of_build "$BATS_FILE_TMPDIR"; }
setup() { debs_setup; }

# Triggers are skipped, because updating the man page database takes longer than everything else.
install_debs() { dpkg --no-triggers -i "$@" >/dev/null; }
are_gone() {
	local path
	for path; do
		[ ! -e "$path" ] || return 1
	done
}

both() {
	install_debs /mnt/shoal_*.deb /mnt/shoal-server_*.deb
	"$@"
}

no_daemon_and_no_question() {
	# The system has its own PID namespace, so /proc shows only its processes.
	[ "$(cat /proc/[0-9]*/comm | grep -cE '^(raftd|chordd|vigil.*)$')" -eq 0 ]
	# Prompts could come only from conffiles (dpkg) or templates (debconf).
	[ -z "$(dpkg-query -W -f '${Conffiles}' shoal shoal-server)" ]
	are_gone /var/lib/dpkg/info/shoal*.templates /var/lib/dpkg/info/shoal*.config
	getent passwd raftd chordd vigil
}

@test "installation does not prompt or start any service" {
	in_system / both no_daemon_and_no_question
}

# The packages are unpacked, because dpkg is often told to leave out /usr/share/doc.
@test "the package has the docs and the examples, and their links work" {
	dpkg-deb -x shoal_*.deb unpacked
	docs_are_complete unpacked/usr/share/doc/shoal
}

work() { runuser -u nobody -- sh -c "$1"; }

@test "the tools work for a user without settings" {
	in_system / both work "$(<"$debs_top/debian/tests/tools")"
}

# is_watched JOB: checks that root's cron line reports a failed job of a user without a home.
is_watched() {
	work "vigil run $1 -- false || :"
	sh -c "$(sed -n 's/^[* ]*root \(.*vigil check\)$/\1/p' /etc/cron.d/shoal)" >/tmp/mail
	grep "^$1 on .* failed" /tmp/mail
}

watches_users() {
	local runs=/var/lib/shoal/vigil/runs
	install_debs /mnt/shoal_*.deb
	is_watched first
	chmod 700 "$runs" "${runs%/*}" # The upgrade must open a closed store.
	install_debs /mnt/shoal_*.deb
	is_watched second
	dpkg --no-triggers -P shoal
	[ ! -e "$runs" ] || [ "$(stat -c %a "$runs")" = 700 ]
}

@test "after the package is installed or upgraded, vigil monitors the jobs of all users" {
	in_system / watches_users
}

removal() {
	raftctl keygen /etc/shoal/key
	echo FLEET=0 >/etc/shoal/env
	echo 'OPTIONS="--listen 127.0.0.1:8500"' >/etc/default/raftd
	echo COMMAND=true >/etc/default/dlock@job
	echo '{"total":30}' | evlog append -q order-42 -t Placed

	dpkg --no-triggers -r shoal-server shoal
	are_gone /usr/bin/evlog /usr/bin/raftd
	ls /etc/shoal/key /etc/shoal/env /etc/default/raftd /etc/default/dlock@job /etc/cron.d/shoal
	dpkg --no-triggers -P shoal-server shoal 2>&1 | grep 'shoal has data in it and stays'
	are_gone /etc/shoal /etc/default/raftd /etc/default/dlock@job /etc/cron.d/shoal

	install_debs /mnt/shoal_*.deb
	[ "$(evlog read order-42 -o data)" = '{"total":30}' ]
	rm -r /var/lib/shoal/*
	mkdir /var/lib/shoal/evlog
	[[ $(dpkg --no-triggers -P shoal 2>&1) != *"has data in it"* ]]
	are_gone /var/lib/shoal
}

purge_spares() {
	raftctl keygen /etc/shoal/key
	install -m 600 /dev/null /etc/shoal/vigil-receivers
	echo 'table inet shoal {}' >/etc/shoal/firewall
	echo '0 * * * * root vigil check' >/etc/cron.d/vigil
	evlog append -q order-42 -t Placed <<<1
	local before
	before=$(find /var/lib/shoal/evlog | sort)
	dpkg --no-triggers -P shoal-server shoal 2>&1 | grep '/etc/shoal has other files in it'
	[ "$(ls /etc/shoal)" = firewall ]
	[ -f /etc/cron.d/vigil ]
	[ "$(find /var/lib/shoal/evlog | sort)" = "$before" ]
}

@test "purging the package keeps the event store and the files that the administrator added" {
	in_system / both purge_spares
}

@test "removing the package keeps settings and data, and purging it keeps only the data" {
	in_system / both removal
}

# next_version: builds a newer package whose cron file differs.
next_version() {
	dpkg-deb -R shoal_*.deb next
	sed -i 's/^Version: .*/&+next/' next/DEBIAN/control
	echo "# next" >>next/usr/share/shoal/cron
	dpkg-deb -Znone -b next next.deb
}

upgrades() {
	local cron=/etc/cron.d/shoal
	install_debs /mnt/shoal_*.deb
	install_debs /mnt/next.deb
	grep '^# next$' "$cron" # an unmodified file is updated

	install_debs /mnt/shoal_*.deb
	echo '# mine' >>"$cron"
	install_debs /mnt/next.deb
	tail -n 1 "$cron" | grep '^# mine$'
	[ "$(grep -c '^# next$' "$cron")" -eq 0 ]

	rm "$cron"
	install_debs /mnt/shoal_*.deb
	are_gone "$cron"
}

@test "an upgrade keeps modified cron lines, and does not prompt" {
	next_version
	in_system / upgrades
}
