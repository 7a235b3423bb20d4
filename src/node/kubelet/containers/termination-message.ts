/** Reads container termination messages, from the file that the container wrote or from the tail of its log. */
import type { Container, Pod } from "#api/types/core.v1.ts";
import type { ContainerStatus, Runtime } from "#node/runtime/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import { generatedPathsOf } from "../layout/volume-paths.ts";
import { containersOf, findContainer } from "../pod/pod-spec.ts";

export const terminationMessageFile = (podDirectory: string, container: string, attempt: number): string =>
  `${generatedPathsOf(podDirectory).containers}/${container}/${attempt}`;

const messageBytesMax = 4096;
/** Divided equally among the containers. */
const podBytesMax = 12 * 1024;
const logLinesMax = 80;
const logBytesMax = 2048;

export interface TerminationMessagesOptions {
  readonly host: KubeletHost;
  readonly runtime: Runtime;
  readonly podDirectory: (podUid: string) => string;
}

/** Caches the termination messages of one pod's exited containers. */
export class TerminationMessages {
  readonly #options: TerminationMessagesOptions;
  readonly #byContainer = new Map<string, string>();

  constructor(options: TerminationMessagesOptions) {
    this.#options = options;
  }

  /** Messages by container ID. */
  get byContainer(): ReadonlyMap<string, string> {
    return this.#byContainer;
  }

  async read(pod: Pod, containers: readonly ContainerStatus[]): Promise<void> {
    for (const status of containers) {
      if (status.state !== "exited" || this.#byContainer.has(status.id)) continue;
      const container = findContainer(pod, status.name)?.container;
      this.#byContainer.set(status.id, container ? await this.#messageOf(pod, container, status) : "");
    }
  }

  forget(containerId: string): void {
    this.#byContainer.delete(containerId);
  }

  async #messageOf(pod: Pod, container: Container, { id, name, attempt, exitCode }: ContainerStatus): Promise<string> {
    const { host, runtime, podDirectory } = this.#options;
    const file = terminationMessageFile(podDirectory(pod.metadata.uid), name, attempt);
    const bytes = await host.readFile(file, messageBytesMax, "end");
    const text = bytes ? new TextDecoder().decode(bytes) : "";
    const wantsLog = container.terminationMessagePolicy === "FallbackToLogsOnError";
    const message = text === "" && wantsLog && exitCode !== 0 ? await readLogTail(runtime, id) : text;
    return new TextDecoder().decode(
      new TextEncoder().encode(message).subarray(0, podBytesMax / containersOf(pod).length),
    );
  }
}

async function readLogTail(runtime: Runtime, containerId: string): Promise<string> {
  let text = "";
  try {
    for await (const { content, partial } of runtime.readLog(containerId, { follow: false, tailLines: logLinesMax })) {
      text += new TextDecoder().decode(content) + (partial ? "" : "\n");
    }
  } catch (error) {
    return errorMessage(error);
  }
  return text.slice(-logBytesMax);
}
