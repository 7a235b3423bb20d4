/** The texts in objects that `agent support` keeps. Add a name only if users have no reason to put a secret there. */

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/));

/** Names, enumerations, times, quantities and addresses. `parent.field` applies only below that parent, and `parent.*` to a map. */
export const harmlessFields = wordsOf(`
  accessModes acquireTime action add address addressType addresses admissionReviewVersions allocatable.*
  allocatedResources.* apiGroup apiGroups apiVersion apiVersions appProtocol architecture averageValue bootID
  capacity.* cidr claimName clusterIP clusterIPs completionMode completionTime component concurrencyPolicy
  conditionType container containerID containerName containerRuntimeVersion controller creationTimestamp
  currentRevision default.* defaultRequest.* deletionTimestamp devicePath dnsPolicy driver drop effect eventTime
  except externalIPs externalName externalTrafficPolicy failurePolicy fieldPath finalizers finishedAt firstTimestamp
  fsGroupChangePolicy fsType generateName group hard.* holderIdentity host hostIP hostPath.path hostname hostnames
  hosts image imageID imagePullPolicy ingressClassName internalTrafficPolicy ip ipFamilies ipFamilyPolicy ipMode
  items.path kernelVersion key kind kubeletVersion lastHeartbeatTime lastObservedTime lastPhaseTransitionTime
  lastProbeTime lastScaleTime lastScheduleTime lastSuccessfulTime lastTimestamp lastTransitionTime lastUpdateTime
  limits.* loadBalancerClass loadBalancerIP loadBalancerSourceRanges local.path matchLabelKeys matchPolicy max.*
  maxSurge maxUnavailable medium min.* minAvailable mode mountPath mountPropagation name names nameservers namespace
  namespaces nodeAffinityPolicy nodeName nodeTaintsPolicy nominatedNodeName operatingSystem operations operator
  osImage overhead.* pathType persistentVolumeReclaimPolicy phase podCIDR podCIDRs podIP podManagementPolicy
  podReplacementPolicy policyTypes port preemptionPolicy priorityClassName procMount protocol provisioner pullPolicy
  qosClass reason reclaimPolicy recursiveReadOnly reference reinvocationPolicy renewTime reportingComponent
  reportingInstance requests.* resource resourceVersion resources restartPolicy runtimeClassName schedule
  schedulerName scheme scope scopeName scopes searches secretName serviceAccount serviceAccountName
  serviceAccountToken.path serviceName sessionAffinity sideEffects sizeLimit startTime startedAt status stopSignal
  storageClassName subPath subdomain targetPort terminationMessagePath terminationMessagePolicy timeAdded timeZone
  topologyKey trafficDistribution type uid unhealthyPodEvictionPolicy updateRevision used.* version
  volumeBindingMode volumeMode volumeName whenDeleted whenScaled whenUnsatisfiable workingDir zone
`);

/** `metadata.name` is the key of a field selector. */
export const harmlessLabels = wordsOf(`
  app.kubernetes.io/component app.kubernetes.io/instance app.kubernetes.io/managed-by app.kubernetes.io/name
  app.kubernetes.io/part-of app.kubernetes.io/version batch.kubernetes.io/job-name compose.kubun.dev/one-off
  compose.kubun.dev/project compose.kubun.dev/service compose.kubun.dev/stopped compose.kubun.dev/variables-of
  controller-revision-hash endpointslice.kubernetes.io/managed-by kubernetes.io/arch kubernetes.io/hostname
  kubernetes.io/metadata.name kubernetes.io/os kubernetes.io/service-name kubun.dev/keep-pods kubun.dev/node-pool
  kubun.dev/release-of kubun.dev/remote metadata.name pod-security.kubernetes.io/audit
  pod-security.kubernetes.io/enforce pod-security.kubernetes.io/warn pod-template-hash topology.kubernetes.io/region
  topology.kubernetes.io/zone
`);

export const harmlessAnnotations = wordsOf(`
  deployment.kubernetes.io/desired-replicas deployment.kubernetes.io/max-replicas deployment.kubernetes.io/revision
  ingressclass.kubernetes.io/is-default-class kubernetes.io/config.mirror kubernetes.io/config.source
  kubernetes.io/ingress.class kubernetes.io/service-account.name kubun.dev/announced-by kubun.dev/auto-rollback
  kubun.dev/awaiting-reconnect kubun.dev/class-aliases kubun.dev/cni-plugins kubun.dev/evict-one-at-a-time
  kubun.dev/fence-after kubun.dev/heartbeat-grace-seconds kubun.dev/host-firewall kubun.dev/hosts
  kubun.dev/image-quota kubun.dev/issuer
  kubun.dev/loaded-images kubun.dev/mixed-release kubun.dev/network-segments kubun.dev/not-after
  kubun.dev/pod-network kubun.dev/pod-paths kubun.dev/renew-at kubun.dev/replace-before-eviction
  kubun.dev/replicas-before-stop kubun.dev/retained-images kubun.dev/route-errors kubun.dev/self-cordoned
  kubun.dev/server-paths kubun.dev/suspended-by-restore kubun.dev/virtual-ip local.kubun.dev/active-move
  local.kubun.dev/directory local.kubun.dev/first-used-at local.kubun.dev/history meta.helm.sh/release-name
  pv.kubernetes.io/bind-completed pv.kubernetes.io/bound-by-controller pv.kubernetes.io/provisioned-by
  storageclass.kubernetes.io/is-default-class volume.kubernetes.io/selected-node
  volume.kubernetes.io/storage-provisioner
`);

/** The reasons of the Events whose messages are kept. Operators and applications write anything into their own. */
export const harmlessEventReasons = wordsOf(`
  BackOff CertificateAccepted CertificateFailed CertificateIssued Created DNSConfigForming Evicted
  EvictionThresholdMet Failed FailedAttachVolume FailedBinding FailedCreate FailedCreatePodSandBox FailedDaemonPod
  FailedDelete FailedGetContainerResourceMetric FailedGetResourceMetric FailedKillPod FailedMount FailedRescale
  FailedScheduling FailedUnmount Fenced FreeDiskSpaceFailed HostConflict InvalidCertificate JobStuck MoveFailed
  NodeNotReady Preempted ProvisioningFailed Pulled Pulling RegistryUnavailable ScalingReplicaSet Scheduled Started
  SuccessfulCreate SuccessfulDelete SyncLoadBalancerFailed Unhealthy VolumeFailedDelete VolumeResizeFailed
`);
