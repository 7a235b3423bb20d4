/** Follows one scenario's objects, and describes them without what varies between runs: UIDs, times, addresses and hashes. */
import type { InformerSet } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { ControllerRevision, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod, PodTemplateSpec } from "#api/types/core.v1.ts";
import { targetNodeOf } from "#control/controllers/daemonset/daemon-pod.ts";
import { isPodActive, isPodReady } from "#control/controllers/shared/pods.ts";
import { revisionTemplateOf } from "#control/controllers/shared/revision-plan.ts";
import { comparedResources } from "./cluster.ts";
import type { FieldsByPath, TraceState } from "./trace.ts";

/** Fields that identify an object, or that depend on the number and order of writes. */
const omitted =
  /^(apiVersion|kind|metadata\.(name|namespace|uid|creationTimestamp|generation|managedFields))$|(resourceVersion|observedGeneration|\.message|matchFields|pod-template-generation)$/;
/** Large fields that controllers only copy. A digest keeps the recordings small. */
const digested = /^(data\.spec|podSpec|spec\.(template|jobTemplate|volumeClaimTemplates))$/;

export const imageOf = ({ spec }: PodTemplateSpec): string => spec!.containers[0]!.image!;

export class ObjectStateObserver implements Disposable {
  /** The number of watch events so far. */
  changes = 0;
  readonly #namespace: string;
  readonly #objects = new Map<string, KubeObject>();
  /** Maps template hashes to their image. */
  readonly #hashes = new Map<string, string>();
  /** Maps generated names to their prefix. */
  readonly #generatedNames = new Map<string, string>();
  /** A PVC that was deleted and recreated looks the same, but has lost its data. */
  readonly #deletedClaims: string[] = [];
  readonly #subscriptions = new DisposableStack();

  /** Also follows cluster-scoped objects named `NAMESPACE-…`. */
  constructor(informers: InformerSet, namespace: string) {
    this.#namespace = namespace;
    for (const resource of comparedResources) {
      const unsubscribe = informers.informer(resource).subscribe(({ type, object }) => {
        const scope = object.metadata.namespace ?? object.metadata.name!.split("-")[0];
        if (scope === namespace) this.#observe({ ...object, kind: resource.kind }, type === "deleted");
      });
      this.#subscriptions.defer(unsubscribe);
    }
  }

  [Symbol.dispose](): void {
    this.#subscriptions.dispose();
  }

  /** Objects that have the same name after normalization are numbered. */
  state(): TraceState {
    const groups = Map.groupBy(this.#described([...this.#objects.values()]), ({ name }) => name);
    return Object.fromEntries(
      [...groups].flatMap(([name, group]) =>
        group.map(({ fields }, index) => [index > 0 ? `${name}#${index + 1}` : name, fields]),
      ),
    );
  }

  /** Returns the pods in an order that is the same in every run. */
  pods(filter: (pod: Pod) => boolean): Pod[] {
    return this.#described(this.#allPods().filter(filter)).map(({ object }) => object);
  }

  #allPods(): Pod[] {
    return [...this.#objects.values()].filter((each): each is Pod => each.kind === "Pod");
  }

  #observe(object: KubeObject, isDeleted: boolean): void {
    const { uid = "", name = "", generateName, ownerReferences } = object.metadata;
    this.changes += 1;
    if (isDeleted) this.#objects.delete(uid);
    else this.#objects.set(uid, object);
    if (isDeleted && object.kind === "PersistentVolumeClaim") this.#deletedClaims.push(name);
    if (generateName && name.length === generateName.length + 5) this.#generatedNames.set(name, `${generateName}*`);
    const template =
      object.kind === "ControllerRevision"
        ? revisionTemplateOf(object as ControllerRevision)
        : object.kind === "ReplicaSet" && (object as ReplicaSet).spec?.template;
    if (template && ownerReferences) this.#hashes.set(name.split("-").at(-1)!, `<${imageOf(template)}>`);
  }

  #described<T extends KubeObject>(objects: readonly T[]) {
    return objects
      .map((object) => {
        const name = `${object.kind} ${this.#normalize(object.metadata.name!)}`;
        const fields = this.#fieldsOf(object);
        return { object, name, fields, order: `${name} ${fields["state"]} ${JSON.stringify(fields)}` };
      })
      .sort((a, b) => compareText(a.order, b.order));
  }

  #fieldsOf(object: KubeObject & { readonly status?: { readonly observedGeneration?: number } }): FieldsByPath {
    const { kind, metadata, status } = object;
    const view =
      kind === "Pod"
        ? this.#podView(object as Pod)
        : {
            ...object,
            isStale: (status?.observedGeneration ?? Infinity) < (metadata.generation ?? 0),
            timesDeleted:
              kind === "PersistentVolumeClaim" && this.#deletedClaims.filter((name) => name === metadata.name).length,
          };
    return Object.fromEntries(flatten(JSON.parse(this.#normalize(JSON.stringify(view))), ""));
  }

  /** Abbreviates the status, which the scenario itself has written. */
  #podView(pod: Pod): object {
    const { nodeName, ...podSpec } = pod.spec;
    // A DaemonSet may update its nodes in any order, so a node is described by its active pods.
    const isDaemon = pod.metadata.labels?.["pod-template-generation"] !== undefined;
    const active = isDaemon && isPodActive(pod) ? this.#allPods().filter(isPodActive) : [];
    const neighbors = active.filter((each) => each !== pod && targetNodeOf(each) === targetNodeOf(pod));
    const node = isDaemon ? neighbors.map(stateOf) : nodeName;
    const reasons = pod.status?.conditions?.flatMap(({ type, reason }) => (reason ? [`${type} ${reason}`] : []));
    return { metadata: pod.metadata, podSpec, node, reasons, state: stateOf(pod) };
  }

  #normalize(text: string): string {
    return text
      .replaceAll(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, "UID")
      .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z?/g, "TIME")
      .replaceAll(/\b10\.4[23]\.\d+\.\d+/g, "IP")
      .replaceAll(/\b\w+(-\w+)+/g, (word) => this.#generatedNames.get(word) ?? word)
      .replaceAll(/\b[a-z0-9]{5,10}\b/g, (word) => this.#hashes.get(word) ?? word)
      .replaceAll(/-\d{8}\b/g, "-MINUTE")
      .replaceAll(this.#namespace, () => "$NS");
  }
}

const stateOf = (pod: Pod): string =>
  `${imageOf(pod)} ${isPodReady(pod) ? "Ready" : pod.status?.phase}${pod.metadata.deletionTimestamp ? " terminating" : ""}`;

const compareText = (a: string, b: string): number => Number(a > b) - Number(a < b);

type Field = readonly [path: string, value: string];

/** Omits zero values, as Go does, and sorts lists. */
function flatten(value: unknown, path: string): Field[] {
  if (!value || omitted.test(path)) return [];
  if (typeof value !== "object") return [[path, typeof value === "string" ? value : JSON.stringify(value)]];
  if (digested.test(path)) return [[path, Bun.hash.crc32(flatten(value, "_").join()).toString(16)]];
  if (/(ownerReferences|conditions)\[\w+\]$/.test(path)) {
    const words = flatten(value, "_").filter(([key]) => !/(Time|type|uid)$/.test(key));
    return [[path, words.map(([, word]) => word).join(" ")]];
  }
  if (Array.isArray(value)) {
    const items = (value as { readonly type?: string }[]).toSorted((a, b) =>
      compareText(flatten(a, "_").join(), flatten(b, "_").join()),
    );
    return items.flatMap((item, index) => flatten(item, `${path}[${item.type ?? index}]`));
  }
  return Object.entries(value)
    .sort(([a], [b]) => compareText(a, b))
    .flatMap(([key, each]) => flatten(each, path ? `${path}.${key}` : key));
}
