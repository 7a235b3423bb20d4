/** Cluster-wide HTTP proxy settings, which are annotations on the IngressClass `kubun`. Pure. */
import type { Draft } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import type { Cidr } from "#lib/base/index.ts";
import type { AnnotationSupport } from "../kinds/route-report.ts";
import { readGlobalAuth } from "./annotations/protections.ts";
import { AnnotationReader } from "./annotations/reader.ts";
import { classAnnotations } from "./annotations/tables.ts";
import * as values from "./annotations/values.ts";
import type { ForwardAuth } from "./route.ts";

/** `spec.controller` of the IngressClasses that kubun serves. */
export const ingressControllerName = "kubun.dev/ingress";
/** IngressClass annotation with the ACME account thumbprint, which nodes need to answer challenges. */
export const thumbprintAnnotation = "kubun.dev/acme-thumbprint";
/** IngressClass annotation with `HOST=TOKEN`, set while an ACME server validates a host with TLS-ALPN-01. */
export const challengeAnnotation = "kubun.dev/acme-tls-challenge";

export interface ProxySettings {
  /** Additional Ingress classes that kubun serves, whether or not an IngressClass exists for them. */
  readonly otherClasses: readonly string[];
  /** Addresses whose X-Forwarded-For and related headers are trusted. */
  readonly trustedProxies: readonly Cidr[];
  /** Connections from these addresses must start with a PROXY protocol header. */
  readonly proxyProtocolFrom: readonly Cidr[];
  /** LoadBalancer Services, as `namespace/name`, that may take over the proxy's ports. */
  readonly yieldsTo: readonly string[];
  /** Ports that all Gateways share. The proxies listen on these ports on every node address, including loopback. */
  readonly gatewayPorts: readonly number[];
  /** Public domains that the Ingress CA may sign for, with their subdomains. */
  readonly caDomains: readonly string[];
  /** An address from an AddressPool that always leads to a live proxy. */
  readonly floatingAddress: string | undefined;
  /** `hsts` and `compresses` are defaults for all routes. An empty `hsts` disables the header. */
  readonly hsts: string | undefined;
  readonly compresses: boolean;
  /** The login service for the routes that ask for it. */
  readonly globalAuth: ForwardAuth | undefined;
  readonly verdicts: readonly AnnotationSupport[];
}

export interface IngressClassLister {
  get(name: string): Draft<IngressClass> | undefined;
}

const known = new WeakMap<Draft<IngressClass>, ProxySettings>();
const noClass: Draft<IngressClass> = { metadata: {} };

export function proxySettingsOf(classes: IngressClassLister): ProxySettings {
  const own = classes.get(builtInIngressClassName) ?? noClass;
  if (!known.has(own)) known.set(own, readProxySettings(own));
  return known.get(own)!;
}

export function readProxySettings({ metadata }: Draft<IngressClass>): ProxySettings {
  const given = new AnnotationReader(metadata, classAnnotations);
  for (const name of ["acme-email", "acme-server", "acme-thumbprint", "acme-tls-challenge"] as const) {
    given.own(name, values.text);
  }
  given.own("acme-private-names", values.flag);
  const settings = {
    otherClasses: given.own("class-aliases", values.listOf(values.objectName)) ?? [],
    trustedProxies: given.own("trusted-proxies", values.networks) ?? [],
    proxyProtocolFrom: given.own("proxy-protocol-trusted-cidrs", values.networks) ?? [],
    yieldsTo: given.own("yield-ports-to", values.listOf(values.objectKey)) ?? [],
    gatewayPorts: given.own("gateway-ports", values.listOf(values.numberFrom(1, 65_535))) ?? [],
    caDomains: given.own("ca-domains", values.listOf(values.domain)) ?? [],
    floatingAddress: given.own("floating-address", values.ipAddress),
    hsts: given.own("hsts", values.hsts),
    compresses: given.own("compression", values.flag) ?? false,
    globalAuth: readGlobalAuth(given),
  };
  return { ...settings, verdicts: given.verdicts() };
}

export const noGlobalAuthMessage =
  'the routes need a login, and return 503 until an administrator names the login service with "agent annotate ' +
  'ingressclass kubun kubun.dev/global-auth-url=URL" (docs/guides/login.md)';

/** Falls back to the legacy class annotation. */
export const ingressClassNameOf = ({ metadata, spec }: Ingress): string | undefined =>
  spec?.ingressClassName ?? metadata.annotations?.["kubernetes.io/ingress.class"];

export function isManagedIngress(ingress: Ingress, classes: IngressClassLister): boolean {
  const name = ingressClassNameOf(ingress);
  if (name === undefined) return false;
  return (
    classes.get(name)?.spec?.controller === ingressControllerName ||
    proxySettingsOf(classes).otherClasses.includes(name)
  );
}

export function managedIngresses(
  ingresses: { list(): Iterable<Ingress> },
  classes: IngressClassLister,
): readonly Ingress[] {
  const byClass = new Map<string | undefined, boolean>();
  return [...ingresses.list()].filter((each) => {
    const name = ingressClassNameOf(each);
    return byClass.get(name) ?? byClass.getOrInsert(name, isManagedIngress(each, classes));
  });
}
