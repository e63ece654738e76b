# A deployment that switches a link.
properties='job input steps exclusive' keeps=last
tool='sagarun run "$name" --'
again='sagarun run "$name" --recover --'
job='old=$(sagarun step previous -- readlink current)
sagarun step switch --undo "ln -sfn $old current" -- ln -sfn "releases/$1" current
sagarun step health -- work "$1"'
prepare() { ln -s empty current; }
effect() {
	local link
	link=$(readlink current)
	[ "$link" != empty ] || return 0
	printf '%s\n' "${link#releases/}"
	check 'its health was not checked' grep -xF -e "${link#releases/}" results
}
