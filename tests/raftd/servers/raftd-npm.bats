# The unmodified Consul client from npm, run against raftd.
bats_require_minimum_version 1.5.0

load ../lib/raftd

setup() {
	needs node
	modules=$(realpath "$BATS_TEST_DIRNAME/../../..")/build/npm/node_modules
	[ -e "$modules" ] || skip "npm's consul is not installed"
	raftd_setup
	start_raftd
}

teardown() {
	raftd_teardown
}

# js: runs the program on stdin.  It can use the client `consul`, node's `assert`, and
# fails(promise), which returns the error that the promise must be rejected with.
js() {
	{
		cat <<-'JS'
		const assert = require("assert").strict;
		const Consul = require("consul");
		const no = undefined; // what the client makes of `false`
		const url = new URL(process.env.RAFTD_STORE);
		const consul = new Consul({host: url.hostname, port: url.port});
		const fails = async (promise) => {
			try { await promise; } catch (e) { return e; }
			assert.fail("it did not fail");
		};
		(async () => {
		JS
		cat
		echo '})().then(process.exit, (e) => { console.log(e); process.exit(1); });'
	} >program.js
	NODE_PATH=$modules timeout 60 node program.js
}

@test "npm: the consul client sets, gets, lists and deletes keys" {
	js <<-'JS'
	assert.equal(await consul.kv.get("a b/ü"), undefined);
	assert.equal(await consul.kv.set("a b/ü", "1"), true);
	assert.equal(await consul.kv.set({key: "a b/z", value: "2", flags: "18446744073709551615"}),
	    true);
	const one = await consul.kv.get("a b/ü");
	assert.equal(one.Key, "a b/ü");
	assert.equal(one.Value, "1");
	assert.equal(one.CreateIndex, one.ModifyIndex);
	assert.deepEqual(await consul.kv.get({key: "a b/ü", raw: true}), Buffer.from("1"));
	assert.deepEqual((await consul.kv.get({key: "a ", recurse: true})).map((e) => e.Value),
	    ["2", "1"]);
	assert.deepEqual(await consul.kv.keys(), ["a b/z", "a b/ü"]);
	assert.deepEqual(await consul.kv.keys({key: "", separator: "/"}), ["a b/"]);

	assert.equal(await consul.kv.set({key: "a b/ü", value: "3", cas: "0"}), no);
	assert.equal(await consul.kv.set({key: "a b/ü", value: "3", cas: one.ModifyIndex}), true);
	assert.equal(await consul.kv.del({key: "a b/ü", cas: one.ModifyIndex}), no);
	assert.equal(await consul.kv.del("a b/ü"), true);
	assert.equal(await consul.kv.set("empty", ""), true);
	assert.equal((await consul.kv.get("empty")).Value, null);
	assert.equal(await consul.kv.del({recurse: true}), true);
	assert.equal((await fails(consul.kv.keys("a"))).statusCode, 404);
	JS
}

@test "npm: binary values round-trip" {
	js <<-'JS'
	const all = Buffer.from(Array.from({length: 256}, (_, i) => i));
	assert.equal(await consul.kv.set("bytes", all), true);
	assert.deepEqual((await consul.kv.get({key: "bytes", buffer: true})).Value, all);
	assert.deepEqual(await consul.kv.get({key: "bytes", raw: true}), all);
	JS
}

@test "npm: the consul client creates, lists, renews and destroys sessions" {
	js <<-'JS'
	const {ID} = await consul.session.create({name: "x", ttl: "15s", lockdelay: "1s",
	    behavior: "delete"});
	const info = await consul.session.info(ID);
	assert.equal(info.ID, ID);
	assert.equal(info.Name, "x");
	assert.equal(info.TTL, "15s");
	assert.equal(info.LockDelay, 1e9);
	assert.equal(info.Behavior, "delete");
	assert.deepEqual((await consul.session.node(info.Node)).map((s) => s.ID), [ID]);
	assert.equal((await consul.session.list()).length, 1);
	assert.equal((await consul.session.renew(ID))[0].ID, ID);
	await consul.session.destroy(ID);
	assert.equal(await consul.session.info(ID), undefined);

	const e = await fails(consul.session.renew(ID));
	assert.equal(e.statusCode, 404);
	assert.match(e.message, /not found/);
	assert.match((await fails(consul.session.create({ttl: "1s"}))).message,
	    /Invalid Session TTL/);
	JS
}

@test "npm: only one session at a time can acquire a lock, and only the holder can release it" {
	js <<-'JS'
	const a = (await consul.session.create({lockdelay: "0s"})).ID;
	const b = (await consul.session.create({lockdelay: "0s"})).ID;
	const take = (id) => consul.kv.set({key: "lock", value: id, acquire: id,
	    flags: "3304740253564472344"});
	assert.equal(await take(a), true);
	assert.equal(await take(b), no);
	assert.equal((await consul.kv.get("lock")).Session, a);
	assert.equal(await consul.kv.set({key: "lock", value: "", release: b}), no);
	assert.equal(await consul.kv.set({key: "lock", value: "", release: a}), true);
	assert.equal(await take(b), true);
	assert.equal((await consul.kv.get("lock")).LockIndex, 2);
	const e = await fails(consul.kv.set({key: "lock", value: "", acquire: "bad"}));
	assert.equal(e.statusCode, 500);
	assert.match(e.message, /invalid session "bad"/);
	JS
}

@test "npm: a watch sees each change, and a removal" {
	js <<-'JS'
	const watch = consul.watch({method: consul.kv.get, options: {key: "w"}});
	const seen = [];
	const done = new Promise((resolve, reject) => {
		watch.on("error", reject);
		watch.on("change", (data) => {
			seen.push(data && data.Value);
			if (seen.length === 1) consul.kv.set("w", "1");
			if (seen.length === 2) consul.kv.set("w", "2");
			if (seen.length === 3) consul.kv.del("w");
			if (seen.length === 4) resolve();
		});
	});
	await done;
	watch.end();
	assert.deepEqual(seen, [undefined, "1", "2", undefined]);
	JS
}

@test "npm: a valid transaction succeeds, and a failed transaction returns 409 and writes nothing" {
	js <<-'JS'
	const value = (text) => Buffer.from(text).toString("base64");
	const made = await consul.transaction.create([
		{KV: {Verb: "set", Key: "t/a", Value: value("1")}},
		{KV: {Verb: "check-not-exists", Key: "t/b"}},
		{KV: {Verb: "get", Key: "t/a"}},
	]);
	assert.equal(made.Errors, null);
	assert.equal(made.Results[1].KV.Value, value("1"));
	const e = await fails(consul.transaction.create([
		{KV: {Verb: "set", Key: "t/b", Value: value("2")}},
		{KV: {Verb: "cas", Key: "t/a", Value: value("2"), Index: 1}},
	]));
	assert.equal(e.statusCode, 409);
	assert.equal(await consul.kv.get("t/b"), undefined);
	JS
}

@test "npm: the status, agent and catalog calls describe the single node" {
	js <<-'JS'
	const leader = await consul.status.leader();
	assert.equal(leader, url.host);
	assert.deepEqual(await consul.status.peers(), [leader]);
	const self = await consul.agent.self();
	assert.equal(self.Config.Datacenter, "dc1");
	assert.equal((await consul.agent.members())[0].Name, self.Config.NodeName);
	assert.equal((await consul.catalog.node.list())[0].Node, self.Config.NodeName);
	assert.deepEqual(await consul.catalog.datacenters(), ["dc1"]);
	JS
}
