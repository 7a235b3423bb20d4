/** Finds the process that listens on a TCP port, for error messages. Processes of other users may be invisible. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

export interface PortOwner {
  readonly pid: number;
  readonly command: string;
}

export function findListener(port: number): PortOwner | undefined {
  const inodes = new Set(["/proc/net/tcp", "/proc/net/tcp6"].flatMap((file) => listeningInodes(readText(file), port)));
  if (inodes.size === 0) return undefined;
  const pids = readNames("/proc").filter((name) => /^\d+$/.test(name));
  for (const pid of pids) {
    const holds = readNames(`/proc/${pid}/fd`).some((fd) => {
      const inode = /^socket:\[(\d+)\]$/.exec(readLink(`/proc/${pid}/fd/${fd}`))?.[1];
      return inode !== undefined && inodes.has(inode);
    });
    // The process name is user-controlled and may contain terminal escape sequences.
    if (holds)
      return {
        pid: Number(pid),
        command: readText(`/proc/${pid}/comm`)
          .trim()
          .replaceAll(/\p{Cc}/gu, "?"),
      };
  }
  return undefined;
}

/** Returns ` by nginx (process 17)`, or an empty string. */
export function describePortOwner(owner: PortOwner | undefined): string {
  return owner ? ` by ${owner.command} (process ${owner.pid})` : "";
}

const stateListen = "0A";

/** Parses the text of /proc/net/tcp: `sl local_address rem_address st tx:rx tr:when retrnsmt uid timeout inode …`. */
export function listeningInodes(text: string, port: number): readonly string[] {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  return text
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[1]?.endsWith(suffix) && fields[3] === stateListen)
    .map((fields) => fields[9] ?? "");
}

// A process may exit during the search, and other users' processes are unreadable. Both are treated as empty.

function readNames(path: string): readonly string[] {
  try {
    return readdirSync(path);
  } catch {
    return [];
  }
}

function readLink(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return "";
  }
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
