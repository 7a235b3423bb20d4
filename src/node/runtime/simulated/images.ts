/** Images of a simulated runtime: records that a pull adds. */
import type { Clock } from "#lib/base/index.ts";
import { pullFailureTypeOf } from "../pull-failure.ts";
import { type ImageService, type ImageStatus, RuntimeError } from "../types.ts";
import type { PullScript, SimulatedRuntimeOptions } from "./scripts.ts";

export class SimulatedImages implements ImageService {
  readonly #clock: Clock;
  readonly #registry: SimulatedRuntimeOptions["registry"];
  readonly #images = new Map<string, ImageStatus>();

  constructor({ world, registry, images = [] }: SimulatedRuntimeOptions) {
    this.#clock = world.clock;
    this.#registry = registry;
    for (const reference of images) this.#add(reference, {});
  }

  get(reference: string): ImageStatus | undefined {
    const [name, digest] = reference.split("@");
    const tagged = this.#images.get(name);
    return this.#images.get(reference) ?? (tagged?.id === digest ? tagged : undefined);
  }

  async pull(reference: string, { auth }: Parameters<ImageService["pull"]>[1]): Promise<string> {
    if (!/^[a-z0-9./:@_-]+$/.test(reference.replace(/:\w[\w.-]*(?=@|$)/, ""))) {
      throw new RuntimeError("InvalidImageName", `invalid reference format: ${reference}`);
    }
    const script = this.#registry?.(reference, auth && `${auth.username}:${auth.password}`) ?? {};
    const { delayMs } = script;
    if (delayMs) await new Promise<void>((resolve) => void this.#clock.after(delayMs, resolve));
    if (script.error) throw new RuntimeError(pullFailureTypeOf(script.error), script.error);
    return this.#add(reference, script).id;
  }

  async status(reference: string): Promise<ImageStatus | undefined> {
    return this.get(reference);
  }

  async list(): Promise<readonly ImageStatus[]> {
    return [...this.#images.values()];
  }

  async remove(reference: string): Promise<void> {
    for (const [name, { id }] of this.#images) if (name === reference || id === reference) this.#images.delete(name);
  }

  #add(reference: string, { user = "", sizeBytes = 1_000_000 }: PullScript): ImageStatus {
    const id = reference.split("@")[1] ?? `sha256:${digestOf(reference)}`;
    const repoDigests = [`${reference.replace(/[:@][^/]*$/, "")}@${id}`];
    const image = { id, repoTags: [reference], repoDigests, sizeBytes, pinned: false, user };
    this.#images.set(reference, image);
    return image;
  }
}

/**
 * Returns 64 deterministic hex digits. This is not a real hash, because this file must run in the simulator without
 * I/O.
 */
function digestOf(text: string): string {
  let state = 0x811c9dc5;
  const bytes = Array.from({ length: 32 }, (_, index) => {
    for (const char of `${index}${text}`) state = Math.imul(state ^ char.codePointAt(0)!, 0x01000193) >>> 0;
    return state & 255;
  });
  return bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
}
