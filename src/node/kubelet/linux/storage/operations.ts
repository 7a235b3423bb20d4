/** `agent volume <operation> <parameters as JSON>`: makes one call that may block, and prints the outcome as JSON. */
import { statfs } from "node:fs/promises";
import { errorMessage } from "#lib/base/index.ts";
import { processControl, unmountTree } from "#lib/linux/io.ts";
import { PR, signals } from "#lib/linux/index.ts";
import { readFileSystem } from "../machine-usage.ts";
import { growDisk, mountDisk } from "./disks.ts";
import { copyLocal, prepareLocal, removeLocal } from "./local-disk.ts";
import { mountNfs } from "./mount-nfs.ts";

export const operations = {
  mountNfs,
  mountDisk,
  growDisk,
  unmount: unmountTree,
  usage: readFileSystem,
  /** An error is an answer, too. */
  touch: (path: string) =>
    statfs(path).then(
      () => undefined,
      () => undefined,
    ),
  prepareLocal,
  copyLocal,
  removeLocal,
};

export type Operations = typeof operations;

export type Outcome = { readonly result?: unknown } | { readonly error: string };

export async function runOperation([name = "", parameters = "[]"]: readonly string[]): Promise<void> {
  // The next kubelet begins the operation again, and must not meet this process.
  processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  const operation = operations[name as keyof Operations] as (...of: readonly unknown[]) => unknown;
  let outcome: Outcome;
  try {
    outcome = { result: await operation(...(JSON.parse(parameters) as unknown[])) };
  } catch (error) {
    outcome = { error: errorMessage(error) };
  }
  await Bun.write(Bun.stdout, JSON.stringify(outcome));
}
