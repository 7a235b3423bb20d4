/**
 * Remembers which containers a node shutdown has interrupted. Many programs exit with 0 on SIGTERM, so the exit code
 * cannot tell finished work from unfinished work.
 */
import { shutdownReason } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage, raceTimeout } from "#lib/base/index.ts";
import type { ContainerStatus } from "#node/runtime/index.ts";
import type { KubeletDependencies } from "../base.ts";
import { findContainer, shouldRestart } from "../pod/pod-spec.ts";

export type InterruptedContainersOptions = Pick<KubeletDependencies, "world" | "host" | "runtime" | "directory">;

/** The exit code of a process that SIGTERM has killed. */
const terminatedExitCode = 143;
const writeMsMax = 5_000;

export class InterruptedContainers {
  readonly #options: InterruptedContainersOptions;
  /** Holds one container ID per line. */
  readonly #path: string;
  #ids = new Set<string>();

  constructor(options: InterruptedContainersOptions) {
    this.#options = options;
    this.#path = `${options.directory}/interrupted-containers`;
  }

  async load(): Promise<void> {
    const content = await this.#options.host.readFile(this.#path);
    if (content) this.#ids = new Set(new TextDecoder().decode(content).split("\n"));
  }

  /**
   * Call this before the containers are signaled, because the power may fail at any moment afterwards. A failed write is
   * only logged: pods must stop even if the disk is full or hangs.
   */
  async record(containers: readonly ContainerStatus[]): Promise<void> {
    const { world, host, runtime } = this.#options;
    const added = containers.filter(({ state }) => state !== "exited").map(({ id }) => id);
    if (added.length === 0) return;
    const kept = (await runtime.listContainers()).map(({ id }) => id).filter((id) => this.#ids.has(id));
    this.#ids = new Set([...kept, ...added]);
    const result = host.writeFile(this.#path, [...this.#ids].join("\n"), 0o600).catch(errorMessage);
    const error = await raceTimeout(world.clock, writeMsMax, { result, late: "the disk did not respond in time" });
    if (error !== undefined) world.log.error("failed to record which containers the shutdown interrupts", { error });
  }

  /** Gives interrupted containers the reason `NodeShutdown`, and a failing exit code where 0 would mean completion. */
  applyTo(pod: Pod, containers: readonly ContainerStatus[]): readonly ContainerStatus[] {
    return containers.map((each) => {
      if (each.state !== "exited" || !this.#ids.has(each.id)) return each;
      const target = findContainer(pod, each.name);
      const wouldComplete = each.exitCode === 0 && target !== undefined && !shouldRestart(pod, target, 0);
      return { ...each, reason: shutdownReason, exitCode: wouldComplete ? terminatedExitCode : each.exitCode };
    });
  }
}
