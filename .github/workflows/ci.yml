name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    # The tests need Debian's packages and root. The lab's overlay mounts cannot write to the container's own file system.
    container:
      image: node:24-bookworm
      options: --privileged --init --cgroupns=host --shm-size=2g
      volumes: [/tmp, /var/tmp]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      # A release publishes these packages, and the shards leave some of their tests out.
      - run: .ci/run package --long
        if: matrix.shard == 1

  build-on-macos:
    runs-on: macos-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: npm run install-client
      - run: argosy version
      - uses: actions/upload-artifact@v6
        with:
          name: built-on-macos
          path: dist/agent-x64
          retention-days: 1

  run-macos-build:
    needs: build-on-macos
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: built-on-macos
      - run: |
          chmod +x agent-x64
          ./agent-x64 run --data-dir data --units off --network off &
          until ./agent-x64 put greeting hello; do sleep 1; done
