#!/bin/bash
# Times a hit of --git in a clean repository, beside a local hit of Turborepo from npm.
#
# FILES=20000    source files of about 4 kB
# RUNS=15        runs of each command, interleaved
# QUICK=1        a smoke run with few files and without Turborepo
#
# No time is asserted: the exit status is 0 unless something did not run, or a call was not a hit.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=1}" "${FILES:=20}"
: "${RUNS:=15}" "${FILES:=20000}" "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=tests/lib/common.bash
source tests/lib/common.bash
for command in git npm; do
	command -v "$command" >/dev/null || {
		echo "without $command: see make deps-servers"
		exit 0
	}
done
dir=$TMPDIR/bench-dcache-git
mkdir -p "$dir/app" && cd "$dir/app" || exit
trap 'rm -rf "$dir"' EXIT
export DCACHE_STORE=$dir/cache TURBO_TELEMETRY_DISABLED=1 TURBO_NO_UPDATE_NOTIFIER=1
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false

seq -f src/%g 0 $((FILES / 20)) | xargs mkdir -p
seq "$FILES" | awk '{ file = "src/" int($1 / 20) "/" $1 ".js"
	for (i = 0; i < 160; i++) print "export const v" i " = " $1 ";" >file
	close(file) }'
cat >package.json <<END
{"name": "app", "packageManager": "npm@$(npm --version)",
 "scripts": {"build": "echo >>../builds; mkdir -p dist; cp src/0/* dist"}}
END
echo '{"tasks": {"build": {"outputs": ["dist/**"]}}}' >turbo.json
printf '%s\n' dist node_modules .turbo >.gitignore
npm install --silent && git init -q 2>/dev/null && git add -A || exit
git -c gc.auto=0 -c user.name=test -c user.email=test@example.org commit -qm sources || exit

# measure NAME COMMAND...: times one build without old output, and records the time in ../NAME.
measure() {
	rm -rf dist
	bench_time -s ::: -o "../$1" "${@:2}" >../log 2>&1 && [ -s dist/1.js ] && return
	cat ../log >&2
	return 1
}
median() { sort -g "../$1" | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
by_dcache=(dcache run 30d --git . --output dist -- npm run build)
measure miss "${by_dcache[@]}" || exit
if [ -n "${QUICK-}" ]; then
	measure dcache "${by_dcache[@]}" && [ "$(wc -l <../builds)" -eq 1 ]
	exit
fi

npm install --silent --prefix ../peer turbo@2.11.18 || exit
measure miss ../peer/node_modules/.bin/turbo run build || exit
# Refresh the index, because git rereads every file that is as new as the index.
git status --porcelain
for ((i = 0; i < RUNS; i++)); do
	measure turbo ../peer/node_modules/.bin/turbo run build || exit
	measure native ../peer/node_modules/@turbo/linux-*/bin/turbo run build || exit
	# A new runner has the result, but no saved hashes of the files.
	rm -rf ../new && mkdir -m 700 ../new && cp -p ../cache/a-* ../new || exit
	DCACHE_STORE=$dir/new measure first "${by_dcache[@]}" || exit
	measure dcache "${by_dcache[@]}" || exit
done
[ "$(wc -l <../builds)" -eq 2 ] || exit

# report CASE NAME PEER_LABEL PEER_NAME: prints the median times of two measurements, and their
# ratio.
report() {
	awk -v name="$1" -v d="$(median "$2")" -v peer="$3" -v p="$(median "$4")" \
	    'BEGIN { printf "%s: %.3f s; %s: %.3f s; ratio %.2f\n", name, d, peer, p, p / d }'
	figure dcache "$1" s "$(median "$2")" "$3" "$(median "$4")"
}
report "a hit of --git with $FILES files" dcache turbo turbo
report "a hit of --git with $FILES files" dcache 'turbo without its launcher' native
report 'the first such hit in a checkout' first turbo turbo
