/** From the `mountOptions` of a volume to what the kernel's NFS client takes (nfs(5), mount(8)). Pure. */
import { MS } from "../../../lib/linux/index.ts";

export interface NfsMount {
  readonly flags: number;
  /** The options of one try each, the preferred protocol version first. */
  readonly tries: readonly string[];
}

/** Options that are flags of mount(2): the bit, and whether the option sets or clears it. */
const flagOptions: ReadonlyMap<string, readonly [number, boolean]> = new Map(
  (
    [
      ["ro", "rw", MS.RDONLY],
      ["nosuid", "suid", MS.NOSUID],
      ["nodev", "dev", MS.NODEV],
      ["noexec", "exec", MS.NOEXEC],
      ["sync", "async", MS.SYNCHRONOUS],
      ["noatime", "atime", MS.NOATIME],
      ["nodiratime", "diratime", MS.NODIRATIME],
      ["relatime", "norelatime", MS.RELATIME],
      ["strictatime", "nostrictatime", MS.STRICTATIME],
    ] as const
  ).flatMap(([sets, clears, bit]): [string, [number, boolean]][] => [
    [sets, [bit, true]],
    [clears, [bit, false]],
  ]),
);

/** These are for the program `mount`; the kernel refuses them. */
const programOption = /^(defaults|auto|noauto|nofail|_netdev|bg|fg|retry=.*|x-.*|)$/;
const versionOption = /^(?:(?:nfs)?vers=|v(?=\d))(.*)$/;
const minorVersions = ["4.2", "4.1", "4.0"];

/** `address`: IP address of the server. */
export function planNfsMount(options: readonly string[], address: string): NfsMount {
  const all = options.flatMap((each) => each.split(",")).filter((each) => !programOption.test(each));
  let flags = 0;
  for (const [bit, isSet] of all.flatMap((each) => (flagOptions.has(each) ? [flagOptions.get(each)!] : []))) {
    flags = isSet ? flags | bit : flags & ~bit;
  }
  const wanted = all.flatMap((each) => versionOption.exec(each)?.[1] ?? []).at(-1);
  const hasMinor = all.some((each) => each.startsWith("minorversion="));
  const versions = hasMinor ? ["4"] : wanted === "4" ? minorVersions : wanted ? [wanted] : [...minorVersions, "3"];
  const rest = all.filter((each) => !flagOptions.has(each) && !versionOption.test(each));
  return { flags, tries: versions.map((version) => [`vers=${version}`, ...rest, `addr=${address}`].join(",")) };
}
