/** What `agent compose` and `agent deploy` keep beside an application's workloads. */
import * as v from "valibot";
import { composeProjectLabel, decodeSecretText, encodeSecretText, releaseOfLabel } from "#api/application/index.ts";
import { formatTime, type KubeObject, loadedAtAnnotation, parseTime, podTemplateOf } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { editJson, objectsAt } from "../rename.ts";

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
export const isOfApplication = ({ kind, metadata: { name = "", labels, annotations } }: KubeObject): boolean =>
  kind === "ClusterImage" ||
  (kind === "ConfigMap" && name.endsWith(".images")) ||
  (kind === "Secret" && (labels?.[releaseOfLabel] !== undefined || name.endsWith(".settings"))) ||
  annotations?.[checkoutAnnotation] !== undefined;

/** Changes objects in place, and returns those that it adds. */
export function convertApplications(objects: readonly KubeObject[], world: Pick<World, "clock" | "random">) {
  const images = objects.filter(({ kind }) => kind === "ClusterImage");
  for (const object of objects) if (object.kind === "ConfigMap") convertImagePins(object, images);
  return [...Map.groupBy(objects, ({ metadata }) => metadata.namespace).values()].flatMap((ofNamespace) =>
    settingsFor(ofNamespace, world),
  );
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
function settingsFor(objects: readonly KubeObject[], { clock, random }: Pick<World, "clock" | "random">) {
  const releases = objects.filter(({ kind, metadata }) => kind === "Secret" && metadata.labels?.[releaseOfLabel]);
  return [...Map.groupBy(releases, ({ metadata }) => metadata.labels![releaseOfLabel]!)].flatMap(
    ([application, [release]]): readonly KubeObject[] => {
      const name = `${application}.settings`;
      const project = projectOf(release);
      const checkouts = objects
        .filter(({ metadata }) => project !== undefined && metadata.labels?.[composeProjectLabel] === project)
        .flatMap(checkoutOf);
      const [first] = checkouts;
      if (first === undefined || objects.some(({ metadata }) => metadata.name === name)) return [];
      const contentHashes = Object.fromEntries(checkouts.flatMap((each) => Object.entries(each.contentHashes)));
      const metadata = {
        name,
        namespace: release.metadata.namespace,
        uid: random.uuid(),
        creationTimestamp: formatTime(clock.now()),
        annotations: { [checkoutAnnotation]: JSON.stringify({ ...first, contentHashes }) },
      };
      const data = { key: encodeSecretText(random.bytes(32).toHex()), removedRoutes: encodeSecretText("[]") };
      const secret = { apiVersion: "v1", kind: "Secret", metadata, data, type: "Opaque" };
      return [secret];
    },
  );
}

function projectOf(release: KubeObject): unknown {
  const [{ manifests } = {}] = objectsAt(release, ["data"]);
  const labels = objectsAt(parse(decodeSecretText(String(manifests ?? ""))), ["*", "metadata", "labels"]);
  return labels.find((each) => composeProjectLabel in each)?.[composeProjectLabel];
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
