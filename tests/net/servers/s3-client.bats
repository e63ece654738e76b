# Tests the S3 client of shoal-s3(7): URLs, credentials, regions, TLS, retries and listings.
# shellcheck disable=SC2030,SC2031 # Each test sets the variables that it reads.

load ../../lib/faults
load ../../lib/s3

bats_require_minimum_version 1.5.0
setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export DCACHE_STORE=s3://ci-data/cache DLOCK_STORE=s3://ci-data/locks
	export STATE_DIRECTORY=$PWD/own
	mkdir work
	echo 'echo run >>ran; wc -l <ran' | tee count >work/count
}
teardown() { stop_started; }

# script_server LINE...: replaces the endpoint by tests/programs/answers.
script_server() {
	printf '%s\n' "$@" >script
	ANSWERS_LOG_AUTHORIZATION=1 "$B/tests/programs/answers" port script requests 3>&- &
	started $!
	wait_for 60 test -s port
	s3_use "$(<port)"
}

# policy ACTION...: prints the policy of shoal-s3(7), with only these actions on objects.
policy() {
	jq -n '{Version: "2012-10-17", Statement: [
	    {Effect: "Allow", Action: "s3:ListBucket", Resource: "arn:aws:s3:::ci-data"},
	    {Effect: "Allow", Action: $ARGS.positional, Resource: "arn:aws:s3:::ci-data/*"}]}' \
	    --args "$@"
}
hex() { od -An -v -tx1 | tr -d ' \n'; }
as_user() { AWS_ACCESS_KEY_ID=$1 AWS_SECRET_ACCESS_KEY=$1-secret "${@:2}"; }

# bats test_tags=quick
@test "a hit costs one GET, a miss four GETs and two PUTs, and a lock one GET and two PUTs" {
	start_minio
	start_s3_proxy
	dcache run 1h --output ran -- sh count
	[ "$(s3_requests)" = 'GET GET GET PUT GET PUT' ]
	dcache run 1h --output ran -- sh count
	[ "$(s3_requests)" = GET ]
	dlock job true
	[ "$(s3_requests)" = 'GET PUT PUT PUT GET PUT PUT PUT' ]
	dlock job sh -c '[ "$DLOCK_TTL_MS" = 60000 ]'
	[ "$(s3_requests)" = 'GET PUT PUT' ]
}

@test "the examples of the README and docs/ci.md run" {
	local page
	needs npm git
	start_minio
	mkdir app app/local
	cd app || exit
	echo '{"name": "local", "version": "1.0.0"}' >local/package.json
	echo '{"scripts": {"build": "cp -RL node_modules/local dist"}}' >package.json
	git init -q
	echo node_modules >.gitignore
	export npm_config_offline=true npm_config_audit=false npm_config_cache=$PWD/../npm
	npm install ./local
	printf '#!/bin/sh\necho "$DLOCK_TOKEN" >>../deployed\n' >deploy
	chmod +x deploy
	for page in README.md docs/ci.md; do
		rm -rf node_modules dist
		sed -n '/^## .* bucket/,/^## /{/^\(export\|dcache\|dlock\) /p}' \
		    "$BATS_TEST_DIRNAME/../../../$page" | sed s/my-ci/ci-data/g >../commands
		sh -e ../commands </dev/null
		[ -e dist/package.json ]
	done
	[ "$(dcache ls --results --json | wc -l) $(sort -u ../deployed | wc -l)" = '1 2' ]
}

@test "a key prefix may have special characters, and ?endpoint overrides AWS_ENDPOINT_URL" {
	local endpoint
	start_minio
	endpoint=$AWS_ENDPOINT_URL
	AWS_ENDPOINT_URL=http://127.0.0.1:$(free_port)
	for prefix in '' / /a/b/ '/a b+c&d=ü:<%25>*~'; do
		export DCACHE_STORE="s3://ci-data$prefix?endpoint=$endpoint/&region=eu-west-1"
		dcache forget --all
		dcache run 1h -- true
		[ "$(dcache ls --results --json | wc -l)" -eq 1 ]
		DLOCK_STORE=$DCACHE_STORE dlock job dlock ls | grep '^job '
	done
}

@test "an invalid URL or setting is refused with status 78" {
	script_server 200
	for url in s3://host:9000/bucket s3://key@b 's3://b?x=1' s3://a,b s3://b/a/../c \
	    s3://b/a//c 's3://b?region=a/b' 's3://b?endpoint=host:9000' \
	    's3://b?endpoint=http://h/path'; do
		run -78 dlock --store "$url" job touch ran
		run -78 dcache -s "$url" run 1h -- touch ran
	done
	for tool in 'dcache get k' 'dcache run 1h --tag t -- true' "evlog -s $DLOCK_STORE read" \
	    "ratelimit -s $DLOCK_STORE -N r 1/s -- true" "breaker -s $DLOCK_STORE -N b -- true"; do
		run -78 eval "$tool"
	done
	[[ ! -e ran && ! -s requests ]]
}

@test "without usable credentials, dlock fails and dcache runs its command uncached" {
	script_server 200
	run -78 env AWS_ACCESS_KEY_ID= dlock job touch never
	for change in AWS_SECRET_ACCESS_KEY= $'AWS_SESSION_TOKEN=a\r\nX: y'; do
		run -78 env "$change" dlock job touch never
		[[ $output == *AWS_ACCESS_KEY_ID* ]]
		run -0 env "$change" dcache run 1h -- true
		[[ $output == "dcache: 'true' runs without the cache: "*AWS_ACCESS_KEY_ID* ]]
	done
	[[ ! -e never && ! -s requests ]]
}

@test "a wrong key and a missing bucket are explained, without the secret" {
	start_minio
	AWS_SECRET_ACCESS_KEY=hunter2 run -77 dlock job true
	[[ $output == *"403 SignatureDoesNotMatch"* && $output != *hunter2* ]]
	run -66 dlock --store s3://missing/x job true
	[[ $output == *"s3://missing/x: 404 NoSuchBucket"* ]]
	dcache nodes --json | jq -e '.state == "up"'
	dcache -s s3://missing nodes | grep ' away .*NoSuchBucket'
	shoal doctor
	DCACHE_STORE=s3://missing run -1 shoal doctor
	[[ $output == *" is down: "*NoSuchBucket* ]]
	run -0 dcache -s s3://missing run 1h -- true
	[[ $output == *"runs without the cache: "*NoSuchBucket* ]]
}

@test "with read-only credentials dcache serves hits, and warns once that a miss is not cached" {
	start_minio
	minio_user reader "$(policy s3:GetObject)"
	minio_user writer "$(policy s3:GetObject s3:PutObject)"
	cd work || exit
	as_user writer dlock --once --fair job true
	as_user writer dcache run 1h --key k --output ran -- sh count
	rm ran
	run -0 as_user reader dcache run 1h --key k --output ran -- sh count
	[[ $output == 1 && -e ran ]]
	run -0 --separate-stderr as_user reader dcache run 1h --output big -- \
	    sh -c 'head -c 30M /dev/urandom >big'
	[[ $stderr == "dcache: the result is not cached: "*"the keys lack s3:PutObject" ]]
	[[ $stderr != *$'\n'* ]]
	run -77 as_user writer dcache forget --key k --output ran
	[[ $output == *s3:DeleteObject ]]
	run -77 as_user reader dlock job touch never
	[ ! -e never ]
}

@test "without keys, dcache reads a public bucket, and names the missing keys for a private one" {
	local build=(dcache run 1h --git . --output dist -- sh -c 'cd ..; sh count >work/dist')
	needs git
	start_minio
	minio_user unused "$(policy s3:GetObject)"
	cd work && git init -q
	"${build[@]}"
	unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
	run -0 "${build[@]}"
	[[ $output == *"runs without the cache: "*"set AWS_ACCESS_KEY_ID"* && $(<dist) == 2 ]]
	MC_CONFIG_DIR=../mc mc anonymous set download here/ci-data
	rm dist
	run -0 "${build[@]}"
	[[ $output == '' && $(<dist) == 1 ]]
	echo edit >source
	run -0 "${build[@]}"
	[[ $output == *"not cached: "*"set AWS_ACCESS_KEY_ID"* && $(<dist) == 3 ]]
}

@test "a slow run does not replace the result of a run that began later" {
	start_minio
	dcache run 1h --key k -- sh -c 'DCACHE_ANSWERS= dcache run 1h --key k -- echo new; echo old'
	[ "$(dcache run 1h --key k -- false)" = new ]
}

@test "why names what differs on another runner, and the bucket has no value or full hash" {
	local name before=(env STATE_DIRECTORY="$PWD/first" TOKEN=hunter2 OLD=1)
	local options=(--git . --ignore-env STATE_DIRECTORY -- true)
	needs git
	start_minio
	cd work && git init -q
	echo .env >.gitignore
	echo hunter2 >.env
	"${before[@]}" dcache run 1h "${options[@]}"
	echo hunter3 >.env
	TOKEN=hunter3 run -1 dcache why --json "${options[@]}"
	[ "$(jq -r '.files[].name, (.parts[] | select(.differs).name)' <<<"$output" |
	    paste -sd ,)" = '.env,git files,variable TOKEN,variable OLD' ]
	s3_curl "cache/$(basename ../minio/ci-data/cache/*.run)" >../note
	run ! grep -a hunter ../note
	# Each of the two fingerprints has one byte of a hash, and a bit that says that it exists.
	for name in .env 'variable TOKEN'; do
		hex <../note | grep -Eq "(..00000000000080){2}..$(printf '%s\0' "$name" | hex)"
	done
}

@test "https streams results in both directions, and needs a trusted certificate" {
	start_minio
	raftctl keygen --tls localhost >/dev/null 2>&1
	start_s3_proxy localhost.pem localhost.key
	run -69 dlock job true
	[[ $output == *SHOAL_CA_FILE* ]]
	export AWS_CA_BUNDLE=$PWD/ca.pem
	cd work || exit
	dlock job true
	echo 'sh count; head -c 20M /dev/urandom >big; sha256sum big >sum' >build
	dcache run 1h --output big --output ran --output sum -- sh build
	rm big
	[ "$(dcache run 1h --output big --output ran --output sum -- sh build 2>&1)" = 1 ]
	sha256sum -c sum
	[ "$(dcache run 0 --output big --output ran --output sum -- sh build 2>&1)" = 2 ]
	dcache forget --output big --output ran --output sum -- sh build
}

@test "temporary errors are retried, as is a download that is cut off" {
	start_minio
	start_s3_proxy
	cd work || exit
	printf '%s\n' 'GET 503' 'GET 429' 'PUT lose' 'PUT 500' >../s3_faults
	run -0 dcache run 1h --output ran -- sh count
	[[ $output == 1 && ! -s ../s3_faults ]]
	[ "$(dcache run 1h --output ran -- sh count)" = 1 ]
	echo 'GET cut' >../s3_faults
	[ "$(dcache run 1h --output ran -- sh count 2>&1)" = 1 ]
	printf 'GET cut\nGET cut\n' >../s3_faults
	run -0 dcache run 1h --output ran -- sh count
	[[ $output == *"runs without the cache: "*$'\n'2 ]]
}

@test "a client whose clock is hours off uses the server's time" {
	start_minio
	for seconds in 10800 -10800; do
		set_disk_faults here "wall $seconds"
		with_faulty_disk here dlock job true
	done
}

@test "the region that the server names is used, and no redirect is followed" {
	script_server '301 x-amz-bucket-region: eu-west-1' \
	    '400 <Error><Region>eu-north-1</Region></Error>' \
	    '404 <Error><Code>NoSuchKey</Code></Error>' '307 Location: /elsewhere' '404 Not here'
	run -1 dlock assert job
	[ "$(grep -o '[a-z0-9-]*/s3/' requests | paste -sd ' ')" = \
	    'us-east-1/s3/ eu-west-1/s3/ eu-north-1/s3/' ]
	run -78 dlock who job
	run -78 dlock who job
	run -1 grep elsewhere requests
}

@test "dcache lists and deletes over 1,000 results, and keeps unrelated objects in the bucket" {
	start_minio
	echo x >object
	s3_curl "cache/$(printf %036d 0)[0001-1010].dcache" -T object
	s3_curl 'cache/{notes.dcache,README}' -T object
	s3_curl "cache/below/$(printf %040d 0).dcache" -T object
	[ "$(dcache ls --results --json | jq -r .id | sort -u | wc -l)" -eq 1010 ]
	dcache forget --all
	[ -z "$(dcache ls --results)" ]
	[ "$(s3_curl "cache/{notes.dcache,README,below/$(printf %040d 0).dcache}" |
	    grep -c '^x')" = 3 ]
}

@test "a truncated bucket listing makes dcache ls and dlock ls fail" {
	script_server '200 <ListBucketResult><Contents>' \
	    '200 <ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'
	run -69 dcache ls --results
	run -78 dlock ls
}

@test "dcache stores and returns results on a server that ignores conditional requests" {
	start_rclone
	cd work || exit
	dcache run 1h --output ran -- sh count
	rm ran
	[ "$(dcache run 1h --output ran -- sh count 2>&1)" = 1 ]
	[ "$(dcache ls --results --json | wc -l)" -eq 1 ]
	dcache forget --all
}

# --- temporary credentials ---

# credentials NAME SECONDS: prints the JSON of credential_process for a user of minio_user.
credentials() {
	printf '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "%s", "Expiration": "%s"}' \
	    "$1" "$1-secret" "$(date -u -d "$2 seconds" +%FT%T+00:00)"
}

@test "a credential command is run again before its keys expire, without delaying renewals" {
	start_minio
	minio_user first "$(policy s3:GetObject s3:PutObject)"
	minio_user second "$(policy s3:GetObject s3:PutObject)"
	start_s3_proxy
	mkfifo keys go
	SHOAL_AWS_CREDENTIAL_PROCESS='echo >>calls; cat keys' \
	    dlock --ttl 5 job sh -c 'read -r _ <go' 3>&- &
	local holder=$!
	started $holder
	credentials first 20 >keys
	wait_for 60 eval '[ "$(wc -l <calls)" -eq 2 ]'
	: >s3_requests
	wait_for 60 eval '[ "$(grep -c "^PUT .* first$" s3_requests)" -ge 2 ]'
	credentials second 3600 >keys
	wait_for 60 grep -q '^PUT .* second$' s3_requests
	echo >go
	wait $holder
}

@test "the output of a credential command is checked, and never shown" {
	script_server 200
	unset AWS_ACCESS_KEY_ID
	for command in 'exit 3' 'echo hunter2' 'echo "{\"SecretAccessKey\":\"hunter2\"}"' \
	    'printf %s "{\"AccessKeyId\":\"a\\r\\nb\",\"SecretAccessKey\":\"hunter2\"}"'; do
		SHOAL_AWS_CREDENTIAL_PROCESS=$command run -77 dlock job true
		[[ $output == *SHOAL_AWS_CREDENTIAL_PROCESS* && $output != *hunter2* ]]
	done
	[ ! -s requests ]
}

@test "web identity: MinIO exchanges the token of an OpenID provider for keys" {
	local issuer claims
	needs python3 openssl
	base64url() { basenc --base64url -w 0 | tr -d =; }
	issuer=http://127.0.0.1:$(free_port)
	mkdir provider
	openssl genrsa -out key.pem 2048
	openssl rsa -in key.pem -noout -modulus | cut -d = -f 2 | basenc -d --base16 | base64url |
	    jq -R '{keys: [{kty: "RSA", kid: "k", alg: "RS256", e: "AQAB", n: .}]}' >provider/keys
	jq -n --arg url "$issuer" '{issuer: $url, jwks_uri: "\($url)/keys"}' >provider/config
	python3 -m http.server -b 127.0.0.1 -d provider "${issuer##*:}" >/dev/null 2>&1 3>&- &
	started $!
	wait_for 60 curl -fs -o /dev/null "$issuer/keys"
	MINIO_IDENTITY_OPENID_CONFIG_URL=$issuer/config MINIO_IDENTITY_OPENID_CLIENT_ID=shoal \
	    MINIO_IDENTITY_OPENID_ROLE_POLICY=readwrite start_minio
	claims=$(printf '{"alg":"RS256","kid":"k"}' | base64url).$(
	    printf '{"aud":"shoal","sub":"ci","exp":%d}' $((EPOCHSECONDS + 3600)) | base64url)
	echo "$claims.$(printf %s "$claims" | openssl dgst -sha256 -sign key.pem | base64url)" \
	    >token
	unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
	AWS_ROLE_ARN=arn:minio:iam:::role/$(printf shoal | openssl dgst -sha1 -binary | base64url)
	export AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE=token
	wait_for 60 dlock job true
	dcache run 1h -- sh count
	[ "$(dcache run 1h -- sh count 2>&1)" = 1 ]
	echo "$claims.forged" >token
	run -77 dlock job true
	[[ $output == "dlock: get credentials from AWS_WEB_IDENTITY_TOKEN_FILE: 400 "* ]]
	AWS_ROLE_ARN='' run -78 dlock job true
}

# script_sts LINE...: starts an STS with these replies, whose requests go to the file sts.requests.
script_sts() {
	rm -f sts.port sts.requests
	printf '%s\n' "$@" >sts.script
	"$B/tests/programs/answers" sts.port sts.script sts.requests 3>&- &
	started $!
	wait_for 60 test -s sts.port
	echo token >token
	unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
	AWS_ENDPOINT_URL_STS=http://127.0.0.1:$(<sts.port)
	export AWS_ENDPOINT_URL_STS AWS_ROLE_ARN=role AWS_WEB_IDENTITY_TOKEN_FILE=token
}
sts_error() { echo "400 <Error><Code>$1</Code></Error>"; }

@test "web identity: dlock and dcache retry a temporary error of STS" {
	local error keys
	start_minio
	keys="200 <AccessKeyId>$AWS_ACCESS_KEY_ID</AccessKeyId>"
	keys+="<SecretAccessKey>$AWS_SECRET_ACCESS_KEY</SecretAccessKey>"
	dcache run 1h --key k -- sh count
	for error in "$(sts_error InvalidIdentityToken)" "$(sts_error IDPCommunicationError)" \
	    "$(sts_error Throttling)" 429 503 reset; do
		script_sts "$error" "$keys" "$error" "$error" "$keys"
		dlock -n job true
		[ "$(dcache run 1h --key k -- sh count 2>&1)" = 1 ]
	done
}

@test "web identity: an invalid token fails after three attempts, and an expired token at once" {
	script_server 200
	script_sts "$(sts_error InvalidIdentityToken)"
	run -77 dlock -w 30m job touch never
	[[ $output == *'400 InvalidIdentityToken'* ]]
	[ "$(wc -l <sts.requests)" -eq 3 ]
	script_sts "$(sts_error ExpiredTokenException)"
	run -77 dlock -w 30m job touch never
	[ "$(wc -l <sts.requests)" -eq 1 ]
	[[ ! -e never && ! -s requests ]]
}

@test "dlock's error for a lost lock says that temporary AWS keys cannot be refreshed" {
	local reply
	start_minio
	minio_user ci-job "$(policy s3:GetObject s3:PutObject)"
	reply=$(curl -fsS --aws-sigv4 aws:amz:us-east-1:sts -u ci-job:ci-job-secret \
	    "$AWS_ENDPOINT_URL/" -d 'Action=AssumeRole&Version=2011-06-15')
	element() { sed -n "s|.*<$1>\(.*\)</$1>.*|\1|p" <<<"$reply"; }
	AWS_ACCESS_KEY_ID=$(element AccessKeyId) AWS_SECRET_ACCESS_KEY=$(element SecretAccessKey) \
	    AWS_SESSION_TOKEN=$(element SessionToken) MC_CONFIG_DIR=$PWD/mc \
	    run -70 dlock --ttl 10 job sh -c 'mc admin user rm here ci-job; exec sleep 1000'
	echo "$output"
	[[ $output == *"lost 'job'"*"keys in variables expire and cannot be refreshed"* ]]
}

@test "dlock --once warns and exits if its AWS keys are revoked while the command runs" {
	start_minio
	minio_user ci-job "$(policy s3:GetObject s3:PutObject)"
	MC_CONFIG_DIR=$PWD/mc run -0 as_user ci-job timeout -s KILL 50 \
	    dlock --once job mc admin user rm here ci-job
	[[ $output == *"cannot record that 'job' is done"*InvalidAccessKeyId* ]]
}
