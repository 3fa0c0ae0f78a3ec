# .ci/run for each change, on Debian 12 and 13, and each step of `make long` each night.
#
# The containers are privileged, because the tests make namespaces, mounts and Debian roots. --init
# collects orphaned processes. The whole history is fetched, because tests build former releases.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        debian: ["12", "13"]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged --init
    steps:
      - name: Install git and make
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends ca-certificates git make
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: .ci/run

  long-steps:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "names=$(tools/long.py --list)" >>"$GITHUB_OUTPUT"

  long:
    needs: long-steps
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.long-steps.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install git and make
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends ca-certificates git make
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: make long ONLY=${{ matrix.step }}
      - name: Show the end of the step's output
        if: always()
        run: tail -n 500 build/long/*/${{ matrix.step }}.log
