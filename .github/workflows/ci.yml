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
    timeout-minutes: 90
    container:
      # The instruction ceilings are for this compiler and this C library.
      image: swift:6.3-bookworm
      # The tests need network namespaces, mounts and io_uring.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes --no-install-recommends make procps
      - name: Run the checks
        run: .ci/run
        env:
          # The container starts empty, and the next step reuses the build in the workspace.
          APUS_CI_CACHE: "off"
      - name: Build the Debian package
        run: make deb
      - uses: actions/upload-artifact@v4
        with:
          name: debian-package
          path: .build/dist/*.deb
          include-hidden-files: true
          if-no-files-found: error
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: .build-ci/logs
          include-hidden-files: true
