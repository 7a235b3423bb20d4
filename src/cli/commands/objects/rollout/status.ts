import { parseDuration } from "#cli/arguments/duration.ts";
import { watchObjectState, withOptionalTimeout } from "#cli/connection/follow.ts";
import { TimeoutError, UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { workloadFlags, forEachWorkload, rolloutProgressOf } from "./workloads.ts";

const syntax = defineCommand("status [workload...]", "wait until the rollout is complete")
  .with(workloadFlags)
  .option("--timeout <duration>", "how long to wait before giving up, such as 2m")
  .option("-w, --watch", "wait (default)")
  .option("--no-watch", "print the current state and return")
  .examples("agent rollout status deploy/web --timeout 2m");

type Options = OptionsOf<typeof syntax>;

export const rolloutStatusCommand = syntax.runs("non-destructive", rolloutStatus);

async function rolloutStatus(io: Io, words: readonly string[], options: Options): Promise<void> {
  const timeoutMs = options.timeout === undefined ? 0 : parseDuration(options.timeout);
  const signal = withOptionalTimeout(io.signal, timeoutMs > 0 ? timeoutMs : undefined);
  await forEachWorkload(io, words, options, async (session, { resource, name, kind }) => {
    await session.client.get(resource, name); // throws NotFound if the workload does not exist
    let last = "";
    await withProgress(io, "rolling out", async ({ out }) => {
      for await (const workload of watchObjectState(session, resource, name, signal)) {
        if (!workload) throw new UsageError(`${kind} ${JSON.stringify(name.name)} was deleted`);
        const { done, message } = rolloutProgressOf(workload);
        if (message !== last) out(`${message}\n`);
        last = message;
        if (done || options.watch === false) return;
      }
      throw new TimeoutError(`${resource.plural}/${name.name}`);
    });
  });
}
