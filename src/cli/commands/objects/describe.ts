/** `agent describe`: fetches an object and its related objects. The formatting is in `src/cli/describe`. */
import { resourceReferences } from "#api/client/index.ts";
import { formatLabelSelector, isReason, type KubeObject, typeOfKind } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Event } from "#api/types/core.v1.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { fetchObjects, resolveTargets, type ResourceTarget } from "../../arguments/targets.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { describeObject } from "../../describe/describe.ts";
import type { RelatedObjects } from "../../describe/describer.ts";
import { describers } from "../../describe/kinds.ts";
import { throwIfAnyErrors } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { printWarning } from "../../terminal/progress.ts";

const syntax = defineCommand("describe [resource...]", "show all details of objects, with their events")
  .option("-l, --selector <selector>", "label selector")
  .option("-A, --all-namespaces", "describe objects in all namespaces")
  .option("--no-show-events", "omit the events")
  .with(manifestFlags)
  .kubectlConnected()
  .examples("agent describe pod web-1", "agent describe deploy/web svc/web", "agent describe pods -l app=web");

type Options = OptionsOf<typeof syntax, "selector" | "allNamespaces">;

export const describeCommand = syntax.runs("non-destructive", describe);

async function describe(io: Io, words: readonly string[], options: Options): Promise<void> {
  const session = await openSession(io, options);
  const errors: unknown[] = [];
  const skipIfForbidden = (error: unknown): undefined => {
    if (!isReason(error, "Forbidden")) throw error;
    printWarning(io, `the description is incomplete: ${error.message}`);
  };
  let printed = 0;
  for (const target of await resolveTargets(io, session, words, options)) {
    try {
      for (const object of await fetchByPrefix(session, target, options)) {
        const [events, related = {}] = await Promise.all([
          options.showEvents ? eventsOf(session, object).catch(skipIfForbidden) : undefined,
          relatedTo(session, object).catch(skipIfForbidden),
        ]);
        io.out(`${printed > 0 ? "\n\n" : ""}${describeObject(object, related, events, io.clock.now())}`);
        printed += 1;
      }
      const { kind } = target.resource;
      if (printed > 0 && !describers[kind] && typeOfKind(target.resource))
        io.error(`These are the ${kind}'s own fields. "kubectl describe" may summarize them under other names.\n`);
    } catch (error) {
      errors.push(error);
    }
  }
  throwIfAnyErrors(errors);
  if (printed === 0) {
    io.error(
      options.allNamespaces ? "No resources found\n" : `No resources found in ${session.namespace} namespace.\n`,
    );
  }
}

/** If no object has the name, returns the objects whose names start with it. */
async function fetchByPrefix(
  session: Session,
  target: ResourceTarget,
  options: Options,
): Promise<readonly KubeObject[]> {
  try {
    return await fetchObjects(session, target, options);
  } catch (error) {
    const { resource, name } = target;
    if (name === undefined || options.filename.length > 0 || !isReason(error, "NotFound")) throw error;
    const all = await fetchObjects(session, { resource }, options);
    const matching = all.filter(({ metadata }) => metadata.name?.startsWith(name));
    if (matching.length === 0) throw error;
    return matching;
  }
}

async function eventsOf(session: Session, object: KubeObject): Promise<readonly Event[]> {
  if (object.kind === "Event") return [];
  const { name, namespace, uid } = object.metadata;
  const fields = [
    `involvedObject.kind=${object.kind}`,
    `involvedObject.name=${name}`,
    // Kubelet Events have the node name as `involvedObject.uid`.
    ...(uid && object.kind !== "Node" ? [`involvedObject.uid=${uid}`] : []),
  ];
  const list = await session.client.list(resourceReferences.events, {
    ...(namespace ? { namespace } : {}),
    fieldSelector: fields.join(","),
  });
  return list.items;
}

async function relatedTo(session: Session, object: KubeObject): Promise<RelatedObjects> {
  const { client } = session;
  const { name = "", namespace = "" } = object.metadata;
  switch (object.kind) {
    case "Deployment": {
      const labelSelector = formatLabelSelector((object as Deployment).spec?.selector);
      const { items } = await client.list(resourceReferences.replicaSets, { namespace, labelSelector });
      return { replicaSets: items };
    }
    case "ReplicaSet": {
      const labelSelector = formatLabelSelector((object as ReplicaSet).spec?.selector);
      return { pods: (await client.list(resourceReferences.pods, { namespace, labelSelector })).items };
    }
    case "Service": {
      const labelSelector = `kubernetes.io/service-name=${name}`;
      const { items } = await client.list(resourceReferences.endpointSlices, { namespace, labelSelector });
      return { endpointSlices: items };
    }
    case "Ingress": {
      const services = await client.list(resourceReferences.services, { namespace });
      const slices = await client.list(resourceReferences.endpointSlices, { namespace });
      return { services: services.items, endpointSlices: slices.items };
    }
    case "PersistentVolumeClaim":
      return { pods: (await client.list(resourceReferences.pods, { namespace })).items };
    case "Namespace": {
      const quotas = await client.list(resourceReferences.resourceQuotas, { namespace: name });
      const limitRanges = await client.list(resourceReferences.limitRanges, { namespace: name });
      return { quotas: quotas.items, limitRanges: limitRanges.items };
    }
    case "Node": {
      const [pods, lease] = await Promise.all([
        client.list(resourceReferences.pods, { fieldSelector: `spec.nodeName=${name}` }),
        client.get(resourceReferences.leases, { name, namespace: "kube-node-lease" }).catch((error: unknown) => {
          if (isReason(error, "NotFound", "Forbidden")) return undefined;
          throw error;
        }),
      ]);
      return lease ? { pods: pods.items, lease } : { pods: pods.items };
    }
    default:
      return {};
  }
}
