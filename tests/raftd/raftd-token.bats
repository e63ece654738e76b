# Access tokens of raftd: read and write rights, and the token file.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	cat >tokens <<-END
		# who may do what

		read  $(hash_of reads)  dashboard
		write $(hash_of writes) deploy
	END
}

teardown() {
	raftd_teardown
}

hash_of() { printf %s "$1" | b2sum -l 256 | cut -d ' ' -f 1; }

@test "without an access token, only health and basic status endpoints are served" {
	start_raftd --token-file tokens
	for path in /v1/kv/a /v1/kv/?recurse /v1/log /v1/agent/self /v1/status/raft /metrics; do
		[[ $(answer GET "$path" 403) == "Permission denied: "* ]]
	done
	[[ $(answer PUT /v1/kv/a 403 -d x) == "Permission denied: "* ]]
	[[ $(answer PUT /v1/kv/a 403 -d x -H 'X-Consul-Token: wrong') == "Permission denied: "* ]]
	answer GET '/v1/kv/a?token=' 403
	for path in / /healthz /readyz /v1/status/leader /v1/status/peers; do
		answer GET "$path" 200
	done
}

@test "a token is accepted as ?token, X-Consul-Token or Bearer, and a read token cannot write" {
	start_raftd --token-file tokens
	[ "$(answer PUT '/v1/kv/a?token=writes' 200 -d x)" = true ]
	[ "$(answer GET '/v1/kv/a?raw&token=reads' 200)" = x ]
	[ "$(answer GET '/v1/kv/a?raw&token=writes' 200)" = x ]
	[ "$(answer GET '/v1/kv/a?raw' 200 -H 'X-Consul-Token: reads')" = x ]
	[ "$(answer GET '/v1/kv/a?raw' 200 -H 'Authorization: Bearer reads')" = x ]
	answer GET '/v1/kv/a?raw&token=wrong' 403 -H 'X-Consul-Token: reads'
	answer GET '/v1/kv/a?raw' 403 -H 'Authorization: Basic reads'
	for method in PUT DELETE POST; do
		answer "$method" '/v1/kv/a?token=reads' 403 -d y
	done
	[ "$(answer GET '/v1/kv/a?raw&token=reads' 200)" = x ]
}

@test "a changed token file applies; an invalid file is reported and the old tokens stay" {
	start_raftd --token-file tokens
	echo "write $(hash_of new) new" >>tokens
	answer GET '/v1/kv/?keys&token=new' 200
	echo 'write secret oops' >invalid
	mv invalid tokens
	wait_for 60 grep -q 'keeping the old tokens.*line 1: the hash is not 64' log
	answer GET '/v1/kv/?keys&token=new' 200
	rm tokens
	wait_for 60 grep -q 'keeping the old tokens.*No such file' log
	answer GET '/v1/kv/?keys&token=reads' 200
	run -1 grep -E 'secret|reads|=new' log
}

@test "an invalid token file exits 78 without showing its content" {
	for line in "root $(hash_of a) a" 'read abc a' "read $(hash_of a)" \
	    "read $(hash_of a) two words" "read $(hash_of a | tr a-f A-F) a"; do
		printf '# first\n%s\n' "$line" >bad
		run -78 --separate-stderr raftd --dev --token-file bad --check
		[[ $stderr == "raftd: read tokens from 'bad': line 2"* ]]
		[[ $stderr != *"$(hash_of a)"* ]]
	done
	run -78 raftd --dev --token-file none --check
	run -0 raftd --dev --token-file tokens --check
}

@test "raftctl token, when run as root, keeps the owner and mode of the token file" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can give a file to another user'
	chmod 640 tokens
	chown 65534:65533 tokens
	ln -s tokens link
	raftctl token add new read --file link
	raftctl token rm deploy --file link
	[ -L link ]
	[ "$(stat -c '%u %g %a' tokens)" = '65534 65533 640' ]
	[ "$(raftctl token ls --file tokens)" = $'dashboard\tread\nnew\tread' ]
	# The target of a dangling symlink is not created.
	ln -s nothing nowhere
	run -73 raftctl token add new read --file nowhere
}

@test "a refused write names the right to write, although raftctl reads the key first" {
	local command
	start_raftd
	raftctl token add ci --write shop/ >ci.token
	export SHOAL_TOKEN_FILE=ci.token
	for command in 'put k v' 'put k v --ttl 1h' 'cas k 1 v' 'del k -x 1' txn; do
		# shellcheck disable=SC2086 # the words of the command
		run -77 raftctl $command <<<'[{"KV":{"Verb":"set","Key":"k"}}]'
		[[ $output == *"lacks the right 'write' for 'k'"* ]]
	done
}
