# For a tag such as v0.1.0: runs the gate, `make check-release` and govulncheck, builds the packages, and attaches them and their
# checksums to the tag's release. Then it publishes the image in the repository's container registry. It builds with the newest
# patch release of the Go in go.mod's toolchain line, which may have security fixes.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  check:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180 # Go's own timeouts are shorter, so a test that hangs leaves its log.
    strategy:
      fail-fast: false
      matrix:
        # All parts but aws, which needs micromamba. vulncheck runs below, with the Go that builds the packages.
        part: [docker, race, e2e, sim, reproducible, fuzz, systemd, migration, recipes, containers, histories, lab, outside, mutants]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # Tests build the previous release from the history.
          persist-credentials: false
      - id: go
        run: sed -nE 's/^toolchain go([0-9]+\.[0-9]+).*/version=\1/p' go.mod >>"$GITHUB_OUTPUT"
      - uses: actions/setup-go@v7
        with:
          go-version: ${{ steps.go.outputs.version }}
          check-latest: true
      - name: Let root use the clone, and make Debian machines on Ubuntu
        run: |
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
          sudo apt-get update
          sudo apt-get install --yes debian-archive-keyring
      - run: sudo env "PATH=$PATH" make check-release ARGS=${{ matrix.part }}

  release:
    needs: [test, check]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # to create the release
      packages: write # to publish the image
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The version comes from the tags and the history.
          persist-credentials: false
      - id: go
        run: sed -nE 's/^toolchain go([0-9]+\.[0-9]+).*/version=\1/p' go.mod >>"$GITHUB_OUTPUT"
      - uses: actions/setup-go@v7
        with:
          go-version: ${{ steps.go.outputs.version }}
          check-latest: true
          cache: false # A release uses nothing that another run has built.
      - run: make -C test vulncheck
      - run: make test dist
      - name: Attach the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ github.ref_name }}
        run: |
          if gh release view "$TAG" >/dev/null 2>&1; then
            gh release upload "$TAG" dist/* --clobber
            exit
          fi
          prerelease=false
          if [[ $TAG == *-* ]]; then
            prerelease=true
          fi
          gh release create "$TAG" dist/* --verify-tag --prerelease="$prerelease" \
            --notes "CHANGELOG.md says what has changed. To check the files: sha256sum --check --ignore-missing SHA256SUMS"
      - name: Publish the image
        env:
          TOKEN: ${{ github.token }}
          TAG: ${{ github.ref_name }}
        run: |
          name=ghcr.io/${GITHUB_REPOSITORY,,}
          tags=(--tag "$name:${TAG#v}")
          if [[ $TAG != *-* ]]; then
            tags+=(--tag "$name:latest")
          fi
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          # Docker's default builder may be unable to store an image for several platforms.
          docker buildx create --name release --driver docker-container
          packaging/image dist --builder release --platform linux/amd64,linux/arm64 --push "${tags[@]}" \
            --build-arg "SOURCE=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
