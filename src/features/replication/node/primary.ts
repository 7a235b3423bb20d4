/** Takes snapshots of this node's replicated volumes, and sends them to their standby. */
import pLimit from "p-limit";
import { errorMessage, KeyedLock } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { type KubeletExtensionContext, RequestError } from "#node/kubelet/public.ts";
import {
  type Captured,
  type CaptureRequest,
  generationOf,
  isAncestor,
  type Lineage,
  lineageSchema,
  nextGenerationOf,
  parseReplicationName,
  type PrimaryState,
  type StreamRequest,
  type VolumeSnapshot,
} from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";
import { SnapshotTree } from "./snapshot-tree.ts";
import { StartGate } from "./start-gate.ts";

interface Source {
  /** The run that new generations belong to. */
  run: string;
  /** The only node that may fetch `offered`. */
  standby: string;
  /** The latest snapshot of each directory. */
  offered: readonly VolumeSnapshot[];
  /** Each directory has at most one transfer, however many the standby requests. */
  readonly transfers: Map<string, AbortController>;
}

/** Each snapshot waits for a transaction of the pool, and those that wait together share one. */
const setsAtOnce = 8;

export class Primary {
  readonly tree: SnapshotTree;
  readonly gate: StartGate;
  readonly #kubelet: KubeletExtensionContext;
  readonly #host: ReplicationHost;
  readonly #locks = new KeyedLock();
  readonly #sources = new Map<string, Source>();

  constructor(kubelet: KubeletExtensionContext, host: ReplicationHost) {
    this.#kubelet = kubelet;
    this.#host = host;
    this.tree = new SnapshotTree(kubelet, host, "sent");
    this.gate = new StartGate(kubelet, this.tree);
  }

  /** Returns the replications of which this node has snapshots. */
  names(): Promise<readonly string[]> {
    return this.tree.names();
  }

  async state(name: string): Promise<PrimaryState> {
    const { fault: poolFault, isReadable } = this.#kubelet.pool;
    return { lineage: isReadable ? [...(await this.#readLineage(name))] : undefined, poolFault };
  }

  capture(request: CaptureRequest, signal: AbortSignal): Promise<Captured[]> {
    const { name, standby, sets, parents, skipped = [] } = request;
    return this.#locks.run(name, async () => {
      const { world, pool, host: files } = this.#kubelet;
      const source = this.#sources.getOrInsertComputed(name, () => ({
        run: this.#newRun(),
        standby,
        offered: [],
        transfers: new Map(),
      }));
      const lineage = await this.#readLineage(name);
      const rewound = await this.#findRewound(request, lineage);
      // The forgotten snapshots may belong to this very run, if the machine's memory went back in time too.
      if (rewound.length > 0) source.run = this.#newRun();
      for (const directory of [...sets.flat(), ...skipped]) this.gate.report(directory, rewound.includes(directory));

      const stays = ({ directory }: { readonly directory: string }) =>
        source.standby === standby && skipped.includes(directory);
      for (const [directory, transfer] of source.transfers) {
        if (stays({ directory })) continue;
        transfer.abort();
        source.transfers.delete(directory);
      }
      // An interrupted transfer may have reached the standby anyway, which the next request tells.
      const kept = [...parents, ...source.offered];
      source.offered = source.offered.filter(stays);
      source.standby = standby;
      const turns = pLimit(setsAtOnce);
      const prune = (directory: string) => turns(() => this.tree.keepOnly(name, directory, kept));
      await Promise.all((await this.tree.directoriesOf(name)).map(prune));
      await this.#host.flush(pool.paths.root);

      const next = nextGenerationOf(lineage, source.run, world.clock.now());
      const captureSet = async (directories: readonly string[]): Promise<readonly Captured[]> => {
        const failed = (error: string) =>
          directories.map((directory) => ({ directory, error, isRewound: rewound.includes(directory) }));
        if (directories.some((each) => rewound.includes(each))) return failed("the standby's copy is newer");
        const latest = parents.filter(({ directory, isDamaged }) => directories.includes(directory) && !isDamaged);
        try {
          for (const directory of request.isFinal ? directories : [])
            if (await this.#kubelet.localVolumes.isInUse(directory)) return failed("a container still uses the volume");
          const isIdle =
            !request.isFinal && latest.length === directories.length && !(await this.#hasChanged(name, latest));
          return isIdle ? latest : await this.#snapshot(name, directories, next.generation, signal);
        } catch (error) {
          return failed(errorMessage(error));
        }
      };
      const results = (await Promise.all(sets.map((each) => turns(() => captureSet(each))))).flat();
      if (results.some(({ generation }) => generation === next.generation))
        await files.writeFile(this.#lineagePathOf(name), JSON.stringify(next.lineage), 0o600);
      const taken = results.flatMap(({ directory, generation }) => (generation ? { directory, generation } : []));
      source.offered = [...source.offered, ...taken];
      return results;
    });
  }

  async stream(
    { name, directory, generation, parent }: StreamRequest,
    actsFor: (nodeName: string) => boolean,
    signal: AbortSignal,
  ): Promise<Response> {
    const source = this.#sources.get(name);
    if (!source || !actsFor(source.standby) || generationOf(source.offered, directory) !== generation)
      throw new RequestError(403, "Forbidden: the client is not the standby for this snapshot");
    const transfer = new AbortController();
    source.transfers.get(directory)?.abort();
    source.transfers.set(directory, transfer);

    const hasParent = parent !== undefined && (await this.tree.has(name, { directory, generation: parent }));
    return new Response(
      this.#host.send(this.tree.pathOf(name, directory, generation), {
        parent: hasParent ? this.tree.pathOf(name, directory, parent) : undefined,
        signal: AbortSignal.any([signal, transfer.signal]),
        onError: (error) => this.#kubelet.world.log.warn("failed to send a volume snapshot", { directory, error }),
      }),
    );
  }

  /** Lifts the fence and deletes the snapshots. The volumes remain, and so does the lineage, for copies that turn up later. */
  remove(name: string): Promise<void> {
    return this.#locks.run(name, async () => {
      await this.#kubelet.volumeFences.set(parseReplicationName(name).namespace, []);
      for (const transfer of this.#sources.get(name)?.transfers.values() ?? []) transfer.abort();
      this.#sources.delete(name);
      await this.tree.remove(name);
    });
  }

  /** A directory that is missing altogether is another problem, with another remedy. */
  async #findRewound({ name, parents }: CaptureRequest, lineage: Lineage): Promise<readonly string[]> {
    const rewound: string[] = [];
    for (const parent of parents.filter(({ generation }) => !isAncestor(lineage, generation))) {
      if (!(await this.tree.has(name, parent)) && (await this.#kubelet.localVolumes.has(parent.directory)))
        rewound.push(parent.directory);
    }
    return rewound;
  }

  async #hasChanged(name: string, snapshots: readonly VolumeSnapshot[]): Promise<boolean> {
    const { localVolumes } = this.#kubelet;
    for (const { directory, generation } of snapshots) {
      await localVolumes.check(directory);
      const volume = localVolumes.pathOf("localVolumes", directory);
      if (await this.#host.hasChanged(volume, this.tree.pathOf(name, directory, generation))) return true;
    }
    return false;
  }

  /** The snapshots begin under temporary names, so that a kubelet that has crashed in between thaws the pods. */
  async #snapshot(name: string, directories: readonly string[], generation: string, signal: AbortSignal) {
    const { localVolumes } = this.#kubelet;
    const targets = directories.map((each) => ({ name: each, to: localVolumes.temporaryPathOf(each, "replication") }));
    for (const { to } of targets) await this.#host.destroy(to);
    await localVolumes.snapshotTogether(targets, signal);

    for (const { name: directory, to } of targets) {
      await this.#host.ensureSubvolume(this.tree.pathOf(name, directory));
      await this.#host.seal(to, this.tree.pathOf(name, directory, generation));
    }
    return directories.map((directory) => ({ directory, generation }));
  }

  async #readLineage(name: string): Promise<Lineage> {
    await this.#kubelet.pool.open();
    return tryDecodeJson(lineageSchema, await this.#kubelet.host.readFile(this.#lineagePathOf(name))) ?? [];
  }

  #lineagePathOf(name: string): string {
    return `${this.#kubelet.pool.paths.root}/lineage/${name}`;
  }

  #newRun(): string {
    return this.#kubelet.world.random.uuid().slice(0, 8);
  }
}
