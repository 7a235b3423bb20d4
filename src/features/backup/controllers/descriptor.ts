/** The identity and permissions that the backup controllers share. */
import { eventPermission, type PolicyRule } from "#control/controllers/public.ts";

export const backupControllerIdentity = "backup-controller";

export const backupPermissions: readonly PolicyRule[] = [
  { apiGroups: ["kubun.dev"], resources: ["backups", "restores"], verbs: ["create", "delete", "get", "list", "patch"] },
  { apiGroups: ["kubun.dev"], resources: ["backups/status"], verbs: ["patch"] },
  { apiGroups: ["kubun.dev"], resources: ["backupschedules/status", "restores/status"], verbs: ["update"] },
  { apiGroups: ["kubun.dev"], resources: ["backuprules"], verbs: ["create", "delete", "list", "patch"] },
  { apiGroups: ["kubun.dev"], resources: ["damagedrepositories"], verbs: ["create", "delete", "list", "update"] },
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
