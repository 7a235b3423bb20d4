/**
 * In a pod with users of its own (`hostUsers: false`), user 0 is an ordinary user of the node (KEP-127).
 *
 * On disk, files of volumes and images belong to the users whom the container sees; the mounts translate. Only the
 * changed files of a container belong to the users of the node.
 */
import { CLONE } from "#lib/linux/index.ts";
import { step, type Step } from "./steps.ts";

export interface UserNamespace {
  readonly namespace: number;
  /** `hostId` is the host's id of user 0 and group 0. Those up to 65,535 follow it. */
  readonly hostId: number;
}

export const idsPerSandbox = 65_536;

/**
 * `firstId` begins the range that systemd's documentation of user ids leaves to others, below 2^31: distributions take
 * the ranges of people and of systemd from below `firstId`.
 */
const firstId = 0x7000_0000;
const blocks = (0x8000_0000 - firstId) / idsPerSandbox;

/**
 * Returns the first id of a block that no sandbox has, or undefined if all are taken. It follows `last`, so that ids
 * return late.
 */
export function nextHostId(taken: ReadonlySet<number>, last: number | undefined): number | undefined {
  const start = last === undefined ? 0 : (last - firstId) / idsPerSandbox + 1;
  for (let index = 0; index < blocks; index++) {
    const id = firstId + ((start + index) % blocks) * idsPerSandbox;
    if (!taken.has(id)) return id;
  }
  return undefined;
}

/** Returns a line of /proc/<pid>/uid_map and gid_map. */
export const idMap = (hostId: number): string => `0 ${hostId} ${idsPerSandbox}\n`;

/** The process becomes root of the namespace. */
export function enterUsers({ namespace }: UserNamespace): readonly Step[] {
  return [step("setns", "enter user namespace", [namespace, CLONE.NEWUSER]), ...becomeRoot];
}

/** For a process that has just entered a user namespace, and still has the ids of the host. */
export const becomeRoot: readonly Step[] = [
  step("setgroups", "leave the groups of the host", [0, 0]),
  step("setresgid", "become group 0", [0, 0, 0]),
  step("setresuid", "become user 0", [0, 0, 0]),
];
