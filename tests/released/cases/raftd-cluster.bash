# The directories of a raftd cluster of three nodes, written by cc249fb.  Node c has missed the
# writes after k/30.  The addresses are relative socket paths, so they are valid in any directory.
# shellcheck disable=SC2154 # write-stores defines the array.
for name in a b c; do
	raftd --data "$name" --name "$name" --listen "unix:$name.sock" --bootstrap-expect 3 \
	    --join unix:a.sock --snapshot-entries 50 2>/dev/null &
	daemons+=($!)
done
for i in {1..30}; do raftctl -s unix:c.sock put "k/$i" "value-$i" --timeout 60s; done
kill "${daemons[2]}"
wait "${daemons[2]}"
for i in {31..200}; do raftctl -s unix:a.sock put "k/$i" "value-$i" --timeout 60s; done
end_daemons
