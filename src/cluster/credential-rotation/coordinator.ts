/**
 * The administrator's operations on a credential rotation. They are served only on a server's admin socket, because a
 * thief has every credential that the API accepts.
 */
import { createCaRecord, replaceCaRecords } from "#cluster/certificates/index.ts";
import { equalJson, type World } from "#lib/base/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import {
  clusterCaNames,
  type CredentialRotation,
  credentialExposureKeyRange,
  readCaRecords,
  readCredentialRotation,
  readCredentialExposures,
  rotationStoreKey,
  rotationKeyRange,
  type RotationStep,
} from "#store/cluster/index.ts";
import type { Compare, Op, Storage } from "#store/mvcc/index.ts";
import { newKeysOf, type RotationPhasePlan, planRotationPhase, type RotationInput } from "./plan.ts";
import { keySetFingerprint, unchangedRecordGuard, putRotation, readRotationInput } from "./state.ts";

export interface NodeFingerprint {
  readonly node: string;
  readonly fingerprint: string;
}

export interface RotationProgress extends CredentialRotation, Omit<RotationPhasePlan, "next"> {
  readonly fingerprints: readonly NodeFingerprint[];
  /** After the approval: a server was removed, or a snapshot restored, that has the new keys. */
  readonly isExposed: boolean;
  /** The current step of `ca`, while it is being replaced. */
  readonly step: RotationStep | undefined;
}

export interface RotationCoordinatorOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly storage: Storage;
  readonly pki: ClusterPki;
}

/** Each method that takes an `id` rejects if that rotation is over, or was changed concurrently. */
export class RotationCoordinator {
  readonly #options: RotationCoordinatorOptions;

  constructor(options: RotationCoordinatorOptions) {
    this.#options = options;
  }

  /** Returns undefined unless a rotation is in progress. */
  async progress(): Promise<RotationProgress | undefined> {
    const { storage, world } = this.#options;
    const rotation = await readCredentialRotation(storage);
    if (rotation === undefined) return undefined;
    const input = await readRotationInput(storage, rotation, world.clock.now());
    const { waitingFor, contested } = planRotationPhase(input);
    return {
      ...rotation,
      waitingFor,
      contested,
      fingerprints: fingerprintsOf(input),
      isExposed: (await readCredentialExposures(storage)).length > 0,
      step: input.replacements.find(({ authority }) => authority === "ca")?.step,
    };
  }

  /** Makes all nodes generate new keys, and returns the ID of the rotation. */
  async start(): Promise<string> {
    const { clock, random } = this.#options.world;
    const id = random.bytes(4).toHex();
    const times = { startedMs: clock.now(), phaseStartedMs: clock.now() };
    await this.#write(undefined, [putRotation({ id, phase: "nodeKeys", ...times, stalePods: [], completedSteps: [] })]);
    return id;
  }

  /** Creates the new CAs for the nodes with exactly these keys. From here on, the rotation cannot be canceled. */
  async approve(id: string, fingerprints: readonly NodeFingerprint[]): Promise<void> {
    const { storage, world, pki } = this.#options;
    const nowMs = world.clock.now();
    const rotation = await this.#read(id, "nodeKeys");
    const input = await readRotationInput(storage, rotation, nowMs);
    const { waitingFor, contested } = planRotationPhase(input);
    if (waitingFor.length + contested.length > 0 || !equalJson(fingerprints, fingerprintsOf(input)))
      throw new Error("the nodes or their keys have changed since they were shown");
    const servers = input.nodes.filter(({ role }) => role === "server");
    const nodeKeys = new Map(servers.map(({ name }) => [name, input.reports.get(name)!.nodeKey!]));
    const records = await readCaRecords(storage);
    const options = { pki, records, nodeKeys, overlapMs: 0, nowMs };
    const created = await Promise.all(clusterCaNames.map((name) => createCaRecord(name, options)));
    const { compare, success } = replaceCaRecords(records, created);
    const approved = putRotation({ ...rotation, phase: "authorities", phaseStartedMs: nowMs });
    // A server that is removed from now on has the new keys, and is a new exposure.
    await this.#write(rotation, [...success, approved, { type: "delete", ...credentialExposureKeyRange }], compare);
    world.log.info("started to replace all credentials", { id });
  }

  async cancel(id: string): Promise<void> {
    await this.#write(await this.#read(id, "nodeKeys"), [{ type: "delete", ...rotationKeyRange }]);
  }

  async completeStep(id: string, step: string): Promise<void> {
    const rotation = await this.#read(id, "secrets");
    await this.#write(rotation, [putRotation({ ...rotation, completedSteps: [...rotation.completedSteps, step] })]);
  }

  async finish(id: string): Promise<void> {
    await this.#write(await this.#read(id, "secrets"), [{ type: "delete", ...rotationKeyRange }]);
  }

  /** Withdraws the advice to rotate. Returns whether there was any. */
  async dismissAdvice(): Promise<boolean> {
    const success = [{ type: "delete", ...credentialExposureKeyRange }] as const;
    const { responses } = await this.#options.storage.txn({ compare: [], success, failure: [] });
    return responses[0]?.type === "delete" && responses[0].deleted > 0;
  }

  async #read(id: string, phase: CredentialRotation["phase"]): Promise<CredentialRotation> {
    const rotation = await readCredentialRotation(this.#options.storage);
    if (rotation?.id === id && rotation.phase === phase) return rotation;
    throw new Error(concurrentChange);
  }

  async #write(basis: CredentialRotation | undefined, success: readonly Op[], more: readonly Compare[] = []) {
    const compare = [unchangedRecordGuard(rotationStoreKey, basis), ...more];
    const { succeeded } = await this.#options.storage.txn({ compare, success, failure: [] });
    if (!succeeded) throw new Error(concurrentChange);
  }
}

const concurrentChange = "another command has changed the rotation in the meantime";

const fingerprintsOf = ({ nodes, reports }: RotationInput): readonly NodeFingerprint[] =>
  nodes.flatMap((node) => {
    const keys = newKeysOf(node, reports.get(node.name));
    return keys === undefined ? [] : [{ node: node.name, fingerprint: keySetFingerprint(keys) }];
  });
