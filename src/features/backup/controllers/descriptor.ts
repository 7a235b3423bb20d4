/** The identity, permissions and helpers that the backup controllers share. */
import type { Informer } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { eventPermission, type PolicyRule, type Watch, watchChanges } from "#control/controllers/public.ts";

export const backupControllerIdentity = "backup-controller";

export const backupPermissions: readonly PolicyRule[] = [
  { apiGroups: ["kubun.dev"], resources: ["backups", "restores"], verbs: ["create", "delete", "get", "list", "patch"] },
  { apiGroups: ["kubun.dev"], resources: ["backups/status"], verbs: ["patch"] },
  { apiGroups: ["kubun.dev"], resources: ["backupschedules/status", "restores/status"], verbs: ["update"] },
  { apiGroups: ["kubun.dev"], resources: ["backuprules"], verbs: ["create", "delete", "list", "patch"] },
  { apiGroups: ["apps"], resources: ["daemonsets", "deployments", "statefulsets"], verbs: ["list", "update"] },
  { apiGroups: ["batch"], resources: ["cronjobs"], verbs: ["list", "update"] },
  { apiGroups: ["kubun.dev"], resources: ["clusterimages"], verbs: ["list"] },
  { apiGroups: ["kubun.dev"], resources: ["localvolumeinventories"], verbs: ["get"] },
  { apiGroups: [""], resources: ["nodes"], verbs: ["get", "list"] },
  { apiGroups: [""], resources: ["nodes/proxy"], verbs: ["create", "delete"] },
  { apiGroups: [""], resources: ["persistentvolumes"], verbs: ["create", "get", "list", "patch"] },
  { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["get", "list", "patch"] },
  { apiGroups: [""], resources: ["pods"], verbs: ["delete", "list"] },
  { apiGroups: ["storage.k8s.io"], resources: ["storageclasses"], verbs: ["get"] },
  { apiGroups: [""], resources: ["secrets"], verbs: ["get"] },
  eventPermission,
];

/** Poll interval while a cluster restore is pending. */
export const restorePendingMs = 500;

/**
 * Tracks reconciliations that may run for hours, and aborts them when their object is deleted or the controller stops.
 */
export class LongRunningReconciles {
  readonly #stopped = new AbortController();
  /** Keyed by object UID. */
  readonly #runs = new Map<string, AbortController>();

  /** Aborts when the controller stops. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  async run<T>({ metadata }: KubeObject, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const abort = new AbortController();
    this.#runs.set(metadata.uid!, abort);
    try {
      return await work(AbortSignal.any([abort.signal, this.stopped]));
    } finally {
      this.#runs.delete(metadata.uid!);
    }
  }

  /** Aborts a run when its object is deleted or `isUnwanted` returns true for it. */
  watch<T extends KubeObject>(informer: Informer<T>, isUnwanted: (object: T) => boolean = () => false): Watch {
    return watchChanges(informer, ({ type, object }) => {
      if (type === "deleted" || isUnwanted(object))
        this.#runs.get(object.metadata.uid!)?.abort(new Error("the operation was canceled"));
    });
  }

  stop(): void {
    this.#stopped.abort(new Error("the server is no longer the leader"));
  }
}
