# Each step of .ci/run as a job: every night, on request, and before a release. At night, the trials also run on new seeds.
name: ci
on:
  schedule:
  - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        step: [lint, docs, test, test-slow, test-lower-bounds, test-slow-rest]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - uses: ./.github/actions/runner
    - run: bash .ci/run ${{ matrix.step }}
  trials:
    if: github.event_name == 'schedule'
    strategy:
      fail-fast: false
      matrix:
        step: [test-small-run, test-rebuilt]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - uses: ./.github/actions/runner
    - run: bash .ci/run ${{ matrix.step }}
