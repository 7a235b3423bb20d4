/**
 * Connects this node's mesh to the API: reads the members from the Nodes, and publishes this node's record on its own
 * Node.
 */
import { type Client, type Informer, resourceReferences } from "#api/client/index.ts";
import { networkSegmentsAnnotation, networkSegmentsMax } from "#api/index.ts";
import { podNetworkAnnotation, podPathsAnnotation } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import {
  ApplyLoop,
  type Cancel,
  type Cidr,
  equalJson,
  errorMessageWithCauses,
  repeat,
  untilAborted,
  raceTimeout,
  type World,
} from "#lib/base/index.ts";
import { byName, localPorts, type MeshMember, overlayPort, routeProbePort } from "#node/network/index.ts";
import type { AppliedPath, Mesh } from "#node/network/io.ts";
import { meshMemberOf, hostPodCidrsOf } from "./members.ts";
import { explainBlockedPaths, explainExposedPaths, summarizePeerPaths } from "./path-reports.ts";

type OwnMesh = Pick<Mesh, keyof Mesh>;

export interface PeerRoutesOptions {
  readonly world: World;
  readonly client: Pick<Client, "patch">;
  readonly nodes: Informer<Node>;
  readonly nodeName: string;
  readonly clusterCidrs: readonly Cidr[];
  /** Never called in a single-node cluster, which therefore generates no keys and publishes nothing. */
  readonly createMesh: (onChange: () => void) => OwnMesh;
  /** Returns whether the node is in offline mode, which is reported separately. */
  readonly isOffline?: () => boolean;
  /** Removes the routes left by an earlier process. */
  readonly removeRoutes: () => void;
}

/** Routes are reapplied this often, in case another process removed one. */
const repeatMs = 10_000;
/**
 * Debounces the summary of paths. The first paths to a new node are soon replaced, and reporting them would cause a
 * write to every Node.
 */
const summaryDelayMs = 2_000;
const writeMsMax = 15_000;

export class PeerRoutes {
  readonly #options: PeerRoutesOptions;
  readonly #members = new WeakMap<Node, MeshMember | undefined>();
  readonly #applying: ApplyLoop;
  readonly #publishing: ApplyLoop;
  readonly #cancels: readonly Cancel[];
  readonly #stopping = new AbortController();
  readonly #annotations: Record<string, string> = {};
  #mesh: OwnMesh | undefined;
  #summary: { readonly text: string; readonly cancel: Cancel } | undefined;
  #failure: string | undefined;
  #closedPaths: readonly ComponentProblem[] = [];

  constructor(options: PeerRoutesOptions) {
    const { world, nodes, nodeName } = options;
    this.#options = options;
    const loop = { world, log: world.log, isIntact: () => true, verifyMs: 3_600_000 };
    this.#applying = new ApplyLoop({ ...loop, what: "the routes to other nodes", apply: () => this.#apply() });
    this.#publishing = new ApplyLoop({
      ...loop,
      what: "the pod network annotations",
      apply: () => this.#publish(),
    });
    this.#cancels = [
      repeat(world.clock, repeatMs, () => this.#applying.request()),
      nodes.subscribe((change) => {
        // Node objects change every few seconds, but the relevant fields rarely do.
        const isSame =
          change.type === "updated" && equalJson(this.#memberOf(change.old), this.#memberOf(change.object));
        if (!isSame) this.#applying.request();
        else if (change.object.metadata.name === nodeName) this.#publishing.request();
      }),
    ];
    void nodes.synced.then(() => this.#applying.request());
  }

  get problems(): readonly ComponentProblem[] {
    const problems: ComponentProblem[] = [];
    const failure = this.#failure ?? this.#applying.problem;
    if (failure !== undefined) {
      const ports = [overlayPort, ...Object.values(localPorts), routeProbePort].join(", ");
      const remedy = `This machine needs a route to every node's address, and exclusive use of the UDP ports ${ports}. "ss -ulpn" and "ip -d link show type vxlan" show the processes and devices that use them.`;
      problems.push({ code: "PodNetworkBroken", detail: failure, remedy });
    }
    const unpublished = this.#options.isOffline?.() ? undefined : this.#publishing.problem;
    if (unpublished !== undefined) problems.push({ code: "NodeUpdateFailed", detail: unpublished });
    if (this.#mesh?.problem) problems.push(this.#mesh.problem);
    return [...problems, ...this.#closedPaths];
  }

  get self(): MeshMember | undefined {
    const node = this.#options.nodes.get(this.#options.nodeName);
    return node && this.#memberOf(node);
  }

  /** Replaces this node's keys, once for each ID. Returns whether the other nodes can know only the new keys. */
  replaceKeys(rotationId: string): boolean {
    const published = this.self?.record;
    if (this.#mesh === undefined) return this.#options.nodes.hasSynced && published === undefined;
    this.#mesh.replaceKeys(rotationId);
    const { probeKey, wireguard } = this.#mesh.record();
    return published?.probeKey === probeKey && published.wireguard?.key === wireguard?.key;
  }

  pathTo(nodeName: string): AppliedPath | undefined {
    return this.#mesh?.paths.get(nodeName);
  }

  async stop(): Promise<void> {
    for (const cancel of this.#cancels) cancel();
    this.#stopping.abort();
    await Promise.all([this.#applying.stop(), this.#publishing.stop()]);
    this.#summary?.cancel();
    await this.#mesh?.stop();
  }

  async #apply(): Promise<void> {
    const { nodes, nodeName, createMesh, removeRoutes } = this.#options;
    if (!nodes.hasSynced) return;
    const all = [...nodes.list()];
    const members = all.flatMap((node) => this.#memberOf(node) ?? []).sort(byName);
    const isOnlyNode = members.length === 0 || all.every(({ metadata }) => metadata.name === nodeName);
    if (isOnlyNode && this.#mesh === undefined && !this.self?.record) return removeRoutes();
    const mesh = (this.#mesh ??= createMesh(() => this.#applying.request()));
    try {
      await mesh.apply(members, all.flatMap(hostPodCidrsOf));
      this.#failure = undefined;
    } catch (error) {
      // Do not rethrow: the loop would back off, and one node with a bad address would delay updates for all others.
      if (this.#failure === undefined)
        this.#options.world.log.warn("failed to set routes to other nodes' pods", { error });
      this.#failure = errorMessageWithCauses(error);
    }
    this.#annotate(podNetworkAnnotation, JSON.stringify(mesh.record()));
    this.#annotate(networkSegmentsAnnotation, mesh.segments().slice(0, networkSegmentsMax).join());
    await this.#report([...mesh.paths.values()]);
  }

  async #report(paths: readonly AppliedPath[]): Promise<void> {
    const { self } = this;
    if (self === undefined) return;
    const text = JSON.stringify(summarizePeerPaths(self, paths));
    if (text !== this.#summary?.text) {
      this.#summary?.cancel();
      const cancel = this.#options.world.clock.after(summaryDelayMs, () => this.#annotate(podPathsAnnotation, text));
      this.#summary = { text, cancel };
    }
    this.#closedPaths = [...(await explainBlockedPaths(self, paths)), ...explainExposedPaths(self, paths)];
  }

  #annotate(name: string, text: string): void {
    this.#annotations[name] = text;
    this.#publishing.request();
  }

  async #publish(): Promise<void> {
    const { world, client, nodes, nodeName: name } = this.#options;
    const node = nodes.get(name);
    const changed = Object.entries(this.#annotations).filter(
      ([key, text]) => node?.metadata.annotations?.[key] !== text,
    );
    if (node === undefined || changed.length === 0) return;
    const patch = { metadata: { annotations: Object.fromEntries(changed) } };
    const written = client.patch(resourceReferences.nodes, { name }, patch, { type: "merge" });
    const { signal } = this.#stopping;
    try {
      const answer = await raceTimeout(world.clock, writeMsMax, {
        result: untilAborted(written, signal),
        late: undefined,
      });
      if (answer === undefined) throw new Error("the API server did not respond");
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  #memberOf(node: Node): MeshMember | undefined {
    if (!this.#members.has(node)) this.#members.set(node, meshMemberOf(node, this.#options.clusterCidrs));
    return this.#members.get(node);
  }
}
