# Third-party clients connect over TLS from another machine, simulated by a network namespace: curl,
# Consul's command line, Prometheus, and Chromium.
bats_require_minimum_version 1.5.0

load ../lib/raftd
load ../../lib/browser

setup() {
	browser_setup
	needs ip openssl
	raftd_setup
	[ "$(id -u)" -eq 0 ] || skip "by design: only root makes a network namespace"
	space=shoal-$$
	ip netns add "$space" 2>/dev/null || skip "by design: no network namespaces here"
	ip link add "sh$$" type veth peer name eth0 netns "$space"
	# RFC 2544 reserves this address range for network tests.
	here=198.18.$(($$ / 64 % 256)).$(($$ % 64 * 4 + 1))
	ip address add "$here/30" dev "sh$$"
	ip link set "sh$$" up
	there ip address add "${here%.*}.$((${here##*.} + 1))/30" dev eth0
	there ip link set eth0 up
	there ip link set lo up

	raftctl keygen --tls "$here" machine
	printf 'write %s w\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	start_node a --listen "$here:0" --tls-cert "$here.pem" --tls-key "$here.key" \
	    --tls-client-ca ca.pem --token-file tokens
	secure=https://$here:$(<port.a)
	wait_for 60 leads_there
}
teardown() {
	raftd_teardown
	[ -z "${space-}" ] || ip netns del "$space" || :
}

leads_there() {
	[ "$(there curl -s --cacert ca.pem "$secure/v1/status/leader")" != '""' ]
}

# there COMMAND...: runs the command on the other machine.
there() { ip netns exec "$space" "$@"; }

@test "curl connects over TLS with a certificate or a token" {
	there curl -sf --cacert ca.pem --cert machine.pem --key machine.key -T tokens \
	    "$secure/v1/kv/a"
	there curl -sf --cacert ca.pem -H 'X-Consul-Token: secret' "$secure/v1/kv/a?raw" |
	    cmp - tokens
	[ "$(there curl -s --cacert ca.pem -o body -w '%{http_code}' "$secure/v1/kv/a")" = 403 ]
	[ "$(there curl -s -o body -w '%{http_code}' "http://${secure#*://}/v1/kv/a")" = 403 ]
}

@test "the consul command puts and gets keys and runs a command under a lock, over TLS" {
	PATH=$PATH:$(realpath "$BATS_TEST_DIRNAME/../../..")/build/consul/bin
	command -v consul >/dev/null || skip "by design: no Consul, which is not in Debian"
	export CONSUL_HTTP_ADDR=$secure CONSUL_CACERT=ca.pem CONSUL_HTTP_TOKEN=secret
	there consul kv put a/b one
	[ "$(there consul kv get a/b)" = one ]
	there consul lock job touch ran
	[ -e ran ]
	unset CONSUL_HTTP_TOKEN
	run ! there consul kv get a/b
	export CONSUL_CLIENT_CERT=machine.pem CONSUL_CLIENT_KEY=machine.key
	[ "$(there consul kv get a/b)" = one ]
}

# asks QUERY: prints the result of a Prometheus query.
asks() {
	there curl -s --data-urlencode "query=$1" http://127.0.0.1:9090/api/v1/query |
	    jq -r '.data.result[0].value[1]'
}
is_scraped() { [ "$(asks up)" = 1 ]; }

@test "Prometheus reads the metrics" {
	needs prometheus
	cat >prometheus.yml <<-YAML
	global: {scrape_interval: 1s}
	scrape_configs:
	- job_name: raftd
	  scheme: https
	  tls_config: {ca_file: ca.pem, cert_file: machine.pem, key_file: machine.key}
	  static_configs: [{targets: ["${secure#*://}"]}]
	YAML
	there prometheus --config.file=prometheus.yml --storage.tsdb.path=data \
	    --web.listen-address=127.0.0.1:9090 2>prometheus.log 3>&- &
	nodes+=($!)
	wait_for 60 is_scraped
	[ "$(asks raftd_raft_is_leader)" = 1 ]
}

@test "the page loads in Chromium over TLS, and asks for a token" {
	local key
	key=$(openssl x509 -in "$here.pem" -pubkey -noout | openssl pkey -pubin -outform der |
	    openssl dgst -sha256 -binary | base64)
	HOME=$PWD there timeout 120 chromium --headless --no-sandbox --disable-gpu \
	    --user-data-dir="$PWD/profile" --virtual-time-budget=15000 \
	    --ignore-certificate-errors-spki-list="$key" --dump-dom "$secure/" >dom 2>chromium.log
	grep -q 'A token is needed' dom
}
