# Tests the build, the test runner, lint and the planted bugs as docs/dev describes them.  The tests
# use small temporary source trees with deliberate errors, to show that each check can fail.
bats_require_minimum_version 1.5.0

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../..")
	cd "$BATS_TEST_TMPDIR" || exit
	unset SHOAL_SAN
	unset CI B TEST SUITE ROUNDS SOAK SAN COV DEV FUZZ V CC CFLAGS LDFLAGS ASAN_OPTIONS
	export GIT_CEILING_DIRECTORIES=$PWD # Git must not find the enclosing checkout.
}

# Creates and enters a source tree with the build files, one library and one tool.
small_tree() {
	mkdir -p tree/lib/base tree/cmd && cd tree || return
	cp -r "$root"/{Makefile,VERSION,mk,scripts} .
	echo 'LLHTTP_OBJS :=' >>mk/libraries.mk # Debian 12 would compile llhttp in each test.
	echo 'int one(void); int one(void) { return 1; }' >lib/base/one.c
	echo 'int two(void); int two(void) { return 2; }' >lib/base/two.c
	echo 'int main(void) { return 0; }' >cmd/tool.c
}

build() { make MAKEFLAGS= "$@" 2>&1; }

# program NAME: installs the script on stdin as a unit test program, with an empty source file.
program() {
	mkdir -p tests/base/unit build/tests/base/unit
	: >"tests/base/unit/$1.c"
	{ echo '#!/bin/bash' && cat; } >"build/tests/base/unit/$1"
	chmod +x "build/tests/base/unit/$1"
}

# runner [VARIABLE=VALUE]...: runs tests/run in this directory.
runner() {
	mkdir -p build/tmp/x
	run env B="$PWD/build" TMPDIR="$PWD/build/tmp/x" "$@" "$root/tests/run"
}

# source_file PATH: writes stdin to PATH, and creates the parent directories.
source_file() {
	mkdir -p "$(dirname "$1")" && cat >"$1"
}

@test "make: a second run does nothing, and changed flags or files rebuild only what is needed" {
	small_tree
	[[ $(build) == *"LD    build/bin/tool"* ]]
	[[ $(build) == *"Nothing to be done"* ]]
	[ "$(build CFLAGS=-O1 | grep -c ' CC ')" -eq 3 ]
	[[ $(build CFLAGS=-O1) == *"Nothing to be done"* ]]
	rm lib/base/two.c
	[[ $(build CFLAGS=-O1) == *"AR "* ]]
	[ "$(ar t build/libshoal.a)" = one.o ]
	build B=build-other && [ -x build-other/bin/tool ]
}

@test "make: without the llhttp library, its sources get the optimization and hardening flags" {
	[ ! -e /usr/include/llhttp.h ] || skip "by design: this system has the llhttp library"
	small_tree
	cp "$root/mk/libraries.mk" mk
	build -n V=1 | grep ' /usr/share/llhttp/llhttp\.c$' >compilation
	grep -e '-DLLHTTP_STRICT_MODE=1 .* -O2 .* -fstack-protector-strong .*SOURCE=3' compilation
}

@test "make -j: a goal that starts a second make waits for the build of the first" {
	small_tree
	printf '#!/bin/sh\n' | tee scripts/{deps,with-build} >/dev/null
	build -j8 all demo-all >log
	[ -x build/bin/tool ]
	[ "$(grep -c ' CC ' log)" -eq 3 ]
	[ "$(grep -c ' AR ' log)" -eq 1 ]
}

@test "fuzz: runs the chosen targets, and fails after the others if a target crashes" {
	local name
	mkdir -p {.,build}/tests/base/fuzz
	for name in a ab b; do
		: >"tests/base/fuzz/f_$name.c"
		printf '#!/bin/sh\necho stat::number_of_executed_units: 7\n[ %s != ab ]\n' "$name" |
		    install /dev/stdin "build/tests/base/fuzz/f_$name"
	done
	fuzz() { B=build TMPDIR=$PWD/tmp FUZZ_SECONDS=1 FUZZ_TARGET=$1 "$root/scripts/fuzz"; }
	run -0 fuzz 'f_a|f_b'
	[ "$(sort <<<"$output")" = $'f_a: 7 inputs, no crash\nf_b: 7 inputs, no crash' ]
	run -1 fuzz ''
	[[ $output == *'f_ab: FAILED'* && $output == *'f_b: 7 inputs'* ]]
	run -66 fuzz f_c
}

# old_compiler PATH: installs a compiler that reports the version of GCC 15.
old_compiler() {
	install -D /dev/stdin "$1" <<-END
	#!/bin/sh
	exec $(command -v cc) -w -U__clang_major__ -U__GNUC__ -D__GNUC__=15 "\$@"
	END
}

@test "make: a missing or old compiler is refused, with the versions that are needed" {
	small_tree
	run -2 build CC=no-such-compiler
	[[ $output == *"'no-such-compiler' is not installed; shoal needs GCC 16 or clang 22"* ]]
	old_compiler bin/old
	run -2 build CC=bin/old
	[[ $output == *"'bin/old' is too old; shoal needs GCC 16 or clang 22"* ]]
}

@test "make: if cc is too old, the build uses clang-22 and make deps asks for it" {
	small_tree
	old_compiler bin/cc
	install /dev/stdin bin/dpkg-query <<<'#!/bin/sh'
	PATH=$PWD/bin:$PATH run -0 build -n build/cmd/tool.o
	[[ $output == *'clang-22 '*' -std=c23 '* ]]
	PATH=$PWD/bin:$PATH run -2 build deps NO_INSTALL=1
	[[ $output == *'apt-get install '*' clang-22 '* ]]
}

@test "make: uninstall removes all files that install wrote" {
	small_tree
	mkdir man && touch man/tool-format.5
	printf '%s\n' '.Sh NAME' '.Nm tool ,' '.Nm tool-verb' '.Sh SYNOPSIS' '.Nm other' >man/tool.1
	build install DESTDIR="$PWD/dest" PREFIX=/usr
	[ "$(find dest -type l -printf '%P %l')" = 'usr/share/man/man1/tool-verb.1 tool.1' ]
	[ -x dest/usr/bin/tool ]
	[ -f dest/usr/share/man/man5/tool-format.5 ]
	[ "$(find dest -type f | wc -l)" -eq 6 ]
	build uninstall DESTDIR="$PWD/dest" PREFIX=/usr
	[ "$(find dest)" = $'dest\ndest/usr' ]
}

@test "make: installing under /usr adds the systemd units, with the paths of their programs" {
	small_tree
	cp -r "$root/share" .
	build install DESTDIR="$PWD/dest" PREFIX=/usr
	grep -q '^ExecStart=/usr/libexec/shoal/unit raftd /usr/bin/raftd$' \
	    dest/usr/lib/systemd/system/raftd.service
	[ -x dest/usr/libexec/shoal/unit ]
	build uninstall DESTDIR="$PWD/dest" PREFIX=/usr
	[ -z "$(find dest -type f)" ]
	build install PREFIX="$PWD/home"
	[ ! -e home/lib ]
}

@test "make: uninstall removes what install wrote and nothing else, whatever is in the path" {
	local place before
	small_tree
	mkdir man && touch man/tool.1
	build
	# These files would be removed if the shell or make split or expanded the paths below.
	mkdir -p apps/bin
	echo precious | tee my apps/bin/tool it s 'a*' ab >/dev/null
	before=$(find . -path ./build -prune -o -type f -print | sort)
	while IFS= read -r place; do
		build install PREFIX="$PWD/$place" DESTDIR=
		[ -x "./$place/bin/tool" ] && [ -f "./$place/share/man/man1/tool.1" ] || false
		mkdir -p "./$place/share/other" && : >"./$place/share/other/file"
		build uninstall PREFIX="$PWD/$place" DESTDIR=
		[ "$(find "./$place" -type f)" = "./$place/share/other/file" ]
		[ ! -e "./$place/bin" ]
		rm -r "./$place"
		build install PREFIX=/usr DESTDIR="$place"
		[ -x "./$place/usr/bin/tool" ]
		CDPATH=/ build uninstall PREFIX=/usr DESTDIR="$place"
		[ "$(find "./$place")" = "./$place"$'\n'"./$place/usr" ]
		rm -r "./$place"
	done <<-'PLACES'
	my apps
	it's
	s"hoal
	a* `b` ;c &
	-x
	PLACES
	[ "$(find . -path ./build -prune -o -type f -print | sort)" = "$before" ]
}

@test "make: uninstall reports that nothing is installed, and removes nothing" {
	small_tree
	[ "$(build uninstall PREFIX="$PWD/no where")" = "there is no $PWD/no where" ]
}

@test "make: a build directory with a space in its name is refused" {
	small_tree
	mkdir my tree
	run build clean B="my tree"
	[ "$status" -ne 0 ]
	[[ $output == *"without blanks"* ]]
	[ -d my ] && [ -d tree ] || false
	run build B=
	[ "$status" -ne 0 ]
}

@test "make: a quote in TEST is passed to the test runner unchanged" {
	small_tree
	mkdir -p tests/base/unit
	printf '#!/bin/sh\necho "TEST=$TEST"\n' >tests/run && chmod +x tests/run
	run build run-check TEST="it's .*'one'"
	[[ $output == *"TEST=it's .*'one'"* ]]
}

@test "the runner counts TAP results, and prints the totals in its last line" {
	program t_a <<<'echo 1..2; echo ok 1 - one; echo ok 2 - two'
	program t_b <<<'true'
	runner
	[ "$status" -eq 0 ]
	[ "${lines[-1]}" = "3 passed, 0 failed" ]
}

@test "the runner fails for each kind of test program failure" {
	program t_not_ok <<<'echo 1..1; echo not ok 1 - bad; exit 1'
	program t_status <<<'echo 1..1; echo ok 1 - good; exit 3'
	program t_early <<<'echo 1..2; echo ok 1 - good'
	program t_signal <<<'kill -9 $$'
	program t_silent <<<'exit 1'
	runner
	[ "$status" -eq 1 ]
	[ "${lines[-1]}" = "2 passed, 5 failed" ]
	[[ $output == *"failed: base/unit/t_not_ok: bad"* ]]
	[[ $output == *"failed: base/unit/t_early: (ran 1 of 2 tests)"* ]]
	[[ $output == *"failed: base/unit/t_signal: (exit status 137)"* ]]
}

@test "RETRY repeats a failed file once after all others, and lists it as flaky if it passes" {
	program t_flaky <<<'echo flaky >>ran; ! mkdir tried'
	program t_good <<<'echo good >>ran'
	runner RETRY=1
	[ "$status $(wc -l <ran) $(tail -n 1 ran)" = '0 3 flaky' ]
	[ "${lines[-2]}" = 'flaky: base/unit/t_flaky: (exit status 1)' ]
	[ "${lines[-1]}" = '2 passed, 0 failed' ]
	rmdir tried
	runner
	[ "$status ${lines[-1]}" = '1 1 passed, 1 failed' ]
	program t_broken <<<'echo broken >>ran; false'
	runner RETRY=1
	[ "$status $(grep -c broken ran) ${lines[-1]}" = '1 2 2 passed, 1 failed' ]
	[[ $output != *flaky:* ]]
}

@test "the quick suite prints only its progress, its failures and its totals" {
	local i
	for i in {1..25}; do program "t_$i" <<<'echo 1..2; echo ok 1; echo "ok 2 # skip"'; done
	runner SUITE=quick
	[ "$status ${#lines[@]}" = '0 12' ]
	[[ ${lines[9]} == 'tested 25 of 25 files'* ]]
	[ "$(grep -c '^skipped: ' build/tests/log/summary)" -eq 25 ]
	program t_1 <<<'echo the cause; false'
	runner SUITE=quick
	[[ $output == *'the cause'*'failed: base/unit/t_1'* ]]
}

@test "each test program has its own session, and cluster tests wait for power loss tests" {
	local name
	mkdir -p tests/raftd
	echo '@test cluster { [ -e "$B/tests/log/base/unit/t_power.end" ]; }' >tests/raftd/a.bats
	for name in a b; do program "t_$name" <<<'ps -o sid= $$ >>sessions'; done
	# t_b is the last unit test program that the runner starts.
	program t_power <<-END
	source '$root/tests/lib/common.bash'
	wait_for 60 test -e build/tests/log/base/unit/t_b.end && [ ! -e build/tests/log/raftd ]
	END
	runner
	[ "${lines[-1]}" = '4 passed, 0 failed' ]
	[ "$(sort -u sessions | wc -l)" -eq 2 ]
}

@test "build-progress prints the number of files, and passes on compiler errors" {
	small_tree
	run -0 scripts/build-progress make build/bin/tool
	[ "$output" = 'building 5 files' ]
	echo 'not C' >cmd/tool.c
	run -2 scripts/build-progress make build/bin/tool
	[[ $output == *'cmd/tool.c:1:1: error'* ]]
}

@test "the runner fails if there are no tests" {
	runner
	[ "$status" -eq 1 ]
	program t_a <<<'true'
	runner TEST=nothing-of-that-name
	[ "$status" -eq 1 ]
}

@test "a search by the name of a test starts only the files that have such a test" {
	mkdir -p tests/base
	printf '@test "%s" { true; }\n' 'a red test' 'a blue test' >tests/base/a.bats
	printf '@test "%s" { true; }\n' 'a green test' >tests/base/b.bats
	runner TEST='^a (red|pink) test$'
	[ "${lines[-1]}" = "1 passed, 0 failed" ]
	[ "$(find build -name '*.bats.log' -printf %f)" = a.bats.log ]
}

@test "tests with real servers run when their directory is named" {
	program t_a <<<'true'
	mkdir -p tests/dlock/servers
	echo '@test "a client" { true; }' >tests/dlock/servers/x.bats
	runner
	[ "${lines[-1]}" = "1 passed, 0 failed" ]
	[[ $output != *servers* ]]
	runner TEST='/servers/.*'
	[ "${lines[-1]}" = "1 passed, 0 failed" ]
	[[ $output == *"dlock/servers/x.bats"* ]]
}

@test "each shard runs every unit test program, and each bats file runs in exactly one shard" {
	local name
	program t_a <<<'true'
	for name in a b c; do echo "@test $name { true; }" >"tests/$name.bats"; done
	runner SHARD=1/2
	[ "${lines[-1]}" = "3 passed, 0 failed" ]
	[[ $output == *a.bats*c.bats* ]]
	runner SHARD=2/2
	[ "${lines[-1]}" = "2 passed, 0 failed" ]
	[[ $output == *b.bats* ]]
	runner SHARD=3/2
	[ "$status" -eq 64 ]
}

@test "SUITE=quick and SUITE=rest together run each test once" {
	program t_a <<<'echo "t_a ${SHOAL_FEW_ROUNDS:-all}" >>ran'
	mkdir -p tests/base/crash build/tests/base/crash
	: >tests/base/crash/long.c
	printf '#!/bin/sh\necho long >>ran\n' >build/tests/base/crash/long
	chmod +x build/tests/base/crash/long
	printf '%s\n' '# bats test_tags=quick' '@test a { echo a >>ran; }' \
	    '@test b { echo b >>ran; }' >tests/mixed.bats
	printf '%s\n' '# bats test_tags=quick' '@test c { echo c >>ran; }' >tests/short.bats
	echo '@test d { echo d >>ran; }' >tests/slow.bats
	ran() { sort ran | paste -sd , && rm ran; }
	runner SUITE=quick
	[ "$status $(ran)" = '0 a,c,t_a 1' ]
	runner SUITE=quick ROUNDS=all
	[ "$status $(ran)" = '0 a,c,t_a all' ]
	runner SUITE=rest
	[ "$status $(ran)" = '0 b,d,long' ]
	[ "${lines[-1]}" = "3 passed, 0 failed" ]
	runner
	[ "$status $(ran)" = '0 a,b,c,d,long,t_a all' ]
	runner SUITE=other
	[ "$status" -eq 64 ]
}

@test "a skipped test is listed, and fails in CI unless it is skipped by design" {
	program t_a <<-'PROGRAM'
	echo 1..3
	echo "ok 1 one # skip no server"
	echo "ok 2 two # skip by design: no"
	echo "ok 3 three"
	PROGRAM
	runner
	[ "$status" -eq 0 ]
	[ "${lines[-1]}" = "1 passed, 0 failed, 2 skipped" ]
	[[ $output == *"skipped: base/unit/t_a: one (no server)"* ]]
	[[ $output == *$'skips: 1 no\nskips: 1 no server\n'* ]]
	runner CI=true
	[ "$status" -eq 1 ]
	[ "${lines[-1]}" = "1 passed, 1 failed, 1 skipped" ]
}

@test "a failure listed in MAY_FAIL is counted as excused, and not as failed or skipped" {
	program t_a <<-'PROGRAM'
	printf '%s\n' 1..3 'ok 1 one' 'not ok 2 two' 'ok 3 three # skip by design: no'
	PROGRAM
	printf 'base/unit/t_a: %s\n' one two >excuses
	runner MAY_FAIL=excuses
	[ "$status" -eq 0 ]
	[ "${lines[-3]}" = 'excused: base/unit/t_a: two' ]
	[ "${lines[-2]}" = 'excused failures: 1' ]
	[ "${lines[-1]}" = '1 passed, 0 failed, 1 skipped' ]
}

@test "a sanitizer report from any process fails the run" {
	program t_a <<<'echo report >"${ASAN_OPTIONS##*log_path=}.123"'
	runner
	[ "$status" -eq 1 ]
	[ "${lines[-1]}" = "1 passed, 1 failed" ]
}

@test "a notice of the leak checker is not a finding, but a leak after it is" {
	export NOTICE='==7==Running thread 5 was not suspended. False leaks are possible.'
	program t_a <<<'printf "%s\n" "$NOTICE" ${LEAK:+"$LEAK"} >"${ASAN_OPTIONS##*log_path=}.7"'
	runner
	[ "$status" -eq 0 ]
	runner LEAK='==7==ERROR: LeakSanitizer: detected memory leaks'
	[ "${lines[-1]}" = "1 passed, 1 failed" ]
}

@test "lint: forbidden calls and comments, and overlong lines, functions and files are detected" {
	local line
	while IFS= read -r line; do
		printf 'int f(void)\n{\n\t%s\n}\n' "$line" >"$BATS_TEST_TMPDIR/line"
		source_file lib/evlog/x.c <"$BATS_TEST_TMPDIR/line"
		run "$root/scripts/lint-style" lib/evlog/x.c
		[ "$status" -ne 0 ] || { echo "not seen: $line" && return 1; }
	done <<-'LINES'
	strcpy(a, b);
	n = atoi (s);
	system("ls");
	printf("x");
	exit(1);
	x = getenv("HOME");
	t = time(NULL);
	fd = open("x", O_RDONLY);
	f = fopen("x", "r");
	pipe(fds);
	fd = socket(AF_UNIX, SOCK_STREAM, 0);
	x = 1; // why
	x = 1; /* TODO */
	LINES
	{ echo 'int f(void)' && echo '{' && seq -f '	x = %.0f;' 59 && echo '}'; } |
	    source_file lib/evlog/x.c
	run "$root/scripts/lint-style" lib/evlog/x.c
	[[ $output == *"61 lines"* ]]
	seq -f 'int x%.0f;' 1001 | source_file lib/evlog/x.c
	run "$root/scripts/lint-style" lib/evlog/x.c
	[[ $output == *"1001 lines"* ]]
	printf '%0101d\n' 0 | source_file lib/evlog/x.c
	run "$root/scripts/lint-style" lib/evlog/x.c
	[[ $output == *"over 100 columns"* ]]
}

@test "lint: code that only resembles a forbidden call is allowed" {
	source_file lib/raftd/x.c <<-'CODE'
	/* strcpy(a, b) and // in a comment */
	int f(void)
	{
		snprintf(b, sizeof(b), "strcpy(%s) // \" system(", s);
		my_exit(1);
		o->time(2);
		fd = openat(dir, "x",
		    O_RDONLY | O_CLOEXEC);
		f = fopen("x", "re");
		pipe2(fds, O_CLOEXEC);
	}
	CODE
	"$root/scripts/lint-style" lib/raftd/x.c
}

@test "lint: bats assertions that cannot fail are rejected" {
	local line
	while IFS= read -r line; do
		printf '%s "a {" {\n\t%b\n\ttrue\n}\n' @test "$line" >x.bats
		run -1 "$root/scripts/lint-bats" x.bats
		[[ $output == 'x.bats:'[24]': set -e ignores '* && ${#lines[@]} -eq 1 ]]
	done <<-'LINES'
	! grep -q a b
	! cat a | grep -q b
	true; ! false # it's a comment
	[ a ] && [ b ]
	[ a ] &&\n[ b ]
	[[ a && b ]] && cmp a b
	tool put a && tool get a
	cd a && [ -e b ]
	[ a ] || { [ b ] && [ c ]; }
	for i in a; do ! false; done
	if true; then [ a ] && [ b ]; fi
	case a in a | b) ! false ;; esac
	f() { ! false; true; }
	echo "$(echo ")")" $'$\\''; ! false
	sh -c '\nset -e\n! false\ntrue' | cat\n
	LINES
	printf 'echo "a\n! false\n' >x.bats
	run -1 "$root/scripts/lint-bats" x.bats
	[[ $output == *'cannot find the end'* ]]
}

@test "lint: ! and && are accepted where their status is used" {
	local line
	while IFS= read -r line; do
		printf '%b\ntrue\n' "$line" >x.bats
		"$root/scripts/lint-bats" x.bats
	done <<-'LINES'
	! false || false
	run ! false
	[ a ] && [ b ] ||\nfalse
	[[ a && ! b ]]; ((a && b))
	if ! a && b; then :; elif ! c; then :; fi
	while [ a ] && [ b ]; do [ c ] && continue; done
	f() {\n[ a ] && [ b ]\n}
	(a && b)
	a | { ! grep .; }
	{ a && b; } >file
	a && b &
	mkdir a && cd a
	sh -c 'a && b\n! c' # ! d && e
	cat <<END\n! a\nEND
	LINES
}

@test "lint: a test for a terminal or for CI fails outside the listed files" {
	cp -r "$root"/{cmd,lib} .
	"$root/scripts/lint-audience"
	echo 'bool advises(void) { return isatty(2); }' >cmd/dlock/advice.c
	echo 'bool warns(void) { return ci_is_job(); }' >cmd/dlock/warning.c
	run -1 "$root/scripts/lint-audience"
	[[ ${lines[0]} == 'cmd/dlock/advice.c: tests for a terminal;'* ]]
	[[ ${lines[1]} == 'cmd/dlock/warning.c: tests for CI;'* ]]
}

@test "lint: comments without a subject, function names without a noun and duplicate names fail" {
	local line
	mkdir -p lib cmd tests
	while IFS= read -r line; do
		echo "$line" | source_file lib/os/x.c
		run "$root/scripts/lint-words" lib/os/x.c
		[ "$status" -ne 0 ] || { echo "not seen: $line" && return 1; }
	done <<-'LINES'
	/* Who waits is woken. */
	int x; /* what is left */
	/* Those that have ended. */
	static int begin(struct log *l)
	LINES
	printf '/*\n * One that has ended.\n */\n' | source_file lib/os/x.c
	run "$root/scripts/lint-words" lib/os/x.c
	[[ $output == "lib/os/x.c:2: "* ]]
	source_file lib/os/x.c <<-'CODE'
	/* The waiters are woken: "Who" is in the list. */
	static int begin_segment(struct log *l)
	{
		return begin(l);
	}
	struct place {
		int fd; /* -1: none */
	};
	CODE
	"$root/scripts/lint-words" lib/os/x.c
	printf 'struct place {\n\tint fd;\n};\n' | source_file cmd/x.c
	run "$root/scripts/lint-words" lib/os/x.c
	[ "$output" = "cmd/x.c:1: place is already defined at lib/os/x.c:6" ]
	printf '%s\n' 'int read_all(int fd,' '             char *to)' '{' '}' \
	    'static int add_one(void)' '{' '}' |
	    tee lib/x.c >cmd/x.c
	run "$root/scripts/lint-words" lib/os/x.c
	[ "$output" = "cmd/x.c:1: read_all() is already defined at lib/x.c:1" ]
}

@test "lint: in a product's tests, the wording rules apply only to changed lines" {
	mkdir -p lib cmd tests && git init -q .
	printf '/* Who waits. */\nint a;\nint b;\n' | source_file tests/evlog/x.c
	run "$root/scripts/lint-words" tests/evlog/x.c
	[[ $output == "tests/evlog/x.c:1: "* ]]
	git add . && git -c user.name=a -c user.email=a@b commit -qm one
	"$root/scripts/lint-words" tests/evlog/x.c
	sed -i '3i /* What is next. */' tests/evlog/x.c
	run "$root/scripts/lint-words" tests/evlog/x.c
	[[ ${#lines[@]} -eq 1 && $output == "tests/evlog/x.c:3: "* ]]
}

@test "lint: an include of a higher layer, a sibling or another product's library is detected" {
	local file header
	printf '/*\n * frame: lines.  Pure.\n */\n' | source_file lib/evlog/event/frame.h
	printf '/*\n * store: files.\n */\n' | source_file lib/evlog/store/store.h
	while read -r file header; do
		printf '#include %s\n' "$header" | source_file "$file"
		[ "$file" != lib/evlog/event/frame.c ] ||
		    sed -i "1i #include \"evlog/event/frame.h\"" "$file"
		run "$root/scripts/lint-layers" "$file"
		[ "$status" -ne 0 ] || { echo "not seen: $file $header" && return 1; }
	done <<-'LINES'
	lib/base/x.c "os/file.h"
	lib/os/x.c "evlog/store/store.h"
	lib/evlog/x.c "tool/tool.h"
	lib/tool/x.c "evlog/store/store.h"
	lib/daemon/x.c "evlog/store/store.h"
	lib/trace/x.c "evlog/store/store.h"
	lib/evlog/x.c "raftd/raft/private.h"
	lib/evlog/x.c "../os/file.h"
	lib/evlog/event/frame.c "os/file.h"
	lib/evlog/event/frame.c "evlog/store/store.h"
	lib/evlog/event/frame.c <unistd.h>
	lib/evlog/x.c <jansson.h>
	cmd/evlog/x.c "cmd/raftd/x.h"
	cmd/evlog/x.c "../raftd/x.h"
	cmd/evlog/x.c <sodium.h>
	LINES
	: | source_file lib/os/y.h
	printf '#include "os/file.h"\n#include "os/y.h"\n' | source_file lib/os/y.c
	run "$root/scripts/lint-layers" lib/os/y.c
	[[ $output == *"its own header first"* ]]
}

@test "lint: a short option with a second meaning is detected" {
	mkdir -p docs/dev && cp "$root/docs/dev/style.md" docs/dev/
	echo "static struct opt o[] = {{'s', \"store\", NULL}};" | source_file cmd/evlog/x.c
	echo "static struct opt o[] = {{'s', \"shared\", NULL}};" | source_file cmd/dlock.c
	"$root/scripts/lint-letters"
	echo "static struct opt o[] = {{'s', \"shared\", NULL}};" | source_file cmd/evlog/x.c
	run "$root/scripts/lint-letters"
	[[ $status -eq 1 && $output == "cmd/evlog/x.c:1: -s is --shared"* ]]
}

@test "lint: only files changed since the last full CI run are checked, unless --all is given" {
	small_tree
	export GIT_{AUTHOR,COMMITTER}_NAME=a GIT_{AUTHOR,COMMITTER}_EMAIL=a@b
	git init -q -b main .
	seq -f 'int x%.0f;' 1001 >lib/base/old.c
	git add . && git commit -qm old
	git switch -qc mine
	mkdir .ci && git rev-parse HEAD >.ci/last-full
	seq -f 'int y%.0f;' 1001 >lib/base/mine.c
	git add . && git commit -qm mine
	run scripts/lint style
	[ "$status" -eq 1 ]
	[[ $output == "lib/base/mine.c: 1001 lines"* && $output != *old.c* ]]
	git switch -q main
	seq -f 'int z%.0f;' 1001 >lib/base/others.c
	git add . && git commit -qm others
	git switch -q mine
	[[ $(scripts/lint style) != *others.c* ]]
	git rm -q lib/base/mine.c && git commit -qm shorter
	scripts/lint style
	SINCE=HEAD~1 scripts/lint style
	run scripts/lint --all style
	[[ $status -eq 1 && $output == *"old.c: 1001 lines"* ]]
	echo 0123456789 >.ci/last-full
	run -1 scripts/lint style
	[[ $output == *"old.c: 1001 lines"* ]]
}

@test "make bugs reports each planted bug as caught, survived or not applicable" {
	local n
	small_tree
	mkdir -p tests/mutations
	for n in 3 4; do
		cat >tests/mutations/0$n-bug.patch <<-PATCH
		Bug: one is $n
		Check: grep 'return 4' lib/base/one.c || { echo failed: x; false; }
		Budget: 60s

		--- a/lib/base/one.c
		+++ b/lib/base/one.c
		@@ -1 +1 @@
		-int one(void); int one(void) { return 1; }
		+int one(void); int one(void) { return $n; }
		PATCH
	done
	sed 's/return 1/return 9/' tests/mutations/03-bug.patch >tests/mutations/05-bug.patch
	run make MAKEFLAGS= bugs
	[ "$status" -ne 0 ]
	grep -q '^03-bug .* caught$' <<<"$output"
	grep -q '^04-bug .* SURVIVED$' <<<"$output"
	grep -q '^05-bug .* ERROR: does not apply$' <<<"$output"
	make MAKEFLAGS= bugs ONLY=03
	grep -q 'return 1' lib/base/one.c
}

@test "a stale planted bug patch fails lint and can be regenerated; a duplicate number fails" {
	small_tree
	mkdir -p tests/mutations
	seq 9 >lib/base/one.c
	{
		printf 'Bug: b\nCheck: false\nBudget: 1s\n\n'
		sed 's/^5$/bad/' lib/base/one.c |
		    diff -u --label={a,b}/lib/base/one.c lib/base/one.c - || true
	} >tests/mutations/07-bug.patch
	scripts/lint --all bugs
	sed -i 's/^3$/three/' lib/base/one.c
	run scripts/lint --all bugs
	[[ $status -eq 1 && $output == *"tests/mutations/07-bug.patch: does not apply"* ]]
	scripts/bugs --renew
	scripts/lint --all bugs
	grep -qx 'Budget: 1s' tests/mutations/07-bug.patch
	grep -qx +bad tests/mutations/07-bug.patch
	grep -qx 5 lib/base/one.c
	cp tests/mutations/07-bug.patch tests/mutations/07-other.patch
	run scripts/lint --all bugs
	[[ $status -eq 1 && $output == *"two planted bugs have one number"* ]]
	sed -i 's/^Check: .*/Check: make check TEST=renamed/' tests/mutations/07-other.patch
	run scripts/lint --all bugs
	[[ $status -eq 1 && $output == *"07-other.patch: its check selects no test"* ]]
	rm tests/mutations/07-other.patch && sed -i 's/^5$/five/' lib/base/one.c
	run scripts/bugs --renew
	[[ $status -eq 1 && $output == *"07-bug.patch: cannot be applied; rewrite it by hand" ]]
}

@test "examples: a page fails if its output or exit status differs, or if it has no example" {
	local page=$root/tests/lib/examples.bash
	source_file good.md <<-'PAGE'
	```
	$ for i in 1 2; do
	>   echo "line $i"; done
	line ...
	...
	$ seq 9
	1
	...
	9
	$ false
	# exit 1
	```
	PAGE
	bash "$page" good.md
	sed 's/^9/8/' good.md >bad.md
	run bash "$page" bad.md
	[ "$status" -eq 1 ]
	sed 's/^# exit 1/# exit 2/' good.md >bad.md
	run bash "$page" bad.md
	[ "$status" -eq 1 ]
	echo 'no example' >empty.md
	run bash "$page" empty.md
	[ "$status" -eq 1 ]
}

@test "examples: a block meant for pasting runs as a whole, and each command must succeed" {
	local page=$root/tests/lib/examples.bash
	source_file good.md <<-'PAGE'
	```sh
	for i in 1 2; do
	  echo "line $i"; done
	! false
	```

	```text
	line ...
	line 2
	```

	```
	this is not run
	```
	PAGE
	bash "$page" good.md
	sed 's/^line 2/line 3/' good.md >bad.md
	run bash "$page" bad.md
	[ "$status" -eq 1 ]
	sed 's/^! false/false; true/' good.md >bad.md
	run bash "$page" bad.md
	[ "$status" -eq 1 ]
}
