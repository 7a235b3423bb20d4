/**
 * Mounts NFS directly through the kernel client, so the host needs no `mount.nfs`. Blocks while the server is
 * unresponsive.
 */
import { lookup } from "node:dns/promises";
import { lookupTable } from "#lib/base/index.ts";
import { mount, SystemCallError } from "#lib/linux/io.ts";
import { planNfsMount } from "../../storage/nfs-options.ts";
import type { NfsShare } from "../../storage/storage-host.ts";

/**
 * Errors after which an older NFS version may work. Either the server lacks the attempted version, or it exports
 * different paths and permissions for that version.
 */
const lockingAdvice =
  "NFSv3 locking needs rpcbind and rpc.statd on this node. Install nfs-common or nfs-utils, or add nolock to the " +
  "PersistentVolume's mountOptions if no other machine locks these files. If both are running, check the server";

const versionErrors = ["EPROTONOSUPPORT", "EINVAL", "ENOENT", "EPERM", "EACCES"];

const advice = lookupTable<string>({
  ENODEV: "this node's kernel has no NFS client; install the nfs kernel module",
  EINVAL: "check mountOptions",
  ENOENT: "the server does not export this path",
  EACCES: "the server does not export this path to this node",
  EPERM: "the server does not export this path to this node",
});

export async function mountNfs({ server, path, options }: NfsShare, target: string): Promise<void> {
  const name = server.replace(/^\[(.*)\]$/, "$1");
  const { address } = await lookup(name).catch((error: unknown) => {
    throw new Error(`the node cannot resolve the NFS server ${JSON.stringify(server)}`, { cause: error });
  });
  const source = `${name.includes(":") ? `[${name}]` : name}:${path}`;
  const { flags, tries } = planNfsMount(options, address);
  const failures: string[] = [];
  for (const data of tries) {
    try {
      return mount({ source, target, type: "nfs", flags, data });
    } catch (error) {
      if (!(error instanceof SystemCallError)) throw error;
      // With locking, the kernel also connects to the node's own rpcbind, and reports that failure in the same way.
      if (error.code === "ECONNREFUSED" && data.startsWith("vers=3,") && !data.includes(",nolock,"))
        throw new Error(`mount of ${source} failed with ECONNREFUSED: ${lockingAdvice}`, { cause: error });
      failures.push(error.code);
      if (!versionErrors.includes(error.code)) break;
    }
  }
  // Prefer the error from a version that the server supports, which is more informative.
  const code = failures.find((each) => each !== "EPROTONOSUPPORT" && each !== "EINVAL") ?? failures[0]!;
  throw new Error(`mount of ${source} failed with ${code}${code in advice ? `: ${advice[code]}` : ""}`);
}
