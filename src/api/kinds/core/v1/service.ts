/** Services. The API server allocates cluster IPs and node ports. */
import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, orNone, textColumn } from "../../columns.ts";
import { formatSelector, selectorFromLabels } from "#api/meta/labels.ts";
import { checkDns1123Label } from "#api/meta/names.ts";
import { defineResource, proxySubresource, statusSubresource } from "../../resource-definition.ts";
import type { Service, ServicePort } from "#api/types/core.v1.ts";
import { setServiceDefaults } from "./service/defaults.ts";
import { prepareServiceForCreate, prepareServiceForUpdate } from "./service/strategy.ts";
import { validateService, validateServiceStatusUpdate, validateServiceUpdate } from "./service/validate.ts";

export const services = defineResource<Service>({
  group: "",
  version: "v1",
  kind: "Service",
  plural: "services",
  shortNames: ["svc"],
  categories: ["all"],
  namespaced: true,
  returnsDeleted: true,
  allowsCreateOnUpdate: true,
  roles: { read: "view", write: "edit" },
  subresources: [proxySubresource("ServiceProxyOptions"), statusSubresource("Service")],
  validateName: checkDns1123Label,
  defaults: setServiceDefaults,
  prepareForCreate: prepareServiceForCreate,
  prepareForUpdate: prepareServiceForUpdate,
  prepareForStatusUpdate: (next, old) => {
    if (old.spec) next.spec = old.spec;
  },
  validate: validateService,
  validateUpdate: validateServiceUpdate,
  validateStatusUpdate: validateServiceStatusUpdate,
  selectableFields: ({ spec }) => ({ "spec.clusterIP": spec?.clusterIP ?? "", "spec.type": spec?.type ?? "" }),
  columns: [
    nameColumn,
    textColumn("Type", "How the service is exposed", (service) => service.spec?.type ?? ""),
    textColumn("Cluster-IP", "Address inside the cluster", ({ spec }) =>
      orNone(spec?.clusterIPs?.[0] ?? spec?.clusterIP),
    ),
    textColumn("External-IP", "Addresses outside the cluster", externalText),
    textColumn("Port(s)", "Ports, node ports and protocols", ({ spec }) =>
      orNone(spec?.ports?.map(portText).join(",")),
    ),
    ageColumn,
    textColumn(
      "Selector",
      "Labels of the pods",
      ({ spec }) => orNone(formatSelector(selectorFromLabels(spec?.selector))),
      { wide: true },
    ),
  ],
});

function externalText({ spec, status }: Draft<Service>): string {
  const addresses = spec?.externalIPs ?? [];
  if (spec?.type === "ExternalName") return spec.externalName ?? "";
  if (spec?.type !== "LoadBalancer") return orNone(addresses.join(","));
  const ingress = (status?.loadBalancer?.ingress ?? []).map((each) => each.ip || each.hostname || "");
  return [...new Set(ingress.filter((each) => each)), ...addresses].join(",") || "<pending>";
}

function portText({ port, nodePort, protocol }: ServicePort): string {
  return nodePort ? `${port}:${nodePort}/${protocol}` : `${port}/${protocol}`;
}
