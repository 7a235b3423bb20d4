/** Finds a project's running containers, and runs commands in them. */
import type { Pod } from "#api/types/core.v1.ts";
import { podStreamPath, runRemoteCommand, type Session } from "#cli/connection/index.ts";
import { type Io, parseIntegerFlag, UsageError } from "#cli/index.ts";
import { formatUserCommand, oneLine } from "#cli/output/index.ts";
import { isOneOff, servicePodsOf, composeServiceOf, type ProjectSnapshot, podContainerState } from "../api/index.ts";

/** An empty list means all services. */
export const runningPodsOf = (snapshot: ProjectSnapshot, services: readonly string[]): readonly Pod[] =>
  snapshot.pods.filter(
    (pod) =>
      !isOneOff(pod) &&
      !pod.metadata.deletionTimestamp &&
      (services.length === 0 || services.includes(composeServiceOf(pod)!)) &&
      ["starting", "running", "unhealthy"].includes(podContainerState(snapshot, pod).type),
  );

/** @throws UsageError if the service has no running container with this index, which counts from 1 */
export function runningPodAt(snapshot: ProjectSnapshot, service: string, index = "1"): Pod {
  const running = runningPodsOf(snapshot, [service]);
  const pod = running[parseIntegerFlag("--index", index, { min: 1 }) - 1];
  if (pod !== undefined) return pod;
  const unknown = servicePodsOf(snapshot, service)
    .map((each) => podContainerState(snapshot, each))
    .find((state) => state.type === "unknown");
  const why =
    running.length > 0
      ? `${service} has ${running.length} running containers, and none has the index ${index}`
      : unknown
        ? `${service} cannot be reached, because ${unknown.detail}`
        : `${service} is not running`;
  throw new UsageError(`${why}; see "${formatUserCommand("agent compose ps -a")}"`);
}

const outputLengthMax = 2 ** 20;

/** Returns the start of the command's output. Throws UsageError with its error output if it fails. */
export async function execOutputOf(io: Io, session: Session, pod: Pod, command: readonly string[]): Promise<string> {
  const texts = { stdout: "", stderr: "" };
  const add = (stream: keyof typeof texts, text: string) => {
    if (texts[stream].length < outputLengthMax) texts[stream] += text;
  };
  const captured: Io = {
    ...io,
    error: (text) => add("stderr", text),
    write: async (bytes, stream = "stdout") => add(stream, new TextDecoder().decode(bytes)),
  };
  const path = podStreamPath(pod, "exec", {
    container: pod.spec.containers[0]!.name,
    command,
    stdin: false,
    tty: false,
  });
  if ((await runRemoteCommand(captured, session, path, { input: undefined, tty: false })) === 0) return texts.stdout;
  throw new UsageError(`${composeServiceOf(pod)}: ${oneLine(texts.stderr.trim())}`);
}
