import { abbreviateByteQuantity, containersOf, workloadOfPod } from "#api/index.ts";
import type { Container, ContainerStatus, Pod } from "#api/types/core.v1.ts";
import { abbreviateDigests, podState, type StatusTone } from "../../model/summaries.ts";
import { requestsOf } from "../../model/usage.ts";
import { Age, Card, chips, DescriptionList, ObjectLink, StatusBadge } from "../components/basics.tsx";
import { UsageCharts } from "../components/usage.tsx";
import { usageScopeOf, useUsageSamples } from "../state/measurements.ts";
import { isViewingHistory } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { SchedulingExplanation } from "./placement.tsx";
import { ObjectProblems } from "./shared.tsx";
import type { KindView, KindViewProps } from "./view.ts";

export const podView: KindView<Pod> = {
  Status: ({ object }) => <StatusBadge tone={podState(object).tone}>{podState(object).status}</StatusBadge>,
  Summary,
  podsOf: selectionOf,
};

function selectionOf({ metadata: { namespace, name } }: Pod) {
  return { namespace, fieldSelector: `metadata.name=${name}` };
}

function Summary({ object: pod }: KindViewProps<Pod>) {
  const {
    metadata: { namespace },
    spec,
    status,
  } = pod;
  const workload = workloadOfPod(pod);
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return (
    <>
      <ObjectProblems state={{ pods: [pod] }} namespace={namespace} />
      {!spec?.nodeName && !isViewingHistory.value && <SchedulingExplanation pod={pod} />}
      <div class="card">
        <DescriptionList
          items={[
            [t.workload, workload.kind !== "Pod" && <ObjectLink to={{ ...workload, namespace }} />],
            [t.node, spec?.nodeName && <ObjectLink to={{ kind: "Node", name: spec.nodeName }} />],
            [t.address, status?.podIPs?.map(({ ip }) => ip).join(", ")],
            [t.ready, podState(pod).ready],
            ["ServiceAccount", spec?.serviceAccountName],
            [t.qosClass, status?.qosClass],
          ]}
          isRow
        />
      </div>
      {spec?.nodeName && <Usage pod={pod} />}
      <div class="pair">
        {containersOf(spec).map((container) => (
          <ContainerCard
            key={container.name}
            container={container}
            status={statuses.find(({ name }) => name === container.name)}
          />
        ))}
      </div>
    </>
  );
}

function Usage({ pod }: { readonly pod: Pod }) {
  return (
    <UsageCharts
      subject={usageScopeOf([pod])}
      measurements={useUsageSamples("pods", selectionOf(pod))}
      bound={requestsOf(pod)}
      describeBound={t.ofRequested}
    />
  );
}

function ContainerCard({
  container,
  status,
}: {
  readonly container: Container;
  readonly status: ContainerStatus | undefined;
}) {
  const { name, image, command = [], args = [], ports = [], resources, volumeMounts = [] } = container;
  const [tone, state] = stateOf(status);
  const last = status?.lastState?.terminated;
  const amounts = (list: object = {}) =>
    chips(Object.entries(list).map(([name, amount]) => `${name} ${abbreviateByteQuantity(amount)}`));
  return (
    <Card title={t.containerNamed(name)} aside={state && <StatusBadge tone={tone}>{state}</StatusBadge>}>
      <DescriptionList
        items={[
          [t.image, <span title={image}>{abbreviateDigests(image ?? "")}</span>],
          [t.command, command.length + args.length > 0 && <code>{[...command, ...args].join(" ")}</code>],
          [t.message, status?.state?.waiting?.message],
          [t.started, status?.state?.running && <Age time={status.state.running.startedAt} as={t.ago} />],
          [t.restarts, status?.restartCount],
          [
            t.lastEnd,
            last && (
              <span>
                {last.reason}, {t.exitCode(last.exitCode)}, <Age time={last.finishedAt} as={t.ago} />
              </span>
            ),
          ],
          [t.ports, chips(ports.map((port) => `${port.containerPort}/${port.protocol}`))],
          [t.requests, amounts(resources?.requests)],
          [t.limits, amounts(resources?.limits)],
          [t.mounts, chips(volumeMounts.map(({ mountPath }) => mountPath))],
        ]}
      />
    </Card>
  );
}

/** Uses the API's reason strings, as kubectl does. */
function stateOf(status: ContainerStatus | undefined): readonly [StatusTone, string | undefined] {
  const { running, waiting, terminated } = status?.state ?? {};
  if (running) return [status?.ready ? "good" : "busy", "Running"];
  if (terminated) return [terminated.exitCode === 0 ? "idle" : "bad", terminated.reason];
  return [/Creating|Initializing/.test(waiting?.reason ?? "") ? "busy" : "bad", waiting?.reason];
}
