# browser: loads a daemon's web page in Chromium, for the suites in tests/PRODUCT/servers.
#
# bats: load ../lib/browser     Screenshots are saved in $B/screenshots for manual review.

browser_setup() {
	needs chromium
	mkdir -p "$B/screenshots"
}

# browse URL [OPTION...]: loads the page with virtual time, which advances as fast as the node
# replies.
browse() {
	local page=$1
	shift
	HOME=$PWD timeout 120 chromium --headless --no-sandbox --disable-gpu --hide-scrollbars \
	    --user-data-dir="$PWD/profile" --virtual-time-budget=15000 "$@" "$page" 2>>chromium.log
}

# read_page URL: prints the text of the page, one line per element.
read_page() {
	browse "$1" --dump-dom | sed -n "/<body/,/<footer/p" | sed "s/<[^>]*>/\n/g" |
	    grep -v "^[[:space:]]*$"
}

# take_screenshot NAME URL dark|light WIDTH,HEIGHT: saves a screenshot in the given color scheme,
# and checks that it is not blank.
take_screenshot() {
	local file=$B/screenshots/$1.png scheme=1
	[ "$3" = light ] || scheme=0
	rm -f "$file"
	browse "$2" --blink-settings=preferredColorScheme=$scheme --window-size="$4" \
	    --screenshot="$file" >/dev/null
	[ "$(head -c 4 "$file" | tail -c 3)" = PNG ]
	# A screenshot of a blank page of this size takes 5 KB.
	[ "$(stat -c %s "$file")" -gt 20000 ]
}

# drive <SCRIPT: operates the page with mouse and keyboard; see browser_driver.js.
drive() { timeout 900 node "${BASH_SOURCE[0]%/*}/browser_driver.js" 3>&-; }
