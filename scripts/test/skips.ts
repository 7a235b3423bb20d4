/**
 * The skips that CI accepts. With `CI=true`, any other skip is a failure, so that a run cannot pass by skipping tests.
 */
import type { TestFailure, TestSkip } from "./outcome.ts";

/** Reasons as tests pass them to `cannotRun`. A missing download or lack of root is never accepted. */
export const acceptedSkipReasons: readonly string[] = [
  // We cannot choose the CI runner's kernel and devices.
  "this kernel lacks IPv6",
  "this kernel lacks the socket expression of nftables",
  "this kernel has not loaded nf_conntrack",
  "this kernel has no keyrings",
  "this machine has switched IPv6 off",
  "the virtual machine needs x86-64",
  "this machine has no /dev/fuse",
  "this machine has no btrfs",
  "this machine has no /dev/net/tun",
  "this machine cannot make a loop device",
  "this machine cannot mount a file system of mkfs.btrfs with quotas",
  "this machine cannot mount a file system of mkfs.ext4 with quotas",
  "this machine cannot mount a file system of mkfs.xfs with quotas",

  // No machine fully supports both cgroup versions.
  "this machine has no cgroup v1",
  "this machine has no cgroup v2",
  "this machine has no /sys/fs/cgroup/unified",

  // The suite requires only Node, npm and apt, and does not install these tools on the host.
  "QEMU for the other architecture is not installed",
  "the command iptables is not installed (package iptables)",
  "bsdtar is not installed",
  "getfattr is not installed",
  "ip is not installed",
  "jq is not installed",
  "openssl is not installed",
  "setfacl is not installed",
  "ssh is not installed",
  "systemd is not installed",

  // These tests belong to other commands.
  "only npm run upstream downloads the API samples of upstream",
  "only bun scripts/sample-apiserver.ts builds the sample API server, which takes minutes",
  "only npm run test:long runs resource budgets and soak tests",
];

/** Returns one failure per file that skipped tests without an accepted reason. */
export function unacceptedSkips(skips: readonly TestSkip[], accepted = acceptedSkipReasons): readonly TestFailure[] {
  return skips.flatMap(({ subject, reasons }) => {
    if (reasons.length === 0) return [{ subject, reason: "tests were skipped without a reason from cannotRun" }];
    const others = reasons.filter((reason) => !accepted.includes(reason));
    if (others.length === 0) return [];
    return [{ subject, reason: `CI accepts only the skips in scripts/test/skips.ts, and not: ${others.join("; ")}` }];
  });
}
