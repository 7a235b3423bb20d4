/** Keeps secrets out of the audit log, regardless of the policy (docs/internals/security.md#the-audit-log). Pure. */
import type { RequestInfo } from "../request-info.ts";
import { type AuditPolicy, auditsBodiesOf } from "./policy.ts";

/** Requests for these are logged without bodies, and without messages that could quote them. */
const secretResources: ReadonlySet<string> = new Set([
  "/configmaps",
  "/secrets",
  "/serviceaccounts/token",
  "authentication.k8s.io/tokenreviews",
  // A CSR can contain a challenge password, or a private key that was in the same file.
  "certificates.k8s.io/certificatesigningrequests",
  // Batch items are logged as separate events.
  "kubun.dev/batch",
]);

export function hasSecrets(info: RequestInfo): boolean {
  if (info.type !== "resource") return false;
  const { group, resource, subresource } = info;
  return (
    secretResources.has(`${group}/${resource}`) ||
    (subresource !== "" && secretResources.has(`${group}/${resource}/${subresource}`))
  );
}

/** Returns the resources whose bodies the policy requests but that are withheld. */
export function auditRedactedResources(policy: AuditPolicy): readonly string[] {
  return [...secretResources].filter((key) => {
    const [group = "", resource = "", subresource = ""] = key.split("/");
    return auditsBodiesOf(policy, { group, resource, subresource });
  });
}

const secretParameter = /token|passw|secret|credential|signature|api[-_]?key|authorization|^(sig|auth|key|code|jwt)$/i;
const redacted = "REDACTED";

/**
 * Returns the path and query, with potential credentials redacted. All parameters of a proxied request are redacted,
 * because only the backend knows what they mean. For a command in a container, only the executable is shown.
 */
export function auditedUri({ pathname, search }: URL, info: RequestInfo): string {
  if (search === "") return truncateAuditText(pathname);
  const isProxied = info.type === "resource" && info.subresource === "proxy";
  const parts = search.slice(1).split("&");
  const program = parts.findIndex((part) => nameOf(part) === "command");
  const shown = parts.map((part, index) => {
    const name = nameOf(part);
    const isSecret = isProxied || secretParameter.test(name) || (name === "command" && index > program);
    if (!isSecret) return part;
    const equals = part.indexOf("=");
    if (equals >= 0) return `${part.slice(0, equals)}=${redacted}`;
    return isProxied ? redacted : part;
  });
  return truncateAuditText(`${pathname}?${shown.join("&")}`);
}

const nameOf = (part: string): string => decoded(part.split("=", 1)[0]);

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

const textMax = 8 * 1024;

/** Truncates client-controlled messages, paths and names to keep events small. */
export const truncateAuditText = (text: string, max = textMax): string =>
  text.length > max ? `${text.slice(0, max)}...TRUNCATED` : text;
