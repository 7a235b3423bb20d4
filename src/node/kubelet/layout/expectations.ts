/**
 * Detects pods of third-party node agents (log collectors, drivers) that expect host paths or ports
 * which this node lacks. A missing host path is created as an empty directory, so without a warning such a pod would
 * run and silently do nothing. docs/reference/compatibility.md lists the charts on which the rules are based.
 */
import { resolve } from "node:path/posix";
import type { Pod } from "#api/types/core.v1.ts";
import { isWithin } from "#lib/base/index.ts";
import { standardKubeletDirectory, standardPodLogDirectory } from "./index.ts";
import { containersOf, specOf } from "../pod/pod-spec.ts";

export interface NodeLayout {
  /** As in `RuntimeVersion`, such as `kubun` or `containerd`. */
  readonly runtimeName: string;
  readonly driverDirectory: string;
  readonly logRoot: string;
}

export interface HostPathMismatch {
  readonly message: string;
  /** True if the pod cannot work without the path or port. False for paths and ports that charts list just in case. */
  readonly isEssential: boolean;
}

interface PathRule {
  /** The rule matches these paths and everything under them. */
  readonly paths: readonly string[];
  /** Match only the paths themselves. */
  readonly isExact?: true;
  readonly isEssential?: true;
  /** Explains why the node lacks the paths, and what to do. Returns false if the node has the paths. */
  readonly explain: (node: NodeLayout) => string | false;
}

const explainLogs = ({ logRoot }: NodeLayout) =>
  logRoot !== standardPodLogDirectory &&
  `container logs are in ${logRoot}. Start the agent with --pod-logs-dir ${standardPodLogDirectory}, or mount that directory in the pod`;

/** The first matching rule wins. */
const pathRules: readonly PathRule[] = [
  {
    paths: ["config.yaml", "kubeconfig", "pki"].map((name) => `${standardKubeletDirectory}/${name}`),
    explain: () =>
      "the kubelet keeps no such file. Its port serves the settings at /configz, and the ca.crt of a ServiceAccount verifies it",
  },
  {
    paths: [standardKubeletDirectory],
    isEssential: true,
    explain: ({ driverDirectory }) =>
      driverDirectory !== standardKubeletDirectory &&
      `the kubelet is in ${driverDirectory}. Start the agent with --driver-dir ${standardKubeletDirectory}, or mount that directory in the pod`,
  },
  { paths: [standardPodLogDirectory, "/var/log/containers"], isEssential: true, explain: explainLogs },
  { paths: ["/var/log"], isExact: true, explain: explainLogs },
  {
    paths: ["/run/containerd", "/var/lib/containerd", "/etc/containerd"],
    explain: ({ runtimeName }) =>
      !["containerd", "docker"].includes(runtimeName) &&
      "containerd does not run the pods of this node. If the pod needs that, use a node with --runtime cri",
  },
  {
    paths: ["/run/docker.sock", "/var/lib/docker"],
    explain: ({ runtimeName, logRoot }) =>
      runtimeName !== "docker" && `Docker does not run the pods of this node. Their logs are in ${logRoot}`,
  },
  {
    paths: ["/run/crio", "/run/podman", "/run/k3s", "/run/host-containerd", "/run/dockershim.sock"],
    explain: ({ runtimeName }) =>
      runtimeName === "kubun" && "kubun runs the pods of this node itself, without a CRI socket",
  },
  {
    paths: ["/etc/kubernetes/pki", "/etc/kubernetes/admin.conf", "/etc/kubernetes/kubelet.conf", "/var/lib/etcd"],
    explain: () =>
      'kubun keeps no files of kubeadm. Give the pod a ServiceAccount, and save the store with "agent snapshot save"',
  },
];

/** Returns one entry per distinct reason. Simulated nodes report none. */
export function findHostPathMismatches(pod: Pod, node: NodeLayout): readonly HostPathMismatch[] {
  if (node.runtimeName === "simulated") return [];
  const paths = (specOf(pod).volumes ?? []).flatMap(({ hostPath }) => hostPath?.path ?? []);
  const ofPaths = [...Map.groupBy(new Set(paths), (path) => ruleOf(path, node))].flatMap(([rule, concerned]) => {
    const reason = rule?.explain(node);
    return reason ? [{ message: `${concerned.join(", ")}: ${reason}.`, isEssential: rule!.isEssential === true }] : [];
  });
  if (!namesReadOnlyPort(pod)) return ofPaths;
  const message = "port 10255: the kubelet has no port without authentication. Use HTTPS on port 10250, with a token.";
  return [...ofPaths, { message, isEssential: false }];
}

function ruleOf(hostPath: string, { driverDirectory, logRoot }: NodeLayout): PathRule | undefined {
  const path = resolve("/", hostPath).replace(/^\/var\/run(?=\/)/, "/run");
  const rule = pathRules.find(({ paths, isExact }) =>
    paths.some((each) => (isExact ? path === each : isWithin(path, each))),
  );
  // This node's directories may be nested under the usual ones.
  const isProvided = rule?.isEssential && (isWithin(path, driverDirectory) || isWithin(path, logRoot));
  return isProvided ? undefined : rule;
}

function namesReadOnlyPort(pod: Pod): boolean {
  return containersOf(pod).some(({ container: { command = [], args = [], env = [] } }) =>
    [...command, ...args, ...env.map(({ value = "" }) => value)].some((text) => /(:|port=)10255\b/i.test(text)),
  );
}
