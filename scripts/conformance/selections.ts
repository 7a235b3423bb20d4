/** Selects the specs for a run. */
import { readFileSync } from "node:fs";
import { parseJunit } from "./report.ts";

export interface SpecSelection {
  /** Regular expressions. A spec runs if its text matches any `focus` pattern and no `skip` pattern. */
  readonly focus: readonly string[];
  readonly skip: readonly string[];
  /** Ginkgo `--label-filter` queries. A spec must also match all of them. */
  readonly labels: readonly string[];
}

/** Command-line options that select specs. */
export interface SpecSelectionOptions {
  readonly focus?: string;
  readonly skip?: string;
  readonly labels?: string;
  readonly quick?: boolean;
  readonly beyond?: boolean;
  readonly library?: boolean;
  /** Path of a JUnit report whose failed specs are rerun. */
  readonly failed?: string;
}

const conformance: SpecSelection = { focus: ["\\[Conformance\\]"], skip: [], labels: [] };

/** A few fast conformance specs for each feature. */
const quick: SpecSelection = {
  labels: ["Conformance && !Slow"],
  skip: [],
  focus: [
    // API machinery
    "AdmissionWebhook .* should (mutate pod and apply|be able to deny attaching)",
    "AggregatedDiscovery|FieldValidation|Watchers should be able to restart|chunking should return chunks",
    "CustomResource.* (works for CRD with validation|convert from CR v1|defaulting for requests)",
    "AdmissionPolicy .* should (validate against a Deployment|mutate a Deployment)",
    "Garbage collector should (delete RS|orphan RS|not be blocked)|OrderedNamespaceDeletion",
    "ResourceQuota .* life of a pod",
    // Workloads
    "Deployment (RollingUpdateDeployment|RecreateDeployment)|ReplicaSet should adopt",
    "Daemon set .*update strategy is RollingUpdate",
    "StatefulSet .* (scale subresource|recreate evicted)|CronJob should support CronJob API",
    "Job should (run a job to completion|create pods for an Indexed job)|DisruptionController should block",
    // Authentication, command line, events
    "\\[sig-architecture\\]|\\[sig-instrumentation\\]|SubjectReview|Certificates API",
    "ServiceAccounts should mount an API token|single ClusterTrustBundle by name|establish an mTLS connection",
    "Kubectl (logs|diff|expose|describe|server-side dry-run)",
    // Network
    "DNS should provide DNS for (the cluster|services)|EndpointSliceMirroring|ServiceCIDR API",
    "intra-pod communication: http|functioning NodePort service|session affinity work for service with type clusterIP",
    "HostPort validates|proxy through a service and a pod|Ingress API",
    // Node
    "over websockets|start an ephemeral container|resize pod via the replace|ImageVolume|lifecycle of Pods and",
    "InitContainer should invoke|execute prestop exec hook|Probing container should be restarted with a /healthz",
    "Security Context|Sysctls|Downward API should provide pod name|CRUD Tests resource.k8s.io/v1 ResourceClaim",
    // Scheduling
    "SchedulerPredicates .* (NodeSelector|resource limits)|LimitRange should create",
    // Storage
    "ConfigMap updates should be reflected|Secrets optional updates|Projected combined|subpaths with secret pod",
    "EmptyDir volumes should support \\(non-root,0644|PersistentVolumes CSI|StorageClasses CSI",
  ],
};

/** Specs that would wait for minutes on something that the script does not provide, and what that is. */
const unrunnable = {
  "\\[Driver:": "an in-tree or cloud storage driver",
  "CSI Mock|Volume metrics|MutableCSINodeAllocatableCount": "the images of the CSI sidecars and the hostpath driver",
  NFS: "the NFS server image, and a kernel with an NFS client",
  "should support configurable pod resolv.conf": "the CoreDNS image",
  "the invalid conntrack state bug": "the regression-issue-74839 image",
  "should set TCP CLOSE_WAIT timeout": "the distroless-iptables image",
  "PrivilegedPod.* should enable privileged commands": "a kernel with dummy network devices",
};

/** Non-conformance specs that need no optional feature or cloud provider, and can run in parallel. */
const beyond: SpecSelection = {
  focus: [],
  labels: ["!Conformance && Feature: isEmpty && !Serial && !Slow && !Disruptive && !Flaky && !Alpha"],
  skip: Object.keys(unrunnable),
};

/** Conformance specs for the API, apps and scheduling, except those that need an image's real binary. */
const library: SpecSelection = {
  focus: ["\\[sig-(api-machinery|apps|scheduling)\\]"],
  labels: ["Conformance"],
  skip: ["AdmissionWebhook|CustomResourceConversionWebhook|CustomResourceFieldSelectors|Aggregator"],
};

/** Throws if the `failed` report is unreadable or contains no failures. */
export function selectSpecs(options: SpecSelectionOptions): SpecSelection {
  const base = baseOf(options);
  return {
    focus: options.focus === undefined ? base.focus : [options.focus],
    skip: options.skip === undefined ? base.skip : [...base.skip, options.skip],
    labels: options.labels === undefined ? base.labels : [...base.labels, options.labels],
  };
}

function baseOf(options: SpecSelectionOptions): SpecSelection {
  if (options.failed === undefined && options.library) return library;
  if (options.failed === undefined) return options.quick ? quick : options.beyond ? beyond : conformance;
  const failed = parseJunit(readFileSync(options.failed, "utf8")).filter(({ hasPassed }) => !hasPassed);
  if (failed.length === 0) throw new Error(`no spec has failed in ${options.failed}`);
  return { focus: failed.map(({ name }) => name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")), skip: [], labels: [] };
}
