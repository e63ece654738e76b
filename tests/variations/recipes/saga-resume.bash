# An import that continues after a crash, and never runs twice for one id.
page=docs/sagarun/README.md quote='sagarun run import -i monday'
properties='job input steps exclusive' keeps=distinct
tool='sagarun run "$name" -i "$value" --'
job='sagarun step download -- sh -c '\''echo "$1" >>downloads'\'' sh "$1"
sagarun step load -- work "$1"'
prepare() { touch downloads; }
effect() {
	cat results
	sort downloads | uniq -d | sed 's/$/ was downloaded twice/'
}
