# Tests evlog on less common file systems: FUSE, and btrfs and ext2, which allocate space only when
# it is written.

load ../lib/evlog

setup() { evlog_setup; }
teardown() {
	evlog_teardown
	[ ! -d disk ] || umount disk 2>/dev/null || true
}

# on_disk FILESYSTEM: puts the store on a small, separate file system of this type.
on_disk() {
	[ "$(id -u)" -eq 0 ] || skip "by design: only root may mount"
	needs "mkfs.$1"
	truncate -s 120M image
	"mkfs.$1" -q image >mkfs.log 2>&1
	mkdir disk
	mount -o loop image disk 2>/dev/null || skip "by design: no loop devices here"
	export EVLOG_STORE=$PWD/disk/s
}

# Fills the disk until not even a small file fits.
fill_up() {
	local size
	for size in 1M 4k 4k; do
		dd if=/dev/zero of="$(mktemp disk/full.XXXXXX)" bs=$size status=none \
		    2>/dev/null || true
		sync -f disk
	done
}

stays_readable() {
	on_disk "$1"
	fill a 1 100
	fill_up
	local status=0
	for _ in {1..50}; do
		evlog append a -q -t T <<<'{"n":0}' 2>said || status=$?
		[ "$status" -eq 0 ] || break
	done
	[ "$status" -eq 74 ]
	grep -q 'No space left on device' said
	run -74 evlog append a -q -t T < <(data 1 5000)
	[ "$(evlog read a -o data | head -n 100 | digits)" = "$(seq -s ' ' 100)" ]
	run -0 evlog verify --deep
	rm disk/full.*
	sync -f disk
	run -0 evlog append a -q -t T <<<'{"n":0}'
	run -0 evlog verify --deep
	[ -z "$output" ]
}

@test "on a full ext2 disk append exits 74, and the store stays readable" { stays_readable ext2; }

@test "on a full btrfs disk append exits 74, and the store stays readable" { stays_readable btrfs; }

# passed_through TYPE: mounts the directory "there" at "disk" through FUSE, with this subtype.
passed_through() {
	mkdir -p there disk
	bindfs -o "subtype=$1" there disk 2>/dev/null || skip "by design: no FUSE here"
}

@test "no store is created or opened on a remote FUSE mount" {
	needs bindfs
	passed_through sshfs
	run -78 --separate-stderr evlog -s disk/s append a -t T <<<1
	[[ $stderr == *"a store cannot be on fuse.sshfs"* ]]
	run -78 --separate-stderr evlog init disk/s
	[ -z "$(ls there)" ]
	evlog -s there/s append a -q -t T <<<1
	run -78 evlog -s disk/s append a -t T <<<2
	[ "$(evlog -s there/s read a -o data)" = 1 ]
	umount disk
	passed_through local
	run -0 --separate-stderr evlog -s disk/t append a -q -t T <<<1
	[[ $stderr == "evlog: created store "* && ${#stderr_lines[@]} -eq 1 ]]
}
