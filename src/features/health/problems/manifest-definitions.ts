/** Declares the problems that a mistake in a manifest causes. `test/e2e/mistakes` provokes and repairs them. */
import type { ProblemDefinition } from "#api/problems/index.ts";

export const manifestProblemDefinitions = {
  StorageClassMissing: {
    severity: "warning",
    what: "The claim asks for the StorageClass {storageClass}, which does not exist. Pods that use the claim cannot start.",
    remedy:
      'Recreate the claim with an existing class, such as the built-in "local", or without storageClassName for the default class. For a StatefulSet, also recreate it with corrected volumeClaimTemplates. To keep the name, as for k3s\'s local-path, create that class with the provisioner local.kubun.dev and volumeBindingMode: WaitForFirstConsumer.',
  },
  NoMatchingVolume: {
    severity: "critical",
    what: "No available PersistentVolume matches the claim, and none is created for it automatically.",
    remedy:
      'Compare the claim with "agent get pv": a volume must be Available, be large enough, and match its class, access modes and selector. Or recreate the claim without storageClassName and volumeName to get a new volume.',
  },
  VolumeNotProvisioned: {
    severity: "warning",
    what: "The provisioner {provisioner} has not created a volume for the claim.",
    remedy:
      'Check that the provisioner is installed and running, or recreate the claim with the built-in class "local".',
  },
  ClaimMissing: {
    severity: "critical",
    what: "The pod uses the PersistentVolumeClaim {claim}, which does not exist in its namespace.",
    remedy: "Create the claim, or correct claimName.",
  },
  PodWaitsForClaim: {
    severity: "critical",
    what: "The pod is waiting for its PersistentVolumeClaims to be bound.",
    remedy: 'Run "agent describe pvc -n {namespace}" to see why they are not.',
  },
  ServiceAccountMissing: {
    severity: "critical",
    what: "Its pods are rejected, because the ServiceAccount {serviceAccount} does not exist in their namespace.",
    remedy: "Create the ServiceAccount, or correct serviceAccountName.",
  },
  QuotaExceeded: {
    severity: "critical",
    what: "Its pods are rejected, because they would exceed the ResourceQuota {quota}.",
    remedy: "Use less of the resource that the message names, or raise the quota.",
  },
  QuotaNeedsResources: {
    severity: "critical",
    what: "Its pods are rejected, because the ResourceQuota {quota} requires requests or limits.",
    remedy: "Give every container the resources that the message names, or set defaults with a LimitRange.",
  },
  LimitRangeViolated: {
    severity: "critical",
    what: "Its pods are rejected by a LimitRange in their namespace.",
    remedy: "Keep the requests and limits within the bounds in the message, or change the LimitRange.",
  },
  PodSecurityViolated: {
    severity: "critical",
    what: "Its pods are rejected, because their namespace enforces the Pod Security level {level}.",
    remedy:
      "Change the fields of the pod template that the message names, or ask an administrator to change the namespace's label pod-security.kubernetes.io/enforce.",
  },
  ResourcesInsufficient: {
    severity: "critical",
    what: "No eligible node has enough free {resource} for the pod's requests.",
    remedy:
      'Lower its requests, remove other pods, or add a node that has this resource. A limit without a request also counts as the request. Check the units: "cpu: 500" is 500 cores, and "500m" is half a core. A node offers a GPU only once its vendor\'s device plugin runs.',
  },
  NodeSelectorUnmatched: {
    severity: "critical",
    what: "No node has the labels that the pod's nodeSelector or node affinity requires.",
    remedy: 'Correct the selector or affinity, or label a node. "agent get nodes --show-labels" lists the labels.',
  },
  TaintNotTolerated: {
    severity: "critical",
    what: "Every node has a taint that the pod does not tolerate.",
    remedy: "Give the pod a toleration with the taint's key, value and effect, or remove the taint.",
  },
  HostPortInUse: {
    severity: "critical",
    what: "Another pod already uses the pod's host port on the nodes where it could run.",
    remedy:
      "Use a Service instead of hostPort or hostNetwork, choose another port, or run at most one such pod per node.",
  },
  PodAffinityUnsatisfied: {
    severity: "critical",
    what: "No eligible node satisfies the pod affinity, anti-affinity or topology spread rules.",
    remedy:
      "Check the rule's labelSelector and topologyKey, or make the rule a preference. Required anti-affinity needs a separate node or zone for each pod.",
  },
  SchedulerMissing: {
    severity: "critical",
    what: "The pod asks for the scheduler {scheduler}, which has not handled it.",
    remedy: "Remove schedulerName, or start that scheduler.",
  },
  ImageNotPresent: {
    severity: "critical",
    what: "The image {image} is not on the node, and imagePullPolicy is Never.",
    remedy: 'Check its name and tag. Load it with "docker save IMAGE | agent image load -", or remove imagePullPolicy.',
  },
  ImageNameInvalid: {
    severity: "critical",
    what: "The image name {image} is invalid.",
    remedy: 'Write it as [REGISTRY/]NAME[:TAG], with a lowercase name, and without spaces, variables or "https://".',
  },
  ConfigMapMissing: {
    severity: "critical",
    what: "The pod needs the ConfigMap {configMap}, which does not exist in its namespace.",
    remedy: "Create the ConfigMap in the namespace {namespace}, or correct its name in the pod template.",
  },
  SecretMissing: {
    severity: "critical",
    what: "The pod needs the Secret {secret}, which does not exist in its namespace.",
    remedy: "Create the Secret in the namespace {namespace}, or correct its name in the pod template.",
  },
  ConfigKeyMissing: {
    severity: "critical",
    what: "The pod needs the key {key}, which its ConfigMap or Secret does not have.",
    remedy: "Add the key, or correct it in the pod template. Keys are case-sensitive.",
  },
  ContainerMayRunAsRoot: {
    severity: "critical",
    what: "A container has runAsNonRoot, but its user is root or is not numeric.",
    remedy: "Set securityContext.runAsUser to a user ID other than 0. The image must be able to run as that user.",
  },
  MemoryUnitWrong: {
    severity: "critical",
    what: 'Container {container} has "memory: {amount}" in its {field}, which is less than a megabyte.',
    remedy: 'Use Mi or Gi, such as {suggestion}. A plain number means bytes, and "m" means thousandths of a byte.',
  },
  CommandMalformed: {
    severity: "critical",
    what: 'Container {container} tries to run "{command}" as if it were the name of a program.',
    remedy:
      'Begin command (or args, which replaces the image\'s CMD) with the program, and make each argument a separate list item: ["sleep", "60"]. For a shell command line, use ["sh", "-c", "LINE"].',
  },
  CommandNotInPath: {
    severity: "critical",
    what: "The command of container {container} is not in the PATH that its env sets, which replaces the image's PATH.",
    remedy:
      'Remove the variable, list every directory in it, or give the full path of the command. "$PATH" is not expanded there.',
  },
  CommandInVolume: {
    severity: "critical",
    what: "The command of container {container} cannot be started from the volume {volume}.",
    remedy:
      "A volume hides the image's files under its mountPath, so mount it elsewhere if the command is in the image. If the command is in the volume, check its file name or key.",
  },
  CommandNotExecutable: {
    severity: "critical",
    what: "The user of container {container} is not permitted to execute its command.",
    remedy:
      'Set "defaultMode: 0755" if the file is in a ConfigMap or Secret volume, or run "chmod 755" on it when you build the image.',
  },
  CommandFormatUnknown: {
    severity: "critical",
    what: "The command of container {container} has a format that the node cannot execute.",
    remedy: 'Begin a script with a line such as "#!/bin/sh". Build a binary for the node\'s CPU architecture.',
  },
  InterpreterMissing: {
    severity: "critical",
    what: "The command of container {container} exists, but its interpreter does not.",
    remedy:
      'Save a script with LF line endings, not CRLF, and name a shell that the image has in its "#!" line. A binary needs the C library that it was built for.',
  },
  MountPathConflict: {
    severity: "critical",
    what: "Container {container} mounts a directory onto a file, or a file onto a directory.",
    remedy:
      "To mount one file, set mountPath to the file's full path, and subPath to its exact key or name in the volume. A subPath that does not exist becomes a directory.",
  },
  UlimitTooHigh: {
    severity: "critical",
    what: "Container {container} asks for a higher {name} limit than its node allows.",
    remedy: "Lower it under ulimits to the node's limit, or remove it. A soft limit may not exceed its hard limit.",
  },
  ContainerNotCreated: {
    severity: "critical",
    dependsOn: ["DiskNotWritable"],
    what: "The container runtime cannot set up container {container}.",
    remedy: "The message is the runtime's error. Nothing more is known about the cause.",
  },
  ContainerKilledByProbe: {
    severity: "critical",
    what: "Container {container} was stopped because its {probe} failed (restarts: {restarts}).",
    remedy:
      "The message has the probe's error. Check that its port, scheme, path or command matches the program. If the program starts or answers slowly, raise the probe's initialDelaySeconds, failureThreshold or timeoutSeconds.",
  },
  PostStartHookFailed: {
    severity: "critical",
    what: "Container {container} was stopped because its postStart hook failed.",
    remedy: "Correct or remove lifecycle.postStart. The hook's output is in the agent's log on the pod's node.",
  },
  ProbeHostSet: {
    severity: "critical",
    what: "The {probe} of container {container} fails, and connects to its host field instead of to the pod.",
    remedy:
      "Remove the probe's host field. The node runs the probe, so localhost and Service names do not lead to the pod.",
  },
  ProbeFailing: {
    severity: "critical",
    what: "The {probe} of container {container} does not pass, so the pod receives no requests.",
    remedy:
      "The message has the probe's error. For a refused connection, check the port, and that the program listens on 0.0.0.0. For an HTTP status, check the path and the program's log. For a protocol error, check the scheme. For a timeout, raise timeoutSeconds.",
  },
  InitContainerRunning: {
    severity: "critical",
    what: "The init container {container} has not finished, so the pod's other containers cannot start.",
    remedy:
      'Read its log to see what it is waiting for. If it is meant to keep running, give it "restartPolicy: Always".',
  },
  PodStoppedByKubelet: {
    severity: "warning",
    what: "The kubelet rejected or stopped the pod ({reason}), and will not restart it.",
    remedy: "Fix the cause in the message, then recreate the pod.",
  },
  StatefulSetPodOutdated: {
    severity: "warning",
    isSymptom: true,
    what: "The pod {pod} still has an earlier template, and the StatefulSet does not replace it while it is not ready.",
    remedy: 'If the current template fixes the pod, run "agent delete pod {pod} -n {namespace}".',
  },
  JobRetrying: {
    severity: "warning",
    isSymptom: true,
    what: "The pods of the Job {job} keep failing.",
    remedy: "If no cause is reported, read its pods' logs. Recreate the Job after you fix the cause.",
  },
  JobDeadlineExceeded: {
    severity: "warning",
    what: "The Job {job} has failed, because it did not finish within its activeDeadlineSeconds.",
    remedy: "Read its pods' logs to see how far it got. If it needs more time, recreate it with a longer deadline.",
  },
  ServicePortClosed: {
    severity: "critical",
    what: "The Service sends connections to port {port}, where none of its pods listens.",
    remedy:
      "Make targetPort, or the containerPort that it names, match the port that the program listens on. If the pods listen on no port, check their command and log, and the Service's selector.",
  },
  ServicePortPartlyClosed: {
    severity: "warning",
    what: "Some connections fail, because the Service selects the pod {pod}, which refuses them on port {port}.",
    remedy:
      "If that pod should get no requests, change its labels or the Service's selector. Otherwise read its log, and give it a readinessProbe.",
  },
  ServicePortOnLoopback: {
    severity: "critical",
    what: "The Service cannot reach port {port}, because its pods listen there only on localhost.",
    remedy: "Make the program listen on 0.0.0.0.",
  },
  HpaTargetMissing: {
    severity: "warning",
    what: "The autoscaler cannot find or read its target, {target}.",
    remedy: "Make the apiVersion, kind and name in scaleTargetRef match a scalable workload in the same namespace.",
  },
  HpaRequestMissing: {
    severity: "warning",
    what: "The autoscaler cannot compute utilization, because container {container} has no {resource} request.",
    remedy: "Set resources.requests.{resource} on every container of its target.",
  },
  HpaInactive: {
    severity: "warning",
    what: "The autoscaler cannot scale its target.",
    remedy: "Fix the cause in the message.",
  },
} satisfies Record<string, ProblemDefinition>;
