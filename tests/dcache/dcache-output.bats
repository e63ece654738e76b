# dcache run --output, as dcache(1) documents it.  Like dcache-run.bats, this file runs once for
# each kind of store.

here=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$here/../lib/faults"
load "$here/../lib/s3"
load "$here/lib/dcache"
load "$here/lib/nodes"

setup() {
	dcache_setup_store dcache-output
	mkdir work bin
	cd work || exit
	cat >../build <<-'END'
	echo run >>../ran
	rm -rf dist && mkdir -p 'dist/a b' dist/empty dist/closed
	seq 100000 >'dist/a b/ü'
	echo '#!/bin/sh' >dist/-run && chmod 751 dist/-run
	ln dist/-run dist/hard
	ln -s 'a b/ü' dist/link
	ln -s /no/such/file dist/dangling
	: >dist/closed/file && chmod 555 dist/closed
	echo built
	END
}
teardown() {
	cd "$BATS_TEST_TMPDIR" || exit
	chmod -R u+w work
	dcache_teardown
	end_nodes
}

build() { dcache run 1h --output dist "$@" -- sh ../build; }
built() { [ "$(wc -l <../ran)" -eq "$1" ]; }
describe() {
	find "$1" -printf '%p %y %m %n %l\n' | sort
	find "$1" -type f -exec sha256sum {} + | sort
}
clean() { chmod -R u+w . && rm -rf ./*; }

# fake PROGRAM: creates a script from standard input, which with_fakes puts first in PATH.
fake() { { echo '#!/bin/bash' && echo "PATH=$PATH" && cat; } >"../bin/$1" && chmod +x "../bin/$1"; }
with_fakes() { PATH=$BATS_TEST_TMPDIR/bin:$PATH "$@"; }

# change_stored COMMAND...: runs the command with the file of the only result as its last argument.
change_stored() {
	local key
	case $kind in
	'') "$@" ../cache/a-* ;;
	s3)
		key=cache/$(dcache ls --results --json | jq -r .id).dcache
		s3_curl "$key" -o ../object
		"$@" ../object
		s3_curl "$key" -T ../object
		;;
	*) skip "by design: only a file or an object can be edited in place" ;;
	esac
}

# bats test_tags=quick
@test "a hit restores the same tree with the current time, also over an existing tree" {
	run -0 build
	[ "$output" = built ]
	describe dist >../expected
	clean
	touch -d '1 minute ago' ../before
	run -0 eval '(umask 077; build)'
	[ "$output" = built ]
	describe dist | diff ../expected -
	[ -z "$(find dist ! -newer ../before)" ]
	[ "$(find dist ! -type d -printf '%T@\n' | sort -u | wc -l)" -eq 1 ]
	rm dist/hard
	build
	describe dist | diff ../expected -
	[ "$(ls -A)" = dist ]
	built 1
}

@test "outputs can be files, links and nested paths, in any spelling and order" {
	echo 'echo run >>../ran; mkdir -p a/b/c; echo 1 >a/b/c/f; echo 2 >./-x; ln -sf ./-x l' \
	    >../make
	dcache run 1h --output a/b/c --output=-x --output l -- sh ../make
	clean
	mkdir a
	echo kept >a/other
	dcache run 1h --output "$PWD/l" --output ./a//b/c/ --output a/b/c/f --output ./-x \
	    -- sh ../make
	[ "$(cat a/b/c/f ./-x l a/other | paste -sd ' ')" = '1 2 2 kept' ]
	[ -L l ]
	built 1
	dcache why --output l --output a/b/c --output=-x -- sh ../make >../why
	grep "^architecture  *$(uname -m) " ../why
	run -1 dcache why --output l -- sh ../make
}

@test "an output outside the working directory, or overlapping an input, is a usage error" {
	mkdir -p src dist ../elsewhere
	touch dist/lock
	ln -s ../elsewhere link
	ln -s dist/lock alias
	for path in . '' ./ .. ../x a/../../x /tmp "$PWD" "$PWD-2/x" link/x; do
		run -64 dcache run 1h --output "$path" -- sh ../build
	done
	for options in '--file dist/lock' '--file alias' '--optional-file dist/none' \
	    '--mtime dist' '--file .' '--file ..' --early '--stale 1h' '--stale-on 1' \
	    '--file src --output src/gen'; do
		# shellcheck disable=SC2086 # These are several words.
		run -64 build $options
	done
	[ ! -e ../ran ]
}

@test "a result is not cached if an --output path is missing or cannot be archived" {
	run -0 dcache run 1h --output dist --output other -- sh ../build
	[[ $output == *"not cached: the command has not created the --output 'other'" ]]
	run -1 dcache why --output dist --output other -- sh ../build
	clean
	dcache run 0 --key k --output dist -- mkdir dist
	run -3 dcache run 0 --key k --output dist -- sh -c 'exit 3'
	fake tar <<<'tar "$@"; echo "tar: dist: file changed as we read it" >&2; exit 1'
	clean
	run -0 with_fakes build
	[[ $output == *"not cached: tar: dist: file changed as we read it" ]]
	run -1 dcache why --output dist -- sh ../build
}

@test "an input that becomes executable changes the key" {
	mkdir src
	touch src/script file
	for path in '' src/script file; do
		[ -z "$path" ] || chmod +x $path
		build --file src --file file
	done
	built 3
}

@test "a read-only output is restored without the rights of root" {
	local -a as=()
	[ "$(id -u)" -ne 0 ] || as=(unshare --map-user=1000 --map-group=1000)
	"${as[@]}" true || skip "by design: there are no user namespaces here"
	for _ in miss hit; do
		run -0 "${as[@]}" dcache run 1h --output m -- sh -ec 'mkdir -p m/n; chmod -R a-w m'
		[[ -z $output && $(stat -c %A m) != *w* && $(ls -A) == m ]]
	done
}

@test "a file in a mount inside an output is kept" {
	unshare -Urm true || skip "by design: there are no user namespaces here"
	mkdir ../volume
	echo kept >../volume/file
	# shellcheck disable=SC2016 # The inner shell expands these.
	run -0 unshare -Urm sh -ec '"$@"; mount --bind ../volume "$0"; "$@"; "$@"; cat "$0/file"' \
	    'my dist/a volume' dcache run 1h --output 'my dist' -- \
	    sh -c 'mkdir -p "my dist/a volume"; echo >>../ran'
	[ "$output" = kept ]
	built 2
	[ "$(ls -A)" = 'my dist' ]
}

@test "cleaning up after a killed restore does not delete files in a mounted directory" {
	unshare -Urm true || skip "by design: there are no user namespaces here"
	build --key k
	mkdir -p ../volume .dcache-restore-killed/volume .dcache-restore-unused
	echo kept >../volume/file
	unshare -Urm sh -ec 'mount --bind ../volume .dcache-restore-killed/volume; "$@"' - \
	    dcache run 1h --key k --output dist -- sh ../build
	built 1
	[ ! -e .dcache-restore-unused ]
	[ "$(<../volume/file)" = kept ]
}

@test "a mount beside an output does not prevent a hit" {
	unshare -Urm true || skip "by design: there are no user namespaces here"
	mkdir ../volume dist2
	run -0 unshare -Urm sh -ec 'mount --bind ../volume dist2; "$@"; "$@"' - \
	    dcache run 1h --output dist -- sh ../build
	built 1
}

@test "a damaged result is a miss with one warning, and is replaced" {
	flip() { flip_bit "$2" "$1"; }
	build
	for damage in 'flip 1000' 'flip 100' 'flip 30' 'truncate -s -1' 'truncate -s 90'; do
		# shellcheck disable=SC2086 # These are several words.
		change_stored $damage
		clean
		run -0 --separate-stderr build
		[[ $output == built && $stderr == dcache:* && $stderr != *$'\n'* ]]
		run -0 build
		[ "$output" = built ]
	done
	built 6
}

@test "if unpacking fails or is interrupted, the old output stays and no files are left" {
	local pid
	dcache run 1h --key k --output dist -- sh ../build
	rm dist/link
	describe dist >../expected
	fake tar <<<'tar "$@"; echo "tar: No space left on device" >&2; exit 2'
	run -9 with_fakes dcache run 1h --key k --output dist -- sh -c 'exit 9'
	[ "$output" = 'dcache: the cached files are not restored: tar: No space left on device' ]
	fake tar <<<'tar "$@"; echo $$ >../unpacked; exec sleep 1000'
	for signal in TERM KILL; do
		rm -f ../unpacked
		PATH=$BATS_TEST_TMPDIR/bin:$PATH dcache run 1h --key k --output dist -- false 3>&- &
		pid=$!
		wait_for 60 test -s ../unpacked
		kill -$signal $pid
		exits_with $((128 + $(kill -l $signal))) wait $pid
		describe dist | diff ../expected -
		[[ $signal == KILL || $(ls -A) == dist ]]
	done
	kill "$(<../unpacked)"
	wait_for 60 eval 'dcache run 1h --key k --output dist -- false && [ "$(ls -A)" = dist ]'
	[ -L dist/link ]
}

@test "restoring a malicious archive changes nothing outside the --output path" {
	needs python3
	mkdir -p ../victim/app out/app
	echo precious >../victim/app/file
	describe ../victim >../expected
	fake tar <<-'END'
	exec python3 -c '
	import sys, tarfile
	with tarfile.open(fileobj=sys.stdout.buffer, mode="w|") as archive:
	    for member in sys.argv[1:]:
	        name, _, target = member.partition("=")
	        info = tarfile.TarInfo(name)
	        if target:
	            info.type, info.linkname = tarfile.SYMTYPE, target
	        archive.addfile(info)' $MEMBERS
	END
	local victim=$BATS_TEST_TMPDIR/victim
	for members in 'out/app/f other out/other' 'out/app/f ../../../victim/new' \
	    "out/app/f $victim/new" "out=$victim" "out/app/l=$victim out/app/l/new" \
	    'out/app/l=../../../../../victim out/app/l/new'; do
		rm -rf out/app/*
		MEMBERS=$members with_fakes dcache run 1h --key "$members" --output out/app -- true
		dcache run 1h --key "$members" --output out/app -- true
		describe ../victim | diff ../expected -
		[[ $(ls -A) == out && $(ls -A out) == app ]]
	done
}

@test "without zstd, gzip is used, and a result that needs zstd is a miss" {
	needs zstd gzip
	for program in dcache tar gzip sh mkdir; do ln -s "$(type -P $program)" ../bin; done
	dcache run 1h --key k --output d -- mkdir -p d
	run -0 env PATH="$BATS_TEST_TMPDIR/bin" dcache run 1h --key k --output d -- mkdir -p d
	[[ $output == "dcache: the cached files are not restored: run 'zstd': "* ]]
	rmdir d
	run -0 env PATH="$BATS_TEST_TMPDIR/bin" dcache run 1h --status-fd 4 --key k \
	    --output d -- mkdir -p d 4>../status
	[[ -z $output && -d d ]]
	has_event ../status hit
}

@test "BusyBox and GNU tar restore each other's results" {
	needs busybox
	fake tar <<<'exec busybox tar "$@"'
	with_fakes build --key a
	describe dist >../expected
	clean
	build --key b
	for caller in 'build --key a' 'with_fakes build --key b'; do
		clean
		run -0 eval "$caller"
		[ "$output" = built ]
		describe dist | diff ../expected -
	done
	built 2
}

@test "the signature covers the files, and an untrusted result is not unpacked" {
	dcache keygen ../key >../public
	dcache run 1h --key k --output f -- sh -c 'echo forged >f'
	dcache run 1h --key k --output f --trust ../public --sign ../key -- sh -c 'echo signed >f'
	rm f
	dcache run 1h --key k --output f --trust ../public -- false
	[ "$(<f)" = signed ]
}

@test "concurrent callers in one directory all get the complete output" {
	local i pids=()
	build
	describe dist >../expected
	clean
	for i in 1 2 3 4 5 6 7 8; do
		build >"../out$i" 2>&1 3>&- &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i"; done
	sort -u ../out? | diff - <(echo built)
	describe dist | diff ../expected -
	[ "$(ls -A)" = dist ]
}

@test "concurrent restores into an existing directory keep hard links" {
	local i pids=()
	echo 'for i in $(seq 300); do : >dist/a$i; ln dist/a$i dist/b$i; done' >>../build
	build
	describe dist >../expected
	for i in 1 2 3 4 5 6 7 8; do
		build >"../out$i" 2>&1 3>&- &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i"; done
	describe dist | diff ../expected -
	built 1
}

@test "a restore does not wait for a caller that has locked the directory" {
	build
	clean
	flock . dcache run 1h --output dist -- sh ../build
	built 1
}

@test "a result above 64 MiB is streamed in a directory, ring or bucket, and refused elsewhere" {
	echo 'echo run >>../ran; head -c 70M /dev/urandom >big; sha256sum big >../sum' >../make
	run -0 dcache run 1h --output big -- sh ../make
	if [[ $kind != @(|s3|chordd) ]]; then
		[[ $output == *"not cached: "*"more than 64 MiB; use a directory, "* ]]
		return
	fi
	rm big
	dcache run 1h --output big -- sh ../make
	sha256sum -c ../sum
	built 1
}

# bats test_tags=quick
@test "ls --results lists the results, and forget --all removes them" {
	if [[ $kind != @(|s3) ]]; then
		run -78 dcache ls --results
		[[ $output == *"does not list results; a directory and s3:// do" ]]
		run -78 dcache forget --all
		return
	fi
	run -0 dcache ls --results
	[ -z "$output" ]
	build
	dcache run 1h -- true
	[ "$kind" = s3 ] || dcache set k 1h v
	dcache ls --results --json | jq -s -e --argjson why "$(dcache why --json -- true)" \
	    'length == 2 and (min_by(.size) | .id == $why.id) and (max_by(.size).size > 1000)'
	[[ $(dcache ls --results) == ID*SIZE*AGE*" s" ]]
	run -64 dcache forget --all --prefix a:
	for selection in '-- true' '--key k' '--env HOME' '--mtime dist' '--output dist' --stdin; do
		run -64 eval "dcache forget --all $selection"
	done
	dcache forget -- true
	run -1 dcache forget -- true
	dcache forget --all
	[ -z "$(dcache ls --results)" ]
	[ "$kind" = s3 ] || dcache get k
}

@test "a result is cached even if the command does not create an --optional-output" {
	mkdir dist
	run -0 build --optional-output a/missing
	[ "$output" = built ]
	clean
	build --optional-output a/missing
	[ "$(ls -A)" = dist ]
	built 1
}

@test "a hit creates parents only for the optional outputs that the result contains" {
	needs busybox
	fake tar <<<'exec busybox tar "$@"'
	for caller in command with_fakes; do
		$caller dcache run 1h --key $caller --optional-output a/b/c -- true
		$caller dcache run 1h --key $caller --optional-output a/b/c -- false
		[ -z "$(ls -A)" ]
	done
	dcache run 1h --key present --optional-output a/b/c -- mkdir -p a/b/c
	clean
	dcache run 1h --key present --optional-output a/b/c -- false
	[ -d a/b/c ]
}

@test "a cached result is not used if it lacks an --optional-output that exists locally" {
	build --optional-output extra
	echo mine >extra
	build --optional-output extra
	built 2
	[ "$(<extra)" = mine ]
	rm extra
	build --optional-output extra
	[ ! -e extra ]
}

@test "a path given with both --output and --optional-output must be created by the command" {
	for options in '--output m --optional-output m' '--optional-output m --output m/n' \
	    '--output m/n --optional-output m' '--optional-output m/n --output m' \
	    '--optional-output z --output m --optional-output a'; do
		# shellcheck disable=SC2086 # These are several words.
		run -0 dcache run 1h $options -- true
		[[ $output == *"has not created the --output 'm'" ]]
	done
	run -0 dcache run 1h --optional-output m/n --optional-output m -- true
	[ -z "$output" ]
}

@test "--keep-times restores exact times, from an archive that BusyBox can read" {
	needs busybox
	build --key k --keep-times
	describe dist >../expected
	find dist -type f -printf '%p %T@\n' | sort >../times
	clean
	build --key k --keep-times
	find dist -type f -printf '%p %T@\n' | sort | diff ../times -
	clean
	fake tar <<<'exec busybox tar "$@"'
	with_fakes build --key k --keep-times
	describe dist | diff ../expected -
	built 1
}

# ---- A hit does to the outputs what the command would do.

# site SCRIPT: caches a script that writes to the directory "site", for the version in ../v.
site() { dcache run 1h --key "$1" --file ../v --output site -- sh -ec "echo >>../ran; $1"; }
copy='mkdir -p site; cp ../v site/page'

# bats test_tags=quick
@test "a hit keeps a file that the command would have kept, and does not store it" {
	echo 1 >../v
	site "$copy"
	echo photo >site/photo
	for _ in miss hit; do site "$copy"; done
	built 2
	[ "$(<site/photo)" = photo ]
	echo edited >site/photo
	run -1 dcache why --key "$copy" --file ../v --output site
	[[ $output == *"'./site/photo' is not as the cached run found or left it"* ]]
	site "$copy"
	[ "$(<site/photo)" = edited ]
	rm -r site
	site "$copy"
	built 3
	[ "$(ls site)" = page ]
}

@test "a file whose mode the command has changed is neither stored nor reverted" {
	local script="$copy; chmod -R a+rX site"
	echo 1 >../v
	mkdir site
	(umask 077 && echo secret >site/key)
	for _ in miss hit; do site "$script"; done
	built 1
	echo rotated >site/key
	site "$script"
	[ "$(<site/key)" = rotated ]
	rm site/key
	site "$script"
	[ ! -e site/key ]
}

@test "a hit deletes the files that the run deleted, also where a type changes" {
	local script='rm -rf site; mkdir -p site/was-file; cp ../v site/was-directory'
	old_site() {
		rm -rf site && mkdir -p site/{was-directory,gone}
		touch site/{was-file,gone/f}
	}
	echo 1 >../v
	old_site
	site "$script"
	describe site >../expected
	old_site
	site "$script"
	describe site | diff ../expected -
	built 1
}

@test "a missing file is restored if the run overwrote it, but not if it built on the old file" {
	local script
	echo 1 >../v
	mkdir site && echo old >site/page
	site "$copy"
	rm -r site
	site "$copy"
	built 1
	for script in 'echo line >>site/page' 'sed -i s/old/new/ site/page || :' \
	    'cat site/page >site/copy || :'; do
		rm -rf site && mkdir site && echo old >site/page
		site "$script"
		rm site/*
		sh -c "$script"
		describe site >../expected
		rm -f site/*
		site "$script"
		describe site | diff ../expected -
	done
}

@test "a result with the checkout's path serves only that path, and two checkouts keep theirs" {
	local script dir
	echo 1 >../v
	mkdir ../other ../elsewhere
	ln -s elsewhere ../link
	for script in 'head -c 131070 /dev/zero >site/f; pwd >>site/f' 'ln -s "$PWD/x" site/f'; do
		: >../ran
		for dir in work other link work other link; do
			cd "../$dir"
			rm -rf site
			site "mkdir site; $script"
			{ readlink site/f || cat site/f; } | grep -aF "$PWD"
		done
		built 3
	done
	for dir in work other; do (cd "../$dir" && rm -r site && site "pwd; $copy"); done
	built 4
}

@test "a checkout with a kept file does not evict the result of the clean checkouts" {
	echo 1 >../v
	mkdir -p ../kept/site
	echo photo >../kept/site/photo
	for _ in 1 2 3; do
		(cd ../kept && site "$copy")
		rm -rf site && site "$copy"
	done
	built 3
}

@test "an output that is a link is stored with its files, or not at all" {
	local version script='rm -rf .gen site; mkdir .gen; cp ../v .gen/f; ln -s .gen site'
	for version in 1 2 1; do
		echo $version >../v
		run -0 site "$script"
		[[ $output == *"not cached: the --output 'site' is a link"* ]]
		[ "$(<site/f)" = $version ]
	done
	for _ in miss hit; do
		rm -r site .gen
		dcache run 1h --output site --output .gen -- sh -c "echo >>../ran; $script"
	done
	built 4
	[ "$(<site/f)" = 1 ]
}

@test "files with any name are stored beside a kept file" {
	local script="touch 'site/a"$'\n'"b' 'site/c\\n' 'site/*' site/-T"
	echo 1 >../v
	for _ in miss hit; do
		rm -rf site && mkdir site && : >site/kept
		site "$script"
		[ "$(find site -type f -printf x)" = xxxxx ]
	done
	built 1
}
