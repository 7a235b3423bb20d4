/** Compiles the arm64 binary ahead of time on x86-64, by running Bun for arm64 in QEMU's user-mode emulation. */
import { resolve } from "node:path";
import { ensureBun } from "#scripts/release/compile.ts";
import { linuxPlatforms } from "#scripts/release/platforms.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";

export const ensureArm64Bun = (): Promise<string> => ensureBun(linuxPlatforms.find(({ cpu }) => cpu === "arm64")!);

/** Takes about twenty minutes. Needs Linux 6.7, where a user namespace can have its own binfmt_misc handlers. */
export async function buildInEmulation(path: string): Promise<string> {
  const emulator = await ensureTool("qemu-user");
  const guestBinary = await ensureTool("guest-arm64");
  // The handler matches the ELF header's machine field.
  const handler = String.raw`:arm64:M:18:\xb7\x00::${emulator}:F`;
  const register = `mount -t binfmt_misc none /proc/sys/fs/binfmt_misc; printf %s "$0" > /proc/sys/fs/binfmt_misc/register`;
  const compile = `await (await import("#scripts/release/compile.ts")).compile("${path}", { isBytecode: false })`;
  const inNamespace = ["unshare", "--map-root-user", "--mount", "sh", "-ec", `${register}; exec "$@"`, handler];
  const env = { QEMU_LD_PREFIX: resolve(guestBinary, "../../.."), QEMU_CPU: "cortex-a72" };
  await mustRun([...inNamespace, await ensureArm64Bun(), "-e", compile], { env });
  return path;
}
