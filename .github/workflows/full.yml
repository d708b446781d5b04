name: full

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      steps:
        description: Names of steps, as in .ci/full --help. Empty runs all.
        type: string

permissions:
  contents: read

concurrency:
  group: full-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    uses: ./.github/workflows/debian.yml
    with:
      script: .ci/full
      arguments: ${{ inputs.steps || '' }}
      minutes: 120 # enough for a run with empty caches
