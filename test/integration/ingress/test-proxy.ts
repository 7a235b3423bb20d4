/** The HTTP proxy with real sockets and without a cluster, for tests and benchmarks. Its objects come from the caller. */
import type { KubeObject } from "#api/index.ts";
import type { ConfigMap, Secret, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import type { HostClaim } from "#features/ingress/api/index.ts";
import { formatDataReference, nginxPrefix } from "#features/ingress/api/routing/index.ts";
import { type IngressOptions, IngressProxy } from "#features/ingress/proxy/index.ts";
import { acceptConnections, nativeProxyOptions } from "#features/ingress/proxy/io.ts";
import { cidrsOf } from "#lib/base/index.ts";
import { createSystemWorld, lookupAddresses } from "#lib/base/io.ts";
import { ConnectionPool, createClientLimits } from "#lib/http/io.ts";
import { limitReceiveWindow, openServerSocket } from "#lib/linux/io.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { MemoryInformer } from "../../netns/memory-informer.ts";

export const address = "127.0.0.1";

export interface RouteOptions {
  readonly host?: string;
  readonly path?: string;
  readonly pathType?: string;
  /** By default, the Service has the name of the Ingress. */
  readonly service?: string;
  /** A name without a slash gets the ingress-nginx prefix. */
  readonly annotations?: Readonly<Record<string, string>>;
  readonly tls?: NonNullable<Ingress["spec"]>["tls"];
  readonly className?: string;
}

export type TestProxy = Awaited<ReturnType<typeof startTestProxy>>;

/** Keys are `name` for the namespace `default`, or `namespace/name`. Clients believe that they use the ports 80 and 443. */
export async function startTestProxy(
  options: Partial<IngressOptions> & { readonly at?: readonly [number, number] } = {},
) {
  const ingresses = new MemoryInformer<Ingress>();
  const services = new MemoryInformer<Service>();
  const endpointSlices = new MemoryInformer<EndpointSlice>();
  const claims = new MemoryInformer<HostClaim>();
  const classes = new MemoryInformer<IngressClass>();
  const settings = (annotations: Readonly<Record<string, string>>): void =>
    void classes.put({ metadata: liveMeta({ name: "kubun", annotations }), spec: { controller: "kubun.dev/ingress" } });
  settings({});
  const data = new Map<string, Secret | ConfigMap>();
  const watchers = new Map<string, (object: Secret | ConfigMap | undefined) => void>();
  const upstream = new ConnectionPool(process.platform === "linux" ? { limitReceiveWindow } : {});
  const system = createSystemWorld({ level: "error" });
  const proxy = new IngressProxy({
    ...nativeProxyOptions,
    world: system,
    nodeName: "n1",
    clusterDomain: "cluster.local",
    egress: {
      lookup: lookupAddresses,
      clusterRanges: cidrsOf("10.42.0.0/15"),
      webPorts: [80, 443],
      localAddresses: () => [],
      nodes: () => [],
      hasNetworkPolicies: (namespace) => namespace === "guarded",
    },
    upstream,
    ingresses,
    classes,
    services,
    endpointSlices,
    claims,
    defaultCertificate: await createTestKeyPair("default"),
    watch(reference, onChange) {
      const name = formatDataReference(reference);
      watchers.set(name, onChange);
      onChange(data.get(name));
      return { synced: Promise.resolve(), stop: () => void watchers.delete(name) };
    },
    ports: [80, 443],
    userOfPort: () => undefined,
    onPorts: () => undefined,
    ...options,
  });
  await proxy.start();
  const limits = createClientLimits();
  const listen = (port: number, at: number) =>
    acceptConnections(proxy, {
      // Benchmarks use a fixed port and the agent's socket options.
      at: at === 0 ? { hostname: address, port: 0 } : { fd: openServerSocket({ protocol: "tcp", address, port: at }) },
      port,
      localPort: port,
      isSecure: port === 443,
      limits,
    });
  const servers = [listen(80, options.at?.[0] ?? 0), listen(443, options.at?.[1] ?? 0)] as const;
  let created = 0;
  const metadataOf = (key: string): KubeObject["metadata"] => {
    const [name = "", namespace = "default"] = key.split("/").toReversed();
    return { namespace, name, creationTimestamp: new Date(1_000 * created++).toISOString() };
  };
  return {
    proxy,
    limits,
    ingresses,
    services,
    endpointSlices,
    claims,
    port: servers[0].port,
    tlsPort: servers[1].port,
    settings,
    /** Points the Service's port 80 at these local ports. */
    service(key: string, ports: readonly number[], appProtocol?: string): void {
      const metadata = metadataOf(key);
      services.put({
        metadata: namespacedMeta(metadata),
        spec: { ports: [{ port: 80, ...(appProtocol && { appProtocol }) }] },
      });
      for (const port of ports) {
        endpointSlices.put({
          metadata: namespacedMeta({
            ...metadata,
            name: `${metadata.name}-${port}`,
            labels: { "kubernetes.io/service-name": metadata.name! },
          }),
          addressType: "IPv4",
          endpoints: [{ addresses: [address], conditions: { ready: true } }],
          ports: [{ name: "", port, protocol: "TCP" }],
        });
      }
    },
    /** The route takes effect after the next `await`. */
    route(
      key: string,
      { host, path = "/", pathType = "Prefix", service, annotations = {}, tls, className = "kubun" }: RouteOptions = {},
    ): Ingress {
      const named = Object.entries(annotations).map(([name, value]) => [
        name.includes("/") ? name : nginxPrefix + name,
        value,
      ]);
      const metadata = { ...metadataOf(key), annotations: Object.fromEntries(named) };
      const backend = { service: { name: service ?? metadata.name!, port: { number: 80 } } };
      const rules = [{ ...(host && { host }), http: { paths: [{ path, pathType, backend }] } }];
      const ingress = {
        metadata: namespacedMeta(metadata),
        spec: { ingressClassName: className, rules, ...(tls && { tls }) },
      };
      ingresses.put(ingress);
      return ingress;
    },
    /** Without `texts`, the object is deleted. */
    data(kind: "Secret" | "ConfigMap", key: string, texts?: Readonly<Record<string, string>>): void {
      const metadata = metadataOf(key);
      const name = `${kind} ${metadata.namespace}/${metadata.name}`;
      const entries = Object.entries(texts ?? {}).map(([each, text]) => [
        each,
        kind === "Secret" ? Buffer.from(text).toBase64() : text,
      ]);
      if (texts) data.set(name, { metadata: namespacedMeta(metadata), data: Object.fromEntries(entries) });
      else data.delete(name);
      watchers.get(name)?.(data.get(name));
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all(servers.map((each) => each.close(0)));
      proxy.stop();
      upstream.close();
    },
  };
}

export type CertificateAuthority = Awaited<ReturnType<typeof createCa>>;

export const createTestCa = (commonName = "test"): Promise<CertificateAuthority> =>
  createCa({ commonName, nowMs: Date.now(), validDays: 1 });

/** Returns a certificate that is valid both as a server with this name and as a client. */
export async function createTestKeyPair(
  name: string,
  authority?: CertificateAuthority,
): Promise<{ readonly cert: string; readonly key: string }> {
  const request = {
    commonName: name,
    dnsNames: [name],
    usages: ["server", "client"],
    nowMs: Date.now(),
    validDays: 1,
  } as const;
  const { certificate: cert, key } = await issueCertificate(authority ?? (await createTestCa()), request);
  return { cert, key };
}

export const tlsSecretData = ({ cert, key }: { readonly cert: string; readonly key: string }) => ({
  "tls.crt": cert,
  "tls.key": key,
});
