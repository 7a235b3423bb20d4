/** Triggers a rollout when a ConfigMap or Secret used by a workload's pods changes (`kubun.dev/restart-on-change`). */
import { type Client, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { canonicalJson, formatMicroTime, keyOf, type KubeObject, rolloutSetting } from "#api/index.ts";
import type { ConfigMap, PodTemplateSpec } from "#api/types/core.v1.ts";
import { digestOf, equalJson, lookupTable } from "#lib/base/index.ts";
import { type ControllerDescriptor, defineController, eventPermission, watch } from "../controller.ts";
import { undefinedIfNotFound } from "../shared/writes.ts";
import { checksumsAnnotation, compareChecksums, parseChecksums, configSourcesOf } from "./plan.ts";

type Workload = KubeObject & { readonly spec?: { readonly template?: PodTemplateSpec } };

const sourceKinds = lookupTable<ResourceReference<KubeObject>>({
  ConfigMap: resourceReferences.configMaps,
  Secret: resourceReferences.secrets,
});

const bySource = "configSource";
const isWatched = (workload: Workload): boolean => rolloutSetting(workload, "restart-on-change") === true;

export const deploymentRestarter = restarter(resourceReferences.deployments);
export const statefulSetRestarter = restarter(resourceReferences.statefulSets);
export const daemonSetRestarter = restarter(resourceReferences.daemonSets);

function restarter(resource: ResourceReference<Workload>): ControllerDescriptor {
  return defineController({
    name: `config-restart-${resource.plural}`,
    identity: "config-restart-controller",
    for: resource,
    filter: isWatched,
    concurrency: 2,
    permissions: [
      { apiGroups: ["apps"], resources: [resource.plural], verbs: ["patch"] },
      { apiGroups: [""], resources: ["configmaps", "secrets"], verbs: ["get"] },
      eventPermission,
    ],
    setUp({ client, world, informers, recorder }, workloads) {
      workloads.addIndex(bySource, (each) =>
        isWatched(each)
          ? configSourcesOf(each.spec?.template).map((source) => `${each.metadata.namespace}/${source}`)
          : [],
      );
      return {
        watches: Object.entries(sourceKinds).map(([kind, reference]) =>
          watch(informers.informer(reference, { metadataOnly: true }), ({ metadata: { namespace, name } }) =>
            workloads.byIndex(bySource, `${namespace}/${kind}/${name}`).map(keyOf),
          ),
        ),
        async reconcile(workload) {
          if (!isWatched(workload)) return;
          const { name = "", namespace, resourceVersion, annotations } = workload.metadata;
          const found = new Map<string, string | undefined>();
          for (const source of configSourcesOf(workload.spec?.template))
            found.set(source, await checksumOf(client, workload, source));
          const known = parseChecksums(annotations?.[checksumsAnnotation]);
          const { checksums, changed } = compareChecksums(known, found);
          if (equalJson(checksums, known)) return;
          const restart = { "kubun.dev/config-changed-at": formatMicroTime(world.clock.now()) };
          const patch = {
            metadata: { resourceVersion, annotations: { [checksumsAnnotation]: JSON.stringify(checksums) } },
            ...(changed.length > 0 && { spec: { template: { metadata: { annotations: restart } } } }),
          };
          await client.patch(resource, { name, namespace }, patch, { type: "merge" });
          if (changed.length === 0) return;
          recorder.event(workload, {
            type: "Normal",
            reason: "ConfigChanged",
            message: `Restarting pods because ${changed.join(", ")} changed`,
          });
        },
      };
    },
  });
}

/**
 * Computes the checksum of a ConfigMap or Secret. The checksum is stored on the workload, where users who cannot read
 * the Secret can see it. To keep them from using it to guess a password, it is truncated to 32 bits and salted with the
 * Secret's UID, which those users do not know.
 */
async function checksumOf(client: Client, { metadata }: Workload, source: string): Promise<string | undefined> {
  const [kind = "", name = ""] = source.split("/");
  const found = await undefinedIfNotFound(client.get(sourceKinds[kind]!, { name, namespace: metadata.namespace }));
  if (found === undefined) return undefined;
  const { data, binaryData } = found as ConfigMap;
  const salt = kind === "Secret" ? found.metadata.uid : "";
  const digest = await digestOf("SHA-256", canonicalJson([salt, data, binaryData]));
  return new DataView(digest.buffer).getUint32(0).toString(16);
}
