# terminal: runs a script on a pseudo-terminal.  Source it after common.bash.

# terminal_start SCRIPT: runs the text with bash, and saves its output in the file "screen".  An
# outer shell keeps the terminal open afterwards, because closing it would send HUP to any remaining
# processes.
terminal_start() {
	needs_terminal
	rm -f keys script.status
	mkfifo keys
	printf '%s\n' "$1" >script.sh
	env --default-signal SHELL=/bin/sh script -qfc \
	    'trap : INT; bash script.sh; echo $? >script.status; read _' /dev/null \
	    <>keys >screen 3>&- &
	terminal=$!
	started $terminal
}

press_ctrl_c() { printf '\003' >keys; }

# script_ends_with STATUS: waits until the script has ended, and checks its exit status.
script_ends_with() {
	wait_for 60 test -s script.status || :
	cat screen
	[ "$(<script.status)" = "$1" ]
}

terminal_close() {
	echo >keys
	wait "$terminal" || :
}
