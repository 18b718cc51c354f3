name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the compatibility tests take earlier releases from the history
          persist-credentials: false
      # The tests need Debian, namespaces, cgroups and loop devices. Their hosts use the root file system as an overlay's
      # lower layer, and keep their disks in /var/tmp, which must not be an overlay.
      - name: Run .ci/run on Debian
        run: |
          sudo chown -R root: .
          docker run --rm --init --privileged --cgroupns=host \
            --volume /dev:/dev --volume /var/tmp --volume "$PWD:/holdfast" --workdir /holdfast \
            node:26-bookworm bash .ci/run
