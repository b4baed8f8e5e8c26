name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  package:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 150
    container:
      image: swift:6.3-bookworm
      # The tests need network namespaces, mounts and io_uring.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes --no-install-recommends make procps python3
      - name: Run the checks
        run: .ci/run --list | awk -v omitted="$OMITTED" '$1 != omitted { print $1 }' | xargs .ci/run
        env:
          # The next step reuses the build in the workspace.
          APUS_CI_CACHE: "off"
          # The ceilings count instructions of x86-64.
          OMITTED: ${{ matrix.architecture == 'arm64' && 'bench-check/instructions' || '' }}
      - name: Build and test the package
        run: make packaging-test FILTER=test_package.py
      - name: Compare the tag with the version
        run: |
          version=$(.build/stage/bin/apus --version)
          if [ "v${version%% *}" != "$GITHUB_REF_NAME" ]; then
            echo "the tag is $GITHUB_REF_NAME, but the version is $version; see Docs/Internals/CHANGING.md" >&2
            exit 1
          fi
      - name: Archive the stage, because an artifact loses the modes of its files
        run: tar -cf stage.tar .build/stage
      - uses: actions/upload-artifact@v4
        with:
          name: stage-${{ matrix.architecture }}
          path: stage.tar
      - uses: actions/upload-artifact@v4
        with:
          name: release-package-${{ matrix.architecture }}
          path: .build/dist/*.deb
          include-hidden-files: true
          if-no-files-found: error
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.architecture }}
          path: .build-ci/logs
          include-hidden-files: true

  image:
    needs: package
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    env:
      IMAGE: apus:${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: stage-${{ matrix.architecture }}
      - name: Build the image from the tested programs
        run: |
          tar -xf stage.tar
          docker build -f Packaging/container/Dockerfile --build-arg PROGRAMS_FROM=host -t "$IMAGE" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
      - name: Keep a message through a kill
        timeout-minutes: 5
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends mosquitto-clients
          wait_until_healthy() {
            until [ "$(docker inspect --format '{{.State.Health.Status}}' apus)" = healthy ]; do sleep 1; done
          }
          docker run -d --name apus --read-only -p 127.0.0.1:1883:1883 \
            -e APUS_AUTHENTICATION__ANONYMOUS=everywhere "$IMAGE"
          wait_until_healthy
          mosquitto_sub -i meter -c -q 1 -t readings -E
          mosquitto_pub -q 1 -t readings -m kept
          docker kill apus
          docker start apus
          wait_until_healthy
          test "$(mosquitto_sub -i meter -c -q 1 -t readings -C 1 -W 30)" = kept
      - if: failure()
        run: docker logs apus
      - run: docker save --output "image-${{ matrix.architecture }}.tar" "$IMAGE"
      - uses: actions/upload-artifact@v4
        with:
          name: release-image-${{ matrix.architecture }}
          path: image-*.tar

  publish:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: release-*
          merge-multiple: true
      - name: Publish the image and the packages
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for architecture in amd64 arm64; do
            docker load --input "image-$architecture.tar"
            docker tag "apus:$architecture" "$image-$architecture"
            docker push "$image-$architecture"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          sha256sum apus_*.deb >SHA256SUMS
          changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" apus_*.deb SHA256SUMS --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "Apus ${GITHUB_REF_NAME#v}" --notes "See the [changelog]($changelog). The image is $image."
