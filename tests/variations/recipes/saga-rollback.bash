# A step's undo removes a new directory if a later step fails.  Another customer's directory stays.
page=docs/reference/sagarun-script.1.md quote='**`--undo TEXT`**'
properties='job saga steps undo-text fails exclusive' keeps=none
tool='sagarun run "$name" --recover --'
job='export NEW="$1"
sagarun step create --undo '\''rm -rf "customers/$NEW"'\'' -- mkdir "customers/$1"
sagarun step attach -- sh -c '\''work "$1"; exit 1'\'' sh "$1"'
prepare() { mkdir -p customers/Acme; }
effect() {
	check 'Acme is deleted' test -d customers/Acme
	find customers -mindepth 1 ! -name Acme -printf '%f is left\n'
}
