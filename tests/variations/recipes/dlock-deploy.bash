# Let one deployment run at a time.
page=docs/dlock/README.md quote='dlock -w 10m production'
properties='job input exclusive'
tool='dlock -w 10m "$name"'
effect() {
	cat results
	check 'a lock is still held' test -z "$(dlock ls --json)"
}
