name: gate
on:
  pull_request:
  push:
    branches: [main] # pull requests read this branch's caches
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true
jobs:
  gate:
    uses: ./.github/workflows/debian.yml
    with:
      name: gate
      command: .ci/run
