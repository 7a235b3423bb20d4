/** Waits for a container that `agent run` or `agent debug` created, and connects the terminal to it. */
import { resourceReferences } from "#api/client/index.ts";
import { ApiError, type Draft } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { watchObjectState } from "../../connection/follow.ts";
import { readLog } from "../../connection/read-log.ts";
import type { Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { oneLine } from "../../output/text.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { ContainerOutput } from "./container-output.ts";
import { type AttachOptions, attachToPodContainer } from "./container-streams.ts";

/** Returns why one of the pod's containers cannot start, or undefined if waiting may help. */
export type FindStartFailure = (pod: Pod) => Promise<string | undefined>;

interface NewContainer {
  readonly pod: Draft<Pod>;
  readonly container: string;
}

/** Returns the container's exit code. Rejects if the container cannot start. */
export async function attachToNewContainer(
  io: Io,
  session: Session,
  target: NewContainer,
  options: AttachOptions,
  findStartFailure: FindStartFailure = findImageFailure,
): Promise<number> {
  const { container } = target;
  const awaitState = (isReached: (state: State) => boolean) =>
    awaitContainer(io, session, target, findStartFailure, isReached);
  const started = await withProgress(io, `starting ${container}`, () =>
    awaitState(({ isRunning, exitCode }) => isRunning || exitCode !== undefined),
  );

  const output = new ContainerOutput(io, (query) =>
    readLog(session.client, started.pod, new URLSearchParams({ ...query, container })),
  );
  if (started.isRunning && options.stdin) {
    await output.printLog();
    try {
      const code = await attachToPodContainer({ ...io, write: output.printAttached }, session, started.pod, {
        ...options,
        container,
      });
      // A container without `stdinOnce` can outlive the session.
      if (output.isAttached && (code !== 0 || !isOneSession(started.pod, container))) return code;
    } catch (error) {
      if (output.isAttached || !(error instanceof ApiError) || error.code === 403) throw error;
      if (!options.quiet)
        io.error(`Could not attach, so no input was sent, and the output is from the log: ${oneLine(error.message)}\n`);
    }
  }
  // The followed log ends when the container exits.
  if (!output.isAttached) await output.printLog({ follow: "true" });
  return started.exitCode ?? (await awaitState(({ exitCode }) => exitCode !== undefined)).exitCode!;
}

const isOneSession = (pod: Draft<Pod>, container: string): boolean =>
  pod.spec?.containers.some(({ name, stdinOnce }) => name === container && stdinOnce) ?? false;

interface State {
  readonly pod: Pod;
  readonly isRunning: boolean;
  /** Set once the container has exited, even if it has been restarted since. */
  readonly exitCode: number | undefined;
}

async function awaitContainer(
  io: Io,
  session: Session,
  { pod: { metadata }, container }: NewContainer,
  findStartFailure: FindStartFailure,
  isReached: (state: State) => boolean,
): Promise<State> {
  const podName = { name: metadata.name!, namespace: metadata.namespace };
  for await (const pod of watchObjectState(session, resourceReferences.pods, podName, io.signal)) {
    if (pod === undefined) break;
    const { containerStatuses = [], ephemeralContainerStatuses = [], phase, message } = pod.status ?? {};
    const status = [...containerStatuses, ...ephemeralContainerStatuses].find(({ name }) => name === container);
    const { exitCode } = status?.state?.terminated ?? status?.lastState?.terminated ?? {};
    const state = { pod, isRunning: status?.state?.running !== undefined, exitCode };
    const own = { ...pod, status: { containerStatuses: status ? [status] : [] } };
    const failure =
      exitCode === undefined || status?.state?.terminated?.reason === "StartError"
        ? await findStartFailure(own)
        : undefined;
    if (failure !== undefined) throw new UsageError(oneLine(failure));
    if (isReached(state)) return state;
    if (phase === "Failed" || phase === "Succeeded")
      throw new UsageError(oneLine(`the pod has terminated. ${message ?? ""}`));
  }
  throw new UsageError(`pod ${metadata.name} was deleted`);
}

/** The fallback for the playground, which does not load the rules of `agent status`. */
async function findImageFailure({ status }: Pod): Promise<string | undefined> {
  const { reason = "", message } = status?.containerStatuses?.[0]?.state?.waiting ?? {};
  return reason.includes("Image") ? `${reason}: ${message}` : undefined;
}
