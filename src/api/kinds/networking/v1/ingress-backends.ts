import type { Draft } from "#api/meta/object.ts";
import type { Ingress } from "#api/types/networking.v1.ts";

/** Returns the Services to which an Ingress sends requests, with their ports. */
export function backendsOf({ spec }: Draft<Ingress>) {
  const ofRules = (spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []).map(({ backend }) => backend);
  return [spec?.defaultBackend, ...ofRules].flatMap((backend) => backend?.service ?? []);
}
