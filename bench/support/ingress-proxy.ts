/** The HTTP proxy without a cluster. The hosts `s0.test`, `s1.test`, … lead to one port of this machine. */
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { ConnectionPool } from "#lib/http/io.ts";
import { IngressProxy } from "#node/ingress/index.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { service, slice } from "#test/netns/objects.ts";

export async function startProxy(options: {
  readonly routes: number;
  readonly backendPort: number;
  readonly ports: readonly number[];
}): Promise<IngressProxy> {
  const services = new MemoryInformer<Service>();
  const endpointSlices = new MemoryInformer<EndpointSlice>();
  const ingresses = new MemoryInformer<Ingress>();
  const className = "kubun";
  const controller = "kubun.dev/ingress";
  const classes = new MemoryInformer<IngressClass>().put({ metadata: { name: className }, spec: { controller } });
  for (let index = 0; index < options.routes; index++) {
    const name = `s${index}`;
    services.put(service(name, "10.43.0.1", [{ port: 80 }]));
    endpointSlices.put(slice(name, ["127.0.0.1"], [{ port: options.backendPort }]));
    const backend = { service: { name, port: { number: 80 } } };
    const http = { paths: [{ path: "/", pathType: "Prefix", backend }] };
    const spec = { ingressClassName: className, rules: [{ host: `${name}.test`, http }] };
    ingresses.put({ metadata: { namespace: "default", name }, spec });
  }
  const upstream = new ConnectionPool();
  const world = createSystemWorld({ level: "error" });
  const informers = { ingresses, classes, services, endpointSlices };
  const proxy = new IngressProxy({
    ...informers,
    world,
    nodeName: "n",
    upstream,
    onCertificates: () => undefined,
    ports: options.ports,
    userOfPort: () => undefined,
    onPorts: () => undefined,
  });
  await proxy.start();
  return proxy;
}
