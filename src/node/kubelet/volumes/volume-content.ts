/**
 * Computes the files of configMap, secret, downwardAPI and projected volumes.
 *
 * @see k8s.io/kubernetes/pkg/volume/configmap
 * @see k8s.io/kubernetes/pkg/volume/secret
 * @see k8s.io/kubernetes/pkg/volume/downwardapi
 * @see k8s.io/kubernetes/pkg/volume/projected
 */
import type {
  ClusterTrustBundleProjection,
  ConfigMap,
  DownwardAPIVolumeFile,
  KeyToPath,
  Pod,
  Secret,
  ServiceAccountTokenProjection,
  Volume,
} from "#api/types/core.v1.ts";
import { certificatePem, readPem, selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { ClusterTrustBundle } from "#api/types/certificates.v1.ts";
import { podFieldValue, type DownwardApiInput, resourceFieldValue } from "../containers/downward-api.ts";
import { type ConfigSourceLookup } from "../containers/environment.ts";
import type { VolumeFile, VolumeOwner } from "../host.ts";
import { containersOf, specOf } from "../pod/pod-spec.ts";
import type { CertificateSources } from "./certificate-sources.ts";

export interface VolumeContentInput {
  readonly pod: Pod;
  readonly references: ConfigSourceLookup;
  readonly input: DownwardApiInput;
  /** The pod's service account tokens, by `tokenKey`. */
  readonly tokens: ReadonlyMap<string, string>;
  readonly certificates: Pick<CertificateSources, "credentialOf" | "trustBundles">;
}

export interface VolumeContent {
  readonly files: readonly VolumeFile[];
  readonly owner: VolumeOwner;
}

const defaultModeOfApi = 0o644;
/**
 * Limited because the kubelet holds a volume's files in memory, and a pod can list the same megabyte thousands of
 * times.
 */
const volumeBytesMax = 64 * 2 ** 20;

/** Returns a function that adds up sizes, and throws as soon as the sum exceeds `volumeBytesMax`. */
function sizeLimit(): (bytes: number) => void {
  let total = 0;
  return (bytes) => {
    total += bytes;
    if (total > volumeBytesMax)
      throw new Error(`the volume reads more than ${volumeBytesMax} bytes. Split it into several volumes`);
  };
}

/** Returns `references` with a limit on the total size of the objects that are read. */
function limited(references: ConfigSourceLookup): ConfigSourceLookup {
  const count = sizeLimit();
  const counted = <T>(object: T): T => {
    count(JSON.stringify(object ?? {}).length);
    return object;
  };
  return {
    configMap: (name) => counted(references.configMap(name)),
    secret: (name) => counted(references.secret(name)),
  };
}

/** Returns whether the kubelet generates this volume's files. */
export const isContentVolume = (volume: Volume): boolean =>
  Boolean(volume.configMap ?? volume.secret ?? volume.downwardAPI ?? volume.projected);

export const tokenKey = ({ audience, expirationSeconds }: ServiceAccountTokenProjection): string =>
  JSON.stringify([audience ?? "", expirationSeconds ?? 3600]);

/** Throws with upstream's message when a required object or key is missing. */
export function volumeContent(volume: Volume, input: VolumeContentInput): VolumeContent {
  const { pod, references } = input;
  const { fsGroup } = specOf(pod).securityContext ?? {};
  const owner: VolumeOwner = { uid: sharedUser(pod), gid: fsGroup };
  const finish = (files: readonly VolumeFile[]): VolumeContent => ({
    files: fsGroup === undefined ? files : files.map((file) => ({ ...file, mode: file.mode | 0o440 })),
    owner,
  });

  if (volume.configMap) {
    const { name, items, optional, defaultMode = defaultModeOfApi } = volume.configMap;
    return finish(configMapFiles(references.configMap(name!), name!, { items, optional, defaultMode }));
  }
  if (volume.secret) {
    const { secretName, items, optional, defaultMode = defaultModeOfApi } = volume.secret;
    return finish(secretFiles(references.secret(secretName!), secretName!, { items, optional, defaultMode }));
  }
  if (volume.downwardAPI) {
    const { items = [], defaultMode = defaultModeOfApi } = volume.downwardAPI;
    return finish(downwardFiles(items, defaultMode, input));
  }
  return finish(projectedFiles(volume, input, owner));
}

function projectedFiles(volume: Volume, input: VolumeContentInput, { uid, gid }: VolumeOwner): readonly VolumeFile[] {
  const { pod } = input;
  const references = limited(input.references);
  const { sources = [], defaultMode = defaultModeOfApi } = volume.projected!;
  // Credentials belong to the fsGroup, and to the user that all containers share.
  const access = { isPrivate: true, mode: (uid ?? gid) === undefined ? defaultMode : 0o600 };
  const filesOf = (source: (typeof sources)[number]): readonly VolumeFile[] => {
    if (source.configMap) {
      const { name, items, optional } = source.configMap;
      return configMapFiles(references.configMap(name!), name!, { items, optional, defaultMode });
    }
    if (source.secret) {
      const { name, items, optional } = source.secret;
      return secretFiles(references.secret(name!), name!, { items, optional, defaultMode });
    }
    if (source.downwardAPI) return downwardFiles(source.downwardAPI.items ?? [], defaultMode, input);
    if (source.clusterTrustBundle) {
      const anchors = trustAnchors(source.clusterTrustBundle, input.certificates.trustBundles());
      return [{ path: source.clusterTrustBundle.path, content: encode(anchors), ...access }];
    }
    if (source.podCertificate) {
      const { credentialBundlePath, keyPath, certificateChainPath } = source.podCertificate;
      const { key, chain } = input.certificates.credentialOf(pod, source.podCertificate);
      const texts = [
        [credentialBundlePath, key + chain],
        [keyPath, key],
        [certificateChainPath, chain],
      ] as const;
      return texts.flatMap(([path, text]) => (path ? [{ path, content: encode(text), ...access }] : []));
    }
    if (source.serviceAccountToken) {
      const token = input.tokens.get(tokenKey(source.serviceAccountToken));
      if (token === undefined) throw new Error("failed to fetch token: no token was requested");
      return [{ path: source.serviceAccountToken.path, content: encode(token), ...access }];
    }
    throw new Error(`projection ${Object.keys(source)[0] ?? "without source"} is not supported by this node`);
  };
  const count = sizeLimit();
  const files = sources.flatMap((source) => {
    const own = filesOf(source);
    for (const { content } of own) count(content.length);
    return own;
  });
  return lastWins(files);
}

/** Returns the containers' UID if they all use the same one. */
function sharedUser(pod: Pod): number | undefined {
  const users = containersOf(pod)
    .filter(({ role }) => role !== "ephemeral")
    .map(({ container }) => container.securityContext?.runAsUser ?? specOf(pod).securityContext?.runAsUser);
  return users.every((user) => user === users[0]) ? users[0] : undefined;
}

interface KeyedOptions {
  readonly items: readonly KeyToPath[] | undefined;
  readonly optional: boolean | undefined;
  readonly defaultMode: number;
}

function configMapFiles(configMap: ConfigMap | undefined, name: string, options: KeyedOptions): readonly VolumeFile[] {
  if (!configMap && !options.optional) throw new Error(`configmap ${JSON.stringify(name)} not found`);
  const content = new Map<string, Uint8Array>();
  for (const [key, text] of Object.entries(configMap?.data ?? {})) content.set(key, encode(text));
  for (const [key, base64] of Object.entries(configMap?.binaryData ?? {}))
    content.set(key, Uint8Array.fromBase64(base64));
  return keyedFiles(content, options, (key) => `configmap references non-existent config key: ${key}`);
}

function secretFiles(secret: Secret | undefined, name: string, options: KeyedOptions): readonly VolumeFile[] {
  if (!secret && !options.optional) throw new Error(`secret ${JSON.stringify(name)} not found`);
  const content = new Map(
    Object.entries(secret?.data ?? {}).map(([key, base64]) => [key, Uint8Array.fromBase64(base64)]),
  );
  return keyedFiles(content, options, (key) => `references non-existent secret key: ${key}`);
}

function keyedFiles(
  content: ReadonlyMap<string, Uint8Array>,
  { items, optional, defaultMode }: KeyedOptions,
  missing: (key: string) => string,
): readonly VolumeFile[] {
  if (!items || items.length === 0) {
    return [...content].map(([path, bytes]) => ({ path, content: bytes, mode: defaultMode }));
  }
  const count = sizeLimit();
  return items.flatMap(({ key, path, mode }) => {
    const bytes = content.get(key);
    count(bytes?.length ?? 0);
    if (bytes) return [{ path, content: bytes, mode: mode ?? defaultMode }];
    if (optional) return [];
    throw new Error(missing(key));
  });
}

function downwardFiles(
  items: readonly DownwardAPIVolumeFile[],
  defaultMode: number,
  { pod, input }: VolumeContentInput,
): readonly VolumeFile[] {
  const count = sizeLimit();
  return items.map(({ path, mode, fieldRef, resourceFieldRef }) => {
    const text = fieldRef
      ? podFieldValue(pod, fieldRef.fieldPath, input)
      : resourceFieldValue(pod, undefined, resourceFieldRef!, input);
    if (text === undefined) throw new Error(`unsupported fieldPath: ${fieldRef!.fieldPath}`);
    count(text.length);
    return { path, content: encode(text), mode: mode ?? defaultMode };
  });
}

const lastWins = (files: readonly VolumeFile[]): readonly VolumeFile[] => [
  ...new Map(files.map((file) => [file.path, file])).values(),
];

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Returns the deduplicated trust anchors as PEM. Throws if no bundle matches and the projection is not optional. */
function trustAnchors(projection: ClusterTrustBundleProjection, all: Iterable<ClusterTrustBundle>): string {
  const { name, signerName, labelSelector, optional } = projection;
  const selector = selectorFromLabelSelector(labelSelector);
  const bundles = [...all].filter(({ metadata, spec }) =>
    name === undefined
      ? spec.signerName === signerName && selectorMatches(selector, metadata.labels)
      : metadata.name === name,
  );
  if (bundles.length === 0 && !optional) {
    throw new Error(
      name === undefined
        ? "combination of signerName and labelSelector matched zero ClusterTrustBundles"
        : `clustertrustbundle ${JSON.stringify(name)} not found`,
    );
  }
  const anchors = bundles.flatMap(({ spec }) => readPem(spec.trustBundle).map(({ bytes }) => certificatePem(bytes)));
  return [...new Set(anchors)].toSorted().join("");
}
