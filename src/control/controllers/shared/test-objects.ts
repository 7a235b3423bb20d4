/** Small objects and an informer for tests. */
import { formatTime, keyOf, type KubeObject } from "#api/index.ts";
import type { Pod, PodSpec, PodStatus, Service, ServiceSpec } from "#api/types/core.v1.ts";
import type { Informer, InformerChange } from "#api/client/index.ts";

export const startMs = Date.UTC(2026, 0, 1);

export interface TestPodOptions {
  readonly labels?: Record<string, string>;
  readonly phase?: PodStatus["phase"];
  readonly ready?: boolean;
  readonly readySinceMs?: number;
  readonly deleting?: boolean;
  readonly createdMs?: number;
  readonly ip?: string;
  readonly nodeName?: string;
  readonly annotations?: Record<string, string>;
  readonly restarts?: number;
  readonly spec?: Partial<PodSpec>;
}

export function testPod(name: string, input: TestPodOptions = {}): Pod {
  const { labels = { app: "a" }, phase = "Running", ready = false, nodeName = "n1", annotations, restarts } = input;
  const readyAt = formatTime(input.readySinceMs ?? startMs);
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name,
      namespace: "default",
      uid: `uid-${name}`,
      labels,
      creationTimestamp: formatTime(input.createdMs ?? startMs),
      ...(annotations ? { annotations } : {}),
      ...(input.deleting ? { deletionTimestamp: formatTime(startMs) } : {}),
    },
    spec: { containers: [{ name: "c" }], ...(nodeName ? { nodeName } : {}), ...input.spec },
    status: {
      phase,
      conditions: [{ type: "Ready", status: ready ? "True" : "False", lastTransitionTime: readyAt }],
      ...(input.ip ? { podIP: input.ip, podIPs: [{ ip: input.ip }] } : {}),
      ...(restarts === undefined
        ? {}
        : { containerStatuses: [{ name: "c", ready, restartCount: restarts, image: "", imageID: "" }] }),
    },
  };
}

export function testService(spec: Partial<ServiceSpec> = {}): Service {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "svc", namespace: "default", uid: "uid-svc", labels: { tier: "front" } },
    spec: {
      selector: { app: "a" },
      ports: [{ name: "http", port: 80, targetPort: 8080, protocol: "TCP" }],
      ...spec,
    } as ServiceSpec,
  };
}

/** Returns an informer whose objects the test sets. It has one index, by namespace. */
export function testInformer<T extends KubeObject>() {
  const objects = new Map<string, T>();
  const handlers: ((change: InformerChange<T>) => void)[] = [];
  return {
    get: (key: string) => objects.get(key),
    list: () => objects.values(),
    byIndex: (_: string, namespace: string) =>
      [...objects.values()].filter(({ metadata }) => metadata.namespace === namespace),
    subscribe: (handler: (change: InformerChange<T>) => void) => void handlers.push(handler),
    set(object: T, isGone = false) {
      const old = objects.get(keyOf(object));
      if (isGone) objects.delete(keyOf(object));
      else objects.set(keyOf(object), object);
      for (const handler of handlers) {
        if (!isGone) handler(old ? { type: "updated", object, old } : { type: "added", object });
        else if (old) handler({ type: "deleted", object: old });
      }
    },
  } as unknown as Informer<T> & { set(object: T, isGone?: boolean): void };
}
