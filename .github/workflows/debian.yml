# Runs one command on Debian 12, for the other workflows. The commands install what else they need.
name: debian
on:
  workflow_call:
    inputs:
      name:
        description: Names the job's cache and artifacts.
        type: string
        required: true
      command:
        type: string
        required: true
      download:
        description: The artifacts to put into build/dist, as a pattern.
        type: string
      upload:
        description: Whether to keep build/dist as an artifact.
        type: boolean
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # Tests mount file systems, and wait until killed processes are reaped.
      options: --privileged --init --shm-size 1g
    env:
      RELEASE_LICENSE: ${{ vars.RELEASE_LICENSE }}
      RELEASE_REPOSITORY: ${{ vars.RELEASE_REPOSITORY }}
      RELEASE_AUTHOR: ${{ vars.RELEASE_AUTHOR }}
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates ccache curl git libicu72 make python3 zstd
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build the last release
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/trilha
          key: ${{ inputs.name }}/${{ github.sha }}
          restore-keys: |
            ${{ inputs.name }}/
            gate/
      - if: inputs.download
        uses: actions/download-artifact@v7
        with:
          pattern: ${{ inputs.download }}
          merge-multiple: true
          path: build/dist
      - run: ${{ inputs.command }}
      - if: inputs.upload
        uses: actions/upload-artifact@v6
        with:
          name: ${{ inputs.name }}
          path: build/dist
          if-no-files-found: error
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ inputs.name }}-${{ github.run_attempt }}
          path: build-ci/*.log
          if-no-files-found: ignore
