import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, numberColumn } from "../../columns.ts";
import { byteLength } from "#api/meta/names.ts";
import { invalidValue, tooLong } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import { base64Size, dataSizeMax, validateBase64, validateDataKeys, validateImmutableData } from "./config-data.ts";

/** ConfigMaps that configure CoreDNS elsewhere: `coredns-custom` on k3s and AKS, and `coredns` with kubeadm. */
const corefiles: ReadonlySet<string | undefined> = new Set(["coredns", "coredns-custom"]);
const noCorefile =
  "the built-in DNS of kubun is not CoreDNS and ignores this ConfigMap; put forwarding zones, host entries and rewrites " +
  'into a DNSConfig: see "kubectl explain dnsconfig.spec", or /docs/guides/dns on any server';

export const configMaps = defineResource<ConfigMap>({
  group: "",
  version: "v1",
  kind: "ConfigMap",
  plural: "configmaps",
  shortNames: ["cm"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  validate,
  validateUpdate: validateImmutableData,
  warnings: ({ metadata }) =>
    metadata.namespace === "kube-system" && corefiles.has(metadata.name) ? [noCorefile] : [],
  columns: [
    nameColumn,
    numberColumn("Data", "Number of entries", (configMap) => count(configMap.data) + count(configMap.binaryData)),
    ageColumn,
  ],
});

function validate(configMap: Draft<ConfigMap>): FieldError[] {
  const errors = [
    ...validateDataKeys(configMap.data, "data"),
    ...validateDataKeys(configMap.binaryData, "binaryData"),
    ...validateBase64(configMap.binaryData, "binaryData"),
  ];
  let size = base64Size(configMap.binaryData);
  for (const [key, value] of Object.entries(configMap.data ?? {})) {
    size += byteLength(value);
    if (Object.hasOwn(configMap.binaryData ?? {}, key)) {
      errors.push(invalidValue(`data[${key}]`, key, "duplicate of key present in binaryData"));
    }
  }
  // Upstream prints the path of the whole object as [].
  if (size > dataSizeMax) errors.push(tooLong("[]", dataSizeMax));
  return errors;
}

const count = (data: Record<string, string> | undefined): number => Object.keys(data ?? {}).length;
