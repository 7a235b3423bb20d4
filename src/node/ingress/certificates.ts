/**
 * The certificates of hosts come from Secrets of type `kubernetes.io/tls`. Only Secrets that a route names are watched.
 */
import type { Secret } from "#api/types/core.v1.ts";
import { type Client, createInformer, resourceReferences, type RunningInformer } from "#api/client/index.ts";
import { type RouteCertificate, wildcardOf } from "#api/routing/index.ts";
import type { World } from "#lib/base/index.ts";

export interface CertificateOptions<Context> {
  readonly world: World;
  readonly client: Client;
  /** Makes what a TLS handshake needs. Throws when key and certificate (PEM) do not fit. */
  readonly load: (pair: { readonly cert: string; readonly key: string }) => Context;
}

interface Followed<Context> {
  readonly informer: RunningInformer<Secret>;
  context: Context | undefined;
}

export class HostCertificates<Context> {
  readonly #options: CertificateOptions<Context>;
  /** The key is `namespace/name` of the Secret. */
  readonly #secrets = new Map<string, Followed<Context>>();
  /** The key is the port of the node. */
  #ports: ReadonlyMap<number, SecretsByHost> = new Map();

  constructor(options: CertificateOptions<Context>) {
    this.#options = options;
  }

  /** `byPort` has the certificates of the routes for each port of the node. */
  follow(byPort: ReadonlyMap<number, readonly RouteCertificate[]>): void {
    this.#ports = new Map([...byPort].map(([port, certificates]) => [port, secretsByHost(certificates)]));
    const wanted = new Map([...byPort.values()].flat().map((each) => [keyOf(each), each]));
    for (const [key, { informer }] of this.#secrets) {
      if (wanted.has(key)) continue;
      informer.stop();
      this.#secrets.delete(key);
    }
    for (const [key, { namespace, secret }] of wanted) if (!this.#secrets.has(key)) this.#watch(namespace, secret);
  }

  /** Returns the valid certificate, if any, for the name that a client has asked for at a port of the node. */
  find(name: string, port: number): Context | undefined {
    const secrets = this.#ports.get(port);
    for (const secret of secrets ? candidates(secrets, name.toLowerCase()) : []) {
      const context = this.#secrets.get(secret ?? "")?.context;
      if (context !== undefined) return context;
    }
    return undefined;
  }

  stop(): void {
    this.follow(new Map());
  }

  #watch(namespace: string, name: string): void {
    const { world, client } = this.#options;
    const fieldSelector = `metadata.name=${name}`;
    const informer = createInformer({ world, client, resource: resourceReferences.secrets, namespace, fieldSelector });
    const followed: Followed<Context> = { informer, context: undefined };
    this.#secrets.set(`${namespace}/${name}`, followed);
    informer.subscribe((change) => {
      followed.context = change.type === "deleted" ? undefined : this.#load(change.object);
    });
    informer.start();
  }

  /** Returns undefined if the Secret has no valid certificate. */
  #load({ metadata, data = {} }: Secret): Context | undefined {
    const text = (key: string): string => Buffer.from(data[key] ?? "", "base64").toString();
    try {
      return this.#options.load({ cert: text("tls.crt"), key: text("tls.key") });
    } catch (error) {
      const secret = `${metadata.namespace}/${metadata.name}`;
      this.#options.world.log.warn("a Secret has no valid certificate", { secret, error });
      return undefined;
    }
  }
}

/** The maps lead from a host or wildcard to the key of a Secret. The empty host stands for all. */
interface SecretsByHost {
  /** Ingresses name these Secrets. */
  readonly named: ReadonlyMap<string, string>;
  /** These Secrets serve the other hosts of Ingresses. */
  readonly implicit: ReadonlyMap<string, string>;
  readonly ofGateways: ReadonlyMap<string, string>;
}

const keyOf = ({ namespace, secret }: RouteCertificate): string => `${namespace}/${secret}`;

function secretsByHost(certificates: readonly RouteCertificate[]): SecretsByHost {
  const byHost = (chosen: readonly RouteCertificate[]): ReadonlyMap<string, string> =>
    new Map(chosen.flatMap((each) => each.hosts.map((host) => [host, keyOf(each)] as const)));
  const ofIngresses = certificates.filter(({ isOfGateway }) => !isOfGateway);
  return {
    named: byHost(ofIngresses.filter(({ isImplicit }) => !isImplicit)),
    implicit: byHost(ofIngresses.filter(({ isImplicit }) => isImplicit)),
    // Of two Gateways, the older one has the host.
    ofGateways: byHost(certificates.filter(({ isOfGateway }) => isOfGateway).toReversed()),
  };
}

/** The best candidate comes first. */
function candidates({ named, implicit, ofGateways }: SecretsByHost, host: string): readonly (string | undefined)[] {
  const wildcard = wildcardOf(host);
  const ofIngress = [named.get(host), ...(implicit.has(host) ? [named.get(wildcard), implicit.get(host)] : [])];
  return [
    ...ofIngress,
    ofGateways.get(host),
    ...[wildcard, ""].flatMap((each) => [named.get(each), ofGateways.get(each)]),
  ];
}
