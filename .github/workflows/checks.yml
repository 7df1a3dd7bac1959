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
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # Upgrade tests build earlier releases.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: dtolnay/rust-toolchain@stable
        with:
          components: clippy, rustfmt
      - uses: actions/cache/restore@v4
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
        uses: actions/cache/save@v4
        with:
          path: *kept
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: build/lanes/*.log
