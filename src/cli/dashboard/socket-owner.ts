/** Finds which local user opened a TCP connection. See proc_net(5). */
import { existsSync, readFileSync } from "node:fs";

const stateColumn = 3;
const uidColumn = 7;
/** A closed socket shows UID 0, so only established connections count. */
const established = "01";

/**
 * Returns true if root or this process's user owns the client end of a loopback connection. Always true on systems
 * other than Linux, which do not expose the owner.
 */
export function isSameUserConnection({
  clientPort,
  serverPort,
}: {
  readonly clientPort: number;
  readonly serverPort: number;
}): boolean {
  if (process.platform !== "linux") return true;
  const tables = ["/proc/net/tcp", "/proc/net/tcp6"].filter((path) => existsSync(path));
  const rows = tables.flatMap((path) => readFileSync(path, "latin1").split("\n")).map((row) => row.trim().split(/\s+/));
  const portOf = (address = "") => Number.parseInt(address.split(":")[1] ?? "", 16);
  const ends = rows.filter(([, local, remote]) => portOf(local) === clientPort && portOf(remote) === serverPort);
  return (
    ends.length > 0 &&
    ends.every((row) => row[stateColumn] === established && [0, process.getuid!()].includes(Number(row[uidColumn])))
  );
}
