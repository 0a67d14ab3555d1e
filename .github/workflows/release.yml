# A pushed tag is built, tested and published. A run that is started by hand publishes nothing. See tools/release_steps/README.md.
name: release
on:
  push:
    tags: ['v*']
  workflow_dispatch:
permissions:
  contents: read
concurrency: release-${{ github.ref }}
defaults:
  run:
    shell: bash
env:
  RELEASE_LICENSE: ${{ vars.RELEASE_LICENSE }}
  RELEASE_REPOSITORY: ${{ vars.RELEASE_REPOSITORY }}
  RELEASE_AUTHOR: ${{ vars.RELEASE_AUTHOR }}
  RELEASE_NPM_REGISTRY: ${{ vars.RELEASE_NPM_REGISTRY }}
  RELEASE_NUGET_SOURCE: ${{ vars.RELEASE_NUGET_SOURCE }}
  RELEASE_NUGET_USER: ${{ vars.RELEASE_NUGET_USER }}
jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      targets: ${{ steps.jobs.outputs.targets }}
      checks: ${{ steps.jobs.outputs.checks }}
    steps:
      - uses: actions/checkout@v5
      - if: github.event_name == 'push'
        run: |
          tools/release check-tag "$GITHUB_REF_NAME"
          tools/release check-settings
          compgen -G 'LICENSE*' || { echo "commit the licence's text as LICENSE: see tools/release_steps/README.md"; exit 1; }
        env:
          RELEASE_NPM_TOKEN: ${{ secrets.RELEASE_NPM_TOKEN }}
          RELEASE_NUGET_KEY: ${{ secrets.RELEASE_NUGET_KEY }}
      - id: jobs
        run: tools/release jobs >>"$GITHUB_OUTPUT"

  check:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        check: ${{ fromJSON(needs.plan.outputs.checks) }}
    uses: ./.github/workflows/debian.yml
    with:
      name: check-${{ matrix.check }}
      command: .ci/run --release ${{ matrix.check }}

  build:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.plan.outputs.targets) }}
    uses: ./.github/workflows/debian.yml
    with:
      name: target-${{ matrix.target }}
      command: make dist T=${{ matrix.target }} DIST_FLAGS=--no-pack
      upload: true

  pack:
    needs: build
    uses: ./.github/workflows/debian.yml
    with:
      name: release
      download: target-*
      command: make dist DIST_FLAGS='--no-build --release'
      upload: true

  first-use:
    needs: pack
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, flags: --images }
          - { runner: ubuntu-24.04-arm, flags: --images }
          - { runner: macos-15 }
          - { runner: macos-15-intel }
          - { runner: windows-2025 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: '3.13'
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: build/dist
      - run: python tests/publication/first_use.py build/dist ${{ matrix.flags }}
        env:
          PYTHONPATH: ${{ github.workspace }}/tests # Windows cannot run tools/test-python

  # Not a container job, because actions do not run in Alpine on ARM.
  first-use-alpine:
    needs: pack
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: build/dist
      - run: >-
          docker run --rm --init --volume "$PWD:/trilha:ro" --workdir /trilha node:26-alpine
          sh -c 'apk add bash curl dotnet11-sdk python3 && tools/test-python tests/publication/first_use.py build/dist'

  rehearse:
    if: github.event_name == 'push'
    needs: pack
    uses: ./.github/workflows/debian.yml
    with:
      name: rehearsal
      download: release
      command: tools/install-tools registry && tools/test-python tests/publication/test_publish.py build/dist

  publish:
    if: github.event_name == 'push'
    needs: [check, first-use, first-use-alpine, rehearse]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      id-token: write # for trusted publishing
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: build/dist
      - id: nuget
        if: env.RELEASE_NUGET_USER != ''
        uses: NuGet/login@v1
        with:
          user: ${{ env.RELEASE_NUGET_USER }}
      - run: tools/release publish build/dist
        env:
          GH_TOKEN: ${{ github.token }}
          NPM_CONFIG_PROVENANCE: ${{ vars.RELEASE_NPM_PROVENANCE }} # empty leaves the choice to npm
          RELEASE_NPM_TOKEN: ${{ secrets.RELEASE_NPM_TOKEN }}
          RELEASE_NUGET_KEY: ${{ steps.nuget.outputs.NUGET_API_KEY || secrets.RELEASE_NUGET_KEY }}
