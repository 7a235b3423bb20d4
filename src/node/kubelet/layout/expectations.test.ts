import { expect, test } from "bun:test";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { type NodeLayout, findHostPathMismatches } from "./expectations.ts";

const usual: NodeLayout = { runtimeName: "kubun", driverDirectory: "/var/lib/kubelet", logRoot: "/var/log/pods" };
const moved = { driverDirectory: "/data/kubelet", logRoot: "/data/kubelet/logs" };

function check(paths: readonly string[], node: Partial<NodeLayout>, args: string[] = []): string {
  const volumes = paths.map((path, index) => ({ name: `v${index}`, hostPath: { path } }));
  const pod = { metadata: namespacedMeta(), spec: { volumes, containers: [{ name: "agent", args }] } };
  return findHostPathMismatches(pod, { ...usual, ...node })
    .map(({ message, isEssential }) => `${isEssential ? "essential" : "optional"} ${message}`)
    .join("\n");
}

test.each<[string, Partial<NodeLayout>]>([
  ["/var/lib/kubelet/pods", {}],
  ["/var/log/containers", {}],
  ["/var/log/", {}],
  ["/", moved],
  ["/var/log/journal", moved],
  ["/var/lib/kubelet-plugins", moved],
  ["/var/lib/kubelet/m1/pods", { driverDirectory: "/var/lib/kubelet/m1" }],
  ["/run/containerd/containerd.sock", { runtimeName: "containerd" }],
  ["/var/run/docker.sock", { runtimeName: "docker" }],
  ["/var/lib/kubelet", { ...moved, runtimeName: "simulated" }],
])("%s causes no host path warning on the node %j", (path, node) => {
  expect(check([path], node)).toBe("");
});

test.each<[string, Partial<NodeLayout>, RegExp]>([
  ["/var/lib/kubelet/device-plugins/", moved, /^essential .* is in \/data\/kubelet\. .* --driver-dir /],
  ["/var/log/pods", moved, /^essential .* --pod-logs-dir /],
  ["/var/log/", moved, /^optional .* --pod-logs-dir /],
  ["/var/lib/kubelet/config.yaml", {}, /^optional .*\/configz/],
  ["/var/run/containerd/containerd.sock", {}, /^optional .* --runtime cri/],
])("%s causes a host path warning on the node %j", (path, node, expected) => {
  expect(check([path], node)).toMatch(expected);
});

test("paths with the same reason share a message", () => {
  expect(check(["/var/lib/docker/containers", "/proc", "/var/run/docker.sock"], {})).toBe(
    "optional /var/lib/docker/containers, /var/run/docker.sock: Docker does not run the pods of this node. Their logs are in /var/log/pods.",
  );
});

test("a pod that uses the kubelet read-only port 10255 gets a warning", () => {
  expect(check([], {}, ["--kubelet=http://$(NODE):10255/stats"])).toStartWith("optional port 10255");
  expect(check([], {}, ["--user", "10255"])).toBe("");
});
