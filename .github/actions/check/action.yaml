name: check
description: Runs a command as root in the Swift image, with the compiled dependencies of earlier runs.
inputs:
  command:
    description: The command and its arguments.
    required: true
  cache:
    description: With "false", the command resolves and compiles the newest versions that Package.swift allows.
    default: "true"
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v3
      with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
    # The hashed files name the dependencies, the compiler and its options. The first job that passes with a build saves it.
    - if: inputs.cache == 'true'
      uses: actions/cache@v5
      with:
        path: |
          .build-debug
          .build-only-optimized
        key: debug-${{ runner.arch }}-${{ hashFiles('Package.swift', 'Integration/lib.sh', '.github/actions/check/action.yaml') }}
    - if: inputs.cache == 'true'
      uses: actions/cache@v5
      with:
        path: .build
        key: release-${{ runner.arch }}-${{ hashFiles('Package.swift', 'Integration/lib.sh', '.github/actions/check/action.yaml') }}
    # The checks create namespaces and mounts. They start containers on the runner's engine, mount temporary files into them, and connect
    # to them by address.
    - shell: bash
      env:
        COMMAND: ${{ inputs.command }}
      run: |
        trap 'sudo chown --recursive "$(id -u)" .' EXIT
        sudo chown --recursive root .
        docker run --rm --init --privileged --network host --env APUS_NO_SKIPS=1 --env APUS_GATEWAY_API \
          --volume "$PWD:$PWD" --workdir "$PWD" --volume /tmp:/tmp --volume /var/run/docker.sock:/var/run/docker.sock \
          --volume /usr/local/bin/micromamba:/usr/local/bin/micromamba swift:6.3.1-bookworm bash -c "$COMMAND"
