/** What `agent compose` and `agent deploy` keep beside an application's workloads. */
import * as v from "valibot";
import { composeProjectLabel, encodeSecretText } from "#api/application/index.ts";
import { fnv1a32, formatTime, type KubeObject, loadedAtAnnotation, parseTime, podTemplateOf } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { editJson, objectsAt } from "../rename.ts";

const nameLengthMax = 45;
const checkoutAnnotation = "compose.kubun.dev/host-checkout";

/** A deployment removes only the fields that its own field manager has set. */
export function convertFieldManagers({ metadata }: KubeObject): void {
  const isDeployed = metadata.labels?.["app.kubernetes.io/managed-by"] === "agent-deploy";
  for (const entry of metadata.managedFields ?? []) {
    const isOfDeploy = isDeployed && entry.manager === "kubectl" && entry.operation === "Apply";
    if (isOfDeploy || entry.manager === "agent-compose" || entry.manager === "agent-deploy")
      entry.manager = "agent-release";
  }
}

/** Reports whether `convertApplications` needs the object. */
export const isOfApplication = ({ kind, metadata: { name = "", annotations } }: KubeObject): boolean =>
  kind === "ClusterImage" ||
  (kind === "ConfigMap" && name.endsWith(".images")) ||
  annotations?.[checkoutAnnotation] !== undefined;

/** Changes objects in place, and returns the Secrets to create unless they exist. */
export function convertApplications(objects: readonly KubeObject[], world: Pick<World, "clock" | "random">) {
  const images = objects.filter(({ kind }) => kind === "ClusterImage");
  for (const object of objects) if (object.kind === "ConfigMap") convertImagePins(object, images);
  const projects = Map.groupBy(
    objects.filter(({ metadata }) => metadata.labels?.[composeProjectLabel] !== undefined),
    ({ metadata }) => `${metadata.namespace}/${metadata.labels![composeProjectLabel]}`,
  );
  return [...projects.values()].flatMap((each): readonly KubeObject[] => settingsFor(each, world));
}

/** A pin wins over the image that was newest when it was set. It names that image by the time of its load. */
function convertImagePins(configMap: KubeObject, images: readonly KubeObject[]): void {
  const { name = "", namespace } = configMap.metadata;
  const [data] = objectsAt(configMap, ["data"]);
  if (!name.endsWith(".images") || typeof data?.["pins"] !== "string") return;
  const builds = `kubun.local/ns/${namespace}/${name.slice(0, -".images".length)}/`;
  const loadedMsOf = (tag: string, digest: unknown): readonly number[] =>
    images.flatMap((image) => {
      const [{ reference, digest: own, pushedDigest = own } = {}] = objectsAt(image, ["spec"]);
      const isMatch = pushedDigest === digest && (reference === tag || String(reference).startsWith(builds));
      return isMatch ? (parseTime(image.metadata.annotations?.[loadedAtAnnotation]) ?? []) : [];
    });
  data["pins"] = editJson(data["pins"], (value) => {
    for (const pins of objectsAt(value, [])) {
      for (const tag of Object.keys(pins)) {
        const [pin = {}] = objectsAt(pins, [tag]);
        const times = [...loadedMsOf(tag, pin["rolledBackDigest"]), Number(pin["replacedBuildMs"] ?? 0)];
        if (Math.max(...times) > 0) pin["loadedMs"] = Math.max(...times);
        delete pin["rolledBackDigest"];
        delete pin["replacedBuildMs"];
      }
    }
  });
}

/** The directory that a project was deployed from moves from its workloads to its settings, together with its node. */
function settingsFor(workloads: readonly KubeObject[], { clock, random }: Pick<World, "clock" | "random">) {
  const checkouts = workloads.flatMap(checkoutOf);
  if (checkouts.length === 0) return [];
  const { namespace, labels } = workloads[0]!.metadata;
  const contentHashes = Object.fromEntries(checkouts.flatMap((each) => Object.entries(each.contentHashes)));
  const metadata = {
    name: `compose-${applicationNameOf(labels![composeProjectLabel]!)}.settings`,
    namespace,
    uid: random.uuid(),
    creationTimestamp: formatTime(clock.now()),
    annotations: { [checkoutAnnotation]: JSON.stringify({ ...checkouts[0], contentHashes }) },
  };
  const data = { key: encodeSecretText(random.bytes(32).toHex()), removedRoutes: encodeSecretText("[]") };
  return [{ apiVersion: "v1", kind: "Secret", metadata, data, type: "Opaque" }];
}

/** Matches `releaseContextOf` of Compose in format 3. */
function applicationNameOf(project: string): string {
  const hash = fnv1a32(JSON.stringify(project)).toString(36);
  const words = project.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const whole = /^[a-z]/.test(words) ? words : `x${words}`;
  const label = whole.length <= nameLengthMax ? whole : `${whole.slice(0, nameLengthMax - 8)}-${hash}`;
  return label === project ? label : `${label}-${hash}`;
}

function checkoutOf(workload: KubeObject) {
  const [{ directory, contentHashes } = {}] = objectsAt(parse(workload.metadata.annotations?.[checkoutAnnotation]), []);
  const node = assignedNodeOf(workload);
  return node && typeof directory === "string" ? [{ node, directory, contentHashes: { ...contentHashes! } }] : [];
}

function assignedNodeOf(workload: KubeObject): string | undefined {
  const affinity = podTemplateOf(workload)?.spec?.affinity?.nodeAffinity;
  return affinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms[0]?.matchFields?.[0]?.values?.[0];
}

const parse = (text: string | undefined): unknown => tryDecodeJson(v.unknown(), text);
