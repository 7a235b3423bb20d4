/**
 * Lists the deputies: components that act with more permissions than the user who triggers them
 * (docs/internals/security.md#handlers-act-as-their-caller). A deputy's writes bypass the authorization and admission
 * that would apply to that user, so each entry states which check is performed instead. All other handlers write as
 * their caller, through `SendAsCaller`.
 *
 * `deputies.test.ts` fails if a controller or an administrator client is missing here.
 */
export interface Deputy {
  /** Who can make the component act, and how. */
  readonly trigger: string;
  /** What the component does that the user may not. */
  readonly action: string;
  readonly check: string;
  /** The controllers' ServiceAccounts in `kube-system`. */
  readonly controllers?: readonly string[];
  /** The files under `src` that create an administrator client for this deputy. */
  readonly administratorIn?: readonly string[];
}

const handlers: readonly Deputy[] = [
  {
    trigger: "Anyone posts to /kubun/v1/join, /membership or /certificates.",
    action: "Writes the node's record, signs its certificates, and removes the server label from its Node.",
    check: "A join token or a signature by the node's key. A worker token cannot claim a name that is in use.",
    administratorIn: ["app/server/api/api-server.host.ts", "app/server/api/identities.ts"],
  },
  {
    trigger: "A node posts to /kubun/v1/leave.",
    action: "Creates VolumeMoves, and deletes a Node with its pods. The cordon and the evictions run as the caller.",
    check:
      "The node's name comes from its certificate, and only its own volumes, pods and Node are selected. " +
      "A worker's taints and cordon are retained for its next Node.",
  },
  {
    trigger: "A node asks /kubun/v1/leave for its plan.",
    action: "Reads all volumes, VolumeSnapshotContents, Backups and BackupSchedules.",
    check: "Nothing is written. The response has only names, and only of objects that store data on that node.",
  },
  {
    trigger: "A worker posts to /kubun/v1/promotion.",
    action: "Sends the cluster's private keys.",
    check:
      "The worker joined with a server token, the leader has promoted it, and its certificate matches its node key.",
  },
  {
    trigger: "A node posts a heartbeat, a certificate report or an upgrade report, or opens a tunnel.",
    action: "Writes records to the store, where no admission applies.",
    check:
      "The record's key is the name in the caller's certificate. Reports are validated field by field, and limited in size.",
  },
  {
    trigger: "A node requests /kubun/v1/tunnel/nodes/NAME.",
    action: "Reads another Node, and connects to it.",
    check: "The target is always the kubelet's port, which authenticates the caller again.",
  },
  {
    trigger: "A user calls /kubun/v1/tokens, /members, /authorities or /upgrade.",
    action: "Changes records in the store, where no admission applies.",
    check: "RBAC on the path. Permission to write these paths equals cluster-admin.",
  },
  {
    trigger: "A user posts to /kubun/v1/users.",
    action: "Signs a client certificate, and lists the bindings that apply to it.",
    check: "Permission to impersonate the name and each group. The binding is created as the caller.",
  },
  {
    trigger: "A user lists or revokes users at /kubun/v1/users, or a binding of a revoked user reappears.",
    action: "Lists all bindings, revokes certificates, deletes bindings and join tokens, and notifies the kubelets.",
    check: "RBAC on the path. Only bindings from `agent user add` are deleted; a copy of their label has no effect.",
    administratorIn: ["app/server/users/revocations.host.ts"],
  },
  {
    trigger: "A user pushes an image to /v2/, or pulls one.",
    action: "The server's kubelet stores the blobs, or copies them from another node.",
    check: "Permission on all ClusterImages, which nodes lack. The ClusterImages are written as the caller.",
  },
  {
    trigger: "A user pushes to /v2/ns/NAMESPACE/, or lists or deletes images at /kubun/v1/images/NAMESPACE.",
    action: "Reads and writes ClusterImages as the caller, with the group kubun:image-delegates added.",
    check:
      "RBAC on images in the namespace, or on pods for a list. Only the namespace's own names are written and its own " +
      "blobs are read, within its quota of unpacked bytes and the node's free space.",
  },
  {
    trigger: "A user requests logs, exec, attach, port-forward, nodes/proxy or metrics.k8s.io.",
    action: "Calls a kubelet with the API server's certificate, which has full access there.",
    check:
      "RBAC and admission on the subresource. Paths are built from the stored pod, nodes/proxy forwards no upgrade, " +
      "redirects are not followed, and a node's metrics count only for its own pods.",
  },
  {
    trigger: "A user runs kubun.dev/volume through pods/exec.",
    action: "The kubelet reads or replaces a volume's files as root, and deletes the pod.",
    check:
      "Only a local volume that this mountOnly pod may write to. No symlink is followed, and no device or extended " +
      "attribute is created. The claim's size and the node's free space limit an import.",
  },
  {
    trigger: "A user requests pods/proxy or services/proxy.",
    action: "Connects from the server's network.",
    check:
      "No client certificate is sent. Loopback, link-local addresses and ExternalName Services are rejected, " +
      "as is a pod that has released its address, or shares it with another namespace.",
  },
  {
    trigger: "A user reads /metrics.",
    action: "Lists backups and problems of the whole cluster.",
    check: "RBAC on the path. Nothing is written.",
  },
];

const controllers: readonly Deputy[] = [
  {
    trigger: "A user creates a ReleaseRequest.",
    action: "Writes the release's record, annotates a partly deployed workload, and requests the release's routes.",
    check:
      "Everything else is read and written through the author's delegation, which the API server checks for each request. " +
      "The record stays in the request's namespace, and the routes are those of Ingresses that the author has written.",
    controllers: ["release-controller"],
  },
  {
    trigger: "A node or a user creates a CertificateSigningRequest.",
    action: "Approves and signs certificates of kubelets.",
    check:
      "A SubjectAccessReview for the requester. The finished certificate must have exactly the approved subject, " +
      "and no name of the API server or of another node. A renewal does not outlive the node's removal.",
    controllers: ["certificate-controller"],
  },
  {
    trigger: "A tenant writes a workload, its rollout annotations or its autoscaler.",
    action: "Creates and changes pods, ReplicaSets, Jobs, PVCs and ResourceClaims, and hashes Secrets.",
    check:
      "Only in the namespace of the workload. Pod security and quotas admit each pod. " +
      "The checksum of a Secret is salted and has 32 bits.",
    controllers: [
      "config-restart-controller",
      "cronjob-controller",
      "daemon-set-controller",
      "deployment-controller",
      "ephemeral-volume-controller",
      "horizontal-pod-autoscaler",
      "job-controller",
      "replicaset-controller",
      "replication-controller",
      "resource-claim-controller",
      "rollout-guard",
      "service-traffic-controller",
      "statefulset-controller",
      "ttl-after-finished-controller",
    ],
  },
  {
    trigger: "A tenant writes a PersistentVolumeClaim (PVC) or a VolumeSnapshot, or a node reports its volumes.",
    action: "Creates and binds PersistentVolumes and VolumeSnapshotContents, and has kubelets copy and delete data.",
    check:
      "A data source must be in the same namespace, and bound in both directions by UID. " +
      "Directory names come from UIDs. A node's inventory counts only for its own volumes.",
    controllers: [
      "attachdetach-controller",
      "expand-controller",
      "local-volume-provisioner",
      "local-volume-snapshotter",
      "local-volume-use-controller",
      "persistent-volume-binder",
      "snapshot-controller",
    ],
  },
  {
    trigger: "An administrator creates a Backup, BackupRule, Restore or VolumeMove.",
    action:
      "Reads and restores all objects, runs hooks, replaces the data of volumes and host paths, deletes their pods, " +
      "and pins their workloads to another node.",
    check:
      "No built-in role may write these kinds. A hook runs only in the pod that declares it. A host path is read " +
      "only if a BackupRule includes it, and is overwritten only if a Restore names it. " +
      "A PVC receives only files that were saved from its namespace, unless the Restore has its UID.",
    controllers: ["backup-controller", "volume-move-controller"],
    administratorIn: ["app/leader/controllers.host.ts", "features/backup/app/restored-backup.host.ts"],
  },
  {
    trigger: "A node's inventory has a copy of a local volume that is newer than the volume's record.",
    action: "Lists the copy, keeps pods off the volume, and deletes its pods until an administrator chooses.",
    check:
      "The label must have the PersistentVolume's UID, which only a node that has had the volume is told. " +
      "No file is deleted, and the volume is never switched.",
    controllers: ["volume-record-controller"],
  },
  {
    trigger: "A tenant claims a replicated volume, or its node stops reporting.",
    action: "Copies the volume to another node, fences and deletes its pods, and switches it to the copy.",
    check:
      "Only volumes and pods of one namespace on one node are affected. The primary serves only the standby that the " +
      "leader has named. The standby confines the receiver to one volume, within twice the claim's size.",
    controllers: ["volume-replication-controller"],
  },
  {
    trigger: "Root on a server runs `agent rotate-credentials`.",
    action: "Removes the named nodes, deletes bootstrap tokens, and removes the pod network keys of former members.",
    check: "Only the admin socket starts a rotation, and its owner can read the CA keys anyway.",
    administratorIn: ["app/leader/credential-rotation.host.ts", "app/server/admin-socket.host.ts"],
  },
  {
    trigger: "A tenant writes an Ingress, a Gateway or a route.",
    action: "Claims hosts, orders certificates, reads and writes Secrets, and creates a Service for a Gateway.",
    check:
      "A host has one owner, and DNS-01 needs a zone that lists the namespace. Objects are created in the same " +
      "namespace, and others are read only with a ReferenceGrant. Only Secrets that kubun issued are replaced. " +
      "Only the IngressClass, which an administrator writes, asks for the floating address in kube-system.",
    controllers: [
      "gateway-controller",
      "host-claim-controller",
      "ingress-certificates-controller",
      "ingress-controller",
      "route-report-controller",
    ],
  },
  {
    trigger: "A tenant writes a Service, or a node reports its metrics ports.",
    action: "Writes endpoints, and assigns node addresses and ports.",
    check:
      "Selectors match pods of the same namespace only. Addresses come from an administrator's AddressPools or from " +
      "nodes, and a metrics port must lie in the pod range of its node.",
    controllers: [
      "endpoint-controller",
      "endpointslice-controller",
      "endpointslicemirroring-controller",
      "service-controller",
    ],
  },
  {
    trigger: "A tenant lists earlier pods in a workload's annotation kubun.dev/files-from.",
    action: "Lists their UIDs in an annotation of their Node.",
    check: "An entry can only delay a deletion. The list is limited in size, and namespaces take turns in it.",
    controllers: ["kept-files-controller"],
  },
  {
    trigger: "A tenant creates a ServiceAccount token Secret.",
    action: "Requests a token.",
    check: "The ServiceAccount must be in the namespace of the Secret.",
    controllers: ["service-account-token-controller"],
  },
  {
    trigger: "A user deletes an owner, a namespace or a CRD.",
    action: "Deletes the objects that depend on it.",
    check:
      "Only someone who can write the dependent object can set its owner, and owners in other namespaces are ignored.",
    controllers: ["customresourcedefinition-controller", "generic-garbage-collector", "namespace-controller"],
  },
  {
    trigger: "A user deletes a claim or a namespace, or a node reports a directory as deleted.",
    action: "Keeps its files, objects and images, and erases them when they expire.",
    check:
      "The records are cluster-scoped, no built-in role may read them, and their number and size are limited. Saved " +
      "objects are sealed with a key in the record. A node's mark erases only that node's directories, and never a " +
      "volume's. `agent undelete` acts as its user.",
    controllers: ["deleted-claim-controller", "deleted-namespace-controller"],
  },
  {
    trigger: "A node changes its Node, Lease or ResourceSlices, or stops reporting.",
    action: "Taints the node, deletes its pods, removes its record, or promotes it to a server.",
    check: "NodeRestriction limits a node to its own objects. A promotion requires a server join token.",
    controllers: ["device-taint-eviction-controller", "node-controller", "pod-garbage-collector"],
    administratorIn: ["app/leader/membership.ts"],
  },
  {
    trigger: "Any change of the objects that these controllers watch.",
    action: "Writes status, finalizers and fixed objects of the cluster.",
    check: "No tenant or worker chooses the content or the target beyond its own object.",
    controllers: [
      "bootstrap-signer",
      "cluster-dns-controller",
      "clusterrole-aggregation-controller",
      "disruption-controller",
      "flowschema-controller",
      "kube-apiserver-serving-clustertrustbundle-publisher",
      "podcertificaterequestcleaner",
      "pv-protection-controller",
      "pvc-protection-controller",
      "resourcequota-controller",
      "root-ca-cert-publisher",
      "service-account-controller",
      "service-cidr-controller",
      "snapshot-definitions-controller",
      "storage-version-migrator-controller",
      "token-cleaner",
      "unserved-features-controller",
      "unused-claims-controller",
      "validatingadmissionpolicy-status-controller",
      "volumeattributesclass-protection-controller",
    ],
  },
];

const otherComponents: readonly Deputy[] = [
  {
    trigger: "A tenant creates a pod that fits on no node.",
    action: "The scheduler preempts pods. The node autoscaler creates machines and join tokens, and drains nodes.",
    check: "Priorities and quotas. Only administrators write NodePools, which limit the number of machines.",
  },
  {
    trigger: "An object of a tenant or a node has a problem.",
    action: "The alert sender reads all objects, and posts the problem's text to a webhook.",
    check: "Only administrators write AlertReceivers, which choose the address.",
  },
  {
    trigger: "A tenant or a node causes a problem, a crash, a release or a reboot.",
    action: "The leader records it in the timeline, which is in the store.",
    check: "The entry belongs to the object's namespace or node. The largest owner loses its entries first.",
  },
  {
    trigger: "A user or a worker writes a tag, or drops the last reference to a digest.",
    action: "Adds the ClusterImage for the tag's digest, and deletes untagged digests that nothing refers to.",
    check: "The new entry keeps the tag's repository, node and role. A reference can only delay a deletion.",
    controllers: ["image-collector"],
  },
  {
    trigger: "A tenant annotates a Service with the names of a shared network.",
    action: "Cluster DNS answers those names in other namespaces.",
    check: "Both Namespaces have the network's label, which only an administrator can set.",
  },
  {
    trigger: "A worker writes a ClusterImage.",
    action: "Other nodes copy the image, and run it for pods that name it.",
    check: "NodeRestriction limits it to tags in its own repositories below kubun.local. Digests are verified.",
  },
];

/** The CLI has an administrator's permissions, files and terminal. test/attack/neighbor attacks it. */
const commands: readonly Deputy[] = [
  {
    trigger:
      "A tenant writes stored variables, images, image pins or releases, and an administrator deploys or rolls back.",
    action: "The CLI reads local files and shell variables, and has objects written as the administrator.",
    check:
      "Only local input selects services, files, images and grants. A release restores only the application's own " +
      "kinds, in its namespace, where Pod Security applies. Settings that another user has chosen need confirmation.",
  },
  {
    trigger: "A tenant writes any object, and an administrator runs a command for the whole cluster.",
    action: "The CLI prunes images, drains nodes and replaces keys in all namespaces.",
    check: "An object that cannot be handled is skipped and reported. What it may depend on is kept.",
  },
  {
    trigger: "A tenant's names, annotations, Events or termination messages appear in a problem.",
    action: "The CLI prints them, suggests commands, and writes the support archive.",
    check: "Text is bounded and kept on one line, and arguments are quoted. The archive keeps only declared fields.",
  },
];

export const deputies: readonly Deputy[] = [...handlers, ...controllers, ...otherComponents, ...commands];
