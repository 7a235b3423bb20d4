/** `agent leave`: the agent of this machine removes its node from the cluster and stops. */
import { resolve } from "node:path";
import { askAgent, defaultDataDirectory } from "#app/index.ts";
import { parseDuration } from "../arguments/duration.ts";
import { isConfirmed } from "../terminal/confirm.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

export interface LeaveOptions {
  readonly dataDir?: string;
  readonly timeout?: string;
  readonly yes?: boolean;
}

/** Resolves with the exit code. */
export async function leave(io: Io, options: LeaveOptions): Promise<number> {
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const drainTimeoutMs = parseDuration(options.timeout ?? "60s");
  const question = `This removes the node in ${dataDirectory} from its cluster permanently. Continue?`;
  if (!options.yes && io.canAsk && !(await isConfirmed(io, question))) return 1;
  const { left } = await withProgress(io, "moving its pods to other nodes", () =>
    askAgent({ dataDirectory }, "leave", { drainTimeoutMs }),
  );
  if (left.length > 0) io.error(`These pods did not move within the time limit: ${left.join(", ")}\n`);
  const next = `  agent reset --data-dir ${dataDirectory}\n  agent uninstall    # instead, if the node is a service\n`;
  io.out(`The node has left its cluster. Next:\n\n${next}`);
  return 0;
}
