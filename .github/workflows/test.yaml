name: test
on:
  push:
    # The release workflow calls this workflow for tags.
    branches: ["**"]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  lint:
    runs-on: ubuntu-24.04
    container: swift:6.3.1-bookworm
    steps:
      - uses: actions/checkout@v7
      # .ci/lint installs actionlint with micromamba.
      - uses: mamba-org/setup-micromamba@v3
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run lint
  test:
    strategy:
      fail-fast: false
      matrix:
        group: [tests, swift-simulations, checks, deployment, extended]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/check
        with: {command: ".ci/run ${{ matrix.group }}"}
