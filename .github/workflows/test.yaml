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
      - uses: actions/checkout@v4
      # .ci/lint installs actionlint with micromamba.
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run lint
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3.1-bookworm
      # The tests use IPv6 on loopback, and need an init process that reaps the nodes that they kill.
      options: --init --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
      - run: .ci/run tests
  integration:
    strategy:
      fail-fast: false
      matrix:
        group: [checks, compose]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      # The checks create namespaces and mounts. The compose suite connects to containers of the runner's engine by their addresses.
      - run: |
          sudo chown --recursive root .
          sudo docker run --rm --init --privileged --network host --env APUS_NO_SKIPS=1 --volume "$PWD:$PWD" --workdir "$PWD" \
            --volume /var/run/docker.sock:/var/run/docker.sock --volume /usr/local/bin/micromamba:/usr/local/bin/micromamba \
            swift:6.3.1-bookworm .ci/run ${{ matrix.group }}
