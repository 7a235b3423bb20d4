/** AddressPool: addresses that can be assigned to Services of type LoadBalancer. */
import type { LiveObject } from "../meta/object.ts";
import type { Condition } from "../types/meta.v1.ts";
import { conditionsProperty, defineBundledKind, objectProperty, readyColumn } from "./bundled-kind.ts";

export interface AddressPool extends LiveObject {
  readonly spec: {
    /** An entry is an address (`192.0.2.7`), a range (`192.0.2.200-192.0.2.219`) or a CIDR (`198.51.100.0/28`). */
    readonly addresses: readonly string[];
  };
  readonly status?: { readonly conditions?: Condition[] };
}

const addresses = {
  type: "array",
  description: "Addresses (192.0.2.7), ranges (192.0.2.200-192.0.2.219) and CIDRs (198.51.100.0/28) that no host uses.",
  minItems: 1,
  maxItems: 100,
  items: { type: "string", maxLength: 100, pattern: "^[0-9a-fA-F.:]+([/-][0-9a-fA-F.:]+)?$" },
};

export const { reference: addressPools, definition: addressPoolDefinition } = defineBundledKind<AddressPool>({
  kind: "AddressPool",
  plural: "addresspools",
  shortNames: ["pool"],
  namespaced: false,
  description: "Dedicated addresses that can be assigned to Services of type LoadBalancer.",
  columns: [{ name: "Addresses", type: "string", jsonPath: ".spec.addresses" }, readyColumn],
  spec: objectProperty({ addresses }, ["addresses"]),
  status: objectProperty({ conditions: conditionsProperty }),
});
