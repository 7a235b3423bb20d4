import { useMemo } from "preact/hooks";
import { ApiError, keyOf, type KubeList } from "#api/index.ts";
import { podNetworkPathsOf, serverNetworkPathsOf } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import { drainPlan, specPatch } from "../../model/changes.ts";
import { formatCores } from "../../model/format.ts";
import { objectApiPath, wellKnownResources } from "../../model/resources.ts";
import { isPodCompleted, nodeState } from "../../model/summaries.ts";
import { allocatableOf, requestsOf, sumCpuAndMemory } from "../../model/usage.ts";
import { Card, chips, DescriptionList, Meter, StatusBadge } from "../components/basics.tsx";
import { showConfirmation } from "../components/dialogs.tsx";
import { PodTable } from "../components/object-tables.tsx";
import { UsageCharts } from "../components/usage.tsx";
import { request, requestJson } from "../state/api.ts";
import { resourceListPath, useObjects } from "../state/lists.ts";
import { useUsageSamples } from "../state/measurements.ts";
import { t } from "../state/preferences.ts";
import { ObjectProblems } from "./shared.tsx";
import type { ObjectAction, KindView, KindViewProps } from "./view.ts";
import { awaitObserved, changeObject, reportOutcome } from "./writes.ts";

export const nodeView: KindView<Node> = {
  Status: ({ object }) => (
    <StatusBadge tone={nodeState(object).tone}>{t.nodeStates[nodeState(object).state]}</StatusBadge>
  ),
  actionsOf,
  Summary,
};

const podsOn = (node: Node) => ({ namespace: "", fieldSelector: `spec.nodeName=${keyOf(node)}` });

function actionsOf(props: KindViewProps<Node>): readonly ObjectAction[] {
  const name = keyOf(props.object);
  const isCordoned = props.object.spec?.unschedulable ?? false;
  const toggle = () => changeObject(props, specPatch({ unschedulable: !isCordoned })).then(() => t.changed(name));
  return [
    isCordoned ? { icon: "resume", label: t.uncordon, run: toggle } : { icon: "cordon", label: t.cordon, run: toggle },
    { icon: "signOut", label: t.drain, run: () => askDrain(props) },
  ];
}

async function askDrain(props: KindViewProps<Node>): Promise<void> {
  const name = keyOf(props.object);
  const list = async () =>
    (await requestJson<KubeList<Pod>>(resourceListPath(wellKnownResources.pods, podsOn(props.object)))).items;
  const { evicted, lost } = drainPlan(await list());
  showConfirmation({
    title: t.drainPrompt(name),
    verb: t.drain,
    isDangerous: true,
    text: [
      <p>{t.drainText(evicted.length)}</p>,
      lost.length > 0 && (
        <p>
          <strong>{t.drainLoses(lost.map(keyOf).join(", "))}</strong>
        </p>
      ),
    ],
    async act() {
      await changeObject(props, specPatch({ unschedulable: true }));
      // Plan again, because pods may have been added since the dialog opened.
      const now = drainPlan(await list());
      const isIn = (pods: readonly Pod[]) => (pod: Pod) => pods.some((each) => each.metadata.uid === pod.metadata.uid);
      if (!now.lost.every(isIn(lost))) throw new Error(t.changedSinceReview);
      const kept = (await Promise.all(now.evicted.map(evict))).flat();
      if (kept.length > 0) throw new Error(t.drainIncomplete(kept.join(", ")));
      reportOutcome(
        name,
        awaitObserved(async () => !(await list()).some(isIn(now.evicted))),
        t.drained(name),
      );
      return t.drainStarted(name);
    },
  });
}

/** Returns the pod's name if a PodDisruptionBudget blocks the eviction. */
async function evict(pod: Pod): Promise<readonly string[]> {
  const { name, namespace, uid } = pod.metadata;
  const body = {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { name, namespace },
    deleteOptions: { preconditions: { uid } },
  };
  try {
    await request(objectApiPath(wellKnownResources.pods, pod, "eviction"), { method: "POST", body });
    return [];
  } catch (error) {
    // 404 and 409 mean that the pod is already gone.
    if (!(error instanceof ApiError) || ![404, 409, 429].includes(error.code)) throw error;
    return error.code === 429 ? [keyOf(pod)] : [];
  }
}

function Summary({ object: node }: KindViewProps<Node>) {
  const pods = useObjects(wellKnownResources.pods, podsOn(node));
  const running = useMemo(() => pods.items.filter((pod) => !isPodCompleted(pod)), [pods]);
  const requested = sumCpuAndMemory(running.map(requestsOf));
  const all = allocatableOf(node);
  const podsMax = Number(node.status?.allocatable?.["pods"]);
  const { osImage, kernelVersion, architecture, kubeletVersion, containerRuntimeVersion } = node.status?.nodeInfo ?? {};
  return (
    <>
      <ObjectProblems state={{ nodes: [node], pods: running }} namespace={undefined} only="Node" />
      <UsageCharts
        subject={{ nodes: [keyOf(node)] }}
        measurements={useUsageSamples("nodes", { fieldSelector: `metadata.name=${keyOf(node)}` })}
        bound={all}
      />
      <div class="pair">
        <Card title={t.requestedByPods}>
          <DescriptionList
            items={[
              [
                t.cpu,
                <Meter share={requested.cores / all.cores}>
                  {formatCores(requested.cores)} / {formatCores(all.cores)}
                </Meter>,
              ],
              [
                t.memory,
                <Meter share={requested.bytes / all.bytes}>
                  {formatBinaryBytes(requested.bytes)} / {formatBinaryBytes(all.bytes)}
                </Meter>,
              ],
              [
                t.pods,
                <Meter share={running.length / podsMax}>
                  {running.length} / {podsMax}
                </Meter>,
              ],
              [
                t.taints,
                chips(
                  (node.spec?.taints ?? []).map(
                    ({ key, value, effect }) => `${key}${value ? `=${value}` : ""}:${effect}`,
                  ),
                ),
              ],
            ]}
          />
        </Card>
        <Card title={t.machine}>
          <DescriptionList
            items={[
              [t.address, node.status?.addresses?.map(({ address }) => address).join(", ")],
              [t.system, [osImage, kernelVersion, architecture].filter(Boolean).join(" · ")],
              [t.version, [kubeletVersion, containerRuntimeVersion].filter(Boolean).join(" · ")],
            ]}
          />
        </Card>
      </div>
      <ServerPaths node={node} />
      <PodPaths node={node} />
      <Card title={t.pods}>
        <PodTable list={pods} measurements={useUsageSamples("pods", { namespace: "" })} without="node" />
      </Card>
    </>
  );
}

function ServerPaths({ node }: { readonly node: Node }) {
  const paths = serverNetworkPathsOf(node);
  if (paths.length === 0) return null;
  return (
    <Card title={t.serverPaths}>
      <DescriptionList
        items={paths.map(({ server, address, observedAddress, direct }) => [
          server,
          `${observedAddress} → ${address} · ${direct ? t.reachedDirectly : t.reachedByTunnel}`,
        ])}
      />
    </Card>
  );
}

function PodPaths({ node }: { readonly node: Node }) {
  const paths = podNetworkPathsOf(node);
  if (paths.length === 0) return null;
  return (
    <Card title={t.podNetwork}>
      <DescriptionList
        items={paths.map(({ nodes, truncated, encapsulation, relay, mtu, unencrypted }) => [
          nodes.join(", ") + (truncated ? ", …" : ""),
          [
            t.podEncapsulations[encapsulation],
            relay && t.throughRelay(relay),
            mtu && `MTU ${mtu}`,
            unencrypted && t.notEncrypted,
          ]
            .filter(Boolean)
            .join(" · "),
        ])}
      />
    </Card>
  );
}
