/** Tells each node which pods' files a workload still waits for, because nodes may not read workloads. */
import {
  filesFromAnnotation,
  keptFilesAnnotation,
  waitingPredecessorsOf,
  workloadPredecessorsOf,
  predecessorsOf,
} from "#api/application/index.ts";
import { type Informer, resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { defineController, watch } from "../controller.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";
import { keptFilesOf } from "./plan.ts";

const { nodes, pods, deployments, daemonSets, jobs } = resourceReferences;
const byNode = "predecessorNode";
const byList = "predecessors";

const nodesOf = (predecessors: ReturnType<typeof predecessorsOf>): readonly string[] => [
  ...new Set(predecessors.map(({ node }) => node)),
];
const workloadNodesOf = (workload: KubeObject): readonly string[] => nodesOf(workloadPredecessorsOf(workload));

/** Pods with the same list have the same first entry. */
const listKeysOf = ({ metadata }: KubeObject, [first]: ReturnType<typeof predecessorsOf>): readonly string[] =>
  first ? [`${metadata.namespace}/${first.uid}`] : [];

export const keptFilesController = defineController({
  name: "kept-files-controller",
  for: nodes,
  concurrency: 2,
  permissions: [{ apiGroups: [""], resources: ["nodes"], verbs: ["patch"] }],
  setUp({ client, informers }) {
    const workloads: readonly Informer<KubeObject>[] = [deployments, daemonSets, jobs].map((resource) =>
      informers.informer<KubeObject>(resource),
    );
    for (const each of workloads) each.addIndex(byNode, workloadNodesOf);
    const heirs = informers.informer(pods);
    const isHeir = (pod: Pod): boolean => pod.metadata.annotations?.[filesFromAnnotation] !== undefined;
    heirs.addIndex(byList, (pod) => (isHeir(pod) ? listKeysOf(pod, predecessorsOf(pod)) : []));
    const heirsOf = (workload: KubeObject): readonly Pod[] =>
      listKeysOf(workload, workloadPredecessorsOf(workload)).flatMap((key) => heirs.byIndex(byList, key));
    return {
      watches: [
        ...workloads.map((each) => watch(each, workloadNodesOf)),
        watch(heirs, (pod) => (isHeir(pod) ? nodesOf(predecessorsOf(pod)) : [])),
      ],
      async reconcile({ metadata: { name, annotations } }) {
        const waiting = workloads
          .flatMap((each) => each.byIndex(byNode, name))
          .flatMap((workload) =>
            waitingPredecessorsOf(workload, heirsOf(workload))
              .filter(({ node }) => node === name)
              .map(({ uid }) => ({ uid, namespace: workload.metadata.namespace! })),
          );
        const kept = keptFilesOf(waiting);
        if (kept === (annotations?.[keptFilesAnnotation] ?? "")) return;
        const patch = { metadata: { annotations: { [keptFilesAnnotation]: kept || null } } };
        await ignoreConflictOrNotFound(client.patch(nodes, { name }, patch, { type: "merge" }));
      },
    };
  },
});
