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
  membership: [
    "cluster/api/{join-handlers,member-handlers,token-handlers,revocation}.ts",
    "cluster/membership/*",
    "store/cluster/{join,membership,membership-plan,promotion-plan,restored-nodes,token}.ts",
  ],
  upgrades: ["cluster/upgrade/*", "cluster/api/upgrade-handlers.ts", "app/probation/*"],
  // kubun's own commands that change a cluster or a node, and their framework.
  commands: [
    "cli/program/*",
    "cli/commands/{cluster,node}/**",
    "features/volumes/cli/**",
    "app/maintenance/removal.ts",
  ],
  users: ["cluster/users/*", "cluster/api/user-handlers.ts", "app/server/users/*", "cli/commands/cluster/user/*"],
  releases: ["features/releases/{api,cli}/**"],
  rotation: [
    "cluster/credential-rotation/**",
    "cluster/certificates/rotation-*",
    "store/cluster/*rotation*",
    "features/rotation/cli/**",
  ],
  backups: ["features/backup/{api,app,cli,controllers,node,restic}/**", "app/maintenance/restore.ts"],
};

export const areaNames: readonly string[] = Object.keys(areas);

export const globsOfAreas = (names: readonly string[]): readonly string[] =>
  Object.entries(areas).flatMap(([name, globs]) => (names.includes(name) ? globs.map((glob) => `src/${glob}`) : []));
