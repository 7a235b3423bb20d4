/**
 * Finds the registry credentials for an image in a pod's pull secrets.
 *
 * @see k8s.io/kubernetes/pkg/credentialprovider
 */
import type { Secret } from "#api/types/core.v1.ts";
import type { RegistryAuth } from "#node/runtime/index.ts";
import { decodeBase64Text } from "./environment.ts";

interface DockerAuthEntry {
  readonly username?: string;
  readonly password?: string;
  /** `user:password` in base64. */
  readonly auth?: string;
}

export interface PullCredential {
  readonly secretUid: string;
  readonly auth: RegistryAuth;
}

/** Limited because each credential may cost a request to the registry. */
const credentialsMax = 20;

/** Returns the credentials to try, those of the longest matching entry first. Skips malformed entries. */
export function credentialsFor(image: string, secrets: readonly Secret[]): readonly PullCredential[] {
  const repository = repositoryOf(image);
  return secrets
    .flatMap((secret) =>
      Object.entries(entriesOf(secret)).flatMap(([key, entry]) => {
        const pattern = normalize(key);
        const auth = matches(pattern, repository) && authOf(entry);
        return auth ? [{ pattern, secretUid: secret.metadata.uid, auth }] : [];
      }),
    )
    .sort((a, b) => b.pattern.length - a.pattern.length)
    .slice(0, credentialsMax)
    .map(({ secretUid, auth }) => ({ secretUid, auth }));
}

function entriesOf({ type, data = {} }: Secret): Readonly<Record<string, DockerAuthEntry>> {
  try {
    if (type === "kubernetes.io/dockerconfigjson" && data[".dockerconfigjson"]) {
      return JSON.parse(decodeBase64Text(data[".dockerconfigjson"])).auths ?? {};
    }
    if (type === "kubernetes.io/dockercfg" && data[".dockercfg"])
      return JSON.parse(decodeBase64Text(data[".dockercfg"]));
  } catch {
    // Ignore a malformed secret. The pull then fails with the registry's own error.
  }
  return {};
}

function authOf(entry: DockerAuthEntry | null): RegistryAuth | undefined {
  const { username = "", password = "", auth } = entry ?? {};
  if (!auth) return username || password ? { username, password } : undefined;
  try {
    const [name = "", ...rest] = decodeBase64Text(auth).split(":");
    return rest.length === 0 ? undefined : { username: name, password: rest.join(":") };
  } catch {
    // The field is not base64.
    return undefined;
  }
}

/** Returns the full name without tag and digest: `busybox:1.36` → `docker.io/library/busybox`. */
export function repositoryOf(image: string): string {
  const name = image.replace(/@.*$/, "").replace(/:[^/:]*$/, "");
  const [first, ...rest] = name.split("/");
  const hasHost = rest.length > 0 && (first.includes(".") || first.includes(":") || first === "localhost");
  if (hasHost) return withHubName(name);
  return `docker.io/${rest.length === 0 ? "library/" : ""}${name}`;
}

const withHubName = (name: string): string => name.replace(/^(index|registry-1)\.docker\.io(?=\/|$)/, "docker.io");

/** Removes the scheme and the API version. */
const normalize = (pattern: string): string =>
  withHubName(pattern.replace(/^https?:\/\//, "").replace(/^([^/]*)\/v[12](?=\/|$)/, "$1"));

/** Matches the host, the port and a path prefix. */
function matches(pattern: string, repository: string): boolean {
  const wanted = partsOf(pattern);
  const { labels, port, path } = partsOf(repository);
  if (port !== wanted.port || labels.length !== wanted.labels.length || !path.startsWith(wanted.path)) return false;
  return wanted.labels.every((glob, index) => matchesLabel(glob, labels[index]!));
}

function partsOf(name: string) {
  const [authority = "", ...path] = name.split("/");
  const [host = "", port] = authority.split(":");
  return { labels: host.split("."), port, path: path.join("/") };
}

/** `*` matches any text. A regular expression would let a tenant's pattern take exponential time. */
function matchesLabel(glob: string, label: string): boolean {
  const [prefix = "", ...parts] = glob.split("*");
  const suffix = parts.pop();
  if (suffix === undefined) return glob === label;
  let position = prefix.length;
  for (const part of parts) {
    const found = label.indexOf(part, position);
    if (found < 0) return false;
    position = found + part.length;
  }
  return label.startsWith(prefix) && label.slice(position).endsWith(suffix);
}
