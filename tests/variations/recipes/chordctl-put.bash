# Store a value in the ring.
page=README.md quote='chordctl put pages/v2'
properties=server keeps=last
tool='chordctl put "$name" "$value"' command=''
prepare() { use_daemon chordd && chordctl check -w 1m; }
effect() { chordctl get -- "$name" && echo; }
