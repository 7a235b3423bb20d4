/** The code in which a bug loses data or grants access, as globs below `src`. */
const areas = {
  authentication: ["apiserver/authn/**"],
  authorization: ["apiserver/authz/**"],
  admission: ["apiserver/admission/**"],
  "container security": [
    "node/kubelet/containers/{container-config,container-mounts,image-pull-records}.ts",
    "node/kubelet/pod/apparmor.ts",
    "node/runtime/embedded/{capabilities,process-spec,users}.ts",
  ],
  "garbage collection": [
    "control/controllers/{garbage-collector,namespace,pod-gc}/*",
    "node/kubelet/eviction/{image-gc-manager,unused-images}.ts",
  ],
  "volume deletion": [
    "control/controllers/persistentvolume/{binder,protection}.ts",
    "control/controllers/local-volumes/provisioner.ts",
    "node/kubelet/storage/local-volumes.ts",
    "features/compose/api/run/down.ts",
    "app/maintenance/{reset,user-data}.ts",
  ],
  "backup retention and restore": [
    "features/backup/controllers/{schedule,restore}/*",
    "features/backup/controllers/backup/{controller,maintenance}.ts",
    "features/backup/node/{host-path-restores,point-in-time-volume-copies}.ts",
    "app/maintenance/restore.ts",
  ],
  membership: [
    "cluster/api/{join-handlers,member-handlers,token-handlers,revocation}.ts",
    "cluster/membership/*",
    "store/cluster/{join,membership,membership-plan,promotion-plan,restored-nodes,token}.ts",
  ],
  upgrades: ["cluster/upgrade/*", "cluster/api/upgrade-handlers.ts", "app/probation/*"],
};

export const criticalGlobs: readonly string[] = Object.values(areas).flatMap((globs) =>
  globs.map((glob) => `src/${glob}`),
);
