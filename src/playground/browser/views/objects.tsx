/** The objects behind the pods: each controller with what it owns, and each Service with its endpoints. */
import type { ComponentChildren } from "preact";
import type { OwnerModel, ClusterDiagram } from "../../engine/index.ts";
import { localizedTexts } from "../words.ts";

/** Further pods or endpoints are only counted. */
const leavesMax = 8;

export function ObjectsView({ picture: { owners, services } }: { readonly picture: ClusterDiagram }) {
  const t = localizedTexts();
  if (owners.length + services.length === 0) return null;
  return (
    <ul class="objects" aria-label={t.objects}>
      {owners.map((owner) => (
        <Owner key={owner.uid} owner={owner} />
      ))}
      {services.map(({ label, endpoints }) => (
        <li key={label}>
          <span class="object">
            <span class="muted">Service</span> <strong>{label}</strong>
          </span>
          <Leaves absence={t.noEndpoints}>
            {endpoints.map(({ address, pod, isReady }) => (
              <li key={address} class={`object leaf ${isReady ? "good" : "idle"}`} title={pod}>
                {address} <span class="muted">{isReady ? pod?.split("-").at(-1) : t.notReady}</span>
              </li>
            ))}
          </Leaves>
        </li>
      ))}
    </ul>
  );
}

function Owner({ owner: { kind, name, replicas, owned, pods } }: { readonly owner: OwnerModel }) {
  return (
    <li class={replicas === 0 && pods.length === 0 ? "retired" : undefined}>
      <span class="object">
        <span class="muted">{kind}</span> <strong>{name}</strong>
        {replicas !== undefined && <span class="muted"> ×{replicas}</span>}
      </span>
      {owned.length > 0 ? (
        <ul class="owned">
          {owned.map((each) => (
            <Owner key={each.uid} owner={each} />
          ))}
        </ul>
      ) : (
        <Leaves>
          {pods.map(({ uid, name: pod, status, tone, color }) => (
            <li key={uid} class={`object leaf ${tone} series-${color}`} title={`${pod} (${status})`}>
              <span class="muted">Pod</span> {pod.startsWith(name) ? `…${pod.slice(name.length)}` : pod}
              <span class="hidden"> {status}</span>
            </li>
          ))}
        </Leaves>
      )}
    </li>
  );
}

function Leaves({ children, absence }: { readonly children: readonly ComponentChildren[]; readonly absence?: string }) {
  if (children.length === 0 && absence === undefined) return null;
  const rest = children.length === 0 ? absence : children.length > leavesMax && `+${children.length - leavesMax}`;
  return (
    <ul class="leaves">
      {children.slice(0, leavesMax)}
      {rest && <li class="muted">{rest}</li>}
    </ul>
  );
}
