import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { forEachWorkload, throwIfPaused, workloadFlags } from "./workloads.ts";

const syntax = defineCommand("restart [workload...]", "replace all pods, a few at a time")
  .with(workloadFlags)
  .examples("agent rollout restart deploy/web");

type Options = OptionsOf<typeof syntax>;

export const rolloutRestartCommand = syntax.runs("non-destructive", rolloutRestart);

async function rolloutRestart(io: Io, words: readonly string[], options: Options): Promise<void> {
  await forEachWorkload(io, words, options, async (session, { resource, name, kind }) => {
    throwIfPaused(await session.client.get(resource, name));
    const annotations = { "kubectl.kubernetes.io/restartedAt": new Date(io.clock.now()).toISOString() };
    const patch = { spec: { template: { metadata: { annotations } } } };
    await session.client.patch(resource, name, patch, { type: "strategic", fieldManager: "kubectl-rollout" });
    io.out(`${kind}.apps/${name.name} restarted\n`);
  });
}
