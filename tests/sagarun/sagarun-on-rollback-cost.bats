# The cost of a registration must not grow with the number of earlier registrations, or a script
# would take quadratic time.  These tests count system calls and the bytes that they transfer;
# bench/on_rollback.sh measures the time.

load lib/sagarun

setup() {
	needs strace
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers do not work under a tracer'
	sagarun_setup
	strace -o /dev/null true || skip 'by design: processes cannot be traced here'
}

# trace_rounds CODE: runs a saga that repeats the shell code with the round's number as $1.  Writes
# the system calls of an early and a late round to the files early and late.  The early round is not
# the first, because sagarun reads a short journal completely.
trace_rounds() {
	echo "$1" >round
	cat >job <<-'END'
	for i in $(seq 300); do
		case $i in
		30) strace -f -s 0 -o early sh -e round "$i" ;;
		300) strace -f -s 0 -o late sh -e round "$i" ;;
		*) set -- "$i"; . ./round ;;
		esac
	done
	END
	sagarun run long -i one -- sh -e job
}

has_steps() { [ "$(sagarun status one --json | wc -l)" -eq "$1" ]; }

count_calls() { grep -cE '^[0-9]+ +[a-z0-9_]+\(' "$1"; }
count_bytes() {
	awk '/ (p?(read|write)v?(64|2)?|getdents64)(\(| resumed)/ && $(NF - 1) == "=" { n += $NF }
	    END { print n + 0 }' "$1"
}

# stays_level count_calls|count_bytes: the margin allows for searches in the journal, which are
# logarithmic.
stays_level() {
	local early late
	early=$("$1" early) late=$("$1" late)
	echo "$1: $early early, $late late"
	((early > 0 && late < early * 3 / 2))
}

assert_level_cost() {
	stays_level count_calls
	stays_level count_bytes
}

@test "a registration costs about the same after ten times as many different registrations" {
	trace_rounds 'sagarun on-rollback rm -f "file-$1"'
	has_steps 300
	assert_level_cost
}

@test "a registration costs about the same after ten times as many equal registrations" {
	trace_rounds 'sagarun on-rollback rm -f file'
	has_steps 300
	assert_level_cost
}

@test "registrations and steps that alternate cost about the same after ten times as many" {
	trace_rounds 'sagarun on-rollback rm -f "file-$1"; sagarun step "s$1" --undo true -- true'
	has_steps 600
	assert_level_cost
}

@test "a registration costs about the same after ten times as many saved sets of variables" {
	trace_rounds 'STAMP=$1 sagarun on-rollback rm -f file'
	has_steps 300
	assert_level_cost
}

# The counts would miss a journal that is read through a memory mapping.
@test "both counts detect a command that reads the whole journal" {
	trace_rounds 'sagarun on-rollback rm -f file
	    case $1 in 30 | 300) sagarun status one >/dev/null ;; esac'
	run -1 stays_level count_calls
	run -1 stays_level count_bytes
}
