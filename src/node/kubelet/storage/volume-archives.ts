/**
 * Imports and exports local volumes, for the exec command `kubun.dev/volume`
 * (docs/internals/volumes.md#the-order-of-an-import).
 */
import { basename } from "node:path/posix";
import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  formatTime,
  claimUsersOf,
  isLocalVolume,
  isMountOnlyPod,
  newVolumeDirectoryName,
  storageBytes,
} from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { repeat, type World } from "#lib/base/index.ts";
import type { ProcessSession } from "#node/runtime/index.ts";
import type { KubeletHost } from "../host.ts";
import type { VolumeInventory } from "./inventory.ts";
import { siblingPath } from "./local-directories.ts";
import type { LocalVolumes } from "./local-volumes.ts";
import type { PodStorage } from "./pod-storage.ts";

export interface VolumeArchivesOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly client: Client;
  readonly pods: () => Iterable<Pod>;
  readonly storage: PodStorage;
  readonly local: LocalVolumes;
  readonly inventory: VolumeInventory;
}

/** Each transfer is a process. */
const transfersMax = 8;
/** A slow client can hold its transfer open, so one namespace must not get them all. */
const namespaceTransfersMax = 4;
/** Set-aside directories count toward no quota, and outlive their claims. */
const namespaceSetAsideMax = 10;
/** A client that has vanished must not keep pods from starting. */
const idleMsMax = 5 * 60_000;

export class VolumeArchives {
  readonly #options: VolumeArchivesOptions;
  /** The namespace of each running transfer. */
  readonly #transfers: string[] = [];

  constructor(options: VolumeArchivesOptions) {
    this.#options = options;
  }

  async isEmpty(pod: Pod): Promise<boolean> {
    return (await this.#options.host.list(this.#volumeOf(pod).path)).length === 0;
  }

  /**
   * Starts a transfer, which ends if the pod is deleted. `exited` resolves once the volume is unlocked and the pod is
   * deleted, so that a killed client leaves nothing behind.
   */
  async start(pod: Pod, action: "import" | "replace" | "export"): Promise<ProcessSession> {
    const { world, host, local, storage, pods, inventory } = this.#options;
    await local.recovered;
    await using cleanup = new AsyncDisposableStack();
    const { path, capacityBytes, claimRef } = this.#volumeOf(pod);
    cleanup.defer(() => this.#deletePod(pod));
    const { namespace = "" } = pod.metadata;
    if (this.#transfers.filter((each) => each === namespace).length >= namespaceTransfersMax)
      throw new Error(
        `the node is already copying ${namespaceTransfersMax} volumes of this namespace; try again later`,
      );
    if (this.#transfers.length >= transfersMax)
      throw new Error(`the node is already copying ${transfersMax} volumes; try again later`);
    this.#transfers.push(namespace);
    cleanup.defer(() => void this.#transfers.splice(this.#transfers.indexOf(namespace), 1));
    const request = { direction: action === "export" ? action : "import", path, capacityBytes } as const;
    if (action !== "export") await local.throwIfUsersAreUnknown(path);
    // A pod that is starting is only in the first list, and a pod that was deleted by force only in the second.
    const [user] = claimUsersOf([...pods(), ...storage.usersOf(path).map((each) => each.pod)], claimRef);
    if (user && action !== "export") throw new Error(`the pod ${user.metadata.name} uses the volume; stop it first`);

    const abort = new AbortController();
    let activeMs = Infinity;
    const touch = () => (activeMs = world.clock.monotonicMs());
    cleanup.defer(
      repeat(world.clock, 1000, () => {
        if (!storage.get(pod, pod.spec.volumes![0]!.name)) abort.abort(new Error("the transfer's pod was stopped"));
        if (world.clock.monotonicMs() - activeMs > idleMsMax) abort.abort(new Error("the transfer has stalled"));
      }),
    );
    const copy = user && local.temporaryPathOf(basename(path), `export-${world.random.uuid()}`);
    if (copy) {
      cleanup.defer(() => this.#discard(copy));
      await local.copyTogether(
        [{ from: path, to: copy, sizeBytes: 0, mayBeMissing: false }],
        [],
        abort.signal,
        "exports",
      );
    } else cleanup.use(local.lock(request));
    const replacesFiles = action !== "export" && !(await this.isEmpty(pod));
    if (replacesFiles && action === "import") throw new Error("the volume is no longer empty");
    const setAside = replacesFiles ? await this.#planSetAside(pod) : undefined;
    if (action !== "export") {
      // Marks the volume as used, so that its directory is never recreated empty.
      await inventory.publish();
      cleanup.use(local.guardPool(basename(path), abort));
      cleanup.defer(() => inventory.refresh());
      cleanup.defer(() => this.#discard(siblingPath(path, "partial")));
    }

    abort.signal.throwIfAborted();
    const archiver = host.storage.startArchiver({ ...request, path: copy ?? path, setAside });
    abort.signal.addEventListener("abort", () => archiver.close());
    touch();
    const held = cleanup.move();
    const output = new TransformStream<Uint8Array, Uint8Array>({
      transform(chunk, controller) {
        touch();
        controller.enqueue(chunk);
      },
    });
    return {
      ...archiver,
      stdout: archiver.stdout.pipeThrough(output),
      writeStdin(bytes) {
        touch();
        return archiver.writeStdin(bytes);
      },
      closeStdin() {
        // Flushing a large import to disk can take long.
        if (action !== "export") activeMs = Infinity;
        archiver.closeStdin();
      },
      exited: archiver.exited
        .then((code) => {
          if (code !== 0) abort.signal.throwIfAborted();
          return code;
        })
        .finally(() => held.disposeAsync()),
    };
  }

  async #planSetAside(pod: Pod) {
    const { world, local, inventory } = this.#options;
    const { volume, capacityBytes, claimRef } = this.#volumeOf(pod);
    const kept = (await inventory.read()).filter(
      ({ claim, setAsideFrom }) => setAsideFrom && claim?.startsWith(`${claimRef.namespace}/`),
    );
    if (kept.length >= namespaceSetAsideMax)
      throw new Error(
        `the node keeps the old files of ${kept.length} imports in this namespace; ask an administrator to delete some with "agent volume delete"`,
      );
    return {
      path: local.pathOf("localVolumes", newVolumeDirectoryName(volume, world.random.uuid().slice(0, 8))),
      label: {
        claim: `${claimRef.namespace}/${claimRef.name}`,
        capacityBytes,
        setAsideFrom: volume.metadata.name,
        setAsideAt: formatTime(world.clock.now()),
      },
    };
  }

  #volumeOf(pod: Pod) {
    const { storage } = this.#options;
    const name = pod.spec.volumes?.[0]?.name ?? "";
    const ready = storage.get(pod, name);
    const volume = storage.boundVolume(pod, name);
    if (!isMountOnlyPod(pod) || !ready || !volume || ready.readOnly)
      throw new Error("the pod needs the container option mountOnly, and a writable claim as its first volume");
    if (!isLocalVolume(volume)) throw new Error('it is not a local volume; copy its files with "agent cp"');
    const capacityBytes = storageBytes(volume.spec.capacity);
    return { volume, path: ready.path, capacityBytes, claimRef: volume.spec.claimRef! };
  }

  /** A failure does not change the transfer's outcome, and the next kubelet start tries again. */
  async #discard(path: string): Promise<void> {
    const { host, world } = this.#options;
    await host.storage
      .removeLeftovers([path], [])
      .catch((error: unknown) => world.log.warn("failed to remove a temporary volume directory", { path, error }));
  }

  async #deletePod({ metadata: { name = "", namespace, uid } }: Pod): Promise<void> {
    const { client, world } = this.#options;
    await undefinedIfNotFound(
      client.delete(resourceReferences.pods, { name, namespace }, { preconditions: { uid } }),
    ).catch((error: unknown) => world.log.warn("failed to delete the pod of a volume transfer", { pod: name, error }));
  }
}
