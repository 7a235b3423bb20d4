/** The folders of static manifests, read again and again. A folder with a mistake keeps its last valid objects. */
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { StaticFolder } from "../plugin.ts";
import { parseManifests } from "./manifests.ts";

const rereadMs = 10_000;

export class StaticFolders {
  /** The count increases with each change of a folder. */
  changes = 0;
  readonly #world: World;
  readonly #cancels: Cancel[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Rejects if the first reading fails. */
  async follow({ path, definitions, read, onChange }: StaticFolder): Promise<void> {
    const { clock, log, random } = this.#world;
    let known: string | undefined;
    let lastProblem: string | undefined;
    const load = async (): Promise<boolean> => {
      const files = await read();
      const text = JSON.stringify(files);
      if (text === known) return false;
      const objects = parseManifests(files, definitions);
      // Compiled policies are remembered by uid.
      for (const { metadata } of objects) metadata.uid = random.uuid();
      onChange(objects);
      known = text;
      this.changes += 1;
      return true;
    };
    const reload = async () => {
      try {
        if (await load()) log.warn("static admission manifests were changed", { path });
        lastProblem = undefined;
      } catch (error) {
        const { message } = error as Error;
        if (message !== lastProblem) log.error("changed static admission manifests are ignored", { error: message });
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
