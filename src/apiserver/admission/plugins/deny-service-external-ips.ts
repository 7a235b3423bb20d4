/**
 * DenyServiceExternalIPs: rejects new `externalIPs` in Services, because they can intercept traffic meant for others.
 * Existing addresses are still allowed. Disabled by default.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/network/denyserviceexternalips
 */
import { type Draft, forbidden } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { resourceName } from "../../registry/keys.ts";
import { forResource, type AdmissionPlugin } from "../plugin.ts";

export const denyServiceExternalIPs: AdmissionPlugin = {
  name: "DenyServiceExternalIPs",
  isOptional: true,
  operations: ["CREATE", "UPDATE"],
  matches: forResource({ group: "", resource: "services" }),
  validate({ definition, name, object, old }) {
    const known = new Set((old as Draft<Service> | undefined)?.spec?.externalIPs ?? []);
    if (((object as Draft<Service>).spec?.externalIPs ?? []).every((ip) => known.has(ip))) return;
    throw forbidden(resourceName(definition), name, "Use of external IPs is denied by admission control.");
  },
};
