# `npm test` on each change, and `npm run test:full` each night. A release also needs all of conformance.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
    inputs:
      is-release:
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

env:
  IS_FULL: ${{ inputs.is-release || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ !inputs.is-release && (github.event_name == 'push' || github.event_name == 'pull_request') && 20 || 300 }}
    # The tests take their tools from Debian's archive, and run as root with namespaces and control groups.
    # Containers have overlay mounts, which cannot lie on the overlay of this container, so they get volumes.
    container:
      image: node:24-bookworm
      options: --privileged --cgroupns=host
      volumes:
        - /tmp
        - /var/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: env.IS_FULL == 'false'
        run: npm test
      - if: env.IS_FULL == 'true'
        run: npm run test:full
      - if: inputs.is-release
        run: npm run conformance

  # Checks the ahead-of-time compiler on arm64, with real containers.
  demo-on-arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 20
    container:
      image: node:24-bookworm
      options: --privileged --cgroupns=host
      volumes:
        - /tmp
        - /var/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm run demo
