import { resourceReferences } from "#api/client/index.ts";
import { parseDuration } from "#cli/arguments/duration.ts";
import { watchObjectState, withOptionalTimeout } from "#cli/connection/follow.ts";
import { TimeoutError, UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { deploymentFlags, forEachDeployment, rolloutProgressOf } from "./deployments.ts";

const syntax = defineCommand("status <deployment...>", "wait until the rollout is complete")
  .with(deploymentFlags)
  .option("--timeout <duration>", "how long to wait before giving up, such as 2m")
  .option("-w, --watch", "wait (default)")
  .option("--no-watch", "print the current state and return")
  .examples("agent rollout status deploy/web --timeout 2m");

type Options = OptionsOf<typeof syntax>;

export const rolloutStatusCommand = syntax.runs(rolloutStatus);

const { deployments } = resourceReferences;

async function rolloutStatus(io: Io, words: readonly string[], options: Options): Promise<void> {
  const timeoutMs = options.timeout === undefined ? 0 : parseDuration(options.timeout);
  const signal = withOptionalTimeout(io.signal, timeoutMs > 0 ? timeoutMs : undefined);
  await forEachDeployment(io, words, options, async (session, name) => {
    await session.client.get(deployments, name); // throws NotFound if the Deployment does not exist
    let last = "";
    await withProgress(io, "rolling out", async ({ out }) => {
      for await (const deployment of watchObjectState(session, deployments, name, signal)) {
        if (!deployment) throw new UsageError(`deployment ${JSON.stringify(name.name)} was deleted`);
        const { done, message } = rolloutProgressOf(deployment);
        if (message !== last) out(`${message}\n`);
        last = message;
        if (done || options.watch === false) return;
      }
      throw new TimeoutError(`deployments/${name.name}`);
    });
  });
}
