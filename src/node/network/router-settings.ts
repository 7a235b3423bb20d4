/** Enables the forwarding sysctls, and records their original values. */
import { existsSync, mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { IpFamily } from "#lib/base/index.ts";
import { readSysctl, writeSysctl } from "#lib/netlink/index.ts";

/**
 * The `mark` file exists if forwarding was originally off, and lists the interfaces whose `accept_ra` was changed. The
 * `boot` file identifies the boot in which kubun last enabled forwarding.
 */
const forwarding = {
  IPv4: { setting: "net/ipv4/ip_forward", mark: "ip_forward.before", boot: "ip_forward.boot" },
  IPv6: { setting: "net/ipv6/conf/all/forwarding", mark: "ipv6_forwarding.before", boot: "ipv6_forwarding.boot" },
} as const;

const acceptRa = (device: string): string => `net/ipv6/conf/${device}/accept_ra`;

/**
 * Returns whether forwarding is off, or was enabled by kubun during this boot. If neither is the case, someone else has
 * made the host a router.
 */
export function managesIpForwarding(family: IpFamily, directory: string): boolean {
  const { setting, mark, boot } = forwarding[family];
  if (readSysctl(setting) !== "1") return true;
  const markPath = join(directory, mark);
  const bootPath = join(directory, boot);
  if (!existsSync(markPath) || !existsSync(bootPath)) return false;
  // A full disk leaves an empty file, which must not disable the forward guard.
  return ["", currentBoot()].includes(readFileSync(bootPath, "utf8"));
}

/**
 * Includes the network namespace, because a containerized node gets a new namespace, with fresh sysctls, without a
 * reboot.
 */
const currentBoot = (): string =>
  `${readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()} ${readlinkSync("/proc/thread-self/ns/net")}`;

/** Records the original state in `directory` before changing it. */
export function enableForwarding(family: IpFamily, directory: string): void {
  const { setting, mark, boot } = forwarding[family];
  if (readSysctl(setting) === "1") return;
  // With forwarding on, router advertisements are ignored unless `accept_ra` is 2, and the host would lose its default
  // route.
  const devices = family === "IPv6" ? devicesWithAdvertisements() : [];
  const path = join(directory, mark);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(path, [...new Set([...recordedDevices(path), ...devices])].join("\n"));
  writeFileSync(join(directory, boot), currentBoot());
  for (const device of devices) writeSysctl(acceptRa(device), "2");
  writeSysctl(setting, "1");
}

/** Undoes what `enableForwarding` has changed. */
export function restoreForwarding(family: IpFamily, directory: string): void {
  const { setting, mark } = forwarding[family];
  const path = join(directory, mark);
  if (!existsSync(path) || !managesIpForwarding(family, directory)) return;
  writeSysctl(setting, "0");
  for (const device of recordedDevices(path)) {
    if (readSysctl(acceptRa(device)) === "2") writeSysctl(acceptRa(device), "1");
  }
}

const devicesWithAdvertisements = (): readonly string[] =>
  readdirSync("/proc/sys/net/ipv6/conf").filter(
    (device) => !["all", "default", "lo"].includes(device) && readSysctl(acceptRa(device)) === "1",
  );

const recordedDevices = (path: string): readonly string[] =>
  existsSync(path)
    ? readFileSync(path, "utf8")
        .split("\n")
        .filter((line) => line !== "")
    : [];
