# For a version tag: makes the release's files, tries its package, and attaches them to the release.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  files:
    strategy:
      matrix:
        include:
          - runner: ubuntu-24.04
            files: '*'
          - runner: ubuntu-24.04-arm
            files: '*-linux-arm64.tar.gz*'
            options: --no-package
    runs-on: ${{ matrix.runner }}
    container: buildpack-deps:bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '20.20'
      - name: The tag is the package's version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm run release -- release ${{ matrix.options }}
      - uses: actions/upload-artifact@v4
        with:
          name: files-${{ matrix.runner }}
          path: release/${{ matrix.files }}
          if-no-files-found: error
          compression-level: 0

  install:
    needs: files
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 15
    steps:
      - uses: actions/setup-node@v4
        with:
          node-version: '20.20'
      - uses: actions/download-artifact@v4
        with:
          name: files-ubuntu-24.04
      - run: |
          shasum -a 256 --check "quorumshift-${GITHUB_REF_NAME#v}.tgz.sha256"
          npm install --global --offline "./quorumshift-${GITHUB_REF_NAME#v}.tgz"
      - name: What needs no server
        run: |
          quorumshift --version
          quorumshift inventory validate "$(npm root --global)/quorumshift/examples/rollout/inventory.yaml"
          # Nothing listens there. Each command must load all its modules, and then say so.
          unreachable() { quorumshift "$@" || test $? = 7; }
          unreachable status kv/n1 --api http://127.0.0.1:1
          unreachable migrate vault --compact --dry-run --ssh ssh://127.0.0.1:1

  attach:
    needs: install
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: files-*
          merge-multiple: true
      - run: |
          sha256sum --check ./*.sha256
          gh release view "$GITHUB_REF_NAME" ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md.'
          gh release upload "$GITHUB_REF_NAME" ./quorumshift-* --clobber
