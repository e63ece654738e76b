# Both levels of CI; see docs/dev/ci.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # Tests create namespaces and mounts, and need a process 1 that reaps orphans.
      options: --privileged --init
    env:
      FULL: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl git make
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # CI compares with earlier commits, and builds the previous release.
          persist-credentials: false
      - name: Install micromamba, for the programs that Debian lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install GCC 16 and Node.js 26
        # --sysroot makes the compiler use Debian's C library and headers.
        run: |
          micromamba create -y -q -p /opt/toolchain -c conda-forge gcc_impl_linux-64=16 nodejs=26
          ln -s /opt/toolchain/bin/node /opt/toolchain/bin/npm /usr/local/bin
          printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' \
            /opt/toolchain/bin/x86_64-conda-linux-gnu-cc >/usr/local/bin/cc
          chmod +x /usr/local/bin/cc
      - name: Check the changes
        if: env.FULL != 'true'
        run: .ci/run
      - name: Check everything
        if: env.FULL == 'true'
        run: .ci/run full
