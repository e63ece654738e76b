# Import a spreadsheet again after it has grown.
page=docs/reference/shoal-cookbook.7.md quote='evlog append orders -q -t Placed --array --id-from'
properties='' keeps=distinct
before='id=$(echo "$value" | cksum | tr -d " ")'
before+=' && printf '\''order,note\r\n%s,"%s"\r\n\r\n'\'' "$id"'
before+=' "$(printf %s "$value" | sed '\''s/"/""/g'\'')" |'
before+=' LC_ALL=C sed -zE '\''s/\r\n?/\n/g; s/("[^"]*")|(\n)\s*(\n|$)/\1\2/g'\'' |'
# Miller refuses the POSIX form of TZ that the cells use.
before+=' TZ=UTC mlr --c2j -S --no-auto-unflatten skip-trivial-records >"$id.$$.json"'
tool='evlog append "$name" -q -t Placed --array --id-from .order "$id.$$.json"' command=''
prepare() { evlog init; }
effect() { evlog read -- "$name" | jq -r .data.note; }
