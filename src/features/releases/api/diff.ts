/** Compares two sets of manifests, without revealing secret values. Pure. */
import { type Draft, type KubeObject, podTemplateOf, virtualIpAnnotation } from "#api/index.ts";
import type { ConfigMap, PodTemplateSpec } from "#api/types/core.v1.ts";
import { configsUsedBy, isConfig, isImmutableConfig, kindNameKey } from "./manifests.ts";
import type { ReleaseChange } from "./release.ts";

export const hiddenValue = "(hidden)";

/** Variables can put a secret into commands, probes and annotations too, so only these fields show their values. */
const publicField =
  /(^|\.)(image|replicas|schedule|timeZone|type|host|hosts\.\d+|path|claimName|readOnly|cpu|memory|protocol|number|port|\w+(Port|Policy|Seconds|Threshold))$/;

/** The paths under which a diff lists variables, the contents of mounted files, and the data of a Secret. */
const isContentPath = (path: string): boolean => /^(env|files|secretFiles|data|binaryData)\./.test(path);

/** Bookkeeping that only repeats other fields. */
const derivedField = /kubun\.dev\/(template-hash|image|replicas)$/;

type Fields = ReadonlyMap<string, string>;

/**
 * Returns the changes that turn `before` into `after`. Immutable Secrets and ConfigMaps appear as the variables and
 * files of the workloads that use them.
 */
export function diffManifests(before: readonly KubeObject[], after: readonly KubeObject[]): readonly ReleaseChange[] {
  const old = fieldsByObject(before);
  const next = fieldsByObject(after);
  return [...new Set([...next.keys(), ...old.keys()])].sort().flatMap((key): ReleaseChange[] => {
    const [kind = "", name = ""] = key.split("/");
    const from = old.get(key);
    const to = next.get(key);
    if (to === undefined) return [{ kind, name, action: "delete", restarts: false, fields: [] }];
    if (from === undefined) {
      const fields = diffFields(new Map(), to.pod).filter(({ path }) => path === "image");
      return [{ kind, name, action: "create", restarts: false, fields }];
    }
    const ofPods = diffFields(from.pod, to.pod);
    const fields = [...ofPods, ...diffFields(from.own, to.own)].filter(({ path }) => !derivedField.test(path));
    const restarts = ofPods.length > 0 && kind !== "CronJob";
    return fields.length > 0 || restarts ? [{ kind, name, action: "update", restarts, fields }] : [];
  });
}

/** Returns a text such as `Deployment/web (env.MODE, replicas)`. */
export const summarizeChanges = (changes: readonly ReleaseChange[]): string =>
  changes
    .map(({ kind, name, action, fields }) => `${kind}/${name} (${fields.map(({ path }) => path).join(", ") || action})`)
    .join(", ");

function diffFields(from: Fields, to: Fields): ReleaseChange["fields"] {
  const paths = [...new Set([...to.keys(), ...from.keys()])].filter((path) => from.get(path) !== to.get(path));
  return paths.map((path) => {
    const isPublic = publicField.test(path) && !isContentPath(path) && !path.includes("annotations.");
    const show = (fields: Fields) => (isPublic || !fields.has(path) ? fields.get(path) : hiddenValue);
    return { path, from: show(from), to: show(to) };
  });
}

function fieldsByObject(manifests: readonly KubeObject[]): ReadonlyMap<string, { own: Fields; pod: Fields }> {
  const configs = manifests.filter(isConfig);
  const fieldsOf = (manifest: KubeObject) => {
    const template = podTemplateOf(manifest);
    const own = [...flatten(manifest)].filter(([path]) => !/^spec\.(jobTemplate\.spec\.)?template\./.test(path));
    return {
      own: new Map(own.map(([path, value]) => [path.replace(/^(spec|metadata)\./, ""), value])),
      pod: new Map(flatten(template && inlineConfigs(template, configs))),
    };
  };
  // A virtual IP's Service comes and goes with the Service that names it.
  const virtualIps = new Set(manifests.map(({ metadata }) => metadata.annotations?.[virtualIpAnnotation]));
  const isVirtualIp = ({ kind, metadata }: KubeObject) => kind === "Service" && virtualIps.has(metadata.name);
  return new Map(
    manifests
      .filter((each) => !isImmutableConfig(each) && !isVirtualIp(each))
      .map((each) => [kindNameKey(each), fieldsOf(each)]),
  );
}

/** Describes a pod as its first container sees it: variables by name, and files and volumes by mount path. */
function inlineConfigs({ metadata, spec }: PodTemplateSpec, configs: readonly Draft<ConfigMap>[]): object {
  const { containers, volumes = [], ...pod } = spec!;
  const { env = [], envFrom = [], volumeMounts = [], command, args, ...container } = containers[0]!;
  const configsIn = (source: unknown) => configsUsedBy(source, configs);
  const mounts = volumeMounts.map(({ name, mountPath, ...mount }) => {
    const { name: _, ...source } = volumes.find((each) => each.name === name) ?? { name };
    const contents = configsIn(source);
    if (contents.length === 0) return [`volumes.${mountPath}`, { ...mount, ...source }];
    const section = contents.some(({ kind }) => kind === "Secret") ? "secretFiles" : "files";
    return [`${section}.${mountPath}`, [...flatten([mount, source])].map(String).sort().join()];
  });
  return {
    ...container,
    command: JSON.stringify(command),
    args: JSON.stringify(args),
    env: Object.fromEntries([
      ...configsIn(envFrom).flatMap(({ data = {} }) => Object.entries(data)),
      ...env.map(({ name, value = "", valueFrom }) => [name, valueFrom ?? value]),
    ]),
    envFrom: envFrom.filter((each) => configsIn(each).length === 0),
    ...Object.fromEntries(mounts),
    pod: { ...metadata, ...pod, sidecars: containers.slice(1) },
  };
}

function* flatten(value: unknown, path = ""): Iterable<readonly [path: string, value: string]> {
  if (value === undefined || value === null) return;
  if (typeof value !== "object") return yield [path, String(value as string | number | boolean)];
  for (const [key, each] of Object.entries(value)) yield* flatten(each, path === "" ? key : `${path}.${key}`);
}
