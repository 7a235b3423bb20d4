/**
 * Plans the restore of a namespace under another name, so that the copy cannot harm its original
 * (docs/internals/backups.md#copies-of-a-namespace). Pure.
 */
import { releaseOfLabel } from "#api/application/index.ts";
import { controllerOf, type Draft, type KubeObject, podSpecOf } from "#api/index.ts";
import { isGrantLabel } from "#api/kubun/index.ts";
import type { StatefulSet } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, Secret } from "#api/types/core.v1.ts";
import { parseJson } from "#lib/base/index.ts";
import { stopWorkload } from "#features/backup/api/index.ts";
import {
  inCreationOrder,
  isBuiltIn,
  type NamespaceRestoreInput,
  type PlannedObject,
  planNamespaceRestore,
} from "#features/backup/api/restore/namespace-plan.ts";
import { isolateAddresses, needsOwnPort } from "./addresses.ts";
import { MountIsolator } from "./mounts.ts";
import { createReferenceRewriter } from "./references.ts";

export interface NamespaceCopyPlan {
  readonly planned: readonly PlannedObject[];
  /** One warning for each reason to leave objects out. */
  readonly omissions: readonly string[];
}

/** These lead a later deployment back to the original's namespace or files. */
const originAnnotations = ["kubectl.kubernetes.io/last-applied-configuration", "compose.kubun.dev/host-checkout"];

export function planNamespaceCopy(input: NamespaceRestoreInput): NamespaceCopyPlan {
  const withOwnReferences = createReferenceRewriter(input);
  // The manifests in a release are rewritten one by one, and names in them must stay as they are.
  const objects = input.objects
    .filter((each) => !isGenerated(each))
    .map((each) => (isRelease(each) ? each : withOwnReferences(each)));
  const all = planNamespaceRestore({ ...input, objects });
  const mounts = new MountIsolator(input);
  for (const { wanted } of all) if (isBuiltIn(wanted)) mounts.noteWrites(wanted);

  const isolateManifests = (stored: readonly KubeObject[]): readonly KubeObject[] => {
    const manifests = stored.map(withOwnReferences);
    for (const manifest of manifests) mounts.noteWrites(manifest);
    for (const manifest of manifests) {
      if (manifest.metadata.namespace) manifest.metadata.namespace = input.name;
      if (manifest.kind === "PersistentVolumeClaim") detachClaim(manifest);
      isolate(manifest, mounts, input);
    }
    return manifests;
  };

  const planned: PlannedObject[] = [];
  const omitted = new Map<string, string[]>();
  const omit = ({ kind, metadata }: KubeObject, reason: string) =>
    omitted.getOrInsert(reason, []).push(`${kind} ${metadata.name}`);
  // Releases come last, so that a path that only an old release writes to does not affect the current workloads.
  for (const each of all.toSorted((a, b) => Number(isRelease(a.wanted)) - Number(isRelease(b.wanted)))) {
    const reason = whyOmitted(each.wanted);
    if (reason !== undefined) omit(each.wanted, reason);
    else if (!isRelease(each.wanted)) planned.push(planCopiedObject(each, mounts, input));
    else if (tryIsolateRelease(each.wanted, isolateManifests)) planned.push(each);
    else omit(each.wanted, "damaged releases");
  }

  return {
    planned: inCreationOrder([...planned, ...mounts.claims()]),
    omissions: Array.from(omitted, ([reason, names]) => `the copy omits ${reason}: ${names.join(", ")}`),
  };
}

/** Reports whether kubun generates the object from the namespace's routes. */
const isGenerated = (object: KubeObject): boolean =>
  object.kind === "RouteReport" ||
  controllerOf(object)?.kind === "Gateway" ||
  (object.kind === "Secret" && object.metadata.annotations?.["kubun.dev/issuer"] !== undefined);

function whyOmitted(object: Draft<Secret>): string | undefined {
  // Without its policies, a copy would be less protected than its original.
  if (!isBuiltIn(object))
    return object.kind?.endsWith("Policy") ? undefined : "custom resources, because their operators would act on them";
  if (object.type === "helm.sh/release.v1") return "Helm's history, because it refers to the original's objects";
  return needsOwnPort(object) ? "what needs a port of the original" : undefined;
}

function planCopiedObject(planned: PlannedObject, mounts: MountIsolator, input: NamespaceRestoreInput): PlannedObject {
  const { wanted, volume } = planned;
  if (!isBuiltIn(wanted)) return planned;

  const notes = [...isolate(wanted, mounts, input)];
  if (wanted.kind === "PersistentVolumeClaim" && volume === undefined) notes.push(...detachClaim(wanted));
  if (wanted.kind === "Namespace") removeGrants(wanted);
  stopWorkload(wanted);
  const warning = notes.length > 0 ? `${wanted.kind} ${wanted.metadata.name} ${notes.join("; it ")}` : undefined;
  return { ...planned, warning };
}

function removeGrants({ metadata: { labels = {} } }: KubeObject): void {
  for (const key of Object.keys(labels).filter(isGrantLabel)) delete labels[key];
}

function isolate(object: KubeObject, mounts: MountIsolator, { name }: NamespaceRestoreInput): readonly string[] {
  for (const key of originAnnotations) delete object.metadata.annotations?.[key];
  for (const template of claimTemplatesOf(object)) detachClaim(template);
  return [...isolateAddresses(object, name), ...mounts.isolate(object)];
}

const claimTemplatesOf = (object: Draft<StatefulSet>) => [
  ...(object.spec?.volumeClaimTemplates ?? []),
  ...(podSpecOf(object)?.volumes ?? []).flatMap(({ ephemeral }) => ephemeral?.volumeClaimTemplate ?? []),
];

/** Requests a new local volume, because a static volume or another provisioner may lead to the original's files. */
function detachClaim({
  metadata,
  spec = {},
}: Partial<Pick<Draft<PersistentVolumeClaim>, "metadata" | "spec">>): readonly string[] {
  const notes = spec.volumeName ? ["is empty, because the backup does not have its files"] : [];
  delete spec.volumeName;
  delete spec.selector;
  delete metadata?.annotations?.["volume.beta.kubernetes.io/storage-class"];
  spec.storageClassName = "local";
  return notes;
}

const isRelease = ({ kind, metadata }: KubeObject): boolean =>
  kind === "Secret" && metadata.labels?.[releaseOfLabel] !== undefined;

/** Isolates the manifests that a rollback would apply. Returns false if they are malformed: no server validates them. */
function tryIsolateRelease(
  { data = {} }: Draft<Secret>,
  isolateManifests: (stored: readonly KubeObject[]) => readonly KubeObject[],
): boolean {
  try {
    const stored = parseJson(new TextDecoder().decode(Uint8Array.fromBase64(data["manifests"] ?? ""))) as KubeObject[];
    data["manifests"] = new TextEncoder().encode(JSON.stringify(isolateManifests(stored))).toBase64();
    return true;
  } catch {
    return false;
  }
}
