/**
 * Problems that a node reports about itself through its components' `health`. `{name}` is the node and `{component}`
 * the component id. There are no other parameters, because these problems are transported in Node conditions.
 */
import type { Diagnosis } from "#lib/base/index.ts";
import type { ProblemDefinition } from "./definition.ts";

export const componentProblemDefinitions = {
  ComponentUnhealthy: {
    severity: "critical",
    dependsOn: ["StoreFailed", "DiskNotWritable", "DataFilesMissing"],
    what: 'Component "{component}" on node {name} is unhealthy.',
    remedy: "Fix the cause given in the message. Failed components restart automatically.",
  },
  ComponentStarting: {
    severity: "critical",
    dependsOn: ["NodeCloned", "StoreFailed", "PeerStoresFailed"],
    what: 'Node {name} is still starting: component "{component}" is waiting.',
    remedy: "The message says what it is waiting for. Startup continues as soon as that is available.",
  },
  HealthUnknown: {
    severity: "warning",
    dependsOn: ["StoreFailed", "ComponentUnhealthy", "ComponentStarting"],
    what: 'The health check of component "{component}" on node {name} could not be completed.',
    remedy: 'Run "agent status" again. If this persists, check the agent log on {name} and restart the agent.',
  },
  NodeRemoved: {
    severity: "critical",
    what: "The cluster no longer accepts node {name}.",
    remedy:
      'To rejoin and keep its volumes, stop the agent on that node and run "agent join SERVER --token-file FILE". If it is installed as a service, run "agent install --join SERVER --token-file FILE".',
  },
  NodeCloned: {
    severity: "critical",
    what: "Two machines claim to be node {name}, probably because its disk was cloned.",
    remedy:
      'Stop the agent on the clone. To turn the clone into a separate node, run "agent reset" on it and join with a different --node-name.',
  },
  NodeUpdateFailed: {
    severity: "critical",
    what: "Node {name} cannot update its Node object, so the cluster has outdated information about it.",
    remedy: "If the message mentions an admission policy or webhook, exempt nodes from it or remove it.",
  },
  NodeAddressLost: {
    severity: "critical",
    what: "Node {name} has lost its IP address, so other nodes cannot reach it.",
    remedy: "Restore the address, or restart the agent with a corrected --advertise flag or without that flag.",
  },
  HostRestricted: {
    severity: "critical",
    what: "The agent on node {name} runs with restrictions that break pods.",
    remedy: "Remove the restriction given in the message.",
  },
  ShimScopeMissing: {
    severity: "warning",
    what: "The pods on node {name} restart if the agent's cgroup is killed.",
    remedy: "Make systemd-run work, and restart the agent.",
  },
  OfflineModeUnavailable: {
    severity: "critical",
    dependsOn: ["DiskNotWritable", "StoreDiskFull"],
    what: "Node {name} cannot start its pods while the servers are unreachable.",
    remedy:
      "Free up space in its data directory, or restore its connection to a server. The node retries automatically.",
  },
  KubeletStalled: {
    severity: "critical",
    what: "The kubelet on node {name} makes no progress. It cannot start, restart or observe containers, so its pods count as not ready.",
    remedy:
      'Look for a disk, mount or container runtime that hangs ("dmesg", "findmnt"). The node recovers when it responds. Otherwise, reboot the machine.',
  },
  NodeAgentDegraded: {
    severity: "warning",
    what: "The kubelet, a driver, a device or another node agent on node {name} is degraded.",
    remedy: "Follow the advice in the message. The node still runs pods.",
  },
  DiskNotWritable: {
    severity: "critical",
    what: "Node {name} cannot write to its disk. Its pods cannot save data, and it accepts no new pods.",
    remedy:
      'Read the kernel log ("dmesg") for disk errors. Repair the file system with fsck or replace the disk, then reboot. If the disk was mounted read-only by mistake, remount it with "mount -o remount,rw".',
  },
  DataFilesMissing: {
    severity: "critical",
    what: "Data files of node {name} were deleted while it was running. It cannot restart without them.",
    remedy:
      'Do not restart the agent yet. Put the files back or remount their disk. If they are lost, run "agent snapshot save FILE" on a server. Then rejoin the node or, if it is the only server, restore it from that snapshot.',
  },
  DataFileDamaged: {
    severity: "critical",
    dependsOn: ["DiskNotWritable"],
    what: "A key or record of node {name} is damaged, and could not be repaired.",
    remedy: "Fix the cause in the message, or restore the file from a backup of the machine.",
  },
  RegistryBlobDamaged: {
    severity: "warning",
    what: "The registry on server {name} has lost a blob, so some tags cannot be pulled from it.",
    remedy: "Push these tags to that server again, and check its disk.",
  },
  SnapshotDamaged: {
    severity: "warning",
    what: "A cluster snapshot on node {name} is damaged, and cannot be restored.",
    remedy: 'Run "agent snapshot save" on {name}, and delete the damaged file.',
  },
  FilesRepaired: {
    severity: "warning",
    what: "Node {name} has repaired damaged files in the last week. Its disk may be failing.",
    remedy: "Check the disk with dmesg and smartctl. To clear this warning, delete quarantine/ in the data directory.",
  },
  SecretsUnreadable: {
    severity: "critical",
    what: "Objects in the store cannot be decrypted, because their encryption key is missing. Pods that need them do not start.",
    remedy:
      'Import an export of the keys, or a copy of encryption.keys, with "agent encryption import FILE". If the keys are lost, delete and recreate the objects, which "agent encryption status" lists.',
  },
  SnapshotKeysNotExported: {
    severity: "warning",
    dependsOn: ["SecretsUnreadable"],
    what: "The Secrets in the cluster's snapshots need keys that exist only on the servers, and would be lost with them.",
    remedy:
      'Run "agent encryption export FILE" on {name}. Store the file off the servers, and apart from the snapshots.',
  },
  ImageDamaged: {
    severity: "critical",
    what: "Image files on node {name} do not match their checksums, so pods that use the image may fail or misbehave.",
    remedy: 'Run "agent image pull IMAGE" on {name}, or reload the image there. Then restart the affected pods.',
  },
  DamagedLayerInUse: {
    severity: "warning",
    what: "Node {name} has repaired an image, but containers that started earlier still use its damaged files.",
    remedy: "Delete the pods that use the image on {name}, so that they are recreated.",
  },
  StoreDiskFull: {
    severity: "critical",
    what: "The disk of server {name} is full, so the store rejects writes.",
    remedy: "Free up space on the disk that holds its data directory.",
  },
  StoreFailed: {
    severity: "critical",
    what: "The store on server {name} has failed. The server keeps its pods and volumes, but serves no API.",
    remedy:
      'The server fetches a new replica by itself if it can. If this persists, run "agent status" on {name} for the next step. If its machine is permanently lost, run "agent member remove {name}".',
  },
  PeerStoresFailed: {
    severity: "critical",
    what: "Server {name} has no quorum, and other servers are running with a failed store.",
    remedy: 'Run "agent status" on {name}, which says on which server "agent recover" loses least.',
  },
  StoreFileDamaged: {
    severity: "critical",
    dependsOn: ["StoreDiskFull"],
    what: "A file of the store on server {name} is damaged, and could not be rewritten from memory.",
    remedy:
      'Do not restart the agent yet. Free up disk space, start any servers that are down, and run "agent check" to retry. Meanwhile, "agent snapshot save FILE" saves the state to another disk.',
  },
  StoreLostWrites: {
    severity: "critical",
    what: "The store on server {name} has lost writes that it had acknowledged, so objects are missing or outdated.",
    remedy:
      'Read the report mentioned in the message and reapply the lost changes. Check the disk and its write cache. Then run "agent recover --accept-loss" on {name}.',
  },
  StoreNearlyFull: {
    severity: "critical",
    what: "The store on server {name} is close to its size limit. At the limit, it rejects new objects.",
    remedy: "Delete objects, or restart all servers with a larger --store-quota.",
  },
  DiskNearlyFull: {
    severity: "warning",
    what: "Node {name} is running out of disk space or inodes, and will soon evict pods.",
    remedy:
      'Delete files or unused images ("agent image list"), enlarge the disk, or move the data directory as described in docs/guides/maintenance.md.',
  },
  DiskFillingUp: {
    severity: "warning",
    dependsOn: ["DiskNearlyFull"],
    what: "A disk of node {name} will be full within days at its present growth.",
    remedy:
      'Find what grows with "agent top volumes -A --since 72h", then delete data or enlarge the disk. This problem clears within ten minutes of that.',
  },
  HistoryNotRecorded: {
    severity: "warning",
    dependsOn: ["DiskNotWritable", "StoreDiskFull", "DiskNearlyFull"],
    what: "Server {name} cannot record its object history. Current objects are not affected.",
    remedy: "Fix the cause given in the message, such as a full disk. The server retries every minute.",
  },
  HistoryLost: {
    severity: "warning",
    what: "The object history of server {name} was unreadable, and has been started anew. Current objects are not affected.",
    remedy: 'Read the kernel log ("dmesg") for disk errors. This problem clears after an hour.',
  },
  MetricsNotRecorded: {
    severity: "warning",
    dependsOn: ["DiskNotWritable", "StoreDiskFull", "DiskNearlyFull", "KubeletStalled"],
    what: "Node {name} cannot record its metrics history. Its pods are not affected.",
    remedy: "Fix the cause given in the message, such as a full disk. The node retries every minute.",
  },
  MetricsHistoryLost: {
    severity: "warning",
    what: "The metrics history of node {name} was unreadable, and has been started anew.",
    remedy: 'Read the kernel log ("dmesg") for disk errors. This problem clears after an hour.',
  },
  DiskSlow: {
    severity: "warning",
    what: "The disk on server {name} is too slow for the store. Writes may time out, and nodes may appear NotReady.",
    remedy:
      'Stop or throttle the process that keeps the disk busy (find it with "iotop"), or move the data directory to an SSD as described in docs/guides/maintenance.md. This problem clears two minutes after the last stall.',
  },
  ServerPortBlocked: {
    severity: "critical",
    dependsOn: ["ConntrackFull"],
    what: "Node {name} cannot open connections to a server.",
    remedy: "Open the port given in the message in the firewalls between the two machines.",
  },
  WorkersNotConverted: {
    severity: "critical",
    what: "Server {name} refuses the workers in the message, because they have not started the new binary yet.",
    remedy:
      'On each of them, run "agent install" or "agent join" with the new binary. If one is lost, run "agent delete node NAME".',
  },
  RestoreIncomplete: {
    severity: "critical",
    what: "The cluster restore on server {name} is incomplete.",
    remedy: "Fix the cause given in the message. The server retries automatically.",
  },
  RevokedAccessRestored: {
    severity: "warning",
    what: "This cluster was restored, so users, tokens, nodes and keys that were revoked after the backup may work again.",
    remedy:
      'Check "agent user list", "agent token list" and "agent member list". After a theft, run "agent rotate-credentials" on a server. Otherwise run "agent rotate-credentials --dismiss".',
  },
  RemovedServerHasKeys: {
    severity: "warning",
    what: "The disk of a removed server still holds keys that give full control of this cluster.",
    remedy:
      'Run "agent rotate-credentials" on a server. If the disk is wiped or safe, run "agent rotate-credentials --dismiss".',
  },
  CredentialRotationIncomplete: {
    severity: "warning",
    what: "The cluster's credentials are not replaced yet. While that is in progress, old credentials may be restricted, backups wait, and no node can join.",
    remedy: 'If "agent rotate-credentials" is no longer running, run it again on a server.',
  },
  AccessConfigInvalid: {
    severity: "critical",
    what: "Server {name} is ignoring changes to its authentication or authorization files.",
    remedy: "Fix the file given in the message. The server reloads it automatically.",
  },
  UserCredentialExpiring: {
    severity: "warning",
    what: "A kubeconfig that is in use expires soon.",
    remedy: 'Issue a new one with "agent user add NAME --role ROLE", then run "agent user revoke NAME --id ID".',
  },
  KubeconfigWithoutFailover: {
    severity: "warning",
    what: "A kubeconfig that is in use predates the other servers, so its user depends on one machine.",
    remedy: 'Issue a new one with "agent user add NAME --role ROLE", then run "agent user revoke NAME --id ID".',
  },
  UserCredentialsOutdated: {
    severity: "warning",
    what: "Server {name} cannot record a user credential or complete a revocation.",
    remedy: "Fix the cause given in the message. The server retries automatically.",
  },
  AuthProviderUnavailable: {
    severity: "critical",
    what: "Server {name} cannot reach an authentication or authorization provider, so it may reject that provider's users.",
    remedy: "Start the provider, or fix its URL and certificate authority in the configuration.",
  },
  TimelineIncomplete: {
    severity: "warning",
    dependsOn: ["StoreDiskFull", "SecretsUnreadable"],
    what: "Server {name} cannot keep the timeline up to date.",
    remedy: "Fix this server's other problems first.",
  },
  AlertsDelayed: {
    severity: "critical",
    dependsOn: ["StoreDiskFull"],
    what: "Alerts from server {name} are delayed or not sent at all.",
    remedy: "Fix this server's other problems first.",
  },
  ApiConnectionsFull: {
    severity: "critical",
    what: "The API server on {name} is at or near its connection limit. At the limit, it disconnects clients.",
    remedy:
      'Restart the agent after "ulimit -n 120000" if the message names the open file limit. Otherwise, add servers, or stop the client that opens the connections.',
  },
  ConntrackFull: {
    severity: "critical",
    what: "The connection tracking (conntrack) table on node {name} is full or nearly full. When it is full, the kernel drops new connections.",
    remedy:
      'Raise the limit with "sysctl -w net.netfilter.nf_conntrack_max=NUMBER", or stop the process that opens the connections ("conntrack -L" lists them).',
  },
  NfsShareUnavailable: {
    severity: "critical",
    what: "An NFS share does not answer on node {name}, so pods that access it hang.",
    remedy:
      "Bring the NFS server back, and the pods continue by themselves. If the share was recreated, delete the pods that use it.",
  },
  VolumeUnresponsive: {
    severity: "critical",
    what: "A volume or host path does not answer on node {name}, so pods that access it hang.",
    remedy:
      "Check the storage system, and the node's connection to it. The pods continue when the volume answers again.",
  },
  FileSystemMissing: {
    severity: "critical",
    what: "A disk or share that holds pod data is not mounted on node {name}. Its pods wait, and its backups fail.",
    remedy:
      'Mount it, and the pods start by themselves. If the change is deliberate, run "agent volume accept NODE:/PATH".',
  },
  VolumePoolFull: {
    severity: "critical",
    what: "The pool of replicated volumes on node {name} is nearly full and cannot grow, so their writes and standby copies will fail.",
    remedy:
      'Free up space on the disk, delete files in the volumes, or move one to another node with "agent volume move CLAIM".',
  },
  VolumePoolNotMounted: {
    severity: "critical",
    what: "The pool of replicated volumes on node {name} cannot be mounted, so their pods and standby copies wait.",
    remedy: "Fix the cause given in the message. The node retries automatically.",
  },
  VolumePoolReadOnly: {
    severity: "critical",
    what: "The pool of replicated volumes on node {name} has become read-only after an error, so every write to them fails.",
    remedy:
      'Fix the disk\'s error, which dmesg shows, and delete the pods that use the pool. If it stays read-only, reboot {name}. To run the pods on another node, run "agent volume restore CLAIM --standby".',
  },
  VolumePoolFailing: {
    severity: "critical",
    what: "The disk below the pool of replicated volumes on node {name} is failing, so writes to them may be lost.",
    remedy:
      'Check the disk with dmesg and smartctl. To run the pods on another node, run "agent volume restore CLAIM --standby".',
  },
  VolumePoolDamaged: {
    severity: "critical",
    what: "Files in the pool of replicated volumes on node {name} are damaged, and cannot be read.",
    remedy:
      'Check the disk with dmesg and smartctl. A standby copy is sent again automatically. For a claim, run "agent status". Delete a damaged VolumeSnapshot, or a set-aside directory with "agent volume delete NODE/DIR".',
  },
  VolumeOverClaim: {
    severity: "critical",
    what: "Node {name} has stopped the pods of a volume that is larger than its claim, because the disk was about to fill.",
    remedy: "Enlarge the claim, or free up space on the disk. The pods then start again.",
  },
  VolumeCopyNotDeleted: {
    severity: "warning",
    what: "Node {name} cannot delete a copy of a replicated volume that is no longer needed, so it still takes up space.",
    remedy: "Fix the cause given in the message. The node retries automatically.",
  },
  VolumeReplaced: {
    severity: "critical",
    what: "A directory on node {name} was moved or replaced while a container had it mounted, so the path does not lead to the container's files.",
    remedy:
      'Do not delete the original. Run "agent stop" on {name}, replace the directory with a new copy of the original, and start the node again.',
  },
  SymlinkUntrusted: {
    severity: "critical",
    what: "A host path on node {name} leads through a symbolic link that a container, a backup or another user may have planted, so its pods do not start.",
    remedy: 'If you made the link, run "agent volume accept {name}:PATH". Otherwise, remove it.',
  },
  VolumeMountBroken: {
    severity: "critical",
    what: "A mounted volume returns errors on node {name}, so pods cannot use their files.",
    remedy:
      "Delete the pods that the message names, so that their replacements mount the volume again. A mount breaks when its FUSE driver restarts, or when the storage server evicts the node or recreates the share.",
  },
  CniNotInstalled: {
    severity: "critical",
    what: "Node {name} has no pod network, because the cluster uses --pod-network cni and no CNI plugin is installed.",
    remedy: "Install a CNI plugin, such as Cilium. The guide docs/guides/cni.md has the settings.",
  },
  CniNotWorking: {
    severity: "critical",
    what: "New pods cannot start on node {name}, because its CNI configuration does not work.",
    remedy: "Install the plugin or correct the file that the message names. The node notices the change by itself.",
  },
  CniConfigIgnored: {
    severity: "warning",
    what: "Node {name} has a CNI configuration that has no effect on its pods.",
    remedy:
      "If the file is a leftover, delete it. If other software such as Podman needs it, move it to that software's own configuration directory. To let another plugin own the pod network, create the cluster with --pod-network cni.",
  },
  CniCleanupFailed: {
    severity: "warning",
    what: "A CNI plugin on node {name} failed to release the network of a deleted pod, so its addresses may still be reserved.",
    remedy: "Repair the plugin. The node retries automatically.",
  },
  PolicyBlocksDns: {
    severity: "warning",
    what: "Network policies allow DNS only to kube-dns pods, which kubun does not run, so the selected pods cannot resolve names.",
    remedy: "Allow port 53 to Cilium's entity host. docs/guides/cni.md has a policy for all pods.",
  },
  PeerEjected: {
    severity: "warning",
    dependsOn: ["PodNetworkBroken"],
    what: "Node {name} sends no Service traffic to the pods of another node, because that node has stopped answering pings.",
    remedy:
      "Check the network between the two nodes, and allow ICMP echo in their firewalls. Traffic returns by itself.",
  },
  FastFailoverDisabled: {
    severity: "warning",
    what: "Node {name} cannot monitor other nodes, so it keeps sending Service traffic to a dead node for several seconds.",
    remedy:
      "If the message names a node, allow pings from the pod network in its firewall. Otherwise, use a kernel with nf_tables, and run the agent with CAP_NET_ADMIN and CAP_NET_RAW.",
  },
  HostNetworkConflict: {
    severity: "critical",
    what: "The network configuration of node {name} interferes with pod traffic.",
    remedy: "Fix the cause given in the message, or reboot the machine.",
  },
  PodNetworkBroken: {
    severity: "critical",
    dependsOn: ["ConntrackFull", "StoreFailed"],
    what: "The pod network does not work on node {name}.",
    remedy: 'Check the firewall and routes on the node, then run "agent check" to retest the pod network.',
  },
  PodTrafficUnencrypted: {
    severity: "critical",
    what: "Node {name} sends pod traffic unencrypted to a public address.",
    remedy: "Install WireGuard on both nodes.",
  },
  PodEgressBlocked: {
    severity: "warning",
    dependsOn: ["ConntrackFull"],
    what: "A firewall on node {name} blocks connections from pods to addresses outside the cluster.",
    remedy:
      'Remove the blocking rule (see "nft list ruleset" and "iptables-legacy-save"). If the block is intentional, allow the test addresses 198.51.100.1 and 2001:db8:ffff::1. Packets to them never leave the machine.',
  },
  NetworkPolicyNotEnforced: {
    severity: "critical",
    what: "Node {name} does not enforce the current NetworkPolicies.",
    remedy: 'Run "modprobe nf_tables" on {name}, and restart its agent.',
  },
  ServiceRulesFailed: {
    severity: "critical",
    what: "Node {name} cannot update its Service rules, so connections may reach outdated endpoints.",
    remedy: "Fix the cause given in the message. The node retries automatically.",
  },
  TooManyPacketRules: {
    severity: "warning",
    what: "Node {name} drops some traffic of a namespace that needs too many packet rules.",
    remedy: "Use fewer peers and ports in that namespace's NetworkPolicies and Services, or split the namespace.",
  },
  PortUnavailable: {
    severity: "critical",
    what: "Node {name} cannot listen on a port.",
    remedy: "Stop the process that is using the port, or choose another port.",
  },
  LoadBalancerNotAnnounced: {
    severity: "critical",
    what: "Node {name} cannot announce a load balancer address, so clients cannot reach that address.",
    remedy: "Configure the address pool with addresses from this machine's subnet.",
  },
  LoadBalancerOutsideSubnet: {
    severity: "warning",
    what: "A load balancer address is outside the subnets of node {name}, so clients probably cannot reach it.",
    remedy:
      'If the subnet has changed, run "agent edit addresspools". If a router forwards the range, give each node an on-link route: "ip route add RANGE dev INTERFACE".',
  },
  ApiAddressNotAnnounced: {
    severity: "warning",
    what: "Server {name} cannot provide the floating API address.",
    remedy:
      "Set --api-address to an unused address in the servers' subnet, or to none, and restart that server's agent.",
  },
  ApiAddressConflict: {
    severity: "critical",
    what: "Server {name} sees another host using the floating API address.",
    remedy: "Give that host another address, or change --api-address. Exclude the address from the DHCP range.",
  },
  ApiAddressMismatch: {
    severity: "warning",
    what: "The --api-address setting of server {name} is not in effect.",
    remedy: "Remove the setting on {name}, or set it to the cluster's address, and restart its agent.",
  },
  DnsLookupsFailing: {
    severity: "critical",
    dependsOn: ["ConntrackFull"],
    what: "DNS lookups of external names fail or return wrong results for pods on node {name}.",
    remedy: "Fix the name servers or search domains given in the message.",
  },
  DnsConfigInvalid: {
    severity: "warning",
    what: "Node {name} is ignoring an entry in the DNSConfig.",
    remedy: 'Run "agent edit dnsconfig.kubun.dev default" and fix the entry.',
  },
  RouteDependencyUnavailable: {
    severity: "warning",
    what: "Routes on node {name} are rejecting requests because a service they depend on is unavailable.",
    remedy:
      "Follow the advice in the message. This problem clears after the next successful response, or after five minutes.",
  },
} satisfies Record<string, ProblemDefinition>;

export type ComponentProblemCode = keyof typeof componentProblemDefinitions;

export type ComponentProblem = Diagnosis<ComponentProblemCode>;
