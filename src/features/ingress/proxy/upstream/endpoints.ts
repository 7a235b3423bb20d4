/** Tracks the ready endpoints of the Services that routes reference. */
import type { Informer } from "#api/client/index.ts";
import { keyOf } from "#api/index.ts";
import type { Service, ServicePort } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { type Backend, endpointsOfPort, findServicePort, serviceKeysOfSlice } from "#node/proxy/index.ts";
import type { RouteBackend } from "../../api/routing/index.ts";

export interface Endpoints {
  /** `namespace/name`. */
  readonly service: string;
  /** The endpoints that may receive new requests. */
  readonly all: readonly Backend[];
  /** The endpoints that are left out of `all` because their node is ejected. */
  readonly ejected: readonly Backend[];
  readonly hasAffinity: boolean;
  /** True if the Service port's `appProtocol` is HTTP/2. */
  readonly isHttp2: boolean;
  /** Set if the route's reference is wrong, so that there cannot be any endpoints. */
  readonly fault: string | undefined;
}

export interface EndpointSources {
  readonly nodeName: string;
  readonly services: Informer<Service>;
  readonly endpointSlices: Informer<EndpointSlice>;
}

/** These values of `appProtocol` mean HTTP/2. KEP-3726 defines the first, and many charts use the second. */
const http2Protocols: ReadonlySet<string> = new Set(["kubernetes.io/h2c", "grpc"]);
const serviceIndex = "service";

export class ServiceEndpoints {
  readonly #sources: EndpointSources;
  /** Cache, reset whenever a Service or an EndpointSlice changes. */
  #known = new WeakMap<RouteBackend, Endpoints>();
  #ejectedNodes: ReadonlySet<string> = new Set();

  constructor(sources: EndpointSources) {
    this.#sources = sources;
    sources.endpointSlices.addIndex(serviceIndex, serviceKeysOfSlice);
  }

  /** Calls `onChange` with the key of each Service that changes. Returns unsubscribe functions. */
  follow(onChange: (service: string) => void): readonly (() => void)[] {
    const changed = (keys: readonly string[]): void => {
      this.#known = new WeakMap();
      keys.forEach(onChange);
    };
    return [
      this.#sources.services.subscribe(({ object }) => changed([keyOf(object)])),
      this.#sources.endpointSlices.subscribe(({ object }) => changed(serviceKeysOfSlice(object))),
    ];
  }

  setEjectedNodes(names: ReadonlySet<string>): void {
    this.#ejectedNodes = names;
    this.#known = new WeakMap();
  }

  of(backend: RouteBackend): Endpoints {
    const known = this.#known.get(backend);
    if (known !== undefined) return known;
    const { services, endpointSlices, nodeName } = this.#sources;
    const key = `${backend.namespace}/${backend.service}`;
    const service = services.get(key);
    const slices = endpointSlices.byIndex(serviceIndex, key);
    const without = (ejectedNodes: ReadonlySet<string>) =>
      service ? endpointsOfPort(service, slices, backend.port, { nodeName, ejectedNodes }) : [];
    const all = without(this.#ejectedNodes);
    const kept = new Set(this.#ejectedNodes.size > 0 ? all.map(({ address }) => address) : []);
    const port = findServicePort(service, backend.port);
    const endpoints: Endpoints = {
      service: key,
      all,
      ejected: kept.size > 0 ? without(new Set()).filter(({ address }) => !kept.has(address)) : [],
      isHttp2: http2Protocols.has(port?.appProtocol ?? ""),
      fault: faultOf(service, port),
      hasAffinity: service?.spec?.sessionAffinity === "ClientIP",
    };
    this.#known.set(backend, endpoints);
    return endpoints;
  }
}

function faultOf(service: Service | undefined, port: ServicePort | undefined): string | undefined {
  if (service === undefined) return "The Service does not exist.";
  return port || service.spec?.type === "ExternalName" ? undefined : "The Service has no such port.";
}
