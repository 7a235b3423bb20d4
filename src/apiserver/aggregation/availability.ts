/**
 * The condition `Available` of an APIService, as far as Services and EndpointSlices show it. Reasons and messages are
 * upstream's. Pure.
 */
import type { APIServiceCondition, ServiceReference } from "#api/types/apiregistration.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { servicePortDefault, type Backends } from "../outbound/target.ts";

export type Availability = Pick<APIServiceCondition, "status" | "reason" | "message">;

export const passed: Availability = { status: "True", reason: "Passed", message: "all checks passed" };

export const discoveryFailed = (message: string): Availability => unavailable("FailedDiscoveryCheck", message);

const unavailable = (reason: string, message: string): Availability => ({ status: "False", reason, message });

/** Returns undefined when the endpoints look fine: then only a request can show whether the server answers. */
export function endpointProblem(reference: ServiceReference, backends: Backends): Availability | undefined {
  const { namespace = "", name = "", port = servicePortDefault } = reference;
  const where = `service/${name} in ${JSON.stringify(namespace)}`;
  const service = backends.service(namespace, name);
  if (service === undefined) return unavailable("ServiceNotFound", `${where} is not present`);
  if ((service.spec?.type ?? "ClusterIP") !== "ClusterIP") return undefined;
  const servicePort = service.spec?.ports?.find((each) => each.port === port);
  if (servicePort === undefined) return unavailable("ServicePortError", `${where} is not listening on port ${port}`);
  const slices = backends.endpointSlices(namespace, name);
  if (slices.length === 0) return unavailable("EndpointsNotFound", `cannot find endpointslices for ${where}`);
  const portName = servicePort.name ?? "";
  if (slices.some((slice) => isServed(slice, portName))) return undefined;
  const why = `endpointslices for ${where} have no addresses with port name ${JSON.stringify(portName)}`;
  return unavailable("MissingEndpoints", why);
}

function isServed({ endpoints = [], ports = [] }: EndpointSlice, portName: string): boolean {
  return (
    endpoints.some(({ conditions }) => conditions?.ready !== false) &&
    ports.some(({ name = "", port }) => name === portName && port !== undefined)
  );
}
