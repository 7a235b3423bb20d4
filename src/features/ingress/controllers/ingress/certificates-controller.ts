/**
 * Issues certificates for Ingress and Gateway hosts that have none: first from the ingress CA, and then from an ACME
 * server if the IngressClass `kubun` has an email address. The leader stores the certificates in Secrets, which all
 * nodes read.
 */
import { createWriteTracker, type ReconcileResult, resourceReferences } from "#api/client/index.ts";
import { keyOf, type KubeObject, nodeAddressOf } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import {
  staleCacheRequeueMs,
  type ControllerContext,
  type ControllerDescriptor,
  eventPermission,
  undefinedIfNotFound,
  isLoadBalancerNode,
  watch,
} from "#control/controllers/public.ts";
import { backoffMs, errorMessage, fairShare } from "#lib/base/index.ts";
import { caDomainsOf, caDomainsRemedy, routeOwnerKey, type RouteCertificate } from "../../api/routing/index.ts";
import type { RoutingOptions } from "../options.ts";
import { watchRouting } from "../routing.ts";
import { orderCertificate } from "./acme-order.ts";
import {
  caSecretName,
  ensureCa,
  ingressSecretNamespace,
  certificatePairOf,
  writeCertificate,
} from "./certificate-secrets.ts";
import {
  acmeRetryMs,
  type AcmeSettings,
  acmeSettings,
  certificateAnnotations,
  type ChallengeNode,
  challengesFor,
  clusterIssuerOf,
  type HostCertificateIssuer,
  type IssuedCertificate,
  type Issuer,
  isWildcard,
  type RecordedIssuer,
  type RequiredCertificate,
  requiredCertificates,
} from "./host-certificates.ts";
import { AcmeError } from "../../acme/protocol.ts";

/** Each issuer is its own queue key, so new hosts do not wait for ACME orders, which take seconds or minutes. */
const issuers: readonly Issuer[] = ["cluster", "acme"];
const all = "all";
/** Interval between expiry checks. */
const periodMs = 3_600_000;
/** Interval while an Ingress is waiting for a user-provided Secret. */
const soonMs = 10_000;
/** Maximum number of nodes to self-check. The remaining nodes see a challenge at about the same time. */
const askedNodesMax = 100;
/** A round is short, so that one namespace's many hosts do not delay another's new one. */
const signaturesPerRoundMax = 100;

export const hostCertificatesController: ControllerDescriptor<RoutingOptions> = {
  name: "ingress-certificates-controller",
  concurrency: issuers.length,
  permissions: [
    { apiGroups: [""], resources: ["secrets"], verbs: ["create", "get", "update"] },
    { apiGroups: ["networking.k8s.io"], resources: ["ingressclasses"], verbs: ["patch"] },
    eventPermission,
  ],
  setUp(context) {
    const certificates = new Certificates(context);
    return { watches: certificates.watches, reconcile: (key) => certificates.reconcile(key as Issuer) };
  },
};

const secretKey = ({ namespace, secret }: RouteCertificate): string => `${namespace}/${secret}`;

class Certificates {
  readonly watches;
  readonly #context: ControllerContext<RoutingOptions>;
  readonly #routing;
  readonly #nodes;
  readonly #secrets;
  readonly #written;
  /** The domains that the CA was last constrained to. */
  #caDomains = "";
  /** Keys of the Secrets that routes use. */
  #used: ReadonlySet<string> = new Set();
  /** Keyed by the Secret's `namespace/name`. */
  readonly #failures = { cluster: new Map<string, Failure>(), acme: new Map<string, Failure>() };
  /** Resource versions of the user-provided Secrets that have been validated. */
  readonly #checked = new Map<string, string | undefined>();
  #orderingNamespace = "";

  constructor(context: ControllerContext<RoutingOptions>) {
    this.#context = context;
    this.#routing = watchRouting(context, issuers);
    this.#nodes = context.informers.informer(resourceReferences.nodes);
    this.#secrets = context.informers.informer(resourceReferences.secrets, { metadataOnly: true });
    this.#written = createWriteTracker(this.#secrets);
    // Reissue deleted certificates, and revalidate user-provided certificates when they change.
    this.watches = [
      this.#routing.watch,
      watch(this.#secrets, (each) => (this.#used.has(keyOf(each)) ? [...issuers] : [])),
    ];
  }

  async reconcile(issuer: Issuer): Promise<ReconcileResult> {
    const { options } = this.#context;
    const { source, classes, gateways } = this.#routing;
    const { hostCertificates: by, ingress } = options;
    if (by === undefined || ingress === undefined) return undefined;
    if (source.served.length === 0 && gateways.objects === undefined) {
      if (issuer === "cluster") await this.#constrainCa(by);
      return undefined;
    }
    await this.#routing.gatewaysKnown();
    // Avoid duplicate orders: ACME servers issue only a few certificates per week for the same hosts.
    if (!this.#written.isCaughtUp(all)) return { requeueAfterMs: staleCacheRequeueMs };
    const acme = acmeSettings(classes.get(builtInIngressClassName)?.metadata ?? {});
    if (issuer === "acme" && acme === undefined) return undefined;
    const { certificates, needed } = this.#plan(issuer, acme);
    const due = needed.filter(({ certificate }) => this.#waitMs(issuer, certificate) <= 0);
    if (issuer === "cluster") {
      for (const each of fairShare(due, signaturesPerRoundMax, ({ certificate }) => certificate.namespace))
        await this.#sign(by, each);
      await this.#constrainCa(by);
      for (const each of certificates) await this.#check(by, each);
    } else if (due.length > 0) await this.#order(by, acme!, this.#nextOrder(due));
    const isWaiting = certificates.some((each) => !each.isImplicit && !this.#secrets.get(secretKey(each)));
    const waitsMs = needed.map(({ certificate }) => Math.max(staleCacheRequeueMs, this.#waitMs(issuer, certificate)));
    return { requeueAfterMs: Math.min(isWaiting ? soonMs : periodMs, ...waitsMs) };
  }

  /** Orders run one at a time and can take minutes, so the namespaces take turns. */
  #nextOrder(due: readonly RequiredCertificate[]): RequiredCertificate {
    const namespaces = due.map(({ certificate }) => certificate.namespace).sort();
    this.#orderingNamespace = namespaces.find((each) => each > this.#orderingNamespace) ?? namespaces[0]!;
    return due.find(({ certificate }) => certificate.namespace === this.#orderingNamespace)!;
  }

  /** `needed` in the result lists the certificates that `issuer` must sign. */
  #plan(issuer: Issuer, acme: AcmeSettings | undefined) {
    const { world, options } = this.#context;
    const { ingresses, gateways, owners } = this.#routing.source.plan(options.ingress!);
    const ofGateways = [...(gateways?.ports.values() ?? [])].flatMap((port) => port.certificates);
    const certificates = [...ingresses.certificates, ...ofGateways.filter(({ isImplicit }) => isImplicit)];
    this.#used = new Set(certificates.map(secretKey));
    for (const memory of [this.#failures[issuer], this.#checked]) {
      for (const key of memory.keys()) if (!this.#used.has(key)) memory.delete(key);
    }
    const secret = (key: string) => this.#secrets.get(key)?.metadata;
    const owner = (each: RouteCertificate) => this.#ownerOf(each)?.metadata;
    const needs = requiredCertificates({
      certificates,
      secret,
      owner,
      owners,
      acmeServer: acme?.server,
      signsPrivateNames: acme?.signsPrivateNames,
      caDomains: caDomainsOf(this.#routing.classes),
      dnsBlockerOf: (host, namespace) => options.hostCertificates!.dnsBlockerOf(host, namespace),
      nowMs: world.clock.now(),
    });
    // The ingress CA issues the first certificate, which is used until the ACME order completes.
    const own = needs.filter((need) => issuer === (secret(secretKey(need.certificate)) ? need.issuer : "cluster"));
    return { certificates, needed: own };
  }

  #ownerOf({ owner, isOfGateway }: RouteCertificate): KubeObject | undefined {
    const { gateways, ingresses } = this.#routing;
    return (isOfGateway ? gateways.objects?.gateways : ingresses)?.get(routeOwnerKey(owner));
  }

  #waitMs(issuer: Issuer, certificate: RouteCertificate): number {
    return (this.#failures[issuer].get(secretKey(certificate))?.retryAtMs ?? 0) - this.#context.world.clock.now();
  }

  #sign(by: HostCertificateIssuer, need: RequiredCertificate): Promise<void> {
    const domains = caDomainsOf(this.#routing.classes);
    const issuer = clusterIssuerOf(need.certificate, domains);
    const sign = async (): Promise<IssuedCertificate> => {
      const authority = await ensureCa(this.#context.client, by, domains);
      return by.sign(issuer === "cluster" ? authority : undefined, need.certificate.hosts);
    };
    const remark =
      issuer === "cluster"
        ? `; to trust it, give clients tls.crt from the Secret ${caSecretName} in ${ingressSecretNamespace}`
        : ` that no client trusts, because the Ingress CA signs only for private and listed domains; ${caDomainsRemedy}`;
    return this.#issue(need, { issuer, signer: "the cluster", remark, sign });
  }

  /** Applies a changed list of domains even if no certificate is due. */
  async #constrainCa(by: HostCertificateIssuer): Promise<void> {
    const domains = caDomainsOf(this.#routing.classes);
    if (domains.join() === this.#caDomains || !this.#secrets.get(`${ingressSecretNamespace}/${caSecretName}`)) return;
    await ensureCa(this.#context.client, by, domains);
    this.#caDomains = domains.join();
  }

  #order(by: HostCertificateIssuer, acme: AcmeSettings, need: RequiredCertificate): Promise<void> {
    const { certificate } = need;
    const failures = this.#failures.acme.get(secretKey(certificate))?.count ?? 0;
    const { hosts, ownerNamespace } = certificate;
    const hasZones = hosts.every((host) => by.dnsBlockerOf(host, ownerNamespace) === undefined);
    const challenges = challengesFor({ hasZones, hasWildcard: hosts.some(isWildcard) });
    const challenge = challenges[failures % challenges.length]!;
    const nodes = [...this.#nodes.list()].filter(isLoadBalancerNode).slice(0, askedNodesMax).flatMap(askedNode);
    const order = (type: typeof challenge) =>
      orderCertificate(this.#context, { issuer: by, acme, hosts, challenge: type, nodes });
    // ZeroSSL offers no TLS-ALPN-01, and that error would hide why the first challenge fails.
    const sign = () =>
      order(challenge).catch((error: unknown) =>
        error instanceof AcmeError && error.type === "unsupported" && challenge !== challenges[0]
          ? order(challenges[0]!)
          : Promise.reject(error),
      );
    const signer = URL.parse(acme.server)?.host ?? acme.server;
    return this.#issue(need, { issuer: "acme", server: acme.server, signer, remark: ` (${challenge})`, sign });
  }

  /** A failure, such as an exceeded quota, affects only this certificate. */
  async #issue(
    { certificate, blocker }: RequiredCertificate,
    { issuer, server, signer, remark, sign }: Signing,
  ): Promise<void> {
    const { client, recorder, world } = this.#context;
    const owner = this.#ownerOf(certificate);
    const key = secretKey(certificate);
    const names = certificate.hosts.join(", ");
    const failures = this.#failures[issuer === "acme" ? "acme" : "cluster"];
    if (owner === undefined) return;
    try {
      if (blocker !== undefined) throw new Error(blocker);
      const issued = await sign();
      const saved = await writeCertificate(client, {
        certificate,
        owner,
        issuer,
        server,
        issued,
        nowMs: world.clock.now(),
      });
      failures.delete(key);
      if (saved === undefined) return;
      this.#written.wrote(all, saved.metadata.resourceVersion);
      const message = `${signer} signed a certificate for ${names}${remark}`;
      recorder.event(owner, { type: "Normal", reason: "CertificateIssued", message });
    } catch (error) {
      const count = failures.get(key)?.count ?? 0;
      const delayMs =
        issuer === "acme" ? acmeRetryMs(count) : backoffMs({ initialMs: 1_000, maxMs: periodMs }, count, world.random);
      const retryAfterMs = error instanceof AcmeError ? error.retryAfterMs : 0;
      failures.set(key, { count: count + 1, retryAtMs: world.clock.now() + Math.max(delayMs, retryAfterMs) });
      const message = `no certificate for ${names} from ${signer}${issuer === "acme" ? remark : ""}: ${errorMessage(error)}`;
      recorder.event(owner, { type: "Warning", reason: "CertificateFailed", message });
    }
  }

  /** Records an Event on the Ingress if a user-provided certificate is invalid. */
  async #check(by: HostCertificateIssuer, certificate: RouteCertificate): Promise<void> {
    const { client, recorder } = this.#context;
    const { namespace, secret: name, hosts, isImplicit } = certificate;
    const key = secretKey(certificate);
    const metadata = this.#secrets.get(key)?.metadata;
    const owner = this.#ownerOf(certificate);
    if (metadata === undefined || owner === undefined || isImplicit) return;
    if (metadata.annotations?.[certificateAnnotations.issuer] || this.#checked.get(key) === metadata.resourceVersion)
      return;
    const found = await undefinedIfNotFound(client.get(resourceReferences.secrets, { namespace, name }));
    if (found === undefined) return;
    this.#checked.set(key, metadata.resourceVersion);
    const problem = by.problemOf(certificatePairOf(found), hosts);
    if (problem === undefined) {
      // Clears an earlier warning in `agent status`.
      return recorder.event(owner, {
        type: "Normal",
        reason: "CertificateAccepted",
        message: `Secret ${name} is in use`,
      });
    }
    recorder.event(owner, { type: "Warning", reason: "InvalidCertificate", message: `Secret ${name}: ${problem}` });
  }
}

/** Uses the InternalIP, because external addresses are often unreachable from inside the cluster. */
function askedNode(node: Node): readonly ChallengeNode[] {
  const address = nodeAddressOf(node, "InternalIP", "IPv4") ?? nodeAddressOf(node, "InternalIP", "IPv6");
  return address === undefined ? [] : [{ name: node.metadata.name, address }];
}

interface Failure {
  readonly count: number;
  readonly retryAtMs: number;
}

interface Signing {
  readonly issuer: RecordedIssuer;
  readonly server?: string;
  /** The signer's name in Events. */
  readonly signer: string;
  readonly remark: string;
  readonly sign: () => Promise<IssuedCertificate>;
}
