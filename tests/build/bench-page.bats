# scripts/bench-page turns the figures of one run into tables and a chart.
bats_require_minimum_version 1.5.0

load ../lib/figures

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export FIGURES=$PWD/figures
	mkdir -p docs/images
	printf '%s\n' before '<!-- figures: tool -->' '| old |' '' after >docs/benchmarks.md
	cp docs/benchmarks.md old
	figure tool writes events/s '5e4 / 2' other 5000 disk 1.5e6
	figure tool 'a call' ms 2.5 other 2
	figure tool 'a large store' ms 1 'shoal, a small store' 1
	figure tool overlap ms 0 other 1000
}
bench_page() { "$BATS_TEST_DIRNAME/../../scripts/bench-page" figures docs; }

@test "a ratio above 1 means shoal is faster, for rates and times; a ratio below 1 is bold" {
	echo complete >>figures
	bench_page
	diff - docs/benchmarks.md <<-'END'
		before
		<!-- figures: tool -->
		| case | shoal | peer | ratio | limit |
		|---|---|---|---|---|
		| writes | 25k events/s | 5000 (other) | 5 | 1.50M (disk) |
		| a call | 2.50 ms | 2 (other) | **0.80** | |
		| a large store | 1 ms | 1 (shoal, a small store) | 1 | |
		| overlap | 0 ms | 1000 (other) | | |

		after
	END
	[ "$(grep -c '<circle' docs/images/benchmarks.svg)" = 2 ]
}

@test "no page changes if the benchmark run is incomplete or lacks the figures for a table" {
	run -65 bench_page
	[[ $output == *'not from a complete run'* ]]
	echo complete >>figures
	echo '<!-- figures: absent -->' >docs/other.md
	run -65 bench_page
	[[ $output == *"no figures for 'absent'"* ]]
	cmp old docs/benchmarks.md
}

@test "a benchmark run records its make command with the settings that were changed" {
	mkdir -p tests/tool/bench
	ln -s "$BATS_TEST_DIRNAME/../lib" tests/lib
	echo ': "${RUNS:=9}" "${WIDTH:=9}"' >tests/tool/bench/tool.sh
	env -i PATH="$PATH" B=. TMPDIR="$PWD/tmp" RUNS=2 "$BATS_TEST_DIRNAME/../../scripts/bench"
	grep -F '`make bench RUNS=2`' figures.tsv
}
