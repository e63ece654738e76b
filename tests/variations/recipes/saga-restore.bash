# Restore an edited file if the health check fails.
page=docs/sagarun/README.md quote='old=$(mktemp -p "$SAGA_UNDO_DIR")'
properties='job saga fails exclusive' keeps=none
tool='sagarun run "$name" --recover --'
job='set -eu
old=$(mktemp -p "$SAGA_UNDO_DIR")
cp app.conf "$old"
sagarun on-rollback cp "$old" app.conf
sed -i s/good/bad/ app.conf
sh -c '\''work "$1"; grep -q good app.conf'\'' sh "$1"'
prepare() { echo good >app.conf; }
effect() { check 'app.conf is not restored' grep -q good app.conf; }
