# Tests what shoal-redis(7) documents about TLS and about passwords in URLs.
# shellcheck disable=SC2030,SC2031,SC2034,SC2016 # each test is a process; lib/redis reads variables

load ../../dlock/lib/dlock
load ../lib/redis_tools

setup() { redis_tools_setup; }
teardown() { dlock_teardown; }

# start_tls [OPTION...]: starts a server with TLS, and sets $bare to its URL without parameters.
start_tls() {
	redis_tls=1
	redis_node data r1 "$@"
	bare=rediss://localhost:$(redis_port r1)
	use_url "$bare?ca-file=$PWD/ca.pem"
}

@test "a request that must not be repeated is not sent on a connection that the server has closed" {
	start_tls
	{
		echo incr n 1
		wait_for 60 test -s replies
		redis_cli r1 client kill type normal >killed
		echo incr n 1
	} | increment_through_pipe
	[ "$(<killed)" -ge 1 ]
	[ "$(dcache get n)" = 2 ]
}
increment_through_pipe() { dcache pipe >replies; }

@test "a private CA can be named in the URL, in SHOAL_CA_FILE, or in OpenSSL's variables" {
	start_tls
	all_work
	use_url "$bare?ssl_cert_reqs=required&ssl_ca_certs=$PWD/ca.pem"
	all_work
	use_url "$bare?ca-file=$PWD/localhost.pem"
	all_work
	use_url "$bare"
	SHOAL_CA_FILE=$PWD/ca.pem all_work
	SSL_CERT_FILE=$PWD/ca.pem all_work
	mkdir trusted
	cp ca.pem trusted
	openssl rehash trusted
	SSL_CERT_DIR=$PWD/trusted all_work
}

@test "an unknown CA or a wrong host name is refused before the password is sent" {
	start_tls --requirepass secret
	echo secret >password
	mkdir other
	(cd other && raftctl keygen --tls localhost)
	use_url "$bare?password-file=password"
	all_fail 77 "certificate is not trusted"
	[[ $output == *"?ca-file=FILE"* ]]
	use_url "$bare?password-file=password&ca-file=other/ca.pem"
	SHOAL_CA_FILE=$PWD/ca.pem all_fail 77 "certificate is not trusted"
	use_url "${bare/localhost/127.0.0.1}?password-file=password&ca-file=ca.pem"
	all_fail 77 "certificate is not valid for the name '127.0.0.1'"
	use_url "$bare?password-file=password&ca-file=ca.pem&server-name=db.example"
	all_fail 77 "certificate is not valid for the name 'db.example'"
	REDISCLI_AUTH=secret redis_says r1 '^cmdstat_auth:calls=1,' info commandstats
	use_url "${bare/localhost/127.0.0.1}?password-file=password&ca-file=ca.pem"
	use_url "$DLOCK_STORE&server-name=localhost"
	all_work
}

@test "an expired certificate is refused" {
	start_tls
	run -77 faketime -f +900d dlock -n job touch ran
	[[ $output == *"certificate has expired"* && ! -e ran ]]
}

@test "a server can require a client certificate" {
	start_tls --tls-auth-clients yes
	raftctl keygen --tls client
	mkdir other
	(cd other && raftctl keygen --tls client)
	all_fail 77 "requires a client certificate"
	use_url "$bare?ca-file=ca.pem&cert-file=other/client.pem&key-file=other/client.key"
	all_fail 77 "has refused the client certificate"
	use_url "$bare?ca-file=ca.pem&cert-file=client.pem&key-file=other/client.key"
	all_fail 78 "is not the private key of the certificate"
	use_url "$bare?ca-file=ca.pem&cert-file=client.pem&key-file=client.key"
	all_work
	redis_cli r1 config set tls-protocols TLSv1.2
	all_work
	chmod go+r client.key
	all_fail 77 client.key
	run -0 breaker -N job -- touch ran
	[[ -e ran && $output == *"own state"*client.key* ]]
}

@test "a redis:// URL for a TLS server exits with status 69, and the error suggests rediss://" {
	start_tls
	use_url "${bare/rediss/redis}"
	all_fail 69 "use rediss://"
}

@test "large values and waiting for a lock work over TLS" {
	start_tls
	head -c 20000000 /dev/urandom >bytes
	dcache set large 1h <bytes
	dcache get large | cmp - bytes
	hold job
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	kill "$holder"
	wait $!
	[ -e ran ]
}

@test "rediss+quorum:// takes a lock on three servers with TLS" {
	local name
	redis_tls=1
	for name in r1 r2 r3; do redis_node data $name; done
	DLOCK_STORE=$(redis_url +quorum '' r1 r2 r3)
	export DLOCK_STORE
	hold job
	for name in r1 r2 r3; do wait_for 60 redis_says $name '^2$' hlen dlock:job; done
	redis_kill r1
	run -75 dlock -n job true
	[ -z "$output" ] # The lock is held, and there is no error.
}

@test "a password in a variable's URL is used, passed to nested tools, and never shown" {
	local password='hunter2/+=@x'
	start_tls --requirepass "$password"
	use_url "${DLOCK_STORE/:\/\//://default:$password@}"
	all_work
	dlock outer dlock inner dlock ls --json >seen
	dlock doctor >>seen || [ $? -eq 1 ]
	dcache nodes >>seen
	run ! dlock --store "$DLOCK_STORE" job touch ran
	echo "$output" >>seen
	use_url "${DLOCK_STORE/default:/:wrong}"
	all_fail 77 WRONGPASS
	echo "$output" >>seen
	run ! grep hunter2 seen
}

@test "a password saved for a rediss:// URL is not sent to the same server over redis://" {
	redis_node data r1 --requirepass secret
	export DLOCK_STORE
	DLOCK_STORE=redis://127.0.0.1:$(redis_port r1)
	run -77 env SHOAL_PASSWORDS="${DLOCK_STORE/redis/rediss} secret" dlock -n job true
	[[ $output == *"password is required"* || $output == *NOAUTH* ]]
}
