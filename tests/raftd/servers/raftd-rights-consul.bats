# Unmodified Consul clients with a token that may write shop/ and read shared/.
bats_require_minimum_version 1.5.0

load ../lib/raftd

setup() {
	build=$(realpath "$BATS_TEST_DIRNAME/../../..")/build
	raftd_setup
	# With a token file, a request that omits the token is refused even for the daemon's user.
	(umask 077 && raftctl token add ops --admin --file tokens >ops.token)
	export SHOAL_TOKEN_FILE=$PWD/ops.token
	start_raftd --token-file tokens
	raftctl put shared/motd hello
	raftctl put bank/password secret
	CONSUL_HTTP_TOKEN=$(raftctl token add ci --write shop/ --read shared/)
	export CONSUL_HTTP_TOKEN CONSUL_HTTP_ADDR=${url#http://}
}

teardown() {
	stop_started
	raftd_teardown
}

use_consul_command() {
	PATH=$PATH:$build/consul/bin
	command -v consul >/dev/null || skip "by design: no Consul, which is not in Debian"
}

# Only Debian's interpreter finds Debian's packages.
run_python_with() {
	/usr/bin/python3 -c "import $1" 2>/dev/null || skip "Python's $1 is not installed"
	timeout 60 /usr/bin/python3 -
}

is_denied() {
	run ! timeout 60 "$@"
	[[ $output == *'response code: 403'* && $output != *secret* ]]
}

@test "limited token: the consul command uses its own keys, and no others" {
	use_consul_command
	consul kv put shop/a one
	[ "$(consul kv get shop/a)" = one ]
	[ "$(consul kv get -recurse shared/)" = shared/motd:hello ]
	[ "$(consul kv export shop/ | jq -r '.[].key')" = shop/a ]
	is_denied consul kv get bank/password
	is_denied consul kv put shared/motd x
	is_denied consul kv export
	is_denied consul kv delete -recurse shop
	consul kv delete -recurse shop/
	[ "$(raftctl ls | paste -sd ' ')" = "bank/password shared/motd" ]
}

@test "limited token: consul lock holds a lock and a semaphore only under its own prefix" {
	use_consul_command
	timeout 60 consul lock shop/job 'raftctl get --json shop/job/.lock >held'
	jq -e .session held
	timeout 60 consul lock -n 2 shop/pool touch shared
	[ -e shared ]
	is_denied consul lock bank/job touch ran
	[ ! -e ran ]
}

@test "limited token: consul watch sees the changes of a key and of a prefix" {
	use_consul_command
	consul watch -type key -key shared/motd 'cat >>key' 3>&- &
	started "$!"
	consul watch -type keyprefix -prefix shop/ 'cat >>prefix' 3>&- &
	started "$!"
	wait_for 60 test -s key -a -s prefix
	raftctl put shared/motd changed
	raftctl put shop/new x
	wait_for 60 grep "$(printf changed | base64)" key
	wait_for 60 grep shop/new prefix
}

@test "limited token: python3-consul uses keys, a lock and a blocking query" {
	run_python_with consul <<-'PY'
	import consul, threading
	c = consul.Consul()
	# Version 0.7.1 omits the token from its requests for sessions.
	c.http.session.headers["X-Consul-Token"] = c.token
	assert c.kv.put("shop/a", "1") and c.kv.get("shared/motd")[1]["Value"] == b"hello"
	a, b = c.session.create(ttl=600, lock_delay=0), c.session.create(lock_delay=0)
	assert c.kv.put("shop/lock", "", acquire=a) and not c.kv.put("shop/lock", "", acquire=b)
	assert c.session.renew(a)["ID"] == a and c.session.destroy(a)
	assert c.kv.put("shop/lock", "", acquire=b)
	assert [s["ID"] for s in c.session.list()[1]] == [b]
	index, _ = c.kv.get("shop/a")
	threading.Timer(0.2, lambda: consul.Consul().kv.put("shop/a", "2")).start()
	assert c.kv.get("shop/a", index=index, wait="60s")[1]["Value"] == b"2"
	for outside in (lambda: c.kv.get("bank/password"), lambda: c.kv.get("", recurse=True),
	                lambda: c.kv.put("shared/lock", "", acquire=b)):
	    try:
	        outside()
	    except consul.ACLPermissionDenied:
	        continue
	    raise AssertionError("it did not fail")
	PY
}

@test "limited token: Patroni elects and changes a leader in its own namespace" {
	run_python_with patroni <<-'PY'
	import os
	from patroni.dcs.consul import Consul
	a, b = (Consul({"host": os.environ["CONSUL_HTTP_ADDR"], "scope": "demo", "name": name,
	                "token": os.environ["CONSUL_HTTP_TOKEN"], "namespace": "/shop/",
	                "ttl": 30, "loop_wait": 2, "retry_timeout": 5}) for name in "ab")
	assert a.initialize(create_new=True, sysid="12345")
	assert a.attempt_to_acquire_leader() and not b.attempt_to_acquire_leader()
	assert a.get_cluster().leader.name == "a"
	assert a.update_leader(1000) and a.delete_leader()
	assert b.attempt_to_acquire_leader()
	assert a.get_cluster().leader.name == "b"
	PY
}

@test "limited token: npm's consul uses keys, a lock, a transaction and a watch" {
	needs node
	[ -e "$build/npm/node_modules" ] || skip "npm's consul is not installed"
	NODE_PATH=$build/npm/node_modules timeout 60 node --input-type=commonjs - <<-'JS'
	const assert = require("assert").strict;
	const {once} = require("events");
	const [host, port] = process.env.CONSUL_HTTP_ADDR.split(":");
	const defaults = {token: process.env.CONSUL_HTTP_TOKEN};
	const consul = new (require("consul"))({host, port, defaults});
	const set = (Key) => ({KV: {Verb: "set", Key, Value: "eA=="}});
	(async () => {
		assert.equal((await consul.kv.get("shared/motd")).Value, "hello");
		const {ID} = await consul.session.create();
		assert.equal(await consul.kv.set({key: "shop/lock", value: "", acquire: ID}), true);
		await assert.rejects(consul.kv.get("bank/password"), {statusCode: 403});
		await assert.rejects(consul.transaction.create([set("shop/a"), set("bank/a")]),
		    {statusCode: 403});
		const watch = consul.watch({method: consul.kv.get, options: {key: "shop/a"}});
		assert.equal((await once(watch, "change"))[0], undefined);
		const change = once(watch, "change");
		await consul.transaction.create([set("shop/a")]);
		assert.equal((await change)[0].Value, "x");
		watch.end();
	})();
	JS
}
