# Compares share/saga.schema.json with `sagarun check`, using Debian's python3-jsonschema.

load ../lib/sagarun

setup() {
	sagarun_setup
	# Debian's Python packages are installed only for Debian's own interpreter.
	python=/usr/bin/python3
	"$python" -c 'import jsonschema' 2>/dev/null || skip "python3-jsonschema is not installed"
	tests=$BATS_TEST_DIRNAME/../..
}

@test "the JSON Schema accepts exactly the definitions that sagarun accepts" {
	"$python" "$tests/sagarun/servers/saga-schema.py" "$tests/../share/saga.schema.json" \
	    "$tests/sagarun/fuzz/corpus/saga_def/every-key.json" \
	    "$tests"/../examples/sagas/*.json >&3
}
