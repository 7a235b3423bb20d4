/** Mounts an SMB share directly through the kernel client, so the host needs no `mount.cifs`. */
import { lookup } from "node:dns/promises";
import { lookupTable } from "#lib/base/index.ts";
import { mount, SystemCallError } from "#lib/linux/io.ts";
import { parseMountOptions } from "../../storage/mount-options.ts";
import type { NfsShare } from "../../storage/storage-host.ts";

const advice = lookupTable<string>({
  ENODEV: "this node's kernel has no SMB client; install the cifs kernel module",
  EACCES: "the server refuses this user name or password",
  ENOENT: "the server has no such share or directory",
  EINVAL: "check the mount options",
  EOPNOTSUPP: "check the option vers",
});

export async function mountCifs({ server, path, options }: NfsShare, target: string): Promise<void> {
  const { address } = await lookup(server);
  // A password is kept apart, because the options would be split at its commas.
  const password = options.filter((each) => /^pass(word)?=/.test(each));
  const { flags, own } = parseMountOptions([...options.filter((each) => !password.includes(each)), "nosuid", "nodev"]);
  // A DFS referral would lead the node to a server that nothing has checked.
  const data = [...own, `ip=${address}`, "nodfs", ...password.slice(-1)].join();
  const source = `//${server}${path}`;
  try {
    mount({ source, target, type: "cifs", flags, data });
  } catch (error) {
    if (!(error instanceof SystemCallError)) throw error;
    const { code } = error;
    throw new Error(`mount of ${source} failed with ${code}${code in advice ? `: ${advice[code]}` : ""}`);
  }
}
