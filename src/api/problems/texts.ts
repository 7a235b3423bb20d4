/**
 * The codes of all problems, with their English texts. Scripts and translations depend on codes and placeholders, so
 * both never change. `{kind}`, `{name}` and `{namespace}` are those of the object; the others are parameters.
 */
export const problemTexts = {
  StoreWithoutLeader: {
    what: "This server knows no leader of the store, so it can change nothing. Running pods go on.",
    remedy:
      'Run "agent status" on another server first, because this one may only be cut off. Otherwise start the servers that are down: {needed} of the {voters} voters must run and reach each other. If they have new addresses, see "agent member update --help". If they are lost for good, see "agent recover --help".',
  },
  ServerCutOff: {
    what: "The server {name} is cut off from the store, which works on the other servers.",
    remedy:
      'Let the port of the store (--peer-port, 2380/tcp) pass between {name} and the other servers, in both directions. Meanwhile run "agent status" on {server}. Do not recover the cluster.',
  },
  OnlyVoterDown: {
    what: "This server does not reach {voter}, the only voter of the store, so it can change nothing. Running pods go on.",
    remedy:
      'Start the agent on {voter}, and check the network to it. If it has a new address, see "agent member update --help". If it is lost for good, see "agent recover --help".',
  },
  DiskSlow: {
    what: "The disk of the server {name} is too slow for the store. Changes can time out, and nodes can seem not ready.",
    remedy:
      'Stop or limit the program that keeps the disk busy ("iotop" shows it), or move the data directory to an SSD. The problem ends two minutes after the last stall.',
  },
  MemberDown: {
    what: "The server {name} does not answer the leader. The store survives {spare} more failures.",
    remedy: "Start the agent on {name}. If the machine is lost for good, remove it from the cluster.",
  },
  MemberLostWrites: {
    what: "The disk of {name} has lost {entries} writes that it had confirmed.",
    remedy:
      "Check the disk, and turn off write caches that do not survive a loss of power. This report ends when the agents of all servers have restarted, one after another.",
  },
  NodeAgentImpaired: {
    what: "The kubelet, a driver, a device or another node agent cannot do all of its work on the node {name}.",
    remedy: "Do what the message advises. The node still runs pods.",
  },
  ComponentUnhealthy: {
    what: 'The component "{component}" of the node {name} does not work.',
    remedy:
      "Do what the message advises, or remove the cause that it names. A component that has failed starts again by itself.",
  },
  ServersUnreachable: {
    what: "The worker {name} cannot use the API of the servers. Its running pods go on.",
    remedy: 'Check the network between this machine and the servers, and run "agent status" on a server.',
  },
  NodeSilent: {
    what: "The node {name} has stopped reporting. Pods on it: {pods}.",
    remedy: 'Check that the machine is on and reaches the servers. Run "agent status" and "agent check" there.',
  },
  NodeOffline: {
    what: "The node {name} is off-line. Its pods stay there, and are not replaced: {pods}.",
    remedy: 'Restore its link. If the machine will stay off, run "kubectl label node {name} kubun.dev/keep-pods-".',
  },
  NodeNotReturned: {
    what: "The worker {name} has not returned since the cluster was restored. Pods on it: {pods}.",
    remedy:
      'Start its machine. If it runs, stop its agent and run "agent join SERVER --token-file FILE" there, which keeps its volumes. If it is lost, "agent delete node {name}" lets other nodes run its pods.',
  },
  NodeMustJoin: {
    what: "The node {name} cannot return to the restored cluster by itself. Pods on it: {pods}.",
    remedy:
      'Stop its agent and run "agent join SERVER --token-file FILE" there, which keeps its volumes. If it is lost, "agent delete node {name}" lets other nodes run its pods.',
  },
  NodeInOldCluster: {
    what: "The worker {name} stays with the cluster of the backup, which still works. Pods on it: {pods}.",
    remedy:
      'To go on without it, run "agent delete node {name}". To move it here, stop the old servers and its agent, and run "agent join SERVER" there.',
  },
  NodeNotReady: {
    what: "The node {name} reports that it cannot run pods. Pods on it: {pods}.",
    remedy: 'Run "agent check" on the node, and read the log of its agent.',
  },
  NodeMemoryPressure: {
    what: "The node {name} is short of memory and evicts pods.",
    remedy: "Give the largest pods memory requests and limits, or add memory or nodes.",
  },
  NodeDiskPressure: {
    what: "The node {name} is short of disk space and evicts pods.",
    remedy: "Free space on the disk of its data directory, or enlarge the disk.",
  },
  NodePidPressure: {
    what: "The node {name} has too many processes and evicts pods.",
    remedy: "Find the pod that starts them, or raise kernel.pid_max.",
  },
  NodePoolHalted: {
    what: "The pool {name} removes and replaces no nodes, because too many nodes are not ready.",
    remedy:
      'Repair the network or the machines. If a machine is lost for good, "kubectl delete node NODE" lets the pool delete it.',
  },
  MachineNotDeleted: {
    what: "The pool {name} keeps a machine that is broken or no longer wanted.",
    remedy:
      "Move or delete the data or the pod that the message names, or remove the annotation. If the pool has no room for a replacement, raise maxNodes or delete the Node. If the provider fails, repair it.",
  },
  CertificateEnds: {
    what: "Certificates of the node {name} end soon or have ended.",
    remedy: "Start the node. It renews them when it reaches a server.",
  },
  CertificateRenewalFailed: {
    what: "The node {name} could not renew its certificates.",
    remedy: 'Remove the cause, then run "agent certs rotate" on the node.',
  },
  CertificateNotYetValid: {
    what: "Certificates of the node {name} are not valid yet.",
    remedy: "Set the clocks of all nodes, and turn on NTP.",
  },
  AuthorityEnds: {
    what: "A certificate authority of the node {name} ends within a year.",
    remedy: 'Replace it with "agent certs rotate --authority".',
  },
  ScheduledSnapshotFailed: {
    what: "The server {node} cannot make the scheduled snapshots of the store.",
    remedy:
      "Repair the target, or start the servers with another --snapshot-target or other keys. The leader tries again within 15 minutes, and at once when it starts.",
  },
  ScheduledSnapshotLate: {
    what: "A scheduled snapshot of the store is late.",
    remedy: "Start all servers with the same --snapshot-schedule, and check that they reach its target.",
  },
  OldSnapshotsNotDeleted: {
    what: "The server {node} makes the scheduled snapshots, but cannot delete old ones.",
    remedy: "Allow it to list and delete files in the target. It tries again after the next snapshot.",
  },
  AlertReceiverFailing: {
    what: "Alerts do not reach the receiver {name}.",
    remedy: 'Repair the receiver or the way to it, or give the right URL with "agent alert add {name} URL".',
  },
  ImageNotCopied: {
    what: "Only the node {node} can supply the loaded image {image}. The image is lost if that node fails.",
    remedy:
      'Remove the cause, and a second node copies it by itself. "agent image save" writes it to a file meanwhile.',
  },
  ImageUnavailable: {
    what: "No ready node has the loaded image {image}, so new pods cannot start with it.",
    remedy:
      'Start a node that has it, or load it again with "agent image load". If it is no longer needed, run "agent delete clusterimage {name}".',
  },
  ExtensionUnavailable: {
    what: "The extension server of {name} does not answer. Namespaces cannot be deleted meanwhile.",
    remedy: "Repair the pods of the extension, or delete the APIService.",
  },
  ClaimNotBound: {
    what: "The claim has no volume.",
    remedy: "Check that its StorageClass exists and offers this size and access mode.",
  },
  ClaimLost: {
    what: "The volume {volume} of the claim is gone.",
    remedy: "Restore the PersistentVolume, or replace the claim and restore its data from a backup.",
  },
  BackupFailed: {
    what: "The last backup to {location} has failed.",
    remedy:
      'Remove the cause, and run "agent backup create". A schedule tries again by itself within 15 minutes. To give up this place, run "agent backup delete {name}".',
  },
  BackupIncomplete: {
    what: "The last backup to {location} lacks some of its parts.",
    remedy: 'Remove the cause, and run "agent backup create". A schedule tries again by itself within an hour.',
  },
  BackupRepositorySubstituted: {
    what: "A repository in {location} was replaced by one with another key. kubun neither writes to it nor restores from it.",
    remedy:
      'Treat whoever can write to this backup target as compromised. Put the original repository back, or back up to another target with "agent backup create --to".',
  },
  BackupLate: {
    what: "The schedule {name} has not made a complete backup to {location} in time.",
    remedy: '"agent backup list" shows whether one fails or still runs. "agent backup delete" ends one that hangs.',
  },
  BackupNotVerified: {
    what: "No backup in {location} has ever been verified.",
    remedy: "Verify one: the cluster then reads and checks all of its data. A schedule does that each week.",
  },
  BackupVerificationFailed: {
    what: "The backup {name} in {location} is damaged, or cannot be read.",
    remedy:
      'Remove the cause, and run "agent backup verify". If data is damaged, make a backup to another place at once.',
  },
  BackupNotDeleted: {
    what: "The data of the old backup {name} cannot be deleted.",
    remedy:
      'Remove the cause, and the cluster tries again within a minute. "agent delete backup.kubun.dev {name}" leaves the data where it is.',
  },
  BackupScheduleInvalid: {
    what: "The schedule {name} makes no backups, because its times cannot be read.",
    remedy: 'Give it others: agent backup schedule "0 3 * * *" --name {name}',
  },
  BackupScheduleSuspended: {
    what: "The schedule {name} makes no backups, because the cluster was restored.",
    remedy: 'If this is no practice, and the old cluster is gone, run "agent backup schedule --name {name}".',
  },
  RestoreFailing: {
    what: "A restore from the backup {backup} does not get on.",
    remedy: 'Remove the cause, and it goes on by itself. "agent delete restore.kubun.dev {name}" gives it up.',
  },
  RestoreFailed: {
    what: "A restore from the backup {backup} has failed. No files were replaced.",
    remedy: 'Remove the cause and restore again. "agent delete restore.kubun.dev {name}" ends this problem.',
  },
  VolumeRestoring: {
    what: "The files of the volume are being restored from a backup.",
    remedy: "Wait. Its pods start when all files are there.",
  },
  VolumeMissingWithBackup: {
    what: "The files of the volume are gone from the node {node}. Pods with this claim do not start. The newest backup is {age} old.",
    remedy:
      'Bring back the disk, or restore the backup: "agent volume restore {claim}". With --empty, that accepts an empty volume.',
  },
  VolumeNodeLostWithBackup: {
    what: "The volume lies on the node {node}, which is not ready or deleted. The newest backup is {age} old.",
    remedy:
      'Bring the node back. Or start the pods elsewhere from the backup, without what they wrote since: "agent volume restore {claim}".',
  },
  FailoverNotPossible: {
    what: "The claim asks for a failover, and would not get one if its node were lost.",
    remedy: "Change what the message names.",
  },
  VolumeMissing: {
    what: "The files of the volume are gone from the node {node}, which has had them since {usedSince}. Pods with this claim do not start.",
    remedy:
      'Restore the files: bring back the disk, or put a copy into kubelet/volumes/{folder} below the data directory of {node}. Or accept an empty volume: "agent volume restore {claim} --empty".',
  },
  VolumeNodeLost: {
    what: "The volume lies on the node {node}, which is not ready or deleted. The cluster has no other copy of it.",
    remedy:
      'Bring the node back, or let it join again with its data directory. If its disk is lost for good, accept an empty volume elsewhere: "agent volume restore {claim} --empty --node NODE".',
  },
  VolumeUnknown: {
    what: "The folder {folder} holds the files of a volume that the cluster does not know. Its last claim was {claim}.",
    remedy:
      'Give it to a claim with "agent volume restore CLAIM --folder {folder}", or delete it with "agent volume delete {folder}".',
  },
  SnapshotUnknown: {
    what: "The folder {folder} holds a snapshot of a volume that the cluster does not know.",
    remedy:
      'Copy what you need from kubelet/snapshots on the node, then delete it with "agent volume delete {folder}".',
  },
  VolumeMoveFailed: {
    what: "The volume {volume} could not be moved. Its files are still on the node {node}.",
    remedy: 'Remove the cause and move it again. "agent delete volumemove {name}" ends this problem.',
  },
  PodsNotCreated: {
    what: "The API refuses to create its pods.",
    remedy: "Change the pod template, or the quota or policy that the message names.",
  },
  PodUnschedulable: {
    what: "No node can take the pod.",
    remedy: "Lower its requests, loosen its node selector or affinity, or add a node.",
  },
  ImageNotPulled: {
    what: "The image {image} cannot be pulled.",
    remedy:
      'Check its name and tag. Load an own image with "docker save IMAGE | agent image load -". A private registry needs imagePullSecrets.',
  },
  ContainerConfigInvalid: {
    what: "The container {container} cannot be configured.",
    remedy: "Create the ConfigMap, Secret or key that the message names, or correct the pod template.",
  },
  ContainerNotStarted: {
    what: "The command of the container {container} cannot be started.",
    remedy: "Check that the command exists in the image, is executable, and is built for the node's processor.",
  },
  PodOutOfMemory: {
    what: "The container {container} was killed for lack of memory (limit: {limit}, restarts: {restarts}).",
    remedy: "Raise its memory limit, or make the program use less.",
  },
  PodCrashing: {
    what: "The container {container} keeps ending with exit code {exitCode} (restarts: {restarts}).",
    remedy: "Read the log of its last run.",
  },
  PodExiting: {
    what: "The container {container} ends without an error and is started again (restarts: {restarts}).",
    remedy: "A server must stay in the foreground. Use a Job for a program that is meant to end.",
  },
  PodFailed: {
    what: "The pod has failed and is not started again.",
    remedy: "Read its log, then delete it.",
  },
  PodNotStarted: {
    what: "The pod has a node, but its containers have not started.",
    remedy: "Its Events tell what it waits for, such as an image, a volume or an init container.",
  },
  PodNotReady: {
    what: "The pod runs, but is not ready and gets no requests.",
    remedy: "Check that the program listens at the port of its readiness probe, on 0.0.0.0 and not only on localhost.",
  },
  RolloutStuck: {
    what: "The roll-out makes no progress: {updated} of {desired} pods are new, {available} are available.",
    remedy: "Repair the new pods, or go back to the previous version.",
  },
  JobFailed: {
    what: "The Job {job} has failed.",
    remedy: "Read the log of its pods. Delete the Job when the cause is removed.",
  },
  ServiceWithoutEndpoints: {
    what: "The Service has no endpoints, because no pod has the labels {selector}.",
    remedy: "Make its selector match the labels of the pods, or delete it.",
  },
  ServiceBehindNat: {
    what: "Other sites cannot reach the pod {pod} of this Service, because it has the address of the node {node}, which is behind NAT.",
    remedy:
      "Run the pod without hostNetwork. If only other pods call it, it is enough to give the sites different networks.",
  },
  ServicePortUnknown: {
    what: "The Service sends requests to the port named {port}, which none of its pods has.",
    remedy: "Give a port of the container this name, or use a number as targetPort.",
  },
  ServiceWithoutAddress: {
    what: "The load balancer has no address.",
    remedy: "Check that no other Service has its ports, and that its address pool has a free address.",
  },
  LoadBalancerImpaired: {
    what: "The load balancer has an address, but some or all of its clients cannot reach it.",
    remedy: "Give the Service ports and addresses that are free, and a ready node in the network of its address.",
  },
  IngressServiceMissing: {
    what: "The Ingress leads to the Service {service}, which does not exist.",
    remedy: "Create the Service in the namespace {namespace}, or correct the Ingress.",
  },
  IngressPortMissing: {
    what: "The Ingress leads to port {port} of the Service {service}, which has no such port.",
    remedy: "Name a port of the Service, not of the container.",
  },
  IngressHostTaken: {
    what: "A host of the {kind} belongs to another namespace.",
    remedy:
      "Choose another host. An administrator can add {namespace} to spec.sharedWith of its HostClaim, or delete a claim that is unused.",
  },
  IngressClassUnserved: {
    what: "No controller serves the class {subject} of the Ingress.",
    remedy:
      "Let kubun serve this class, or install its controller. If kubun serves other classes already, add it to their list.",
  },
  IngressClassMissing: {
    what: "The Ingress has no class, so no controller serves it.",
    remedy: "Give it the class kubun.",
  },
  RouteAnnotationRefused: {
    what: "The {kind} answers 503, because kubun cannot honour its annotation {subject}.",
    remedy: "Correct the annotation. Remove it only if the route is safe without it.",
  },
  RouteDataUnusable: {
    what: "The {kind} answers 503, because the {subject} cannot be used.",
    remedy: "Create or correct that object, or name another one in the annotation.",
  },
  RoutePortTaken: {
    what: "The {kind} gets no requests on a port that the load balancer {subject} has.",
    remedy: "Give one of the two another port, or let the program behind the load balancer serve the {kind}.",
  },
  RouteServiceFails: {
    what: "Routes on the node {name} refuse requests, because a service that they need cannot be used.",
    remedy: "Do what the message advises. The problem ends with the next good answer, or after five minutes.",
  },
  RouteIncomplete: {
    what: "A part of the {kind} is not served.",
    remedy: "Correct what the message names.",
  },
  IngressSecretMissing: {
    what: "The Secret {secret} with the certificate does not exist.",
    remedy: "Create the Secret, or remove secretName to get a certificate from the cluster.",
  },
  IngressCertificateFailed: {
    what: "The Ingress has no usable certificate.",
    remedy:
      "For Let's Encrypt, the host must lead to a node from the internet. An own certificate must name the host and fit its key.",
  },
  PodStuckTerminating: {
    what: "The pod was deleted, but is still there.",
    remedy: "Look at its finalizers, and at the log of the agent on its node.",
  },
  StuckTerminating: {
    what: "The {kind} was deleted, but is still there. It waits for: {finalizers}.",
    remedy: "Delete what still uses it, or start the controller that the finalizer names.",
  },
} satisfies Record<string, ProblemText>;

export type ProblemCode = keyof typeof problemTexts;

export interface ProblemText {
  readonly what: string;
  readonly remedy: string;
}

export type ProblemTexts = Readonly<Record<ProblemCode, ProblemText>>;

interface Explainable {
  readonly code: ProblemCode;
  readonly object: object;
  readonly parameters: Readonly<Record<string, string | number>>;
}

export function explainProblem(
  { code, object, parameters }: Explainable,
  texts: ProblemTexts = problemTexts,
): ProblemText {
  const values: Readonly<Record<string, unknown>> = { ...object, ...parameters };
  const fill = (text: string) => text.replace(/\{(\w+)\}/g, (whole, name: string) => String(values[name] ?? whole));
  return { what: fill(texts[code].what), remedy: fill(texts[code].remedy) };
}
