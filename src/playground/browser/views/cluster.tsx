/** The live cluster diagram: Ingresses and Services at the top, then the nodes with their pods, then the object tree. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button, EmptyState, Icon, language } from "#dashboard/browser/index.ts";
import type { NodeModel, ClusterDiagram, PodModel } from "../../engine/index.ts";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";
import { ObjectsView } from "./objects.tsx";
import { SlowMotionView } from "./slow-motion.tsx";

interface Shown {
  readonly visit: LessonSession;
}

/** A node with more pods shows them as dots. */
const namedPodsMax = 8;

export function ClusterView({ visit }: Shown) {
  const t = localizedTexts();
  const picture = visit.picture.value;
  const steps = visit.steps.value;
  const [selected, setSelected] = useState<string | undefined>(undefined);
  const holder = useAnswerFlash(visit);
  const marked = new Set(picture?.services.find(({ label }) => label === selected)?.podUids);
  return (
    <section class="cluster" aria-label={t.cluster} tabIndex={0} aria-busy={visit.actionCount.value > 0} ref={holder}>
      <div class="actions">
        <Button
          icon="pause"
          isPressed={steps !== undefined}
          onClick={() => visit.act({ type: "slowMotion", isOn: !steps })}
        >
          {t.slowMotion}
        </Button>
        <Button icon="forward" onClick={() => visit.act({ type: "skipMinute" })}>
          {t.skipMinute}
        </Button>
        <Button icon="create" onClick={() => visit.act({ type: "addNode" })}>
          {t.addNode}
        </Button>
        <span class="muted help">{t.pictureHelp}</span>
        {picture && (
          <time class="muted" title={t.clock}>
            {new Date(picture.nowMs).toLocaleTimeString(language.value, { hourCycle: "h23" })}
          </time>
        )}
      </div>
      {steps && <SlowMotionView visit={visit} steps={steps} />}
      {picture ? (
        <>
          <Entrances visit={visit} picture={picture} onSelect={setSelected} />
          <div class="nodes">
            {picture.nodes.map((node) => (
              <NodeCard key={node.name} visit={visit} node={node} marked={marked} />
            ))}
          </div>
          {picture.waitingPods.length > 0 && (
            <div class="node waiting">
              <strong>{t.waitingPods}</strong>
              <Pods visit={visit} pods={picture.waitingPods} marked={marked} />
            </div>
          )}
          <ObjectsView picture={picture} />
        </>
      ) : (
        <EmptyState>{t.starting}</EmptyState>
      )}
    </section>
  );
}

/** Flashes the pod that answered a request. */
function useAnswerFlash({ answer }: LessonSession) {
  const holder = useRef<HTMLElement>(null);
  useLayoutEffect(
    () =>
      answer.subscribe((latest) => {
        const pod = latest && holder.current!.querySelector(`[data-uid="${CSS.escape(latest.podUid)}"]`);
        pod?.animate({ boxShadow: ["0 0 0 6px var(--accent)", "0 0 0 0 var(--accent)"] }, 900);
      }),
    [answer],
  );
  return holder;
}

interface EntrancesProps extends Shown {
  readonly picture: ClusterDiagram;
  /** Called with the hovered or focused Service, whose pods are then highlighted. */
  readonly onSelect: (service: string | undefined) => void;
}

function Entrances({ visit, picture: { routes, services }, onSelect }: EntrancesProps) {
  const t = localizedTexts();
  const entrances = [
    ...routes.map(({ url, service }) => ({
      url,
      service,
      name: url.slice("http://".length),
      note: `Ingress → ${service}`,
      icon: "ingresses" as const,
    })),
    ...services.map(({ url, label, type, podUids }) => ({
      url,
      service: label,
      name: label,
      note: `${type} → ${t.endpoints(podUids.length)}`,
      icon: "services" as const,
    })),
  ];
  if (entrances.length === 0) return null;
  return (
    <ul class="entrances" data-repeatable>
      {entrances.map(({ url, service, name, note, icon }) => (
        <li key={name}>
          <button
            type="button"
            title={url && `${t.sendRequest}: ${url}`}
            disabled={url === undefined}
            onClick={() => void visit.act({ type: "visit", url: url! })}
            onPointerEnter={() => onSelect(service)}
            onPointerLeave={() => onSelect(undefined)}
            onFocus={() => onSelect(service)}
            onBlur={() => onSelect(undefined)}
          >
            <Icon name={icon} />
            <strong>{name}</strong>
            <span class="muted">{note}</span>
          </button>
        </li>
      ))}
    </ul>
  );
}

interface Marks extends Shown {
  readonly marked: ReadonlySet<string>;
}

function NodeCard({ visit, node: model, marked }: Marks & { readonly node: NodeModel }) {
  const t = localizedTexts();
  const { name: node, isUp, isPartitioned, isServer, raft, pods } = model;
  const state = isUp ? (isPartitioned ? "partition" : model.state) : "off";
  const role = raft?.role === "leader" || raft?.role === "follower" ? raft.role : "candidate";
  return (
    <div class="node" data-node={node} data-state={state} data-role={raft && role} role="group" aria-label={node}>
      <div class="node-head">
        <strong>{node}</strong>
        <span class={`status ${state === "ready" ? "good" : state === "cordoned" ? "busy" : "bad"}`}>
          {t.states[state]}
        </span>
        <Button
          look="quiet"
          icon="unplug"
          label={t.partition(node)}
          isPressed={isPartitioned}
          onClick={() => visit.act({ type: isPartitioned ? "reconnect" : "partition", node })}
        />
        <Button
          look={isUp ? "quiet" : "primary"}
          icon="power"
          label={isUp ? t.switchOff(node) : t.switchOn(node)}
          onClick={() => visit.act({ type: isUp ? "kill" : "start", node })}
        />
      </div>
      {isServer && (
        <p class="member">
          <Icon name={role === "leader" ? "leader" : "members"} />
          {[t.controlPlane, ...(raft ? [t.roles[role], t.term(raft.term)] : [])].join(" · ")}
        </p>
      )}
      {pods.length > 0 ? <Pods visit={visit} pods={pods} marked={marked} /> : <p class="muted">{t.noPods}</p>}
    </div>
  );
}

function Pods({ visit, pods, marked }: Marks & { readonly pods: readonly PodModel[] }) {
  const t = localizedTexts();
  const isDense = pods.length > namedPodsMax;
  return (
    <ul class={isDense ? "pods dense" : "pods"}>
      {pods.map(({ uid, namespace, name, status, tone, color }) => (
        <li key={uid}>
          <button
            type="button"
            class={`pod ${tone} series-${color} ${marked.has(uid) ? "marked" : ""}`}
            data-uid={uid}
            title={`${t.deletePod}: ${namespace}/${name} (${status})`}
            onClick={() => void visit.act({ type: "deletePod", namespace, name })}
          >
            {!isDense && (
              <>
                <span class="hidden">{t.deletePod} </span>
                <span class="name">{name}</span>
                <span class="state">{status}</span>
              </>
            )}
          </button>
        </li>
      ))}
    </ul>
  );
}
