name: nightly

on:
  push:
    tags: ["*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      steps:
        description: Names of steps, as in .ci/nightly --help. Empty runs all.
        type: string

permissions:
  contents: read

jobs:
  run:
    uses: ./.github/workflows/debian.yml
    with:
      script: .ci/nightly
      arguments: ${{ github.base_ref && format('--since origin/{0}', github.base_ref) || inputs.steps || '' }}
      minutes: 240

  govulncheck:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Install the toolchain that go.mod names, because its standard library is what our packages
      # contain.
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: contrib/retry.sh go install golang.org/x/vuln/cmd/govulncheck@v1.10.0
      - run: contrib/retry.sh go mod download
      - run: govulncheck ./...
