# The read models of models-0.4.0.bash.  Written by 4507114 (0.3.0).
# shellcheck source=tests/released/cases/models-0.4.0.bash disable=SC2154 # write-stores sets it.
source "${sample%/*}/models-0.4.0.bash"
