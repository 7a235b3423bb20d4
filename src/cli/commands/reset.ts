/** `agent reset`: ends every container of the node and removes its mounts, devices, rules and data. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { defaultDataDirectory, resetNode } from "#app/index.ts";
import { isConfirmed } from "../terminal/confirm.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

export interface ResetCommandOptions {
  readonly dataDir?: string;
  readonly keepData?: boolean;
  readonly yes?: boolean;
}

/** Asks for confirmation only on a terminal. Resolves with the exit code. */
export async function reset(io: Io, options: ResetCommandOptions): Promise<number> {
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const keepData = options.keepData === true;
  if (!options.yes && io.canAsk && existsSync(dataDirectory)) {
    const effect = keepData ? "ends all containers" : "ends all containers and deletes all data";
    if (!(await isConfirmed(io, `This ${effect} of the node in ${dataDirectory}. Continue?`))) return 1;
  }
  const outcome = await withProgress(io, `removing the node in ${dataDirectory}`, ({ update }) =>
    resetNode({ dataDirectory, keepData, onStep: (step) => update(`removing its ${step}`) }),
  );
  if (outcome === "nothing") io.out(`${dataDirectory} does not exist: nothing to remove\n`);
  else {
    const data = keepData ? "" : ", and so is its data";
    io.out(`${dataDirectory}: containers, mounts, devices and rules of this node are gone${data}\n`);
  }
  return 0;
}
