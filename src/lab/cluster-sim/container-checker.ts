/**
 * Runs as the process of every container. Tracks what is actually running, regardless of what the API reports, and
 * records the first time that two containers use the same pod name or volume, or that a volume loses a write.
 */
import type { Container, Image } from "#lab/library/index.ts";
import type { SeededRandom } from "#lab/sim/index.ts";
import { mountPath, port, type Workload } from "./workloads.ts";

export class ContainerChecker {
  readonly running = new Set<Container>();
  violation: string | undefined;
  readonly #random: SeededRandom;
  readonly #note: (what: string, detail: string) => void;
  /** The container that holds each pod name or volume. These must be used by one container at a time. */
  readonly #holders = new Map<string, Container>();
  readonly #written = new Map<string, string>();

  constructor(random: SeededRandom, note: (what: string, detail: string) => void) {
    this.#random = random;
    this.#note = note;
  }

  imageOf({ name, kind, volume }: Workload): Image {
    return (container) => {
      const { pod, signal } = container;
      this.running.add(container);
      this.#note("container starts", locationOf(container));
      signal.addEventListener("abort", () => {
        this.running.delete(container);
        this.#note("container ends", locationOf(container));
      });
      if (kind === "StatefulSet") this.#take(`the name ${pod.name}`, container);
      if (volume) this.#useVolume(`the volume of ${volume === "own" ? pod.name : name}`, container);
      // Some containers exceed their grace period.
      container.onTerminate(() => container.sleep(this.#random.between(0, 7_000)));
      container.serve(port, () => new Response(container.image));
    };
  }

  #take(what: string, container: Container): void {
    const holder = this.#holders.get(what);
    if (holder && this.running.has(holder))
      this.violation ??= `${what} is used twice: by ${locationOf(holder)} and ${locationOf(container)}`;
    this.#holders.set(what, container);
  }

  #useVolume(volume: string, container: Container): void {
    this.#take(volume, container);
    const path = `${mountPath}/last-write`;
    if (container.readFile(path) !== this.#written.get(volume))
      this.violation ??= `${volume} has lost its last write, for ${locationOf(container)}`;
    const text = this.#random.uuid();
    container.writeFile(path, text);
    this.#written.set(volume, text);
  }
}

const locationOf = ({ pod, nodeName }: Container): string => `${pod.name} on ${nodeName}`;
