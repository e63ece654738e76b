# shellcheck shell=sh disable=SC2016,SC2034,SC2154,SC3044,SC3047
#
# The shell code that turns a script into a saga, for any POSIX shell.  `sagarun begin` prints it
# without comments and indentation, in at most 4096 bytes; see tool/report/eval.h.  $saga_tool_ is
# the path of sagarun, and $saga_dir_ is a directory that no other user can write.
#
# An EXIT trap reports the end of the script to sagarun.  A shell has only one such trap, but the
# script may set its own, before or after this code.  Our trap therefore runs the script's trap
# afterwards with the same $?, and saga_arm_ reinstalls ours whenever the script sets an EXIT trap.

# Sets $saga_pid_ to the id of the current process, which differs from $$ in a subshell.
saga_self_() { IFS=' ' read -r saga_pid_ saga_rest_ </proc/self/stat; }

saga_leave_() {
	"$saga_tool_" leave "$1" || :
	return "$1"
}

# Installs our EXIT trap around the script's trap.  The output of `trap` goes through a file,
# because dash prints nothing within $( ).  A trap is reset first, because in a subshell some shells
# print the traps of the parent until a trap is set.
saga_arm_() {
	command trap - KILL
	saga_self_
	saga_file_=$saga_dir_/trap-$saga_pid_
	command trap >|"$saga_file_" || return
	saga_reads_=1 saga_new_=
	command . "$saga_file_"
	saga_reads_=
	rm -f "$saga_file_"
	case $saga_new_ in
	*saga_leave_* | *'sagarun leave'*) ;;
	*)
		saga_theirs_=$saga_new_
		saga_do_='eval "$saga_theirs_"'
		command trap "if saga_leave_ \$?; then $saga_do_; else $saga_do_; fi" EXIT
		;;
	esac
}

# Replaces the builtin `trap`.
saga_trap_() {
	if [ "$saga_reads_" ]; then
		case ${3-} in EXIT) saga_new_=$2 ;; esac
		return
	fi
	command trap "$@" || return
	for saga_rest_; do
		case $saga_rest_ in
		0 | [eE][xX][iI][tT])
			saga_arm_
			return
			;;
		esac
	done
}

# Replaces `trap` in bash.  DEBUG, ERR and RETURN need special care, because bash restores existing
# traps for them when a function returns, and runs the RETURN trap at the end of our functions too.
saga_bash_() {
	if [ "$saga_reads_" ] || [ $# -lt 2 ]; then
		saga_trap_ "$@"
		return
	fi
	case $1 in
	--) shift ;;
	-[lp]*)
		command trap "$@"
		return
		;;
	esac
	saga_text_=$1
	shift
	for saga_sig_; do
		case $saga_sig_ in
		DEBUG | ERR | RETURN) ;;
		*) saga_trap_ "$saga_text_" "$saga_sig_" || return ;;
		esac
	done
	[ "$saga_text_" != - ] || saga_text_=:
	for saga_sig_; do
		case $saga_sig_ in
		DEBUG | ERR) command trap "$saga_text_" "$saga_sig_" ;;
		RETURN)
			command trap "case \${FUNCNAME-} in trap | saga_*) ;; *) $saga_text_
			;; esac" RETURN
			;;
		esac
	done
}

# This comes before the trap is set, so that a refused script undoes nothing when it exits.
"$saga_tool_" enter "$-" || exit
saga_reads_=
if [ "${ZSH_VERSION-}" ]; then
	trap '"$saga_tool_" leave $?' EXIT
else
	if [ "${BASH_VERSION-}" ] && ! shopt -qo posix; then
		eval 'trap() { saga_bash_ "$@"; }'
	else
		alias trap=saga_trap_
		# Code that was parsed before the alias existed calls the builtin directly, so our
		# trap is reinstalled at each call of sagarun.
		saga_self_
		saga_shell_=$saga_pid_
		sagarun() {
			saga_self_
			[ "$saga_pid_" != "$saga_shell_" ] || saga_arm_
			command sagarun "$@"
		}
	fi
	saga_arm_ || exit 73
fi
