# A backup of an empty ring, whose CONTENTS file does not record sizes.  Written by 4507114.
start_chordd
chordctl check -q -w 60s
shoal backup --shared backups >/dev/null
end_daemons
rm -r chordd
