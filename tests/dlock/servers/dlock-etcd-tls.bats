# dlock and bulkhead with an etcd that requires TLS and client certificates.

load ../lib/dlock

# make_certificate NAME SUBJECT [OPTION...]: creates the certificate NAME.pem and its key NAME.key.
make_certificate() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "$2" \
	    -keyout "$1.key" -out "$1.pem" "${@:3}" 2>/dev/null
}

# start_tls_etcd CLIENT-CA: starts an etcd that requires client certificates from this CA.  The test
# helpers use its plain Unix socket, and the tools use its TLS port.
start_tls_etcd() {
	start_etcd --listen-client-urls "unix://client:0,https://$address" --bcrypt-cost 4 \
	    --cert-file server.pem --key-file server.key --client-cert-auth --trusted-ca-file "$1" \
	    --heartbeat-interval 20 --election-timeout 100
	export DLOCK_STORE="etcds://$address?ca-file=ca.pem&$client"
	wait_for 60 dlock ls
}

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	needs openssl
	# shellcheck disable=SC2034 # lib/dlock uses it.
	store=etcd
	address=127.0.0.1:$(free_port)
	client='cert-file=client.pem&key-file=client.key'
	make_certificate ca /CN=ca
	make_certificate other /CN=other
	make_certificate client /CN=client -CA ca.pem -CAkey ca.key
	make_certificate server /CN=server -CA ca.pem -CAkey ca.key \
	    -addext subjectAltName=IP:127.0.0.1,DNS:etcd.example
	start_tls_etcd ca.pem
}
teardown() { dlock_teardown; }

# fails_with STATUS TEXT URL: asserts that dlock fails on this store with the status and the text,
# and does not run its command.
fails_with() {
	run "-$1" dlock -n --store "$3" job touch ran
	[[ $output == *"$2"* && ! -e ran ]]
}

@test "locks, waiters, --once jobs and bulkheads work over TLS" {
	hold job
	run -75 dlock -n job true
	dlock --once=365d job sh -c 'dlock assert && touch ran' 3>&- &
	started $!
	wait_for 60 waits 1
	kill "$holder"
	wait $!
	[ -e ran ]
	run -78 dlock --once=365d job false
	bulkhead -s "$DLOCK_STORE" -N disk -j 2 -- dlock who disk
	SHOAL_CA_FILE=ca.pem dlock --store "etcds://$address?$client&server-name=etcd.example" \
	    job dlock assert
}

@test "each mistake in the TLS settings gives an error message that explains it" {
	local url="etcds://$address?ca-file=ca.pem"
	fails_with 77 'is not trusted' "etcds://$address?$client"
	fails_with 77 "not valid for the name 'wrong'" "$url&$client&server-name=wrong"
	fails_with 77 'client certificate' "$url"
	fails_with 77 'client certificate' "$url&cert-file=other.pem&key-file=other.key"
	fails_with 78 "'missing'" "$url&cert-file=missing"
	fails_with 78 'also needs ?cert-file' "$url&key-file=client.key"
	fails_with 69 'etcds://' "etcd://$address"
	run ! dlock -n --store "etcds://localhost?socket=$PWD/client:0" job true
	[[ $output == *TLS* ]]
}

@test "with users, etcd refuses a password login if the client certificate has a common name" {
	local url="etcds://root@$address?ca-file=ca.pem&$client&password-file=password"
	(umask 077 && echo secret >password)
	etcd_call auth/user/add '{"name": "root", "password": "secret"}'
	etcd_call auth/role/add '{"name": "root"}'
	etcd_call auth/user/grant '{"user": "root", "role": "root"}'
	etcd_call auth/enable '{}'
	fails_with 77 'without a common name' "$url"
	make_certificate client /O=locks -CA ca.pem -CAkey ca.key
	dlock --store "$url" job true
}

@test "a running holder uses a replaced certificate for its next connection" {
	hold job --ttl 1h
	stop "$server"
	make_certificate client /CN=client -CA other.pem -CAkey other.key
	cat other.pem server.pem >trusted.pem
	start_tls_etcd trusted.pem
	kill "$holder"
	dlock -w 60 job true
}
