/**
 * The last check before a container's `execve`: its mount table must show the protections that the plan applied.
 *
 * The check reads what the kernel reports, so it is independent of the steps. It also catches a volume that a symlink
 * in another volume has redirected.
 */
import { isWithin } from "#lib/base/index.ts";
import type { MountEntry } from "#lib/linux/index.ts";
import type { ContainerSecurity } from "../types.ts";

/** Files in /proc that a volume may replace. LXCFS and CRIU replace these files, and runc allows the same files. */
const replaceableProcFiles: ReadonlySet<string> = new Set(
  [
    ...["cpuinfo", "diskstats", "loadavg", "meminfo", "slabinfo", "stat", "swaps", "uptime"],
    ...["sys/crypto/fips_enabled", "sys/kernel/ns_last_pid"],
  ].map((name) => `/proc/${name}`),
);

/** `/proc/net` is a symlink to the directory of the calling process. */
const isReplaceable = (path: string) => replaceableProcFiles.has(path) || /^\/proc\/(\d+\/)?net\/dev$/.test(path);

/** Contains only the paths that exist in the node's kernel. */
export type MountProtections = Pick<ContainerSecurity, "privileged" | "maskedPaths" | "readonlyPaths">;

/** Checks a container's mount table. Returns why the container must not start, or undefined if it may. */
export function findMountViolation(table: readonly MountEntry[], protections: MountProtections): string | undefined {
  const roots = table.filter(({ point }) => point === "/");
  if (roots.length !== 1) return "a volume cannot be mounted at /";
  const childOf = (parent: MountEntry, path: string) =>
    table.find(({ parentId, point }) => parentId === parent.id && point === path);

  const proc = childOf(roots[0]!, "/proc");
  const sys = childOf(roots[0]!, "/sys");
  if (proc?.type !== "proc") return "/proc is not procfs";
  if (sys?.type !== "sysfs") return "/sys is not sysfs";
  if (childOf(roots[0]!, "/dev")?.type !== "tmpfs") return "/dev is not tmpfs";
  if (!sys.isReadOnly && !protections.privileged) return "/sys is writable";

  const protectionOf = (path: string) => childOf(isWithin(path, "/proc") ? proc : sys, path);
  const writable = protections.readonlyPaths.find((path) => !protectionOf(path)?.isReadOnly);
  if (writable !== undefined) return `${writable} is writable`;
  const unmasked = protections.maskedPaths.find((path) => !isMask(protectionOf(path)));
  if (unmasked !== undefined) return `${unmasked} is not masked`;

  // A symlink can send the node's /proc or /sys to a place where it covers the protections.
  const visibleAt = (path: string) => topMountAt(table, roots[0]!, path);
  const uncovered =
    protections.maskedPaths.find((path) => isKernelMount(visibleAt(path))) ??
    protections.readonlyPaths.find((path) => isKernelMount(visibleAt(path)) && !visibleAt(path).isReadOnly);
  if (uncovered !== undefined) return `a volume covers the protection of ${uncovered}`;

  const escaped = table.find(({ device, point }) => device === proc.device && !isWithin(point, "/proc"));
  if (escaped) return `the container's procfs is also mounted at ${escaped.point}`;

  // A hostPath volume may put the node's procfs at /proc, together with its submounts.
  if (childOf(proc, "/proc")?.type === "proc") return undefined;
  const own = new Set([proc, ...[...protections.readonlyPaths, ...protections.maskedPaths].map(protectionOf)]);
  const foreign = table.find((each) => isWithin(each.point, "/proc") && !own.has(each) && !isReplaceable(each.point));
  return foreign && `a volume cannot be mounted at ${foreign.point}, because that is inside /proc`;
}

/** Returns the mount that a lookup of `path` ends in. */
function topMountAt(table: readonly MountEntry[], parent: MountEntry, path: string): MountEntry {
  const [first] = table
    .filter((each) => each !== parent && each.parentId === parent.id && isWithin(path, each.point))
    .sort((a, b) => a.point.length - b.point.length);
  return first === undefined ? parent : topMountAt(table, first, path);
}

const isKernelMount = ({ type }: MountEntry): boolean => type === "proc" || type === "sysfs";

/** A mask is the null device, or an empty read-only tmpfs. */
const isMask = (mount: MountEntry | undefined): boolean =>
  mount !== undefined && (mount.root === "/null" || (mount.type === "tmpfs" && mount.isReadOnly));
