/** The kernel settings that make a machine a router, and their former values. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { IpFamily } from "#lib/base/index.ts";
import { readSysctl, writeSysctl } from "#lib/netlink/index.ts";

/** `mark` is a file that exists if forwarding was off. It lists the devices whose `accept_ra` was changed. */
const forwarding = {
  IPv4: { setting: "net/ipv4/ip_forward", mark: "ip_forward.before" },
  IPv6: { setting: "net/ipv6/conf/all/forwarding", mark: "ipv6_forwarding.before" },
} as const;

const acceptRa = (device: string): string => `net/ipv6/conf/${device}/accept_ra`;

/** Records in `directory` what it changes, before it does so. */
export function enableForwarding(family: IpFamily, directory: string): void {
  const { setting, mark } = forwarding[family];
  if (readSysctl(setting) === "1") return;
  // A router ignores router advertisements unless this setting is 2, and the machine would lose its default route.
  const devices = family === "IPv6" ? devicesWithAdvertisements() : [];
  const path = join(directory, mark);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(path, [...new Set([...recordedDevices(path), ...devices])].join("\n"));
  for (const device of devices) writeSysctl(acceptRa(device), "2");
  writeSysctl(setting, "1");
}

/** Undoes what `enableForwarding` has changed. */
export function restoreForwarding(family: IpFamily, directory: string): void {
  const { setting, mark } = forwarding[family];
  const path = join(directory, mark);
  if (!existsSync(path)) return;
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
