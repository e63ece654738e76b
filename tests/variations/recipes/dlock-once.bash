# Run a daily job on only one of several hosts.
page=docs/dlock/README.md quote='dlock --once=1d -w 1h report'
properties='job input exclusive waits server' keeps=first
tool='dlock --once=1d -w 1h "$name"'
again='dlock --once=1d --rerun-failed -w 1h "$name"'
prepare() { use_redis; }
