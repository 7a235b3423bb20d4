/** Measures each node process's memory and open file descriptors by type. */
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { formatTable } from "#cli/output/table.ts";
import { processTreeOf } from "../../../bench/support/agent.ts";

/** Measurements keyed by `<process>: <metric>`, such as `kubelet: unix sockets`. */
export type Footprint = ReadonlyMap<string, number>;

/** Covers the agent and its child processes. */
export function footprintOf(agentPid: number): Footprint {
  const results = new Map<string, number>();
  for (const pid of processTreeOf(agentPid)) {
    const name = pid === agentPid ? "server" : nameOf(pid);
    const add = (what: string, value: number) =>
      results.set(`${name}: ${what}`, (results.get(`${name}: ${what}`) ?? 0) + value);
    const memory = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
    const megabytes = (field: string) => Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(memory)?.[1] ?? 0) / 1024;
    add("MB of data", megabytes("Pss_Anon"));
    // This share changes with the other processes that map the binary, and with the page cache.
    add("MB of mapped files", megabytes("Pss_File"));
    for (const kind of descriptorKinds(pid)) add(kind, 1);
  }
  return results;
}

/** Formats a table with one column per footprint. Omits rows that never change. */
export function formatFootprints(columns: ReadonlyMap<string, Footprint>): string {
  const footprints = [...columns.values()];
  const names = [...new Set(footprints.flatMap((each) => [...each.keys()]))].sort();
  const rows = names
    .map((name) => [name, ...footprints.map((each) => String(Math.round(each.get(name) ?? 0)))])
    .filter(([, first, ...rest]) => rest.some((each) => each !== first));
  return formatTable(["", ...columns.keys()], rows);
}

/** `agent part kubelet` is `kubelet`, and `agent shim …` is `shim`. */
function nameOf(pid: number): string {
  const [, command = "other", part = ""] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
  return command === "part" ? part : command;
}

function descriptorKinds(pid: number): readonly string[] {
  const protocols = socketProtocols(pid);
  return readdirSync(`/proc/${pid}/fd`).flatMap((descriptor) => {
    let target: string;
    try {
      target = readlinkSync(`/proc/${pid}/fd/${descriptor}`);
    } catch {
      // The descriptor was closed after the listing.
      return [];
    }
    if (target.startsWith("/")) return target.endsWith(" (deleted)") ? "deleted files" : "files";
    const [, type, detail = ""] = /^(\w+):\[?([^\]]*)/.exec(target) ?? [];
    if (type === "socket") return `${protocols.get(detail) ?? "other"} sockets`;
    return type === "anon_inode" ? detail : `${type}s`;
  });
}

/** Index of the inode column in each /proc/net table. */
const inodeColumns = { unix: 6, tcp: 9, tcp6: 9, udp: 9, udp6: 9, netlink: 9 };

/** Maps socket inodes to protocols. */
function socketProtocols(pid: number): ReadonlyMap<string, string> {
  const entries = Object.entries(inodeColumns).flatMap(([protocol, column]) => {
    const path = `/proc/${pid}/net/${protocol}`;
    const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
    return lines.map((line) => [line.trim().split(/\s+/)[column] ?? "", protocol] as const);
  });
  return new Map(entries);
}
