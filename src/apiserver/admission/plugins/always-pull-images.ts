/**
 * AlwaysPullImages: forces every container to pull its image, so that a pod cannot use private images that other pods
 * have pulled to the node. Disabled by default.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/alwayspullimages
 */
import { type Draft, invalid, notSupported } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { AdmissionPlugin } from "../plugin.ts";
import { addsNewImages, podImagesOf } from "../pod-images.ts";

export const alwaysPullImages: AdmissionPlugin = {
  name: "AlwaysPullImages",
  isOptional: true,
  isReusable: true,
  operations: ["CREATE", "UPDATE"],
  matches: addsNewImages,
  admit({ object }) {
    for (const image of podImagesOf(object as Draft<Pod>)) image.setPolicy("Always");
  },
  /** Checks again, because a webhook may have changed the policy. */
  validate({ object, name }) {
    const others = podImagesOf(object as Draft<Pod>).filter(({ policy }) => policy !== "Always");
    if (others.length === 0) return;
    const errors = others.map(({ policyPath, policy }) => notSupported(policyPath, policy ?? "", ["Always"]));
    throw invalid({ group: "", kind: "Pod", name }, errors);
  },
};
