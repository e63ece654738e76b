# An import that continues after a crash, and never runs twice for one id.  The first attempt of
# the download fails.
page=docs/sagarun/README.md quote='sagarun run import -i monday'
properties='job input saga steps exclusive' keeps=distinct
tool='sagarun run "$name" -i "$value" --'
again='sagarun run "$name" -i "$value" --again --'
job='sagarun step download --retry 3 --delay 1ms -- \
    sh -c '\''[ "$SAGA_ATTEMPT" -gt 1 ] || exit 75; echo "$1" >>downloads'\'' sh "$1"
sagarun step load -- work "$1"'
prepare() { touch downloads; }
effect() {
	cat results
	sort downloads | uniq -d | sed 's/$/ was downloaded twice/'
}
