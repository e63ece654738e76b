# Debian's Python clients for Consul, run against raftd: python3-consul, and the class in which
# Patroni stores its cluster state.  These tests do not need PostgreSQL.
bats_require_minimum_version 1.5.0

load ../lib/raftd

setup() {
	raftd_setup
	# Only Debian's interpreter finds Debian's packages.
	python=/usr/bin/python3
	"$python" -c 'import consul' 2>/dev/null || skip "python3-consul is not installed"
	start_raftd
}

teardown() {
	raftd_teardown
}

# py: runs the program on stdin.  It can use `host`, `port`, and raises(kind, function,
# argument...), which returns the text of the expected exception.
py() {
	{
		cat <<-'PY'
		import os
		host, port = os.environ["RAFTD_STORE"].removeprefix("http://").split(":")
		port = int(port)
		def raises(kind, function, *args, **named):
		    try:
		        function(*args, **named)
		    except kind as e:
		        return str(e)
		    raise AssertionError("it did not fail")
		PY
		cat
	} >program.py
	timeout 60 "$python" program.py
}

@test "python3-consul: the client puts, gets, lists and deletes keys" {
	py <<-'PY'
	import consul
	c = consul.Consul(host, port)
	index, data = c.kv.get("py/a")
	assert data is None and int(index) > 0
	assert c.kv.put("py/a", "1") is True
	assert c.kv.put("py/ü b", b"\x00\xff", flags=5) is True
	index, data = c.kv.get("py/a")
	assert data["Value"] == b"1" and data["ModifyIndex"] == int(index)
	_, data = c.kv.get("py/", recurse=True)
	assert [d["Value"] for d in data] == [b"1", b"\x00\xff"] and data[1]["Flags"] == 5
	_, data = c.kv.get("py", keys=True)
	assert data == ["py/a", "py/ü b"]
	_, data = c.kv.get("", keys=True, separator="/")
	assert data == ["py/"]
	assert c.kv.put("py/a", "2", cas=0) is False
	assert c.kv.put("py/a", "2", cas=int(index)) is True
	assert c.kv.put("py/empty", "") is True
	assert c.kv.get("py/empty")[1]["Value"] is None
	assert c.kv.delete("py/a") is True and c.kv.get("py/a")[1] is None
	assert c.kv.delete("py/", recurse=True) is True
	assert c.kv.get("py/", recurse=True)[1] is None
	PY
}

@test "python3-consul: a blocking query returns on a change or at its timeout" {
	py <<-'PY'
	import consul, threading
	c = consul.Consul(host, port)
	c.kv.put("w", "1")
	index, _ = c.kv.get("w")
	later, data = c.kv.get("w", index=index, wait="1s")
	assert later == index and data["Value"] == b"1"
	threading.Timer(0.2, lambda: consul.Consul(host, port).kv.put("w", "2")).start()
	later, data = c.kv.get("w", index=index, wait="60s")
	assert int(later) > int(index) and data["Value"] == b"2"
	PY
}

@test "python3-consul: a session holds a lock until it is released or the session is destroyed" {
	py <<-'PY'
	import consul
	c = consul.Consul(host, port)
	a = c.session.create(name="p", ttl=10, lock_delay=0, behavior="delete")
	b = c.session.create(lock_delay=0)
	assert c.kv.put("py/l", "a", acquire=a) is True
	assert c.kv.put("py/l", "b", acquire=b) is False
	assert c.kv.get("py/l")[1]["Session"] == a
	assert c.session.info(a)[1]["Behavior"] == "delete"
	assert {s["ID"] for s in c.session.list()[1]} == {a, b}
	assert c.session.renew(a)["ID"] == a
	assert c.session.destroy(a) is True
	assert c.kv.get("py/l")[1] is None
	assert c.kv.put("py/l", "b", acquire=b) is True
	assert c.kv.put("py/l", "", release=b) is True
	assert "not found" in raises(consul.NotFound, c.session.renew, a)
	assert "invalid session" in raises(consul.ConsulException, c.kv.put, "py/l", "x", acquire=a)
	PY
}

@test "python3-consul: the status, operator, agent and catalog calls describe the single node" {
	py <<-'PY'
	import consul
	c = consul.Consul(host, port)
	leader = "%s:%d" % (host, port)
	assert c.status.leader() == leader and c.status.peers() == [leader]
	servers = c.operator.raft_config()["Servers"]
	assert [s["Leader"] for s in servers] == [True]
	name = c.agent.self()["Config"]["NodeName"]
	assert c.agent.members()[0]["Name"] == name
	assert c.catalog.nodes()[1][0]["Node"] == name
	assert c.catalog.datacenters() == ["dc1"]
	PY
}

# patroni: like py, but also defines `node(name)`, which returns a member of the cluster "demo".
patroni() {
	"$python" -c 'import patroni' 2>/dev/null || skip "patroni is not installed"
	{
		cat <<-'PY'
		from patroni.dcs.consul import Consul
		def node(name, **settings):
		    return Consul({"host": "%s:%d" % (host, port), "scope": "demo", "name": name,
		                   "ttl": 30, "loop_wait": 2, "retry_timeout": 5,
		                   "namespace": "/service/", **settings})
		member = {"role": "master", "state": "running", "version": "3.0.2",
		          "conn_url": "postgres://127.0.0.1:5432/postgres",
		          "api_url": "http://127.0.0.1:8008/patroni"}
		PY
		cat
	} | py
}

@test "patroni: a cluster starts, has one leader, and changes its leader" {
	patroni <<-'PY'
	a, b = node("n1"), node("n2")
	assert a.get_cluster().is_unlocked()
	assert a.initialize(create_new=True, sysid="12345")
	assert not b.initialize(create_new=True, sysid="54321")
	for n in a, b:
	    assert n.touch_member(member)
	assert a.attempt_to_acquire_leader()
	assert not b.attempt_to_acquire_leader()
	cluster = b.get_cluster()
	assert cluster.initialize == "12345" and cluster.leader.name == "n1"
	assert sorted(m.name for m in cluster.members) == ["n1", "n2"]
	assert cluster.leader.data["conn_url"] == member["conn_url"]

	a.get_cluster()
	assert a.update_leader(1000)
	assert a.get_cluster().last_lsn == 1000
	assert a.delete_leader()
	assert b.attempt_to_acquire_leader()
	assert a.get_cluster().leader.name == "n2"
	PY
}

@test "patroni: a configuration update with an outdated index is refused" {
	patroni <<-'PY'
	import json
	n = node("n1")
	assert n.set_config_value(json.dumps({"ttl": 30}))
	config = n.get_cluster().config
	assert config.data == {"ttl": 30}
	assert n.set_config_value(json.dumps({"ttl": 40}), config.index)
	assert not n.set_config_value(json.dumps({"ttl": 50}), config.index)
	assert n.get_cluster().config.data == {"ttl": 40}
	assert n.manual_failover("n1", "n2")
	assert n.get_cluster().failover.candidate == "n2"
	assert n.set_history_value("[]")
	assert n.delete_cluster()
	assert n.get_cluster().config is None
	PY
}

@test "patroni: a replica's watch returns when the leader key is deleted" {
	patroni <<-'PY'
	import threading
	a, b = node("n1"), node("n2")
	a.touch_member(member)
	assert a.attempt_to_acquire_leader()
	a.get_cluster()
	leader = b.get_cluster().leader
	b.watch(leader.index, 60) # the first one never waits
	threading.Timer(0.2, a.delete_leader).start()
	assert b.watch(leader.index, 60)
	assert b.get_cluster().is_unlocked()
	PY
}

@test "patroni: a session that ended is recreated" {
	patroni <<-'PY'
	import consul
	a = node("n1")
	a.touch_member(member)
	assert a.attempt_to_acquire_leader()
	c = consul.Consul(host, port)
	for s in c.session.list()[1]:
	    c.session.destroy(s["ID"])
	assert a.get_cluster().is_unlocked()
	assert a.attempt_to_acquire_leader()
	assert a.get_cluster().leader.name == "n1"
	PY
}
