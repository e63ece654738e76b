# s3: starts MinIO, or rclone as a server that ignores the conditions of writes.
#
# Source it after common.bash.  The servers keep their data in the current directory, and have the
# bucket "ci-data".  The functions export the AWS_* variables for them.

s3_lib=$(realpath "${BASH_SOURCE[0]%/*}")
PATH+=:$s3_lib/../../build/s3/bin # from make deps-servers

# s3_use PORT: points the AWS_* variables at the local server on this port.
s3_use() {
	unset "${!AWS_@}"
	export AWS_ENDPOINT_URL=http://127.0.0.1:$1
	export AWS_ACCESS_KEY_ID=shoal-tests AWS_SECRET_ACCESS_KEY=not/a+secret
}

# start_s3_server: starts the server of a conformance suite, and sets $server and $s3_root, which is
# the bucket and prefix for the test.  MinIO uses TLS if the name of the test file has "https" or
# S3_TLS is set.  S3_SERVER=HOST:PORT selects a running server instead, and $server is then a relay.
start_s3_server() {
	export s3_root=ci-data
	if [ -n "${S3_SERVER-}" ]; then
		s3_root+=/$(md5sum <<<"$BATS_TEST_TMPDIR $BATS_TEST_TRY_NUMBER" | cut -c 1-16)
		needs socat
		[ -s minio.port ] || free_port >minio.port
		s3_use "$(<minio.port)"
		set -m
		socat "TCP-LISTEN:$(<minio.port),bind=127.0.0.1,reuseaddr,fork,nodelay,backlog=99" \
		    "TCP:$S3_SERVER,nodelay" 2>/dev/null 3>&- &
		set +m
		server=-$!
		started "$server"
		wait_for 60 curl -s -o /dev/null "$AWS_ENDPOINT_URL"
		return
	fi
	[[ -z ${S3_TLS-} && ${BATS_TEST_FILENAME##*/} != *https* ]] || make_minio_certificate
	start_minio
}

make_minio_certificate() (
	[ ! -e minio.certs ] || return 0
	mkdir minio.certs
	cd minio.certs || return
	raftctl keygen --tls 127.0.0.1 >/dev/null 2>&1
	mv 127.0.0.1.pem public.crt
	mv 127.0.0.1.key private.key
)

# start_minio: starts MinIO, and sets $server to its pid.  A restart keeps the port and the data.
start_minio() {
	needs minio
	[ -s minio.port ] || free_port >minio.port
	s3_use "$(<minio.port)"
	if [ -e minio.certs/ca.pem ]; then
		AWS_ENDPOINT_URL=https://127.0.0.1:$(<minio.port)
		export AWS_CA_BUNDLE=$PWD/minio.certs/ca.pem
	fi
	mkdir -p minio/ci-data
	MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY \
	    MINIO_BROWSER=off MINIO_UPDATE=off MINIO_CI_CD=on minio server --quiet \
	    --certs-dir minio.certs --address "${AWS_ENDPOINT_URL#*://}" minio \
	    >>minio.log 2>&1 3>&- &
	server=$!
	started $server
	wait_for 60 s3_curl '' -o /dev/null 2>/dev/null
}

start_rclone() {
	needs rclone
	s3_use "$(free_port)"
	mkdir -p rclone/ci-data
	rclone serve s3 --config /dev/null --addr "${AWS_ENDPOINT_URL#http://}" \
	    --auth-key "$AWS_ACCESS_KEY_ID,$AWS_SECRET_ACCESS_KEY" rclone >>rclone.log 2>&1 3>&- &
	server=$!
	started $server
	wait_for 60 s3_curl '' -o /dev/null 2>/dev/null
}

# s3_curl KEY [OPTION...]: sends a request that curl has signed.
s3_curl() {
	curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u shoal-tests:not/a+secret \
	    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
	    ${AWS_CA_BUNDLE:+--cacert "$AWS_CA_BUNDLE"} \
	    "$AWS_ENDPOINT_URL/${s3_root:-ci-data}${1:+/$1}" "${@:2}"
}

# minio_user NAME POLICY: adds a user, whose secret key is NAME-secret.
minio_user() {
	local -x MC_CONFIG_DIR=$PWD/mc
	needs mc
	mc alias set here "http://127.0.0.1:$(<minio.port)" shoal-tests not/a+secret
	mc admin policy create here "$1" /dev/stdin <<<"$2"
	mc admin user add here "$1" "$1-secret"
	mc admin policy attach here "$1" --user "$1"
} >/dev/null

# start_s3_proxy [CERTIFICATE KEY]: sends all further requests through s3_proxy.py.
start_s3_proxy() {
	needs python3
	rm -f s3_proxy.port
	python3 "$s3_lib/s3_proxy.py" "${AWS_ENDPOINT_URL#http://}" "$@" 2>>s3_proxy.log 3>&- &
	started $!
	wait_for 60 test -s s3_proxy.port
	AWS_ENDPOINT_URL=http://127.0.0.1:$(<s3_proxy.port)
	[ $# -eq 0 ] || AWS_ENDPOINT_URL=https://localhost:$(<s3_proxy.port)
}

# s3_requests: prints the methods of the requests since the last call, as in "GET PUT".
s3_requests() {
	cut -d ' ' -f 1 s3_requests | paste -sd ' '
	: >s3_requests
}
