/** The persistent path state of a node: its private keys, and the last known endpoints of its peers. */
import { existsSync, readFileSync } from "node:fs";
import * as v from "valibot";
import { type Diagnosis, equalJson, errorMessage, type World } from "#lib/base/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { decodeJson, dictionary, type Infer } from "#lib/base/schema/index.ts";
import { type KeyPair, keyPairOf } from "./keys.ts";
import { endpointSchema, type NetworkRecord } from "./member.ts";

const meshStateSchema = v.object({
  /** Detects a cloned machine, which must generate its own keys. */
  nodeName: v.string(),
  probeSeed: v.string(),
  /** Newest first. During a rotation, the old key stays in use until the peers know the new key. */
  wireguardSeeds: v.array(v.string()),
  createdMs: v.number(),
  /** The last credential rotation that has replaced the keys. */
  rotationId: v.optional(v.string()),
  endpoints: dictionary(endpointSchema),
  /** Absent in a file that 6773f193d or an earlier version has created. */
  encryptsPublicPaths: v.optional(v.boolean()),
});
type State = Infer<typeof meshStateSchema>;

/** Changes take effect even if they cannot be written, because a full disk must not disconnect the pods. */
export class StateFile {
  problem: Diagnosis<"PodNetworkBroken"> | undefined;
  readonly #world: World;
  readonly #path: string;
  readonly #nodeName: string;
  readonly #pairs = new Map<string, KeyPair>();
  #written: State | undefined;
  #state: State;

  constructor(world: World, { path, nodeName }: { readonly path: string; readonly nodeName: string }) {
    this.#world = world;
    this.#path = path;
    this.#nodeName = nodeName;
    this.#written = this.#read();
    this.#state = this.#written ?? {
      nodeName,
      probeSeed: this.#newSeed(),
      wireguardSeeds: [this.#newSeed()],
      createdMs: world.clock.now(),
      endpoints: {},
      encryptsPublicPaths: true,
    };
    this.#change({});
  }

  get probeKey(): KeyPair {
    return this.#pairOf(this.#state.probeSeed);
  }

  get wireguardKeys(): readonly KeyPair[] {
    return this.#state.wireguardSeeds.map((seed) => this.#pairOf(seed));
  }

  get keyAgeMs(): number {
    return Math.abs(this.#world.clock.now() - this.#state.createdMs);
  }

  get publicPaths(): NetworkRecord["publicPaths"] {
    return this.#state.encryptsPublicPaths ? "encrypted" : "inherited";
  }

  get endpoints(): State["endpoints"] {
    return this.#state.endpoints;
  }

  setEndpoints(endpoints: State["endpoints"]): void {
    this.#change({ endpoints });
  }

  addWireGuardKey(): void {
    const wireguardSeeds = [this.#newSeed(), ...this.#state.wireguardSeeds];
    this.#change({ wireguardSeeds, createdMs: this.#world.clock.now() });
  }

  /** Returns false if this rotation has replaced the keys already. */
  replaceKeys(rotationId: string): boolean {
    if (this.#state.rotationId === rotationId) return false;
    // The oldest key is the one in use.
    const wireguardSeeds = [this.#newSeed(), this.#state.wireguardSeeds.at(-1)!];
    this.#change({ rotationId, wireguardSeeds, probeSeed: this.#newSeed(), createdMs: this.#world.clock.now() });
    return true;
  }

  dropFormerKeys(): void {
    this.#pairs.clear();
    this.#change({ wireguardSeeds: this.#state.wireguardSeeds.slice(0, 1) });
  }

  #change(change: Partial<State>): void {
    this.#state = { ...this.#state, ...change };
    try {
      if (!equalJson(this.#state, this.#written)) replaceFileSync(this.#path, JSON.stringify(this.#state));
      this.#written = this.#state;
      this.problem = undefined;
    } catch (error) {
      this.problem = {
        code: "PodNetworkBroken",
        detail: `The keys of the pod network cannot be saved: ${errorMessage(error)}`,
        remedy: "Free space on that disk.",
      };
    }
  }

  #read(): State | undefined {
    if (!existsSync(this.#path)) return undefined;
    try {
      const state = decodeJson(meshStateSchema, readFileSync(this.#path), this.#path);
      for (const seed of [state.probeSeed, state.wireguardSeeds[0]!, ...state.wireguardSeeds]) this.#pairOf(seed);
      return state.nodeName === this.#nodeName ? state : undefined;
    } catch {
      // Do not log the error, because a parser's message could quote a key.
      this.#world.log.warn("failed to read the pod network keys, generating new ones", { path: this.#path });
      return undefined;
    }
  }

  #newSeed(): string {
    return Buffer.from(this.#world.random.bytes(32)).toString("base64");
  }

  #pairOf(seed: string): KeyPair {
    if (!this.#pairs.has(seed)) this.#pairs.set(seed, keyPairOf(seed, this.#nodeName));
    return this.#pairs.get(seed)!;
  }
}
