# `npm test` and `test:e2e` on each change, `test:full` and quick conformance each night, and `test:long` each week.
# A release needs all tiers, and all of conformance.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
    - cron: "17 4 * * 6"
  workflow_dispatch:
  workflow_call:
    inputs:
      is-release:
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.event.schedule }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    # The tests take their tools from Debian's archive, and run as root with namespaces and cgroups.
    # Containers have overlay mounts, which cannot be on this container's own overlay file system, so they get volumes.
    container: &container
      image: node:26-bookworm
      options: --privileged --cgroupns=host
      volumes:
        - /tmp
        - /var/tmp
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          persist-credentials: false
      - &trust-checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

  full:
    if: &nightly inputs.is-release || github.event_name == 'workflow_dispatch' || github.event.schedule == '17 2 * * *'
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container: *container
    strategy: &shards
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      # The upgrade tests build the released commits from the history.
      - &checkout-with-history
        uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - *trust-checkout
      # Debian has no packages of Traefik and upstream's control plane, so the tests install them from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
      - run: npm run test:full -- --shard ${{ matrix.shard }}/${{ strategy.job-total }}

  conformance:
    if: *nightly
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container: *container
    steps:
      - *checkout
      - *trust-checkout
      - run: npm run conformance -- ${{ !inputs.is-release && '--quick' || '' }}

  long:
    if: inputs.is-release || github.event_name == 'workflow_dispatch' || github.event.schedule == '17 4 * * 6'
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container: *container
    strategy: *shards
    steps:
      - *checkout-with-history
      - *trust-checkout
      - run: npm run test:long -- --shard ${{ matrix.shard }}/${{ strategy.job-total }}

  # Checks the ahead-of-time compiler on arm64, with real containers.
  demo-on-arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 20
    container: *container
    steps:
      - *checkout
      - run: npm run demo

  # Ubuntu's own kernel, systemd and AppArmor policy, without a container around the node. These jobs have never run.
  ubuntu:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - *checkout
      - run: npm run build
      - run: sudo dist/agent install
      - name: Run the README's application
        run: |
          docker pull nginx:alpine && docker tag nginx:alpine shop:1
          docker save shop:1 | sudo agent image load -
          sudo agent deploy shop --image shop:1 --port 80
          sudo agent certs ingress-ca > kubun-ca.crt
          curl --fail --cacert kubun-ca.crt https://shop.localhost/
      - run: sudo agent exec deployment/shop -- true
      - run: sudo agent check --machine
      - if: failure()
        run: sudo agent status; sudo journalctl --unit kubun --no-pager
      - run: sudo agent uninstall --yes --delete-volumes
