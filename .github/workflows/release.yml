# A tag such as v0.2.0 makes the draft of a release, with all of its files. docs/internals/releasing.md has the steps.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml
    with:
      is-release: true

  # Bun compiles ahead of time only for the architecture that it runs on.
  arm64:
    needs: test
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    environment: release
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm run setup
      - run: npm run release -- --no-tests --repository "$GITHUB_REPOSITORY" --binaries-only --only linux-arm64
        env:
          KUBUN_RELEASE_KEY: ${{ secrets.KUBUN_RELEASE_KEY }}
      - uses: actions/upload-artifact@v4
        with:
          name: arm64
          path: dist/release
          retention-days: 1

  # The key is only in this job and the previous one, which run no test, and cannot change the repository.
  build:
    needs: arm64
    runs-on: ubuntu-latest
    timeout-minutes: 60
    environment: release
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: The tag names the version of package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm run setup
      - uses: actions/download-artifact@v5
        with:
          name: arm64
          path: .cache/prebuilt
      - run: npm run release -- --no-tests --repository "$GITHUB_REPOSITORY" --prebuilt .cache/prebuilt
        env:
          KUBUN_RELEASE_KEY: ${{ secrets.KUBUN_RELEASE_KEY }}
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist/release
          compression-level: 0
          retention-days: 1

  draft:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "kubun $GITHUB_REF_NAME" --notes-file NOTES.md ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
