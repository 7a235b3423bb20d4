/** The Ingress CA of formats 1 and 2 signs for any host. It now needs a public domain in the IngressClass's list. */
import type { KubeObject } from "#api/index.ts";

const privateHost = /(^|\.)(localhost|test|local|internal|intranet|private|corp|home|lan|home\.arpa)$/;
/** Excludes a top-level domain. */
const domain = /^[-a-z0-9]{1,63}(\.[-a-z0-9]{1,63})+$/;

const isOwnClass = ({ kind, metadata }: KubeObject): boolean => kind === "IngressClass" && metadata.name === "kubun";

/** Reports whether `convertCaDomains` needs the object. */
export const isOfIngressCa = (object: KubeObject): boolean =>
  isOwnClass(object) || (object.kind === "Secret" && object.metadata.annotations?.["kubun.dev/issuer"] === "cluster");

/** Lists the public hosts that have a certificate from the CA, so that their clients keep trusting them. */
export function convertCaDomains(objects: readonly KubeObject[]): void {
  const hosts = objects.flatMap(({ metadata }) => metadata.annotations?.["kubun.dev/hosts"]?.split(",") ?? []);
  const names = new Set(hosts.map((host) => host.replace(/^\*\./, "")));
  const domains = [...names].filter((name) => domain.test(name) && !privateHost.test(name)).toSorted();
  const metadata = objects.find(isOwnClass)?.metadata;
  if (metadata && domains.length > 0)
    metadata.annotations = { "kubun.dev/ca-domains": domains.join(), ...metadata.annotations };
}
