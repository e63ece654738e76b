name: Set up shoal
description: Downloads the static archive of shoal, verifies it, and adds its tools to PATH.
inputs:
  url:
    description: The URL of the archive for this runner's processor; file:// needs curl.
    required: true
  sha256:
    description: The checksum of that archive, from the file SHA256SUMS.
    required: true
runs:
  using: composite
  steps:
    - shell: sh
      env:
        URL: ${{ inputs.url }}
        SHA256: ${{ inputs.sha256 }}
      run: |
        dir=$(mktemp -d "$RUNNER_TEMP/shoal.XXXXXX")
        if command -v curl >/dev/null; then
          curl -fsSL --retry 3 -o "$dir/archive" -- "$URL"
        else
          wget -q -O "$dir/archive" -- "$URL"
        fi
        found=$(sha256sum <"$dir/archive" | cut -d ' ' -f 1)
        if [ "$found" != "$SHA256" ]; then
          echo "::error::The archive's checksum is $found, and not the input sha256." >&2
          exit 65
        fi
        tar -xzf "$dir/archive" -C "$dir"
        rm "$dir/archive"
        "$dir/bin/shoal" --version
        echo "$dir/bin" >>"$GITHUB_PATH"
