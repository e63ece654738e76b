# shellcheck shell=bash disable=SC2154
# promises: checks shoal's guarantees against the journal and the hosts' data. fleet sources this
# file inside its namespaces. Each check prints its counts, and fails if the guarantee was violated.

table=()
promise() { # WHAT FUNCTION
	local kept=yes counted
	counted=$("$2" 2>&1) || kept=NO
	table+=("$1"$'\t'"$kept"$'\t'"$counted")
}
show_promises() {
	printf '%s\n' "${table[@]}" | awk -F '\t' '{ printf "%-34s %-4s %s\n", $1, $2, $3 }'
	[[ ${table[*]} != *$'\t'NO$'\t'* ]]
}
count_day() {
	promise "each --once job ran once per slot" bills
	promise "no two leaders of the service" leaders
	promise "each order shipped once" orders
	promise "read model equals the log" models
	promise "every saga finished" sagas
	promise "settings the same everywhere" settings
	promise "each host reports a problem once" mails
}
count_restored() {
	promise "nothing left running" processes
	promise "backups can be restored" backups
	promise "fencing works after the restore" fences
}

# A slot may run again only if a fault hit the host of its previous run.
bills() {
	awk -v minute="$MINUTE" '
	/has recovered|loses|is cut|hears/ { down[$1] = $3 != "recovered"; hurt[$1] = NR }
	$2 == "begins-bill" {
		if (!first || $3 < first) first = $3
		if ($3 in host) {
			again++
			bad += !down[host[$3]] && hurt[host[$3]] < line[$3]
		} else
			slots++
		host[$3] = $1
		line[$3] = NR
		if ($3 > last) last = $3
	}
	END {
		missing = (last - first) / minute + 1 - slots
		printf "%d slots, %d interrupted and rerun, %d duplicated, %d missing\n",
		       slots, again - bad, bad, missing
		exit bad || missing || !slots
	}' "$LAB/books/journal"
}

# The journal is in time order, so a token that decreases shows two holders at the same time.
leaders() {
	awk '
	$2 == "serves" && $3 > token { token = $3; holders++ }
	$2 == "serves" && $3 < token { late++ }
	END {
		printf "%d successive holders, %d writes by a stale holder\n", holders, late
		exit late || !holders
	}' "$LAB/books/journal"
}

orders() {
	awk '
	$2 == "placed" { placed[$3] }
	$2 == "sent" { sent[$3]++ }
	END {
		for (order in placed) missing += !(order in sent)
		for (order in sent) twice += sent[order] > 1
		printf "%d placed, %d not sent, %d sent twice\n", length(placed), missing, twice
		exit missing || twice || !length(placed)
	}' "$LAB/books/journal"
}

# Compares each shop's read model with the state computed from its events.
models() {
	local host rows=0
	for host in h4 h5; do
		on "$host" evlog read 'order-*' | jq -sc 'group_by(.subject)[] | [.[0].subject,
		    .[0].data.total, if .[1] then "shipped" else "placed" end]' >"$LAB/books/log"
		on "$host" sh -c 'cat /var/lib/orders/orders/*' | jq -c '[.id, .total, .state]' |
		    sort >"$LAB/books/model"
		sort "$LAB/books/log" | diff - "$LAB/books/model" || return
		rows=$((rows + $(wc -l <"$LAB/books/model")))
	done
	echo "$rows rows in 2 models"
	[ "$rows" -gt 0 ]
}

sagas() {
	local host
	for host in h4 h5; do on "$host" sagarun list --json; done | jq -r .state | sort | uniq -c |
		awk '{ print $1, $2; open += $2 != "committed" } END { exit open || !NR }'
}

settings() {
	local host
	on h1 raftctl export settings/ |
	    jq -r '"\(.key | sub(".*/"; "")):\(.value)"' >"$LAB/books/settings"
	for host in "${hosts[@]}"; do
		on "$host" sh -c 'cd /var/lib/settings && grep -H . *' |
		    diff - "$LAB/books/settings" || return
	done
	echo "$(wc -l <"$LAB/books/settings") keys on 5 hosts"
	[ -s "$LAB/books/settings" ]
}

# A line is a duplicate if the same host has already reported it since the last fault.
mails() {
	awk -v minute="$MINUTE" -v seconds="$SECONDS" '
	/^-- / { split("", seen); begun = 1; next }
	/ load: .* processors/ { next } # This is the load of the real machine.
	/another vigil uses/ { next }   # A check can take 40 seconds: many simulated minutes.
	begun {
		gsub(/(at|after|since) [0-9][^ ,;]*( [0-9][0-9]:[0-9][0-9])?/, "")
		if (match($0, / on h[0-9]/)) host = substr($0, RSTART, RLENGTH)
		lines++
		nothing += seen[host, $0]++ > 0
	}
	END {
		rate = nothing / (seconds / minute / 60)
		printf "%d lines, %.1f duplicates per hour\n", lines, rate
		exit rate >= 5
	}' "$LAB/mail"
}

processes() {
	awk '$2 == "left" { hosts++; left += $3 }
	END {
		printf "%d processes on %d hosts\n", left, hosts
		exit left || hosts < 5
	}' "$LAB/books/journal"
}

backups() {
	local host
	for host in "${hosts[@]}"; do
		state "$host" >"$LAB/books/$host.after"
		cmp "$LAB/books/$host".{before,after} || return
	done
	echo "$(cat "$LAB"/books/*.after | wc -l) keys, records, events and sagas on new disks"
}

fences() {
	local host
	for host in "${hosts[@]}"; do use_fence "$host" || return; done
	echo "tokens of 5 hosts accepted"
}
