# Restore the previous state, here a file, if the health check fails.
properties='job steps fails exclusive' keeps=none
tool='sagarun run "$name" --recover --'
job='mkdir -p scratch; cp app.conf scratch
sagarun step edit --undo "cp scratch/app.conf ." -- sed -i s/good/bad/ app.conf
sagarun step health -- sh -c '\''work "$1"; grep -q good app.conf'\'' sh "$1"'
prepare() { echo good >app.conf; }
effect() { check 'app.conf is not restored' grep -q good app.conf; }
