import { signalCommand } from "#api/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { composeServiceOf, stop, takeProjectSnapshot } from "../api/index.ts";
import { execOutputOf, runningPodsOf } from "./containers.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, resolveServiceSelection } from "./project.ts";

const syntax = defineCommand("kill [service...]", "kill the containers, or send them a signal")
  .inherits(projectFlags)
  .connected()
  .option("-s, --signal <signal>", "signal to send (default: SIGKILL, which also stops the services)")
  .option("--remove-orphans", "include the services that the files do not define")
  .examples("agent compose kill", "agent compose kill -s SIGHUP proxy");

type Options = OptionsOf<typeof syntax>;

export const composeKillCommand = syntax.runs("destructive", composeKill);

async function composeKill(io: Io, args: readonly string[], options: Options): Promise<void> {
  const { signal = "SIGKILL" } = options;
  const selection = await resolveServiceSelection(io, options, args);
  const services = options.removeOrphans ? args : selection.services;
  const { session, perform } = await connectToProject(io, options, selection.project);
  await perform(`killing ${selection.project}`, async (handle) => {
    if (/^((SIG)?KILL|9)$/i.test(signal)) return stop(handle, services, { timeoutSeconds: 0 });
    const pods = runningPodsOf(await takeProjectSnapshot(handle), services);
    if (pods.length === 0) handle.warn("no container is running");
    for (const pod of pods) {
      await execOutputOf(io, session, pod, [signalCommand, signal.toUpperCase()]);
      handle.report(composeServiceOf(pod)!, "Signaled");
    }
  });
}
