/** Watches everything that a scaling plan depends on. */
import {
  type Client,
  createInformerSet,
  type Informer,
  type InformerSet,
  listIfServed,
  resourceReferences,
} from "#api/client/index.ts";
import {
  clusterImages,
  formerDirectoriesOf,
  localNodeOfSnapshot,
  localVolumeInventories,
  snapshotResources,
} from "#api/index.ts";
import type { DaemonSet } from "#api/types/apps.v1.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { watchSchedulerSnapshot, type SchedulerProfile, SchedulingSimulator } from "#control/scheduler/index.ts";
import { type Backup, backups, repositoryHostOf } from "#features/backup/api/index.ts";
import { standbysOf, volumeReplications } from "#features/replication/api/volume-replication.ts";
import type { World } from "#lib/base/index.ts";
import type { NodePool } from "../api/node-pool.ts";
import type { ScalingInput } from "./input.ts";

export interface ClusterViewOptions {
  readonly client: Client;
  readonly world: World;
  readonly profiles?: readonly SchedulerProfile[] | undefined;
}

const suffixAlphabet = "bcdfghjklmnpqrstvwxz2456789";

export class ClusterView {
  readonly informers: InformerSet;
  readonly nodes: Informer<Node>;
  readonly pods: Informer<Pod>;
  readonly #options: ClusterViewOptions;
  readonly #listers: ReturnType<typeof watchSchedulerSnapshot>["listers"];
  readonly #daemonSets: Informer<DaemonSet>;
  readonly #volumes: Informer<PersistentVolume>;

  constructor(options: ClusterViewOptions) {
    this.#options = options;
    this.informers = createInformerSet(options);
    ({ nodes: this.nodes, pods: this.pods, listers: this.#listers } = watchSchedulerSnapshot(this.informers, options));
    this.#daemonSets = this.informers.informer(resourceReferences.daemonSets);
    this.#volumes = this.informers.informer(resourceReferences.persistentVolumes);
  }

  async input(pools: readonly NodePool[], outcomes: ScalingInput["outcomes"]): Promise<ScalingInput> {
    const { world, client, profiles } = this.#options;
    const [snapshots, loadedImages, allBackups, replications] = await Promise.all([
      listIfServed(client, snapshotResources.contents),
      listIfServed(client, clusterImages),
      listIfServed(client, backups),
      listIfServed(client, volumeReplications),
    ]);
    const nodes = [...this.nodes.list()];
    const pods = [...this.pods.list()];
    return {
      pools,
      outcomes,
      nowMs: world.clock.now(),
      budgetsOf: this.#listers.budgets,
      nodes: new Map(nodes.map((each) => [each.metadata.name, each])),
      pending: pods.filter(({ spec }) => !spec?.nodeName),
      daemonSets: [...this.#daemonSets.list()],
      nodesWithVolumes: new Set([...this.#volumes.list()].flatMap(namesInAffinity)),
      nodesWithSnapshots: new Set(snapshots.flatMap((content) => localNodeOfSnapshot(content) ?? [])),
      nodesWithBackups: new Set(allBackups.flatMap(repositoryHostsOf)),
      nodesWithStandbyCopies: new Set([
        ...replications.flatMap(standbysOf),
        ...(await this.#findNodesWithNewerFiles()),
      ]),
      loadedImages,
      whatIf: new SchedulingSimulator({ listers: this.#listers, nodes, pods, profiles }),
      newSuffix: () =>
        Array.from(world.random.bytes(6), (byte) => suffixAlphabet[byte % suffixAlphabet.length]).join(""),
    };
  }

  /** Returns the nodes that still have files with writes that a restored or failed-over volume lacks. */
  async #findNodesWithNewerFiles(): Promise<readonly string[]> {
    const ids = new Set([...this.#volumes.list()].flatMap((each) => formerDirectoriesOf(each, "newerFiles")));
    const inventories = ids.size === 0 ? [] : await listIfServed(this.#options.client, localVolumeInventories);
    return inventories
      .filter(({ metadata, spec }) => spec.directories.some(({ name }) => ids.has(`${metadata.name}/${name}`)))
      .map(({ metadata }) => metadata.name);
  }
}

const repositoryHostsOf = ({ status }: Backup): readonly string[] =>
  (status?.repositories ?? []).flatMap(({ location }) => repositoryHostOf(location)?.nodeName ?? []);

/** Local volume drivers use their own label keys, but the value is always the node name. */
function namesInAffinity({ spec }: PersistentVolume): readonly string[] {
  return (spec?.nodeAffinity?.required?.nodeSelectorTerms ?? [])
    .flatMap(({ matchExpressions = [], matchFields = [] }) => [...matchExpressions, ...matchFields])
    .flatMap(({ operator, values = [] }) => (operator === "In" ? values : []));
}
