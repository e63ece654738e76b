# Remove a new directory if a later step fails.  The directory of another customer must stay.
properties='job steps undo fails exclusive' keeps=none
tool='sagarun run "$name" --recover --'
job='sagarun step create --undo "rm -rf customers/$1" -- mkdir "customers/$1"
sagarun step attach -- sh -c '\''work "$1"; exit 1'\'' sh "$1"'
prepare() { mkdir -p customers/Acme; }
effect() {
	check 'Acme is deleted' test -d customers/Acme
	find customers -mindepth 1 ! -name Acme -printf '%f is left\n'
}
