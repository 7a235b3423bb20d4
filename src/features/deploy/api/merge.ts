/** Combines an application's manifests with its live objects. Pure. */
import { evictOneAtATimeAnnotation, imageIdsAnnotation } from "#api/application/index.ts";
import { type Draft, type KubeObject, localVolumeAnnotations, storageBytes } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, PodTemplateSpec } from "#api/types/core.v1.ts";

export type Merge = (live: KubeObject, manifest: KubeObject) => KubeObject;

const restartedAt = "kubectl.kubernetes.io/restartedAt";

/** Live labels and annotations are kept, so that a route does not lose the authentication that was added to it. */
function overlay<T extends KubeObject & { readonly spec?: object }>(live: T, { metadata, spec }: T): T {
  const labels = { ...live.metadata.labels, ...metadata.labels };
  return { ...live, metadata: { ...live.metadata, labels }, spec: { ...live.spec, ...spec } };
}

function withTemplate(
  live: Draft<Deployment>,
  manifest: Draft<Deployment>,
  template: PodTemplateSpec,
): Draft<Deployment> {
  return overlay(live, { ...manifest, spec: { minReadySeconds: undefined, ...manifest.spec!, template } });
}

/**
 * Replaces every field that a flag controls, and keeps the others. A three-way merge would also keep the variables and
 * volumes that `rollout undo` has restored.
 */
export const mergeFlags: Merge = (live, manifest) => {
  const sizeOf = ({ spec }: Draft<PersistentVolumeClaim>) => storageBytes(spec!.resources?.requests);
  if (live.metadata.annotations?.[localVolumeAnnotations.imported] && sizeOf(live) > sizeOf(manifest))
    return overlay(live, { metadata: manifest.metadata });
  if (live.kind !== "Deployment") return overlay(live, manifest);
  const old = (live as Draft<Deployment>).spec!.template;
  const next = (manifest as Draft<Deployment>).spec!.template;
  const {
    [evictOneAtATimeAnnotation]: _,
    [imageIdsAnnotation]: _ids,
    ...annotations
  } = old.metadata?.annotations ?? {};
  const wanted = next.spec!.containers[0]!;
  const { own: [current] = [], sidecars = [] } = Object.groupBy(old.spec!.containers, ({ name }) =>
    name === wanted.name ? "own" : "sidecars",
  );
  const { memory: __, ...limits } = current?.resources?.limits ?? {};
  const { owned = [], foreign = [] } = Object.groupBy(old.spec!.volumes ?? [], ({ name, persistentVolumeClaim }) =>
    persistentVolumeClaim?.claimName === `${wanted.name}-${name}` ? "owned" : "foreign",
  );
  const foreignMounts = current?.volumeMounts?.filter(({ name }) => !owned.some((each) => each.name === name)) ?? [];
  const references = current?.env?.filter(
    ({ name, valueFrom }) => valueFrom && !wanted.env?.some((each) => each.name === name),
  );
  const container = {
    ...current,
    args: undefined,
    ports: undefined,
    readinessProbe: undefined,
    lifecycle: undefined,
    ...wanted,
    env: [...(wanted.env ?? []), ...(references ?? [])],
    volumeMounts: [...(wanted.volumeMounts ?? []), ...foreignMounts],
    resources: { ...current?.resources, limits: { ...limits, ...wanted.resources?.limits } },
  };
  return withTemplate(live, manifest, {
    metadata: { ...old.metadata, annotations: { ...annotations, ...next.metadata?.annotations } },
    spec: {
      ...old.spec,
      topologySpreadConstraints: undefined,
      ...next.spec,
      containers: [container, ...sidecars],
      volumes: [...(next.spec!.volumes ?? []), ...foreign],
    },
  });
};

/** Restores a release's whole pod template. Dropping the time of the last restart would cause another restart. */
export const mergeRelease: Merge = (live, manifest) => {
  if (live.kind !== "Deployment") return overlay(live, manifest);
  const { metadata, spec } = (manifest as Draft<Deployment>).spec!.template;
  const time = (live as Draft<Deployment>).spec!.template.metadata?.annotations?.[restartedAt];
  const annotations = { ...metadata?.annotations, ...(time && { [restartedAt]: time }) };
  return withTemplate(live, manifest, { metadata: { ...metadata, annotations }, spec });
};
