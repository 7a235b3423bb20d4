/** Asks a primary to fence the pods of the volumes that could fail over. */
import { callKubelet } from "#api/kubelet/index.ts";
import { primaryRoutes } from "../api/index.ts";
import { describeFailure, type ReplicationView, type ReplicatorContext } from "./context.ts";
import { directoriesOf, fencedDirectoriesOf, type ReplicationGroup } from "../api/group.ts";

export const isFenced = ({ inventories }: ReplicatorContext, { replication }: ReplicationView, set: ReplicationGroup) =>
  new Set(directoriesOf(set)).isSubsetOf(fencedDirectoriesOf(inventories.get(replication.spec.nodeName)));

export class Fence {
  readonly #context: ReplicatorContext;
  #last: { readonly request: string; readonly atMs: number; readonly error: string | undefined } | undefined;

  constructor(context: ReplicatorContext) {
    this.#context = context;
  }

  /** Returns why the primary has not confirmed the request. Repeats it each interval, because the kubelet may have restarted. */
  async set({ replication, policy }: ReplicationView, { members }: ReplicationGroup): Promise<string | undefined> {
    const { clock } = this.#context.world;
    const volumes = members.map(({ volume, directory }) => ({ claim: volume.spec.claimRef!.name!, directory }));
    const request = JSON.stringify(volumes);
    const last = this.#last;
    if (last?.request === request && !last.error && clock.monotonicMs() - last.atMs < policy.intervalMs)
      return undefined;
    const { metadata, spec } = replication;
    const call = callKubelet(this.#context, spec.nodeName, primaryRoutes.fence, { name: metadata.name, volumes });
    const error = await call.then(
      () => undefined,
      (cause: unknown) => `the node has not confirmed its fence: ${describeFailure(cause)}`,
    );
    this.#last = { request, atMs: clock.monotonicMs(), error };
    return error;
  }
}
