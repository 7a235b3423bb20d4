/** What a Monitoring tab is about. */
import { getKey } from "#lib/base/index.ts";

/** All objects have the form `Kind/name`. */
export interface MonitoringSubject {
  /** Empty for a node. */
  readonly namespace: string;
  /** The objects that have logs. */
  readonly workloads: readonly string[];
  /** Its application, routes, Services and claims, or the node. */
  readonly others: readonly string[];
  /** The workloads of the pods that still exist, by `namespace/name`. */
  readonly owners?: ReadonlyMap<string, string> | undefined;
}

interface Named {
  readonly kind?: string | undefined;
  readonly name?: string | undefined;
}

export const kindAndName = ({ kind, name }: Named): string => `${kind}/${name}`;

/** Generated names have no vowels. */
const generated = "[b-df-hj-np-tv-xz0-9]";

/** What a controller appends to its own name, by its kind and the kind that it creates. */
const suffixes = {
  "Deployment ReplicaSet": `${generated}{5,10}`,
  "Deployment Pod": `${generated}{5,10}-${generated}{5}`,
  "StatefulSet Pod": "\\d+",
  "DaemonSet Pod": `${generated}{5}`,
  "Job Pod": `(\\d+-)?${generated}{5}`,
  "CronJob Job": "\\d{8}",
  "CronJob Pod": `\\d{8}-${generated}{5}`,
};

/** Returns the workload that is `object` or created it. Only the name is left of an object that is gone. */
export function workloadOf({ namespace, workloads, owners }: MonitoringSubject, object: Named): string | undefined {
  const owner = object.kind === "Pod" ? owners?.get(`${namespace}/${object.name}`) : undefined;
  if (owner) return workloads.find((workload) => workload === owner);
  return workloads.find((workload) => {
    if (workload === kindAndName(object)) return true;
    const [kind, name = ""] = workload.split("/");
    const suffix = getKey(suffixes, `${kind} ${object.kind}`);
    return suffix && object.name?.startsWith(name) && new RegExp(`^-${suffix}$`).test(object.name.slice(name.length));
  });
}

export const isPartOf = (subject: MonitoringSubject, object: Named): boolean =>
  subject.others.includes(kindAndName(object)) || workloadOf(subject, object) !== undefined;
