/** Finds the Services and ports that Ingresses reference but that do not exist. Pure. */
import type { Service } from "#api/types/core.v1.ts";
import { routeOwnerKey, type RouteBackend, type Routes } from "../../api/routing/index.ts";

export interface BackendProblem {
  /** The Ingress's `namespace/name`. */
  readonly key: string;
  readonly reason: "ServiceNotFound" | "PortNotFound";
  readonly message: string;
}

/** Looks up a Service by `namespace/name`. */
export type FindService = (key: string) => Service | undefined;

export function findBackendProblems({ routes }: Routes, find: FindService): readonly BackendProblem[] {
  return routes.flatMap(({ owner, backends }) =>
    backends.flatMap((backend) => {
      const problem = problemOf(backend, find);
      return problem === undefined ? [] : [{ key: routeOwnerKey(owner), ...problem }];
    }),
  );
}

function problemOf(backend: RouteBackend, find: FindService): Omit<BackendProblem, "key"> | undefined {
  const { namespace, service: name, port } = backend;
  const service = find(`${namespace}/${name}`);
  if (service === undefined) return { reason: "ServiceNotFound", message: `there is no Service ${name}` };
  const ports = service.spec?.ports ?? [];
  if (ports.some((each) => (typeof port === "number" ? each.port : each.name) === port)) return undefined;
  const known = ports.map((each) => (each.name ? `${each.name} (${each.port})` : String(each.port))).join(", ");
  return { reason: "PortNotFound", message: `the Service ${name} has no port ${port}; it has ${known || "none"}` };
}
