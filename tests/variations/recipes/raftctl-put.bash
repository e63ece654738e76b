# Store a setting in the cluster.
page=README.md quote='raftctl put version v1'
properties=server keeps=last
tool='raftctl put "$name" "$value"' command=''
prepare() { use_daemon raftd; }
effect() { stored=$(raftctl get -- "$name") && printf '%s\n' "$stored"; }
