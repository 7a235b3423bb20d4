/**
 * Declares the problems of nodes, the store, workloads and Services. `src/api/problems/README.md` explains how to add a
 * problem.
 */
import {
  type ComponentProblemCode,
  nodeDownCodes,
  type ProblemDefinition,
  type ProblemReport,
} from "#api/problems/index.ts";
import { manifestProblemDefinitions } from "./manifest-definitions.ts";

export type HealthFinding = ProblemReport<keyof typeof healthProblemDefinitions | ComponentProblemCode>;

export const healthProblemDefinitions = {
  AgentDown: {
    severity: "critical",
    what: "The agent on node {name} is not running or not responding.",
    remedy:
      'Fix the cause, and start it with "systemctl start kubun" or "agent up". "journalctl -u kubun" shows the service log.',
  },
  ApiUnavailable: {
    severity: "critical",
    dependsOn: [
      "AgentDown",
      "StoreFailed",
      "ComponentStarting",
      "ApiConnectionsFull",
      "ConntrackFull",
      "StoreDiskFull",
    ],
    what: "The API server is unreachable or not ready, so the state of the cluster is unknown.",
    remedy: 'Fix the cause in the message. If the server runs on another machine, run "agent status" there.',
  },
  CheckIncomplete: {
    severity: "warning",
    dependsOn: ["SecretsUnreadable"],
    what: "These parts of the cluster could not be read, so they may have problems: {sources}.",
    remedy:
      'Fix the cause in the message. If you can read only one namespace, specify it: "agent status -n NAMESPACE".',
  },
  StoreWithoutLeader: {
    severity: "critical",
    what: "This server cannot find a store leader, so it cannot accept writes. Existing pods keep running.",
    remedy:
      'Run "agent status" on the other servers first, because this one may only be cut off, or their stores may have failed. Start any that are down: {needed} of the {voters} voters must work and reach each other. If they have new addresses, see "agent member update --help". If they are permanently lost, see "agent recover --help".',
  },
  ServerPartitioned: {
    severity: "critical",
    what: "Server {name} is cut off from the store, which is still working on the other servers.",
    remedy:
      'Open the store port (--peer-port, 2380/tcp) between {name} and the other servers, in both directions. Meanwhile run "agent status" on {server}. Do not recover the cluster.',
  },
  OnlyVoterDown: {
    severity: "critical",
    what: "This server cannot reach {voter}, the store's only voter, so it cannot accept writes. Existing pods keep running.",
    remedy:
      'Start the agent on {voter}, and check the network to it. If it has a new address, see "agent member update --help". If it is permanently lost, see "agent recover --help".',
  },
  MemberDown: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "Server {name} is not responding to the leader. The store can tolerate {spare} more failures.",
    remedy:
      'Start the agent on {name}. If it is running, run "agent status" there. If the machine is permanently lost, run "agent member remove {name}".',
  },
  MemberLostWrites: {
    severity: "critical",
    what: "The disk of {name} has lost {entries} writes that it had acknowledged.",
    remedy:
      "Check the disk, and turn off write caches that do not survive a power failure. This problem clears when the agents of all servers have restarted, one after another.",
  },
  ServersUnreachable: {
    severity: "critical",
    dependsOn: ["AgentDown", "NodeRemoved", "NodeCloned", "ConntrackFull"],
    what: "Worker {name} cannot use the API servers. This does not stop the pods that are running.",
    remedy: 'Check the network between this machine and the servers, and run "agent status" on a server.',
  },
  NodeNotReporting: {
    severity: "critical",
    dependsOn: ["AgentDown", "ComponentStarting", "ComponentUnhealthy", "HealthUnknown"],
    what: "Node {name} has stopped reporting. Pods on it: {pods}.",
    remedy: 'Check that the machine is on and can reach the servers. Run "agent status" and "agent check" there.',
  },
  NodeShutDown: {
    severity: "warning",
    dependsOn: ["AgentDown", "ComponentStarting"],
    what: "Node {name} was shut down. Pods that wait for it: {pods}.",
    remedy: 'Unless it is rebooting, start its machine, or run "systemctl restart kubun" there.',
  },
  NodeOffline: {
    severity: "warning",
    dependsOn: ["AgentDown"],
    what: "Node {name} is offline. Its pods stay there and are not replaced: {pods}.",
    remedy:
      'Restore its network connection. If the machine will stay off, run "kubectl label node {name} kubun.dev/keep-pods-".',
  },
  NodeNotReconnected: {
    severity: "critical",
    what: "Worker {name} has not returned since the cluster was restored. Pods on it: {pods}.",
    remedy:
      'Start its machine. If it is already running, stop its agent and run "agent join SERVER --token-file FILE" there, which keeps its volumes. If it is lost, "agent delete node {name}" lets other nodes run its pods.',
  },
  NodeMustRejoin: {
    severity: "critical",
    what: "Node {name} cannot return to the restored cluster by itself. Pods on it: {pods}.",
    remedy:
      'Stop its agent and run "agent join SERVER --token-file FILE" there, which keeps its volumes. If it is lost, "agent delete node {name}" lets other nodes run its pods.',
  },
  NodeInOldCluster: {
    severity: "critical",
    what: "Worker {name} is staying with the original cluster, which is still running. Pods on it: {pods}.",
    remedy:
      'To continue without it, run "agent delete node {name}". To move it here, stop the old servers and its agent, and run "agent join SERVER" there.',
  },
  NodeNotReady: {
    severity: "critical",
    dependsOn: ["CniNotInstalled", "KubeletStalled"],
    what: "Node {name} reports that it cannot run pods. Pods on it: {pods}.",
    remedy: 'Run "agent check" on the node, and read the agent log.',
  },
  ClockSkew: {
    severity: "warning",
    what: "The clock on node {name} differs from the clock on {reference} by about {difference}. Certificates, tokens and schedules depend on it.",
    remedy: 'Turn on NTP on both machines, for example with "timedatectl set-ntp true".',
  },
  WorkloadWaitsForNode: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "The {kind} {name} is waiting for node {node}, where a pod may still be running or writing to its volume.",
    remedy:
      "Bring {node} back, or make sure that its machine is off and then release it. Releasing a machine that is still running can corrupt data.",
  },
  VolumeNotFenceable: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "The {kind} {name} is waiting for node {node} despite its fence: the volume {volume} may still be mounted there, and a second mount would corrupt its {fileSystem} file system.",
    remedy: "Bring {node} back, or make sure that its machine is off and then release it.",
  },
  NodeOutOfService: {
    severity: "warning",
    what: "Node {name} is back, but runs no pods because it is still marked as out of service.",
    remedy: "Remove the taint.",
  },
  NodeMemoryPressure: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "Node {name} is low on memory and is evicting pods.",
    remedy: "Give the largest pods memory requests and limits, or add memory or nodes.",
  },
  NodeDiskPressure: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "Node {name} is low on disk space or inodes and is evicting pods.",
    remedy:
      'Run "df -h" and "df -i" for its data directory. Delete files, or enlarge the disk. The node accepts pods again five minutes later.',
  },
  NodePidPressure: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "Node {name} has too many processes and is evicting pods.",
    remedy: "Find the pod that starts them, or raise kernel.pid_max.",
  },
  CertificateExpiring: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "Certificates on node {name} have expired or will expire soon.",
    remedy: "Start the node. It renews them when it reaches a server.",
  },
  CertificateRenewalFailed: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "Node {name} could not renew its certificates.",
    remedy: 'Fix the cause, then run "agent certs rotate" on the node.',
  },
  CertificateNotYetValid: {
    severity: "critical",
    what: "Certificates on node {name} are not valid yet.",
    remedy: "Set the clocks of all nodes, and turn on NTP.",
  },
  CaExpiring: {
    severity: "warning",
    what: "A CA certificate on node {name} expires within a year.",
    remedy: 'Rotate it with "agent certs rotate --ca".',
  },
  ScheduledSnapshotFailed: {
    severity: "critical",
    what: "Server {node} cannot take scheduled snapshots of the store.",
    remedy:
      "Repair the target, or start the servers with another --snapshot-target or other credentials. The leader retries within 15 minutes, and immediately on startup.",
  },
  ScheduledSnapshotOverdue: {
    severity: "critical",
    what: "A scheduled snapshot of the store is late.",
    remedy: "Start all servers with the same --snapshot-schedule, and check that they can reach the snapshot target.",
  },
  ScheduledSnapshotMissing: {
    severity: "warning",
    what: "The newest scheduled snapshot of the store no longer exists on {node}.",
    remedy:
      "Stop whatever removes it, or mount its disk again. The leader replaces it within two minutes. If the replacement is lost too, restart the leader's agent.",
  },
  OldSnapshotsNotDeleted: {
    severity: "warning",
    what: "Server {node} takes scheduled snapshots but cannot delete old ones.",
    remedy: "Allow it to list and delete files in the target. It tries again after the next snapshot.",
  },
  ImagesRestoring: {
    severity: "warning",
    what: "The loaded images are being restored from a snapshot.",
    remedy: "Wait. Pods start when their images are back.",
  },
  ImageNotCopied: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "Only the node {node} can supply the loaded image {image}. The image is lost if that node fails.",
    remedy:
      'Fix the cause, and a second node copies it automatically. Until then, "agent image save" can save it to a file.',
  },
  ImageUnavailable: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "No ready node has the loaded image {image}, so new pods cannot start with it.",
    remedy:
      'Start a node that has it, or load it again with "agent image load". If it is no longer needed, run "agent delete clusterimage {name}" and "agent image prune".',
  },
  WebhookUnavailable: {
    severity: "critical",
    what: "The admission webhook {webhook} has no ready pod behind the Service {service}, so the API rejects every request that the webhook must check.",
    remedy: 'Repair its pods. If its application was uninstalled, run "agent delete {resource} {name}".',
  },
  ExtensionUnavailable: {
    severity: "warning",
    what: "The extension server of {name} is not responding. Namespaces cannot be deleted until it does.",
    remedy: "Fix the extension's pods, or delete the APIService.",
  },
  ClaimNotBound: {
    severity: "warning",
    what: "The claim is not bound to a volume.",
    remedy: "Fix the cause in the message. If there is none, the cause is unknown.",
  },
  VolumeNotDeleted: {
    severity: "warning",
    dependsOn: nodeDownCodes,
    what: "The volume {name} no longer has a claim, but its files cannot be deleted.",
    remedy: "Fix the cause. The cluster retries the deletion.",
  },
  ClaimLost: {
    severity: "critical",
    what: "The claim's volume {volume} no longer exists.",
    remedy: "Restore the PersistentVolume, or replace the claim and restore its data from a backup.",
  },
  PodsNotCreated: {
    severity: "critical",
    what: "The API server rejects its pods.",
    remedy: "Fix the cause in the message. The controller then retries.",
  },
  PodUnschedulable: {
    severity: "critical",
    dependsOn: [
      ...nodeDownCodes,
      "NodeDiskPressure",
      "NodeMemoryPressure",
      "NodePidPressure",
      "DiskNotWritable",
      "NodeOutOfService",
    ],
    what: "The pod cannot be scheduled on any node.",
    remedy: 'The message has the scheduler\'s reasons. "agent plan" shows what each node lacks.',
  },
  PodNodeDown: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "The pod is on node {node}, which is down, and no other replica is ready.",
    remedy: "Bring the node back. A pod that needs nothing on that node is replaced automatically.",
  },
  CauseHidden: {
    severity: "critical",
    what: "The cause is in a part of the cluster that you may not read, such as a node.",
    remedy: 'Ask a cluster administrator to run "agent status".',
  },
  PodPinned: {
    severity: "critical",
    dependsOn: nodeDownCodes,
    what: "The pod can run only on node {node}, which is cordoned or not ready.",
    remedy: "Bring the node back and uncordon it, or remove what pins the pod, as the message describes.",
  },
  PodNodeMissing: {
    severity: "critical",
    what: "The pod can run only on node {node}, which is not in the cluster. It may need files that exist only there.",
    remedy:
      'Correct the name if it is wrong. Otherwise join a machine as {node}. Or copy the files of its host paths to another node, and then change its node selector; for a Compose project, run "agent compose up" on that node.',
  },
  ImageNotPulled: {
    severity: "critical",
    dependsOn: ["DiskNotWritable"],
    what: "The image {image} cannot be pulled.",
    remedy:
      'Check its name and tag, and that the node can reach the registry. Load a local image with "docker save IMAGE | agent image load -". A private registry needs imagePullSecrets.',
  },
  ImagePullRateLimited: {
    severity: "critical",
    what: "The registry of the image {image} has limited this site's pulls.",
    remedy: "Wait until the limit resets, or add imagePullSecrets for an account with a higher limit.",
  },
  ContainerConfigInvalid: {
    severity: "critical",
    what: "Container {container} cannot be configured.",
    remedy: "Correct the part of the pod template that the message names.",
  },
  ContainerNotStarted: {
    severity: "critical",
    dependsOn: ["DiskNotWritable"],
    what: "The command of container {container} cannot be started.",
    remedy: "Check its spelling, that the image has it, and that a relative path starts at workingDir.",
  },
  PodVolumeStale: {
    severity: "warning",
    dependsOn: ["FileSystemMissing", "SymlinkUntrusted", "VolumeReplaced", "VolumeUnresponsive"],
    what: "The pod is running, but one of its volumes can no longer be updated. A new pod would not start.",
    remedy:
      'Recreate the missing ConfigMap or Secret; "agent history list" has its last version. This problem clears within three minutes.',
  },
  HostPathMissing: {
    severity: "critical",
    what: "The directory or file {path} that the pod mounts is missing on node {node}.",
    remedy:
      'Put it back, or restore it from a backup: "agent volume restore {node}:{path}". A new pod may start with an empty directory.',
  },
  PodOutOfMemory: {
    severity: "critical",
    what: "Container {container} ran out of memory and was killed (limit: {limit}, restarts: {restarts}).",
    remedy: "Raise its memory limit, or make the program use less.",
  },
  PodCrashing: {
    severity: "critical",
    what: "Container {container} keeps exiting with code {exitCode} (restarts: {restarts}).",
    remedy: "Read the log of its last run.",
  },
  PodExiting: {
    severity: "critical",
    what: "Container {container} keeps exiting with code 0 and being restarted (restarts: {restarts}).",
    remedy:
      'Read the log of its last run, because a script can hide an error. If the command simply finished, make it stay in the foreground, or use a Job. "sh -c" runs only the one argument that follows it.',
  },
  PodFailed: {
    severity: "warning",
    what: "The pod has failed and will not be restarted.",
    remedy: "Read its log, then delete it.",
  },
  PodAnnotationIgnored: {
    severity: "warning",
    what: "The annotation {annotation} has no effect, because the pod was not started with the CNI plugin {plugin}.",
    remedy: "Install the plugin on the pod's node and recreate the pod, or remove the annotation.",
  },
  PodBandwidthInvalid: {
    severity: "warning",
    what: "The annotation {annotation} has no effect, because its value is invalid.",
    remedy: "Set it to bits per second between 1k and 1P, such as 10M.",
  },
  NetworkPolicyIgnored: {
    severity: "critical",
    what: "NetworkPolicies do not protect the pods on node {name}, because its CNI plugins ({plugins}) do not enforce them.",
    remedy:
      "Install a plugin that enforces them, such as Cilium, Calico or kube-network-policies, or delete the policies.",
  },
  PodNotStarted: {
    severity: "critical",
    dependsOn: [
      "DiskNotWritable",
      "CniNotInstalled",
      "CniNotWorking",
      "FileSystemMissing",
      "SymlinkUntrusted",
      "VolumeReplaced",
      "VolumeUnresponsive",
    ],
    what: "The pod is scheduled, but its containers have not started.",
    remedy:
      "Fix the cause in the message. If there is none, no error was recorded, and the pod's Events show its progress.",
  },
  PodNotReady: {
    severity: "critical",
    what: "The pod is running but not ready, so it receives no requests.",
    remedy: "Fix the cause in the message. If there is none, the cause is unknown.",
  },
  HealthCheckFailing: {
    severity: "critical",
    what: "The health check of container {container} fails, so the pod receives no requests.",
    remedy:
      'If it timed out, raise timeoutSeconds (in Compose, timeout). Otherwise, its command must exit with 0. The message shows its output, and you can try it with "agent exec".',
  },
  ...manifestProblemDefinitions,
  RolloutStuck: {
    severity: "critical",
    isSymptom: true,
    what: "The rollout is not progressing: {updated} of {desired} pods are updated, {available} are available.",
    remedy: "Fix the new pods, or roll back to the previous version.",
  },
  JobFailed: {
    severity: "warning",
    isSymptom: true,
    what: "The Job {job} has failed.",
    remedy: "If no cause is reported, read its pods' logs. Delete the Job after you fix the cause.",
  },
  CronJobBlocked: {
    severity: "warning",
    what: "The CronJob skips its runs, because the Job {job} has been running for much longer than usual.",
    remedy:
      "If the Job hangs, delete it. To end such Jobs automatically, set activeDeadlineSeconds in the CronJob's jobTemplate.",
  },
  ServiceWithoutEndpoints: {
    severity: "warning",
    what: "The Service has no endpoints, because no pod has the labels {selector}.",
    remedy:
      "Make its selector match the labels of the pods, or delete it. A Service selects pods only in its own namespace.",
  },
  ServiceBehindNat: {
    severity: "warning",
    what: "Other sites cannot reach the pod {pod} of this Service, because it has the address of the node {node}, which is behind NAT.",
    remedy:
      "Run the pod without hostNetwork. If only other pods call it, it is enough to give the sites different networks.",
  },
  ServicePortUnknown: {
    severity: "critical",
    what: "The Service sends requests to the port named {port}, which none of its pods has.",
    remedy: "Give this name to a container port, or use a number as targetPort.",
  },
  ServiceWithoutAddress: {
    severity: "warning",
    what: "The load balancer has no address.",
    remedy:
      "If the message names a port or an address, choose another or free it. Without a message, no load balancer has handled the Service.",
  },
  LoadBalancerDegraded: {
    severity: "warning",
    what: "The load balancer has an address, but some or all of its clients cannot reach it.",
    remedy: "Give the Service ports and addresses that are free, and a ready node in the network of its address.",
  },
  PodStuckTerminating: {
    severity: "warning",
    what: "The pod is stuck terminating.",
    remedy: "Check its finalizers, and the agent's log on its node.",
  },
  StuckTerminating: {
    severity: "warning",
    what: "The {kind} is stuck terminating. It is waiting for: {finalizers}.",
    remedy: "Delete what still uses it, or start the controller that the finalizer names.",
  },
} satisfies Record<string, ProblemDefinition>;
