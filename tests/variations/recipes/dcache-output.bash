# Cache the output of a command.  Each call gets the output, but each value is computed only once.
page=docs/dcache/README.md quote='dcache run 1h --tag deploy --'
properties='job input output'
tool='dcache run 1h --tag "$name" --' command='./job "$value" >>"$site/received"'
effect() {
	cat received
	# On a busy machine, a background process can outlast the time for which dcache waits.
	! grep -q 'not cached: a process .* can still write' "$CELL/log" || return 0
	sort results | uniq -d | sed 's/$/ was computed twice/'
}
