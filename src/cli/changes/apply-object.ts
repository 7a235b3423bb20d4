/** Creates or updates one object, as `kubectl apply` does. */
import type { DiscoveredResource } from "#api/client/index.ts";
import { isReason, type KubeObject, threeWayMerge, typeOfKind } from "#api/index.ts";
import { cloneJson, parseJson } from "#lib/base/index.ts";
import { placeManifest } from "../arguments/manifests.ts";
import type { Session } from "../connection/session.ts";
import { UsageError } from "../errors.ts";
import { type DryRun, formatGoJson } from "../output/format.ts";
import { defineFlags, type OptionsOf } from "../program/syntax.ts";

export const lastAppliedAnnotationKey = "kubectl.kubernetes.io/last-applied-configuration";

export const validateFlag = defineFlags().choice(
  "--validate [mode]",
  "what to do about unknown fields: strict (default), warn or ignore",
  ["strict", "true", "warn", "ignore", "false"],
  "strict",
);

export function fieldValidationOf({ validate = "strict" }: OptionsOf<typeof validateFlag>) {
  return ({ strict: "Strict", true: "Strict", warn: "Warn", ignore: "Ignore", false: "Ignore" } as const)[validate];
}

export interface ApplySettings extends OptionsOf<typeof validateFlag> {
  readonly dryRun?: DryRun;
  readonly serverSide?: boolean;
  readonly forceConflicts?: boolean;
  readonly fieldManager?: string;
}

interface ApplyResult {
  readonly object: KubeObject;
  readonly outcome: "created" | "configured" | "unchanged" | "serverside-applied";
}

export async function applyManifestObject(
  session: Session,
  resource: DiscoveredResource,
  manifest: KubeObject,
  options: ApplySettings,
  warn?: (text: string) => void,
): Promise<ApplyResult> {
  const { dryRun = "none" } = options;
  if (options.forceConflicts && !options.serverSide) throw new UsageError("--force-conflicts needs --server-side");
  if (!manifest.metadata.name) {
    throw new UsageError(`apply needs metadata.name; a ${manifest.kind} has only generateName`);
  }
  const placed = placeManifest(session, resource, manifest);
  const modified = withLastApplied(placed);
  const { name = "", namespace } = modified.metadata;
  const objectName = resource.namespaced && namespace ? { name, namespace } : { name };
  if (options.serverSide) {
    if (dryRun === "client") throw new UsageError("with --server-side, use --dry-run=server, not --dry-run=client");
    const object = await session.client.patch(resource, objectName, placed, {
      type: "apply",
      dryRun: dryRun === "server",
      force: options.forceConflicts ?? false,
      fieldManager: options.fieldManager ?? "kubectl",
      fieldValidation: fieldValidationOf(options),
    });
    return { object, outcome: "serverside-applied" };
  }
  const current = await session.client.get(resource, objectName).catch((error: unknown) => {
    if (isReason(error, "NotFound")) return undefined;
    throw error;
  });
  const write = {
    dryRun: dryRun === "server",
    fieldManager: options.fieldManager ?? "kubectl-client-side-apply",
    fieldValidation: fieldValidationOf(options),
  } as const;
  if (!current) {
    const object = dryRun === "client" ? modified : await session.client.create(resource, modified, write);
    return { object, outcome: "created" };
  }

  const previous = current.metadata.annotations?.[lastAppliedAnnotationKey];
  if (!previous)
    warn?.(
      `resource ${resource.plural}/${name} is missing the ${lastAppliedAnnotationKey} annotation, so fields that the manifest omits are kept this time`,
    );
  if (current.metadata.deletionTimestamp)
    warn?.(`Detected changes to resource ${name} which is currently being deleted.`);
  const original = previous ? (parseJson(previous) as KubeObject) : {};
  const { contentType, patch } = threeWayMerge({ original, modified, current }, typeOfKind(resource)?.name);
  if (Object.keys(patch).length === 0) return { object: current, outcome: "unchanged" };
  if (dryRun === "client") return { object: current, outcome: "configured" };
  const type = contentType.includes("strategic") ? "strategic" : "merge";
  const object = await session.client.patch(resource, objectName, patch, { ...write, type });
  const changed = object.metadata.resourceVersion !== current.metadata.resourceVersion;
  return { object, outcome: changed || dryRun === "server" ? "configured" : "unchanged" };
}

/** Sets the last-applied annotation, which lets the next apply detect removed fields. */
export function withLastApplied<T extends KubeObject>(manifest: T): T {
  const wanted = cloneJson(manifest);
  const { [lastAppliedAnnotationKey]: _, ...annotations } = wanted.metadata.annotations ?? {};
  wanted.metadata.annotations = annotations;
  wanted.metadata.annotations = { ...annotations, [lastAppliedAnnotationKey]: `${formatGoJson(wanted)}\n` };
  return wanted;
}
