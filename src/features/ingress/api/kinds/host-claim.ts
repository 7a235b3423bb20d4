/** The HostClaim kind, which records the namespace that owns a host name, for both Ingresses and Gateways. */
import {
  defineBundledKind,
  describedStringProperty,
  arrayProperty,
  objectProperty,
  stringProperty,
} from "#api/bundled/index.ts";
import type { LiveObject } from "#api/index.ts";

/** See the schema below for field descriptions. */
export interface HostClaim extends LiveObject {
  readonly spec: { readonly host: string; readonly namespace: string; readonly sharedWith?: readonly string[] };
  readonly status?: { readonly unusedSinceTime?: string };
}

/** Marks claims that the cluster created and will delete. All other claims were created by administrators. */
export const automaticClaimLabel = "kubun.dev/auto-created";

export const { reference: hostClaims, definition: hostClaimDefinition } = defineBundledKind<HostClaim>({
  kind: "HostClaim",
  plural: "hostclaims",
  namespaced: false,
  description:
    "The owner of a host name. The cluster creates one when an Ingress or a route first uses the host. " +
    "A wildcard claimed by an administrator also reserves its subdomains.",
  columns: [
    { name: "Host", type: "string", jsonPath: ".spec.host" },
    { name: "Owner", type: "string", jsonPath: ".spec.namespace" },
    { name: "Shared", type: "string", jsonPath: ".spec.sharedWith" },
    { name: "Unused", type: "date", jsonPath: ".status.unusedSinceTime" },
  ],
  spec: objectProperty(
    {
      host: {
        ...describedStringProperty("A lowercase host name, such as shop.example.com or *.example.com."),
        pattern: "^(\\*\\.)?[a-z0-9]([-.a-z0-9]*[a-z0-9])?$",
        maxLength: 253,
      },
      namespace: describedStringProperty("The namespace whose Ingresses and routes serve the host."),
      sharedWith: {
        ...arrayProperty(stringProperty),
        description: 'Other namespaces that may serve the host. "*" allows all.',
        maxItems: 1_000,
      },
    },
    ["host", "namespace"],
  ),
  status: objectProperty({
    unusedSinceTime: describedStringProperty("The time since which no object has used the host."),
  }),
});

/** HostClaims are not namespaced, so no quota bounds them. A further host belongs to its oldest object, without a claim. */
export const hostsPerNamespaceMax = 1000;
