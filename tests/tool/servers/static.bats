# The archive and the image of `make static`.  The archive is unpacked in a read-only root that has
# only busybox, and its tools run with a UID that has no passwd entry and no HOME.
bats_require_minimum_version 1.5.0
load ../../lib/postgres
load ../../lib/redis

setup_file() {
	[ "$(id -u)" -eq 0 ] || skip "by design: only root may change its root"
	cd "$BATS_FILE_TMPDIR" || return
	local root
	root=$(realpath "$BATS_TEST_DIRNAME/../../..")
	make -C "$root" MAKEFLAGS= static >static.log 2>&1 || {
		tail -n 20 static.log
		return 1
	}
	# shellcheck disable=SC2046 # The last lines name the archive, the image and the checksums.
	(cd "$root" && cp $(grep ^build/dist/ "$BATS_FILE_TMPDIR/static.log") "$BATS_FILE_TMPDIR")
	mkdir tree
	tar -xzf shoal-*.tar.gz -C tree
}

setup() {
	needs busybox
	unshare -m true 2>/dev/null || skip 'by design: nothing can be mounted here'
	cd "$BATS_TEST_TMPDIR" || return
	mkdir -p box/{bin,dev,etc,proc,tmp,work} work
	chown 54321 work
	cp -al "$BATS_FILE_TMPDIR/tree" 'box/a b'
	cp "$(type -P busybox)" box/bin
	chroot ./box /bin/busybox --install -s /bin
	echo '127.0.0.1 localhost server.example other.example' >box/etc/hosts
	echo 'passwd: files systemd' >box/etc/nsswitch.conf
	cat >enter <<'END'
set -e
mount --bind -o ro box box
mount --rbind /dev box/dev
mount -t proc proc box/proc
mount --bind work box/work
exec chroot --userspec=54321:54321 box /bin/env -i 'PATH=/a b/bin:/bin' "$@"
END
	enter=(unshare -m sh enter)
}
teardown() {
	stop_started
	postgres_stop
}

box() { "${enter[@]}" "$@"; }
# alone COMMAND...: runs the command in its own network namespace.
alone() { unshare -n -- sh -c 'ip link set lo up; exec "$@"' sh "$@"; }

# Creates a certificate for server.example, whose CA the container has as /etc/ca.pem.
make_certificate() {
	box sh -c 'cd /work && raftctl keygen --tls server.example' >/dev/null 2>&1
	cp work/ca.pem box/etc/ca.pem
	cp work/ca.pem ca.pem
	cp work/server.example.pem localhost.pem
	cp work/server.example.key localhost.key
}

@test "the archive has at most 8 MB, a checksum, and the licences of its libraries" {
	cd "$BATS_FILE_TMPDIR"
	[ "$(stat -c %s shoal-*.tar.gz)" -le 8000000 ]
	sha256sum -c --ignore-missing SHA256SUMS
	[ "$(find tree/bin tree/libexec -type f)" = tree/bin/shoal ]
	while read -r package _; do
		[ -s "tree/share/doc/shoal/licences/$package" ]
	done <tree/share/doc/shoal/licences/VERSIONS
	grep -q libssl tree/share/doc/shoal/licences/VERSIONS
}

@test "every tool and daemon starts, also as a single copy, a renamed copy or a link" {
	local path tool
	for path in "$B"/bin/*; do
		tool=${path##*/}
		[[ $(box "$tool" --version) == "$tool "* ]]
	done
	cp -L 'box/a b/bin/dlock' box/dlock
	ln box/dlock box/dlock-new
	ln -s 'a b/bin/dlock' box/lock
	for path in /dlock /dlock-new /lock; do
		[ "$(box "$path" --store /work/locks x echo ran)" = ran ]
	done
}

@test "wrappers that need no store work without a writable directory" {
	[ "$(box backoff -- deadline 1h -- jlog run -- span run s -- vigil run j -- echo ran 2>&1 |
	    grep -c ran)" -eq 1 ]
}

@test "the static build runs the guards, dcache, tally, span, vigil, evlog and sagarun" {
	echo '{"saga":"s","steps":[{"id":"a","run":"true"}]}' >work/s.json
	box STATE_DIRECTORY=/work/state TMPDIR=/work sh -ec '
	breaker -N b -- bulkhead -N h -j 1 -- ratelimit -N r 5/1s -- dcache run 1h -- true
	tally inc orders_total; tally show | grep "orders_total 1"
	span run step -- true; span tree | grep step
	vigil run nightly 24h -- true; vigil ls | grep "nightly.*ok"
	vigil crontab --wrap - | grep "vigil run"
	echo 1 | evlog -s /work/log append a -q -t T; evlog -s /work/log read a
	sagarun -s /work/sagas run -i 1 /work/s.json' <<<'0 2 * * * /bin/backup'
}

@test "locks, limits, events and sagas work on PostgreSQL with verified TLS" {
	make_certificate
	POSTGRES_TLS=$(mktemp -d /tmp/shoal-tls.XXXXXX)
	cp localhost.* "$POSTGRES_TLS" && chown -R nobody "$POSTGRES_TLS"
	postgres_start ssl=on "ssl_cert_file='$POSTGRES_TLS/localhost.pem'" \
	    "ssl_key_file='$POSTGRES_TLS/localhost.key'"
	rm -r "$POSTGRES_TLS"
	url="postgresql://shoal@server.example:$POSTGRES_PORT/shop?sslmode=verify-full"
	url+='&sslrootcert=/etc/ca.pem'
	# shellcheck disable=SC2016 # The inner shell expands this.
	box "SHOAL_STORE=$url" sh -ec '
	dlock -w 1m x bulkhead -N h -j 1 -- ratelimit -N r 5/1s -- true
	echo 1 | evlog append a -q -t T
	export HOME=/work TMPDIR=/work
	sagarun run site -- sagarun step a -- true'
	run ! box "SHOAL_STORE=${url/server./other.}" dlock -n x true
	[[ $output == *certificate* ]]
}

@test "locks and the cache work on Redis with verified TLS" {
	make_certificate
	# shellcheck disable=SC2034 # redis_node reads this.
	redis_tls=1
	redis_node data r
	url=rediss://server.example:$(redis_port r)
	run ! box dlock -n --store "$url" x true
	[[ $output == *certificate* ]]
	box "DLOCK_STORE=$url" "DCACHE_STORE=$url" SHOAL_CA_FILE=/etc/ca.pem sh -ec '
	dlock -w 1m x dcache set key 1h value; dcache get key | grep value'
}

@test "the static vigil client verifies TLS with the system's or the bundled CA certificates" {
	local port bundle
	make_certificate
	port=$(free_port)
	"${enter[@]}" vigil serve -s /work/server --listen "127.0.0.1:$port" \
	    --port-file /work/port --host server.example --tls-cert /work/server.example.pem \
	    --tls-key /work/server.example.key 3>&- &
	started $!
	wait_for 60 test -s work/port
	run ! box vigil ls -s "https://server.example:$port"
	[[ $output == *certificate* ]]
	rm 'box/a b/share/shoal/ca-certificates.crt'
	for bundle in etc/{ssl/certs/ca-certificates,pki/tls/certs/ca-bundle}.crt \
	    'a b/share/shoal/ca-certificates.crt'; do
		install -D -m 644 ca.pem "box/$bundle"
		run -0 box vigil -s "https://server.example:$port" run nightly 1d -- true
		[ -z "$output" ]
		[[ $(box vigil ls -s "https://server.example:$port") == *nightly*ok* ]]
		rm "box/$bundle"
	done
}

@test "the static evlog prints a specific error if jq or /proc is missing" {
	echo . >box/f.jq
	box evlog -s /work/log append a -q -t T <<<'{}'
	run -69 box evlog -s /work/log handle a -e /f.jq -- true
	[[ $output == 'evlog: jq is not installed'* ]]
	run -66 env -u SHOAL_ENV chroot . '/box/a b/bin/evlog' -s /work/log read a
	[[ $output == *"/proc is not mounted: run 'mount -t proc proc /proc'" ]]
}

@test "runc runs a daemon and its client from the image" {
	needs runc umoci skopeo
	local port
	port=$(free_port)
	skopeo --insecure-policy copy -q "oci-archive:$(echo "$BATS_FILE_TMPDIR"/*-oci.tar)" \
	    oci:image:a
	umoci unpack --image image:a bundle
	jq --arg at "127.0.0.1:$port" '.process.terminal = false | del(.linux.resources) |
	    .process.args = ["raftd", "--dev", "--listen", $at] |
	    .linux.namespaces |= map(select(.type != "network" and .type != "cgroup"))' \
	    bundle/config.json >config
	mv config bundle/config.json
	runc --root "$PWD/runc" run --no-new-keyring -b bundle "shoal-$port" </dev/null 3>&- &
	started $!
	wait_for 60 raftctl -s "http://127.0.0.1:$port" put k v 2>/dev/null
	run -0 runc --root "$PWD/runc" exec "shoal-$port" raftctl -s "http://127.0.0.1:$port" get k
	[ "$output" = v ]
	runc --root "$PWD/runc" exec "shoal-$port" dlock x tally inc runs_total
}

@test "hosts are found in /etc/hosts and by name servers, whatever nsswitch.conf says" {
	rm box/etc/hosts
	run -69 alone "${enter[@]}" raftctl -s http://node.example:1 get k
	[[ $output == *'there is no /etc/resolv.conf here; create it, or use an IP address' ]]
	echo '127.0.0.1 node.example' >box/etc/hosts
	echo 'hosts: files myhostname resolve [!UNAVAIL=return] dns' >box/etc/nsswitch.conf
	run -69 box raftctl -s http://node.example:1 get k
	[[ $output == *'connect: Connection refused' ]]

	# This name server resolves every name to 127.0.0.1, and has no records of other types.
	rm box/etc/hosts
	echo 'nameserver 127.0.0.1' >box/etc/resolv.conf
	cat >names.py <<'END'
import os, socket, subprocess, sys, threading
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("127.0.0.1", 53))
def serve():
    while True:
        q, who = s.recvfrom(512)
        end = q.index(b"\0", 12) + 5
        has = q[end - 4:end - 2] == b"\0\1"
        a = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x7f\0\0\1" if has else b""
        counts = b"\0\1\0\1\0\0\0\0" if has else b"\0\1\0\0\0\0\0\0"
        s.sendto(q[:2] + b"\x81\x80" + counts + q[12:end] + a, who)
threading.Thread(target=serve, daemon=True).start()
sys.exit(subprocess.run(sys.argv[1:]).returncode)
END
	run -69 alone python3 names.py "${enter[@]}" raftctl -s https://node.example:1 get k
	[[ $output == *[Cc]onnect* && $output != *resolve* ]]
}
