# This workflow runs a script of .ci on the machine that it expects: as root on Debian 12, with Go
# and micromamba.
name: debian

on:
  workflow_call:
    inputs:
      script:
        type: string
        required: true
      arguments:
        type: string
        default: ""
      minutes:
        type: number
        required: true

permissions:
  contents: read

jobs:
  script:
    name: ${{ inputs.script }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: golang:1.27-bookworm
      # Tests mount FUSE, create namespaces and boot systemd, so they need privileges. The volumes
      # keep their files off the container's overlay file system.
      options: --privileged --init --shm-size 4g --volume /tmp --volume /var/lib/containers
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Tests need the whole history, because they build each release.
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache
            /go/pkg/mod
          key: ${{ inputs.script }}-${{ hashFiles('**/go.sum', 'RELEASES') }}-${{ github.sha }}
          restore-keys: ${{ inputs.script }}-${{ hashFiles('**/go.sum', 'RELEASES') }}-
      - name: Hand the controllers of cgroups down, for the kubelet
        if: inputs.script == '.ci/nightly'
        working-directory: /sys/fs/cgroup
        shell: bash
        run: |
          mkdir job
          mapfile -t processes <cgroup.procs
          for pid in "${processes[@]}"; do echo "$pid" >job/cgroup.procs; done
          echo +cpu +cpuset +memory +pids +hugetlb +io >cgroup.subtree_control
      - name: Run ${{ inputs.script }}
        shell: bash
        env:
          SCRIPT: ${{ inputs.script }}
          ARGUMENTS: ${{ inputs.arguments }}
        run: |
          read -ra arguments <<<"$ARGUMENTS"
          "$SCRIPT" "${arguments[@]}"
