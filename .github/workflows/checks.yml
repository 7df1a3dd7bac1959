# SPDX-License-Identifier: Apache-2.0
# The release check for each change, and the soak each night (docs/internals/testing.md).
name: checks

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch: # Runs the soak.

permissions:
  contents: read

env:
  KIND: ${{ contains(fromJSON('["push", "pull_request"]'), github.event_name) && 'check' || 'soak' }}
  CCACHE_COMPILERCHECK: "%compiler% --version" # The compiler's file is new in each run.

# A newer commit of a pull request replaces its run. Soaks wait for each other, because they share their results.
concurrency:
  group: ${{ github.event_name == 'pull_request' && github.ref || github.event_name == 'push' && github.sha || 'soak' }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    container:
      image: debian:12
      # Tests create networks, mounts and users of their own.
      options: --privileged --init
    steps:
      - name: Install what the next steps need
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends bzip2 ca-certificates curl git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # Upgrade tests build earlier releases.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
      - name: Install GCC
        run: |
          # Without its dependencies, conda-forge's GCC has no C library of its own, and builds with Debian's.
          micromamba create -qy -p /opt/gcc -c conda-forge --no-deps \
            {gcc_impl,gxx_impl,libgcc-devel,libstdcxx-devel}_linux-64=16 {libgcc,libgomp,libsanitizer,libstdcxx}=16 \
            {binutils_impl,ld_impl}_linux-64
          prefix=/opt/gcc/bin/x86_64-conda-linux-gnu
          for name in cc c++ cpp gcc g++; do
            printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$prefix-$name" >"/usr/local/bin/$name"
            chmod +x "/usr/local/bin/$name"
          done
          for name in gcc-ar gcc-nm gcc-ranlib gcov; do ln -s "$prefix-$name" "/usr/local/bin/$name"; done
          echo /opt/gcc/lib >/etc/ld.so.conf.d/00-gcc.conf
          cp -P /opt/gcc/lib/libstdc++.so.6.0.* /usr/lib/x86_64-linux-gnu # Tests link GCC's objects with Clang.
          ldconfig
        shell: bash
      # The builds of actions/setup-python are for the runner's Ubuntu, whose glibc is newer than the container's.
      - name: Install CMake and Python
        run: |
          micromamba create -qy -p /opt/tools -c conda-forge cmake=4.4 python=3.15
          # Its other programs, such as openssl, must not hide Debian's.
          ln -s /opt/tools/bin/{cmake,cpack,ctest,python3} /usr/local/bin
        shell: bash
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: dtolnay/rust-toolchain@stable
        with:
          components: clippy, rustfmt
      - name: Check the toolchains' versions
        run: bash -c 'source ./dev; require_programs "${!TOOLCHAINS[@]}"' check
      - uses: actions/cache/restore@v6
        with:
          path: &kept |
            ~/.cache/ccache
            build/lanes/results
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-
      - if: env.KIND == 'check'
        run: .ci/run
      - if: env.KIND == 'soak'
        run: ./dev soak 300
      # Only the soak saves. A cache for each change would soon evict its results.
      - name: Keep the results, also of lanes that failed
        if: ${{ !cancelled() && env.KIND == 'soak' }}
        uses: actions/cache/save@v6
        with:
          path: *kept
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: build/lanes/*.log
