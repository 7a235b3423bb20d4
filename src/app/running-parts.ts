import type { World } from "#lib/base/index.ts";

/** The parts that run, with how to stop each. They stop in the opposite order of their start. */
export class RunningParts {
  readonly #world: World;
  readonly #running: { readonly name: string; readonly stop: () => Promise<void> }[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  add(name: string, stop: () => Promise<void>): void {
    this.#running.push({ name, stop });
  }

  /** Stops one part before the others. Does nothing when no part of this name runs. */
  async stopOne(name: string): Promise<void> {
    const at = this.#running.findLastIndex((part) => part.name === name);
    const [part] = at < 0 ? [] : this.#running.splice(at, 1);
    await part?.stop();
  }

  async stop(): Promise<void> {
    for (let part = this.#running.pop(); part; part = this.#running.pop()) {
      await part.stop().catch((error: unknown) => this.#world.log.error(`${part?.name} did not stop`, { error }));
    }
  }
}
