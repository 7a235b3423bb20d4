/** Polls the static manifest directories. A directory with an invalid manifest keeps its last valid objects. */
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { StaticManifestDirectory } from "../plugin.ts";
import { parseManifests } from "./manifests.ts";

const rereadMs = 10_000;

export class StaticManifestDirectories {
  /** Incremented whenever a directory's contents change. */
  changes = 0;
  readonly #world: World;
  readonly #cancels: Cancel[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Rejects if the initial load fails. */
  async follow({ path, definitions, read, onChange }: StaticManifestDirectory): Promise<void> {
    const { clock, log, random } = this.#world;
    let known: string | undefined;
    let lastProblem: string | undefined;
    const load = async (): Promise<boolean> => {
      const files = await read();
      const text = JSON.stringify(files);
      if (text === known) return false;
      const objects = parseManifests(files, definitions);
      // Compiled policies are cached by UID, so assign new UIDs.
      for (const { metadata } of objects) metadata.uid = random.uuid();
      onChange(objects);
      known = text;
      this.changes += 1;
      return true;
    };
    const reload = async () => {
      try {
        if (await load()) log.warn("reloaded static admission manifests", { path });
        lastProblem = undefined;
      } catch (error) {
        const { message } = error as Error;
        if (message !== lastProblem) log.error("failed to reload static admission manifests", { error: message });
        lastProblem = message;
      }
    };
    await load();
    this.#cancels.push(repeat(clock, rereadMs, reload));
  }

  close(): void {
    for (const cancel of this.#cancels) cancel();
  }
}
