#!/bin/bash
# Times the restore of a real node_modules from MinIO on loopback, compared with npm and with a
# pipeline that verifies nothing.  Also measures how much memory a large result needs.
#
# RUNS=15        runs of dcache and of the pipeline, interleaved
# LARGE=2G       the size of the large result, which cannot be compressed
# QUICK=1        a smoke run with one small package
#
# No time is asserted: the exit status is 0 unless something did not run, or the files differ.
set -u -o pipefail

packages=(next@14.2.15 react@18.3.1 react-dom@18.3.1 typescript@5.6.3 eslint@8.57.1 jest@29.7.0
	webpack@5.95.0)
[ -z "${QUICK-}" ] || : "${RUNS:=1}" "${LARGE:=1M}"
: "${RUNS:=15}" "${LARGE:=2G}" "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=tests/lib/common.bash
source tests/lib/common.bash
# shellcheck source=tests/lib/s3.bash
source tests/lib/s3.bash
for command in minio npm zstd; do
	command -v "$command" >/dev/null || {
		echo "without $command: see make deps-servers"
		exit 0
	}
done
dir=$TMPDIR/bench-dcache-outputs
mkdir -p "$dir/app" && cd "$dir" || exit
trap 'stop_started; rm -rf "$dir"' EXIT
start_minio || exit
export DCACHE_STORE=s3://ci-data/cache npm_config_audit=false npm_config_fund=false
export npm_config_loglevel=error npm_config_update_notifier=false
cd app || exit
if [ -n "${QUICK-}" ]; then
	mkdir local
	echo '{"name": "local", "version": "1.0.0"}' >local/package.json
	packages=(./local)
fi
echo '{}' >package.json
npm install --package-lock-only "${packages[@]}" >/dev/null || exit

by_dcache=(dcache run 30d --file package-lock.json --output node_modules -- npm ci --prefer-offline)
describe() {
	find node_modules -printf '%p %y %m %n %l\n' | sort
	find node_modules -type f -exec sha256sum {} + | sort
}
"${by_dcache[@]}" >/dev/null || exit
describe >../expected
tar c node_modules | zstd -q >../peer.zst && s3_curl peer.zst -T ../peer.zst || exit
export -f s3_curl

# measure NAME COMMAND...: every command starts without the files, and with no writes pending.
measure() {
	rm -rf node_modules && sync
	bench_time -s ::: -o "../$1" "${@:2}" >/dev/null
}
# npm runs separately, so that its many writes cannot slow down only one of the other two commands.
for ((i = 0; i < 3 && i < RUNS; i++)); do measure npm npm ci --prefer-offline || exit; done
for ((i = 0; i < RUNS; i++)); do
	measure pipeline bash -o pipefail -c 's3_curl peer.zst | zstd -d | tar x' || exit
	measure dcache "${by_dcache[@]}" || exit
done
describe | cmp - ../expected || exit
files=$(find node_modules | wc -l)
median() { sort -g "../$1" | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
awk -v d="$(median dcache)" -v p="$(median pipeline)" -v n="$(median npm)" \
    -v tree="$(du -sm --apparent-size node_modules | cut -f 1) MiB in $files" \
    'BEGIN { printf "%s files: a hit takes %.2f s, %.2f times curl | zstd -d | tar x, and " \
    "%.2f times npm ci with its own cache filled\n", tree, d, d / p, d / n }'
figure dcache 'node_modules from a bucket' s "$(median dcache)" 'curl, zstd and tar' \
    "$(median pipeline)"
figure dcache 'node_modules from a bucket' s "$(median dcache)" 'npm ci' "$(median npm)"

# The peak is that of the largest process, which includes tar and zstd.
for store in "$DCACHE_STORE" "file:$dir/cache?size=10G"; do
	for outcome in miss hit; do
		rm -f large
		measure peak dcache -s "$store" run 1h --output large -- \
		    sh -c "echo >>../builds; head -c $LARGE /dev/urandom >large" || exit
		echo "$LARGE, ${store%%:*}, $outcome: $(awk 'END { print $3 }' ../peak) KiB at most"
	done
done
[ "$(wc -l <../builds)" -eq 2 ] || exit
figure dcache "peak memory for a result of $LARGE" MB \
    "$(awk '$3 > max { max = $3 } END { print max * 1024 / 1e6 }' ../peak)"
