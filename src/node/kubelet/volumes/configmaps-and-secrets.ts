/** Finds the ConfigMaps, Secrets and claims that this node's pods refer to, and caches exactly those. */
import { escapeFieldValue, type KubeObject } from "#api/index.ts";
import type { ConfigMap, PersistentVolumeClaim, Pod, Secret } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import { type Client, createInformer, resourceReferences, type RunningInformer } from "#api/client/index.ts";
import type { ConfigSourceLookup } from "../containers/environment.ts";
import { claimNameOf, containersOf, isTerminalPhase, specOf } from "../pod/pod-spec.ts";

const watchedKinds = {
  ConfigMap: resourceReferences.configMaps,
  Secret: resourceReferences.secrets,
  PersistentVolumeClaim: resourceReferences.persistentVolumeClaims,
};

export interface ObjectReferenceKey {
  readonly kind: keyof typeof watchedKinds;
  readonly namespace: string;
  readonly name: string;
}

/** Every object that the pod's containers, volumes and image pulls may need. */
export function referencedObjectsOf(pod: Pod): readonly ObjectReferenceKey[] {
  const namespace = pod.metadata.namespace;
  const spec = specOf(pod);
  const configMaps = new Set<string | undefined>();
  const secrets = new Set<string | undefined>();
  for (const { container } of containersOf(pod)) {
    for (const { configMapRef, secretRef } of container.envFrom ?? []) {
      configMaps.add(configMapRef?.name);
      secrets.add(secretRef?.name);
    }
    for (const { valueFrom } of container.env ?? []) {
      configMaps.add(valueFrom?.configMapKeyRef?.name);
      secrets.add(valueFrom?.secretKeyRef?.name);
    }
  }
  for (const volume of spec.volumes ?? []) {
    configMaps.add(volume.configMap?.name);
    secrets.add(volume.secret?.secretName);
    for (const source of volume.projected?.sources ?? []) {
      configMaps.add(source.configMap?.name);
      secrets.add(source.secret?.name);
    }
  }
  for (const { name } of spec.imagePullSecrets ?? []) secrets.add(name);
  const keys = (kind: ObjectReferenceKey["kind"], names: Iterable<string | undefined>) =>
    [...names].flatMap((name) => (name ? [{ kind, namespace, name }] : []));
  const claims = (spec.volumes ?? []).map((volume) => claimNameOf(pod, volume));
  // A finished pod can stay for days, and only its volumes remain to be cleaned up.
  if (isTerminalPhase(pod.status?.phase)) return keys("PersistentVolumeClaim", claims);
  return [...keys("ConfigMap", configMaps), ...keys("Secret", secrets), ...keys("PersistentVolumeClaim", claims)];
}

export interface ConfigMapSecretCache {
  /** Sets the objects to watch for the pod. An empty list stops watching. */
  follow(podUid: string, keys: readonly ObjectReferenceKey[]): void;
  /**
   * Resolves once each of the pod's objects has been fetched or found missing. Rejects after 10 seconds, or if
   * the namespace has too many watches on this node.
   */
  synced(podUid: string): Promise<void>;
  in(namespace: string): ConfigSourceLookup;
  claim(namespace: string, name: string): PersistentVolumeClaim | undefined;
  stop(): void;
}

interface WatchedObject {
  readonly namespace: string;
  readonly informer: RunningInformer<KubeObject>;
  /** UIDs of the pods that refer to the object. */
  readonly pods: Set<string>;
}

const syncTimeoutMs = 10_000;
const watchesPerNamespaceMax = 2_000;

/** Uses one watch per object, shared by all pods, because a node may only read the objects that its pods refer to. */
export function createConfigMapSecretCache(options: {
  readonly world: World;
  readonly client: Client;
  /** Called when one of the pod's objects is created, changed or deleted. */
  readonly onChange: (podUid: string) => void;
}): ConfigMapSecretCache {
  const { world, client } = options;
  const watched = new Map<string, WatchedObject>();
  const ofPod = new Map<string, ReadonlySet<string>>();
  /** The objects of the pods that do not fit within their namespace's limit. */
  const refused = new Map<string, readonly ObjectReferenceKey[]>();
  const keyText = ({ kind, namespace, name }: ObjectReferenceKey) => `${kind}/${namespace}/${name}`;

  function begin(key: ObjectReferenceKey): WatchedObject {
    // Validation accepts any name for a pull secret or a volume's source.
    const fieldSelector = `metadata.name=${escapeFieldValue(key.name)}`;
    const selection = { world, client, namespace: key.namespace, fieldSelector };
    const informer = createInformer<KubeObject>({ ...selection, resource: watchedKinds[key.kind] });
    const entry: WatchedObject = { namespace: key.namespace, informer, pods: new Set() };
    informer.subscribe(() => {
      for (const podUid of entry.pods) options.onChange(podUid);
    });
    informer.start();
    return entry;
  }

  function release(podUid: string, text: string): void {
    const entry = watched.get(text);
    if (!entry) return;
    entry.pods.delete(podUid);
    if (entry.pods.size > 0) return;
    entry.informer.stop();
    watched.delete(text);
  }

  const find = <T>(kind: ObjectReferenceKey["kind"], namespace: string, name: string): T | undefined =>
    watched.get(keyText({ kind, namespace, name }))?.informer.get(`${namespace}/${name}`) as T | undefined;

  function follow(podUid: string, keys: readonly ObjectReferenceKey[]): void {
    const wanted = new Map(keys.map((key) => [keyText(key), key]));
    refused.delete(podUid);
    if (exceedsLimit(wanted)) {
      refused.set(podUid, keys);
      wanted.clear();
    }
    for (const text of ofPod.get(podUid) ?? []) if (!wanted.has(text)) release(podUid, text);
    for (const [text, key] of wanted) watched.getOrInsertComputed(text, () => begin(key)).pods.add(podUid);
    if (wanted.size > 0) ofPod.set(podUid, new Set(wanted.keys()));
    else ofPod.delete(podUid);
  }

  function exceedsLimit(wanted: ReadonlyMap<string, ObjectReferenceKey>): boolean {
    const added = [...wanted].flatMap(([text, key]) => (watched.has(text) ? [] : key));
    if (added[0] === undefined) return false;
    const own = [...watched.values()].filter(({ namespace }) => namespace === added[0]!.namespace);
    return own.length + added.length > watchesPerNamespaceMax;
  }

  return {
    follow,
    async synced(podUid) {
      if (refused.has(podUid)) follow(podUid, refused.get(podUid)!);
      if (refused.has(podUid)) {
        throw new Error(
          `the namespace's pods on this node refer to more than ${watchesPerNamespaceMax} ConfigMaps, Secrets and claims; use fewer, or spread the pods over more nodes`,
        );
      }
      const entries = [...(ofPod.get(podUid) ?? [])].flatMap((text) => watched.get(text) ?? []);
      if (entries.every(({ informer }) => informer.hasSynced)) return;
      const late = Promise.withResolvers<never>();
      const message = "failed to sync configmap and secret cache: timed out waiting for the condition";
      const cancel = world.clock.after(syncTimeoutMs, () => late.reject(new Error(message)));
      try {
        await Promise.race([Promise.all(entries.map(({ informer }) => informer.synced)), late.promise]);
      } finally {
        cancel();
      }
    },
    in: (namespace) => ({
      configMap: (name) => find<ConfigMap>("ConfigMap", namespace, name),
      secret: (name) => find<Secret>("Secret", namespace, name),
    }),
    claim: (namespace, name) => find<PersistentVolumeClaim>("PersistentVolumeClaim", namespace, name),
    stop() {
      for (const { informer } of watched.values()) informer.stop();
      watched.clear();
      ofPod.clear();
      refused.clear();
    },
  };
}
