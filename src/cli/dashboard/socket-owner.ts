/** Which user of this machine has opened a TCP connection. See proc_net(5). */
import { existsSync, readFileSync } from "node:fs";

const stateColumn = 3;
const uidColumn = 7;
/** A socket that its owner has closed shows the uid 0, so only this state counts. */
const established = "01";

/**
 * Returns true if root or this process's user owns the client's end of a loopback connection. Only Linux tells, so the
 * result is always true on other systems.
 */
export function isOwnConnection({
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
