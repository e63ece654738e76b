# The read models of models-0.4.0.bash.  Written by 59a4223 (0.2.0).
# shellcheck source=tests/released/cases/models-0.4.0.bash disable=SC2154 # write-stores sets it.
source "${sample%/*}/models-0.4.0.bash"
