# fleet: runs the commands of shoal-fleet(7), as the page prints them, on test hosts.
#
# bats: load lib/hosts    machines with systemd, or
#       load lib/spaces   namespaces of this machine; either one loads this file
#
# Host N is hN at 10.0.0.N, and its disk is the directory hN.  All hosts see the parent of these
# directories as /mnt, through which the programs in stand_in reach the other hosts.

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"
fleet_lib=${BASH_SOURCE[0]%/*}
fleet_page=$fleet_lib/../../../man/shoal-fleet.7

# on N COMMAND...: runs a command as root on host N.
on() {
	local init
	init=$(init_of "$1")
	shift
	[ -n "$init" ] && nsenter -t "$init" -m -u -i -n -p -- env -i -C /root HOME=/root \
	    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"
}

# lines_of SECTION: prints the commands in the literal blocks of a subsection of the page.
lines_of() {
	awk -v want=".Ss $1" '
	/^\.S[hs] / { wanted = $0 == want }
	wanted && /^\.Bd .*-literal/ { open = 1; next }
	/^\.Ed/ { open = 0 }
	open { gsub(/\\-/, "-"); gsub(/\\\(aq/, "\047"); gsub(/\\e/, "\\") }
	open { print; some = 1 }
	END { exit !some }' "$fleet_page"
}

# run_lines N SECTION [ARGUMENT...]: runs the commands of a section on host N.  Any arguments are
# passed to grep, to select lines.
run_lines() {
	local lines
	[ $# -gt 2 ] || set -- "$@" ""
	lines=$(lines_of "$2" | grep "${@:3}") || {
		echo "shoal-fleet(7) has no such lines: $*" >&2
		return 1
	}
	on "$1" bash -ec "$lines"
}

passes_doctor() { on "$1" shoal doctor; }

# cron_runs N PATTERN: runs the matching line of /etc/cron.d as cron does.  cron would mail any
# output.
cron_runs() {
	on "$1" bash -ec '
		file=$(grep -le "$1" /etc/cron.d/*)
		line=$(grep -v "^#" "$file" | grep -e "$1")
		read -r _ _ _ _ _ user command <<<"$line"
		[ "$user" = root ]
		path=$(sed -n "s/^PATH=//p" "$file")
		# The stand-ins for the programs of systemd must hide those of this machine.
		path=/usr/local/sbin:${path:-/usr/bin:/bin}
		env -i HOME=/root LOGNAME=root SHELL=/bin/sh PATH="$path" \
		    /bin/sh -c "$command"' - "$2"
}

# change_cluster_key N...: follows "Change the cluster key" on these hosts.
change_cluster_key() {
	local section='Change the cluster key' round n
	run_lines 1 "$section" -e ^cd -e keygen
	for n in "${@:2}"; do
		on 1 scp -p /etc/shoal/key.{old,new} "root@10.0.0.$n:/etc/shoal/"
	done
	for round in 1 2 3; do
		if [[ $round == 3 && -e h9/etc/shoal/key ]]; then
			eval "$(lines_of "$section" |
			    sed -n 's|^ssh root@10.0.0.9 \(.*\) </|on 9 sh -c \1 <h1/|p')"
		fi
		for n; do
			run_lines "$n" "$section" -e ^cd -e "# $round:" -e ^systemctl -e ^until
		done
	done
}

# from_laptop SECTION [ARGUMENT...]: like run_lines, but on a machine with ssh to the hosts.
from_laptop() {
	[ $# -gt 1 ] || set -- "$1" ""
	(
		# shellcheck disable=SC2317 # The page calls it.
		ssh() { (set -o pipefail && on "${1##*.}" "${@:2}" | cat); }
		eval "$(lines_of "$1" | grep "${@:2}")"
	)
}

# set_up_fleet: follows the page on hosts 1 to 3, with alerts by mail.
set_up_fleet() {
	# shellcheck disable=SC2016 # vigil sets the variable.
	echo 'command mail -s "$ALERT" root' >receivers
	from_laptop 'Set up three hosts' -v -e --client
}

# set_up_by_hand: sets up hosts 1 to 3 without shoal fleet.
set_up_by_hand() {
	local n
	on 1 raftctl keygen /etc/shoal/key
	on 1 vigil keygen /etc/shoal/vigil-hosts.key
	for n in 1 2 3; do
		[ "$n" = 1 ] || cp -p h1/etc/shoal/{key,vigil-hosts.key} "h$n/etc/shoal/"
		printf '%s\n' FLEET=1 SHOAL_KEY_FILE=/etc/shoal/key \
		    RAFTD_STORE=http://10.0.0.1:8500,10.0.0.2:8500,10.0.0.3:8500 \
		    CHORDD_STORE=http://10.0.0.1:8510,10.0.0.2:8510,10.0.0.3:8510 \
		    >"h$n/etc/shoal/env"
		echo "OPTIONS='--listen 10.0.0.$n:8500 --bootstrap-expect 3" \
		    "--join 10.0.0."{1,2}:8500 "--join 10.0.0.3:8500'" >"h$n/etc/default/raftd"
		sed s/:8500/:8510/g "h$n/etc/default/raftd" >"h$n/etc/default/chordd"
		on "$n" systemctl enable --now raftd chordd
	done
	echo 'OPTIONS="--listen 10.0.0.1:8520 --listen 127.0.0.1:8520' \
	    "--notify 'mail -s \\\"\$ALERT\\\" root'\"" >h1/etc/default/vigil
	on 1 systemctl enable --now vigil
	for n in 1 2 3; do
		on "$n" vigil join http://10.0.0.1:8520 <h1/etc/shoal/vigil-hosts.key
	done
}

# join N [OPTION]...: joins host N with fleet.secret.
join() { on "$1" shoal fleet join "${@:2}" <fleet.secret; }
