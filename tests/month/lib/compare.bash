# Compares the mail of the month test with the list of expected messages.

# entries_before FILE END: prints each entry from before END ("day  4 00:00") as one line.
entries_before() {
	awk -v end="$2" '
	function flush() { if (entry != "" && substr(entry, 1, 12) < end) print entry }
	/^(#|$)/ { next }
	/^ / { sub(/^ +/, ""); entry = entry "\t" $0; next }
	{ flush(); $2 = sprintf("%2d", $2); entry = $0 }
	END { flush() }' "$1"
}

# compare_mail EXPECTED MAILBOX END: each pattern must match one message, and each message one
# pattern.  Prints the differences in the order of time, and fails if there are any.
compare_mail() {
	local patterns messages pattern i differences=()
	mapfile -t patterns < <(entries_before "$1" "$3")
	mapfile -t messages < <(entries_before "$2" "$3")
	for pattern in "${patterns[@]}"; do
		for i in "${!messages[@]}"; do
			# The line counts must be equal too, or a * could match extra lines.
			# shellcheck disable=SC2053
			[[ ${messages[i]} == $pattern &&
			    ${messages[i]//[^$'\t']/} == "${pattern//[^$'\t']/}" ]] || continue
			unset 'messages[i]'
			continue 2
		done
		differences+=("missing: $pattern")
	done
	differences+=("${messages[@]/#/extra:   }")
	if [ ${#differences[@]} -eq 0 ]; then
		echo "${#patterns[@]} messages, all as expected"
		return 0
	fi
	printf '%s\n' "${differences[@]}" | sort -b -k 3,3n -k 4 | sed 's/\t/\n             /g'
	return 1
}
