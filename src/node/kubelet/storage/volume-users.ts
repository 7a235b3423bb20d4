/** Knows whether a pod, an import or an export uses a volume's directory. */
import { basename } from "node:path/posix";
import type { KubeletHost } from "../host.ts";
import type { PodStorage } from "./pod-storage.ts";
import type { VolumeArchiveRequest } from "./storage-host.ts";
import type { VolumeLabels } from "./volume-labels.ts";

export interface VolumeUsersOptions extends Pick<PodStorage, "usersOf" | "untrackedClaims"> {
  readonly host: KubeletHost;
  readonly labels: VolumeLabels;
}

type Direction = VolumeArchiveRequest["direction"];

/** Names no pod, because the pod may belong to another tenant. */
const unknownUsersMessage =
  'a pod from before the kubelet\'s restart may still use the volume; try again later, or run "agent status"';

export class VolumeUsers {
  readonly #options: VolumeUsersOptions;
  /** The paths of the volumes that are being imported or exported. */
  readonly #locks = new Map<string, Direction>();

  constructor(options: VolumeUsersOptions) {
    this.#options = options;
  }

  lock(path: string, direction: Direction): Disposable {
    this.#locks.set(path, direction);
    return { [Symbol.dispose]: () => void this.#locks.delete(path) };
  }

  throwIfLocked(path: string, only?: Direction): void {
    const direction = this.#locks.get(path);
    if (direction !== undefined && direction === (only ?? direction))
      throw new Error(`an ${direction} of the volume is in progress`);
  }

  throwIfUsed(path: string): void {
    const metadata = this.#options.usersOf(path)[0]?.pod.metadata;
    if (metadata) throw new Error(`the pod ${metadata.namespace}/${metadata.name} still uses ${basename(path)}`);
    this.throwIfLocked(path);
  }

  async throwIfUnknown(path: string): Promise<void> {
    if (await this.#hasUntrackedUser(path)) throw new Error(unknownUsersMessage);
  }

  /** Rejects if that is not known. */
  async isInUse(path: string): Promise<boolean> {
    return (await this.#hasUntrackedUser(path)) || this.#options.usersOf(path).length > 0 || this.#locks.has(path);
  }

  /** Reports whether a pod that is in the API uses the volume without `usersOf` showing it. Rejects if that is not known. */
  async #hasUntrackedUser(path: string): Promise<boolean> {
    const { host, labels, untrackedClaims } = this.#options;
    const untracked = await untrackedClaims();
    if (untracked === undefined) throw new Error(unknownUsersMessage);
    if (untracked.length === 0) return false;
    const [claim] = await labels.claimsOf([path]);
    // Without a label, the files may belong to any claim.
    return claim === undefined ? (await host.list(path)).length > 0 : untracked.includes(claim);
  }
}
