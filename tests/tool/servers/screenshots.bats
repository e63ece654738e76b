# scripts/screenshots still works with the current commands and pages.
bats_require_minimum_version 1.5.0

load ../../lib/common

# png_size FILE: prints the width and the height from the header of a PNG file.
png_size() { od -An --endian=big -tu4 -j 16 -N 8 "$1" | tr -s ' '; }

@test "the screenshot script reproduces each PNG in docs/images at the same size" {
	local root=$BATS_TEST_DIRNAME/../../.. picture
	needs chromium
	needs faketime
	unshare --map-root-user --uts --mount true || skip "user namespaces are not available"
	cd "$BATS_TEST_TMPDIR" || return
	"$root/scripts/screenshots" images 3>&-
	[ "$(ls images)" = "$(cd "$root/docs/images" && ls -- *.png)" ]
	for picture in images/*; do
		[ "$(png_size "$picture")" = "$(png_size "$root/docs/$picture")" ]
		# An empty page of that size has 5 KB.
		[ "$(stat -c %s "$picture")" -gt 20000 ]
	done
}

@test "the chart of the chordd guide shows the current results of chordsim" {
	local root=$BATS_TEST_DIRNAME/../../..
	"$root/scripts/chord-chart" | diff - "$root/docs/images/chordsim.svg"
}
