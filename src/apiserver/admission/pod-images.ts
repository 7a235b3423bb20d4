/** Lists a pod's images for the plugins that check them. */
import type { Draft } from "#api/index.ts";
import type { PullPolicy, Pod } from "#api/types/core.v1.ts";
import type { AdmissionRequest } from "./plugin.ts";

export interface PodImage {
  readonly reference: string;
  /** For example, `spec.containers[0].imagePullPolicy`. */
  readonly policyPath: string;
  readonly policy: string | undefined;
  setPolicy(policy: PullPolicy): void;
}

/** Matches requests that introduce images: new pods, and updates that change an image. */
export function addsNewImages({ definition, subresource, object, old }: AdmissionRequest): boolean {
  const isPod = definition.group === "" && definition.plural === "pods";
  if (!isPod || !["", "ephemeralcontainers"].includes(subresource)) return false;
  if (old === undefined) return true;
  const known = new Set(podImagesOf(old as Draft<Pod>).map(({ reference }) => reference));
  return podImagesOf(object as Draft<Pod>).some(({ reference }) => !known.has(reference));
}

const containerFields = ["initContainers", "containers", "ephemeralContainers"] as const;

export function podImagesOf({ spec }: Draft<Pod>): readonly PodImage[] {
  const ofContainers = containerFields.flatMap((field) =>
    (spec?.[field] ?? []).map((container, index) => ({
      reference: container.image ?? "",
      policyPath: `spec.${field}[${index}].imagePullPolicy`,
      policy: container.imagePullPolicy,
      setPolicy: (policy: PullPolicy) => {
        container.imagePullPolicy = policy;
      },
    })),
  );
  const ofVolumes = (spec?.volumes ?? []).flatMap(({ image }, index) =>
    image === undefined
      ? []
      : {
          reference: image.reference ?? "",
          policyPath: `spec.volumes[${index}].image.pullPolicy`,
          policy: image.pullPolicy,
          setPolicy: (policy: PullPolicy) => {
            image.pullPolicy = policy;
          },
        },
  );
  return [...ofContainers, ...ofVolumes];
}
