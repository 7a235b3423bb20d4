/** The network page: how external requests are routed, and which pods may reach each other. */
import { useMemo, useState } from "preact/hooks";
import { keyOf } from "#api/index.ts";
import { filterMatcherOf } from "../../model/filter.ts";
import { type PolicyContext, type PodReachability, podReachabilityOf } from "../../model/reachability.ts";
import { wellKnownResources } from "../../model/resources.ts";
import {
  layOutTopology,
  topologyNodesOf,
  type PositionedTopologyNode,
  type PodGroup,
  podGroups,
} from "../../model/topology.ts";
import {
  Card,
  EmptyState,
  ErrorNotice,
  FilterInput,
  Loading,
  ObjectLink,
  Page,
  StatusBadge,
} from "../components/basics.tsx";
import { Icon } from "../components/icon.tsx";
import { pageRefForObjectRef } from "../state/discovery.ts";
import { useObjects } from "../state/lists.ts";
import { hrefOf, namespace, route } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";

export function NetworkPage() {
  const pods = useObjects(wellKnownResources.pods);
  const services = useObjects(wellKnownResources.services);
  const ingresses = useObjects(wellKnownResources.ingresses);
  const { filter } = route.value;
  const matches = ({ namespace: own, name }: { namespace: string; name: string }, more = "") =>
    filterMatcherOf(filter)(`${own}/${name} ${more}`);
  const groups = useMemo(() => podGroups(pods.items), [pods]);
  const boxes = useMemo(
    () =>
      layOutTopology(
        topologyNodesOf({ ingresses: ingresses.items, services: services.items, groups }),
        ({ object, title }) => matches(object, title),
      ),
    [groups, services, ingresses, filter],
  );
  const error = pods.error ?? services.error ?? ingresses.error;
  const isComplete = pods.isComplete && services.isComplete && ingresses.isComplete;
  return (
    <Page title={t.network} actions={<FilterInput />}>
      <ErrorNotice error={error} />
      {isComplete
        ? [<Picture boxes={boxes} />, <Matrix groups={groups.filter((group) => matches(group))} />]
        : !error && <Loading />}
    </Page>
  );
}

const rowsMax = 100;
/** Must equal the height of `.box` in pages.css, plus the gap. */
const rowHeight = 64;
/** As a percentage of the diagram's width. */
const boxWidth = 26;
const columnStep = 37;

function Picture({ boxes: all }: { readonly boxes: readonly PositionedTopologyNode[] }) {
  const [pointed, setPointed] = useState<string | undefined>(undefined);
  const boxes = new Map(all.filter(({ row }) => row < rowsMax).map((box) => [box.id, box]));
  const height = (Math.max(0, ...[...boxes.values()].map(({ row }) => row)) + 1) * rowHeight;
  const lines = [...boxes.values()].flatMap((from) =>
    from.targets.flatMap((id) => (boxes.has(id) ? [{ from, to: boxes.get(id)! }] : [])),
  );
  if (boxes.size === 0)
    return (
      <Card title={t.requestPaths}>
        <EmptyState>{t.nothingHere}</EmptyState>
      </Card>
    );
  return (
    <Card title={t.requestPaths} aside={boxes.size < all.length && <span class="muted">{t.narrowDown}</span>}>
      <div class="sideways">
        <div class="picture-head" aria-hidden="true">
          {[t.ingresses, t.services, t.pods].map((title) => (
            <span>{title}</span>
          ))}
        </div>
        <div class="picture" style={{ height: `${height}px` }}>
          <svg viewBox={`0 0 100 ${height}`} preserveAspectRatio="none" aria-hidden="true">
            {lines.map(({ from, to }) => (
              <path
                d={curve(from, to)}
                class={to.tone === "bad" ? "bad" : [from.id, to.id].includes(pointed!) ? "pointed" : ""}
              />
            ))}
          </svg>
          {[...boxes.values()].map((box) => (
            <a
              key={box.id}
              class="box"
              href={hrefOf(pageRefForObjectRef(box.object) ?? { page: "network" })}
              style={{ left: `${box.column * columnStep}%`, width: `${boxWidth}%`, top: `${box.row * rowHeight}px` }}
              onPointerEnter={() => setPointed(box.id)}
              onFocus={() => setPointed(box.id)}
              onPointerLeave={() => setPointed(undefined)}
            >
              <span class="hidden">{box.object.kind} </span>
              <StatusBadge tone={box.tone}>{box.title}</StatusBadge>
              <span class="muted">
                {[namespace.value === "" && box.object.namespace, box.note ?? t.missing].filter(Boolean).join(" · ")}
              </span>
              {box.targets.length > 0 && (
                <span class="hidden">{t.leadsTo(box.targets.map((id) => boxes.get(id)?.title).join(", "))}</span>
              )}
            </a>
          ))}
        </div>
      </div>
    </Card>
  );
}

function curve(from: PositionedTopologyNode, to: PositionedTopologyNode): string {
  const startX = from.column * columnStep + boxWidth;
  const endX = to.column * columnStep;
  const [startY, endY] = [from, to].map(({ row }) => row * rowHeight + 26);
  const middle = (startX + endX) / 2;
  return `M${startX} ${startY}C${middle} ${startY} ${middle} ${endY} ${endX} ${endY}`;
}

const groupsMax = 24;

/** The reachability matrix. Each workload is represented by its first pod. */
function Matrix({ groups: all }: { readonly groups: readonly PodGroup[] }) {
  const policies = useObjects(wellKnownResources.networkPolicies);
  const namespaces = useObjects(wellKnownResources.namespaces);
  const [chosen, setChosen] = useState<readonly [from: string, to: string] | undefined>(undefined);
  // NetworkPolicies do not apply to host network pods.
  const governed = all.filter(({ pods }) => !pods[0]!.spec?.hostNetwork);
  const groups = governed.slice(0, groupsMax);
  if (policies.error || !policies.isComplete)
    return (
      <Card title={t.whoReachesWhom}>{policies.error ? <ErrorNotice error={policies.error} /> : <Loading />}</Card>
    );
  if (policies.items.length === 0)
    return (
      <Card title={t.whoReachesWhom}>
        <EmptyState>{t.noPolicies}</EmptyState>
      </Card>
    );
  const labels = new Map(namespaces.items.map((each) => [keyOf(each), each.metadata.labels]));
  const context: PolicyContext = {
    policies: policies.items,
    labelsOfNamespace: (name) => labels.get(name) ?? { "kubernetes.io/metadata.name": name },
  };
  const reach = (from: PodGroup, to: PodGroup) => podReachabilityOf({ from: from.pods[0]!, to: to.pods[0]! }, context);
  const [from, to] = (chosen ?? []).map((id) => groups.find((group) => group.id === id));
  const heading = (group: PodGroup) => [group.name, namespace.value === "" && <small> {group.namespace}</small>];
  return (
    <Card title={t.whoReachesWhom} aside={groups.length < governed.length && <span class="muted">{t.narrowDown}</span>}>
      <div class="sideways">
        <table class="matrix">
          <thead>
            <tr>
              <th scope="col">{t.fromTo}</th>
              {groups.map((group) => (
                <th scope="col">{heading(group)}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {groups.map((source) => (
              <tr key={source.id}>
                <th scope="row">{heading(source)}</th>
                {groups.map((target) => (
                  <td>
                    <Cell
                      {...reach(source, target)}
                      isChosen={source === from && target === to}
                      onChoose={() => setChosen([source.id, target.id])}
                    />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="card-foot" role="status">
        {from && to ? <Explanation title={`${from.name} → ${to.name}`} {...reach(from, to)} /> : t.chooseCell}
      </p>
    </Card>
  );
}

const describePorts = (ports: PodReachability["ports"]) =>
  ports === "all" ? t.allPorts : ports.length === 0 ? t.blocked : ports.join(", ");

function Cell({
  ports,
  isChosen,
  onChoose,
}: PodReachability & { readonly isChosen: boolean; readonly onChoose: () => void }) {
  const [tone, icon] =
    ports === "all"
      ? (["good", "check"] as const)
      : ports.length === 0
        ? (["idle", "close"] as const)
        : (["busy", undefined] as const);
  return (
    <button type="button" class={tone} aria-label={describePorts(ports)} aria-pressed={isChosen} onClick={onChoose}>
      {icon ? <Icon name={icon} /> : describePorts(ports)}
    </button>
  );
}

function Explanation({ title, ports, policies }: PodReachability & { readonly title: string }) {
  const links = policies.map(({ metadata }, at) => [
    at > 0 && ", ",
    <ObjectLink to={{ kind: "NetworkPolicy", ...metadata }} />,
  ]);
  return (
    <>
      <strong>
        {title}: {describePorts(ports)}.
      </strong>{" "}
      {links.length > 0 ? [t.decidedBy, " ", links] : t.noPolicyApplies}
    </>
  );
}
