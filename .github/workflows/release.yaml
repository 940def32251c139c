# Builds a release for each tag with Packaging/release.sh, which needs the secret APUS_RELEASE_KEY and the variable
# APUS_RELEASE_URL. The artifact `release` holds the result; publish its `repository` directory at that URL.
name: release
on:
  push:
    tags: ["v*"]
jobs:
  test:
    uses: ./.github/workflows/test.yaml
  build:
    needs: test
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - run: |
          sudo chown --recursive root .
          sudo docker run --rm --volume "$PWD:/apus" --workdir /apus swift:6.3.1-bookworm \
            Packaging/release.sh "$GITHUB_REF_NAME" package contents
          sudo Packaging/release.sh "$GITHUB_REF_NAME" image contents
      - uses: actions/upload-artifact@v4
        with: {name: "${{ matrix.runner }}", path: .build-release, include-hidden-files: true}
  publish:
    needs: build
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with: {path: .build-release, merge-multiple: true}
      - run: Packaging/release.sh "$GITHUB_REF_NAME" repository checksums
        env:
          APUS_RELEASE_KEY: ${{ secrets.APUS_RELEASE_KEY }}
          APUS_RELEASE_URL: ${{ vars.APUS_RELEASE_URL }}
      - uses: actions/upload-artifact@v4
        with: {name: release, path: .build-release, include-hidden-files: true}
