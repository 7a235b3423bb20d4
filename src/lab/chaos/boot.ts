/**
 * One boot of a machine: a mount namespace with a new boot ID and an empty `/run/kubun`. The namespace disappears when
 * the machine's processes exit.
 */
import type { Machine } from "./segment.ts";

const script = `
  mkdir -p -m 700 /run/kubun
  mount -t tmpfs -o mode=755 tmpfs /run/kubun
  cat /proc/sys/kernel/random/uuid > /run/kubun/boot_id
  mount --bind /run/kubun/boot_id /proc/sys/kernel/random/boot_id
  echo booted
  exec cat`;

/** Returns the command prefix that runs a command in the new namespace. */
export async function createBootNamespace(machine: Machine): Promise<readonly string[]> {
  // `cat` holds the namespace, and exits when this process closes its input.
  const holder = Bun.spawn(
    [...machine.inside(["unshare", "--mount", "--propagation", "private", "sh", "-ec", script])],
    {
      stdin: "pipe",
      stderr: "pipe",
      detached: true,
    },
  );
  holders.add(holder);
  void holder.exited.then(() => holders.delete(holder));
  const { done } = await holder.stdout.getReader().read();
  if (done) throw new Error(`${machine.name} did not boot: ${await holder.stderr.text()}`);
  return ["nsenter", `--mount=/proc/${holder.pid}/ns/mnt`, "--"];
}

/**
 * Keeps the `cat` processes referenced. Otherwise the garbage collector would close their input, and they would exit.
 */
const holders = new Set<Bun.Subprocess>();
