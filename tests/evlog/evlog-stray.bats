# A stray file in 'log' that is named like a segment must not cause the loss of events.

load lib/evlog

setup() { evlog_setup; }
teardown() { evlog_teardown; }

append_numbers() { seq "$1" "$2" | evlog append a -q -t T "${@:3}"; }
segment() { printf 'log/%016x.evl' "$1"; }

# Writes the events 1 to 403, so that new segments start at the sequences 204 and 401.  The store
# 'early' is a copy that has only the first three events.
write_store() {
	evlog init --segment-size 16K
	append_numbers 1 3
	cp -a s early
	append_numbers 4 203
	append_numbers 204 400
	append_numbers 401 403
	[ -e "s/$(segment 204)" ]
	[ -e "s/$(segment 401)" ]
}

# refuses FILE VERB...: the verb names the file, exits with status 8 and does not change the log.
refuses() {
	sha256sum s/log/* >before
	run -8 evlog "${@:2}"
	[[ $output == *"$1"*"move it out"*"run 'evlog repair'"* ]]
	sha256sum s/log/* | cmp - before
}

is_complete_after_repair() {
	run -0 evlog repair
	[ -z "$output" ]
	append_numbers 404 404 -x 402
	evlog verify --deep
	evlog read a -o data | cmp - <(seq 404)
}

# Tries the file under names inside a full segment, inside the active segment, and after the log.
try_as_stray_file() { # FILE
	local base stray verb
	mv s original
	for base in 2 205 402 404 200000; do
		rm -rf s
		cp -a original s
		evlog reindex
		stray=$(segment "$base")
		cp "$1" "s/$stray"
		for verb in verify repair compact; do refuses "$stray" "$verb"; done
		# The next command has to recover the store, as after a reboot.
		rm s/ctl
		refuses "$stray" repair
		[ "$base" -lt 401 ] || refuses "$stray" read a
		rm -f "s/$stray"
		is_complete_after_repair
	done
}

@test "an empty file that is named like a segment is ignored" {
	write_store
	mv s original
	for base in 2 205 402 404 200000; do
		rm -rf s
		cp -a original s
		touch "s/$(segment "$base")"
		rm s/ctl
		run -0 --separate-stderr evlog read a -o data
		[ "$output" = "$(seq 403)" ]
		[ -z "$stderr" ]
		append_numbers 404 700 -x 402
		append_numbers 701 701
		for verb in verify repair compact reindex stat; do evlog "$verb"; done
		evlog backup "saved-$base"
		rm -rf s
		evlog restore "saved-$base"
		evlog read a -o data | cmp - <(seq 701)
	done
}

@test "reading commands exit 8 if the log contains a segment from a diverged copy of the store" {
	write_store
	append_numbers 4 180 -s early
	yes '"alien"' | head -n 210 | evlog append a -q -t T -s early
	append_numbers 1 1 -s early
	echo 'def init: []; def evolve($e): . + [$e.data];' >all.jq
	echo .data >data.jq
	evlog cursor set c 185
	cp "early/$(segment 181)" s/log
	while read -ra verb; do
		echo "${verb[*]}"
		run -8 evlog "${verb[@]}" </dev/null
		[[ $output != *alien* && $output == *overlaps* ]]
	done <<-'END'
	read a
	read a -r
	read a --from 185 -n 2
	read a* --after 185
	read --all --after 185
	read --all -r
	get 185
	tail a -n 220
	export
	export --move --from 185
	fold a -e all.jq
	handle a -e all.jq -- true
	next c
	consume c -- cat
	project p -j data.jq --into cmd:cat
	END
	rm -f "s/$(segment 181)"
	is_complete_after_repair
}

@test "an old copy of a segment under another name is reported" {
	write_store
	try_as_stray_file "early/$(segment 1)"
}

@test "a copy of the active segment under another name is reported" {
	write_store
	try_as_stray_file "original/$(segment 401)"
}

@test "a copy of a segment is reported even if its header is damaged" {
	write_store
	sed '1s/./X/' "s/$(segment 401)" >file
	try_as_stray_file file
}

@test "a segment of another store is reported" {
	write_store
	append_numbers 1 9 -s other
	try_as_stray_file "other/$(segment 1)"
}

@test "an overlapping segment from a diverged copy of the store is reported" {
	write_store
	append_numbers 4 180 -s early
	append_numbers 181 190 -s early
	cp "early/$(segment 181)" s/log
	refuses "$(segment 181)" repair
	rm "s/$(segment 181)"
	is_complete_after_repair
}

@test "repair refuses a renamed segment file and reports its original name" {
	write_store
	for base in 1 204 401; do
		mv "s/$(segment "$base")" "s/$(segment $((base + 1)))"
		refuses "$(segment $((base + 1)))" repair
		[[ $output == *"the header of $(basename "$(segment "$base")");"* ]]
		mv "s/$(segment $((base + 1)))" "s/$(segment "$base")"
	done
	is_complete_after_repair
}

@test "backup does not add a stray file to a good backup" {
	write_store
	touch "s/$(segment 500)"
	evlog backup saved
	echo notes >"s/$(segment 2)"
	refuses "$(segment 2)" backup saved
	rm -rf s
	evlog restore saved
	is_complete_after_repair
}

@test "repair fixes segments that were emptied, but refuses an unrelated file among the segments" {
	evlog init --segment-size 64K
	for _ in 1 2 3 4 5; do seq 1000 | evlog append a -q -t T; done
	files=(s/log/*.evl)
	[ ${#files[@]} -ge 4 ]
	echo notes >s/log/0000000000000002.evl
	run -8 evlog repair
	[[ $output == *"cannot use 'log/0000000000000002.evl'"* ]]
	rm -f s/log/0000000000000002.evl "${files[@]:1:2}"
	touch "${files[@]:1:2}"
	evlog repair
	evlog append a -q -t T -x 4999 <<<1
	evlog verify --deep
}
