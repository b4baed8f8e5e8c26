name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-24.04
    # .ci/nightly ends itself within two hours.
    timeout-minutes: 135
    container:
      image: swift:6.3-bookworm
      # The tests need network namespaces, mounts and io_uring.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          # Some checks take the last release from the history.
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes --no-install-recommends make procps
      - name: Install micromamba, which installs actionlint
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          post-cleanup: none
      - name: Run tonight's checks
        run: .ci/nightly
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: .build-ci/logs
          include-hidden-files: true
