# A deployment that copies a release and switches a link.
page=docs/sagarun/README.md quote='sagarun on-rollback ln -sfn -- "$old" current'
properties='job input saga steps exclusive fleet' keeps=last
tool='sagarun run "$name" --'
again='sagarun run "$name" --recover --'
job='set -eu
release=releases/$SAGA_ID
sagarun on-rollback rm -rf "$release"
cp -R dist "$release"
printf "%s\n" "$1" >"$release/version"
old=$(readlink current)
sagarun on-rollback ln -sfn -- "$old" current
ln -sfn -- "$release" current
sagarun step health --retry 3 --on 1 -- work "$1"'
prepare() { mkdir dist releases && ln -s dist current; }
effect() {
	check 'the release of a failed run is left' \
	    test "$(find releases -mindepth 1 -prune | wc -l)" -le "$(wc -l <results)"
	[ "$(readlink current)" != dist ] || return 0
	cat current/version
	check 'its health was not checked' grep -xFf current/version results
}
