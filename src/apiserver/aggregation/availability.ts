/**
 * Derives an APIService's `Available` condition from its Service and EndpointSlices, using upstream's reasons and
 * messages. Pure.
 */
import type { APIServiceCondition, ServiceReference } from "#api/types/apiregistration.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { servicePortDefault, type ServiceResolver } from "../outbound/target.ts";

export type Availability = Pick<APIServiceCondition, "status" | "reason" | "message">;

export const availableCondition: Availability = { status: "True", reason: "Passed", message: "all checks passed" };

export const discoveryFailed = (message: string): Availability => unavailable("FailedDiscoveryCheck", message);

const unavailable = (reason: string, message: string): Availability => ({ status: "False", reason, message });

/** Returns undefined if the endpoints look healthy, in which case only a probe can tell whether the server responds. */
export function endpointProblem(reference: ServiceReference, backends: ServiceResolver): Availability | undefined {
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
