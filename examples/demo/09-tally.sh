#!/bin/bash
# Instruments a build script with tracing spans, metrics and structured logs.
set -u

# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'Where does the time of a build go?'
export SPAN_STORE=$PWD/traces TALLY_STORE=$PWD/counts

# Create three source files of different sizes, and a fourth that does not compile.
for i in 1 100 1000; do
	seq -f "int part${i}_%.0f(int x) { return x * 3 + 1; }" 1 $i >part$i.c
done
echo 'int broken(void) { return }' >broken.c
cat >build.sh <<'END'
for source in *.c; do
	span run "compile $source" -- cc -O1 -c "$source" &&
	    tally inc objects_total "kind=c" ||
	    jlog error "$source does not compile" 2>>build.log
done
span event compiled
span run link -- ld -r -o all.o *.o
END

say "Each command runs in a named span, and so does the whole build:"
show "cat build.sh"
show "span run build -- tally time build_seconds -- sh build.sh 2>said"

say "Where did the time go?"
show "span tree"

say "The metrics are in Prometheus format:"
show "tally show objects_total"
show "tally show build_seconds | tail -n 2"

say "Each log line has the ids of its trace and span:"
show "jq -c '[.level, .msg, .trace_id]' build.log"

shown 'A shell script produced spans, metrics, and log lines that are linked to its trace.'
