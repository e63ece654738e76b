# Execute a command against the state of a stream.
page=docs/reference/evlog-handle.1.md quote='evlog handle account-7 -e account.jq'
properties=''
tool='evlog handle "$name" -q -e notes.jq -d note="$value"' command=''
prepare() {
	evlog init
	echo 'def init: []; def evolve($e): . + [$e.data.note];
	    def decide: {type: "Noted", data: .command};' >notes.jq
}
effect() { evlog fold -e notes.jq -- "$name" | jq -r '.[]'; }
