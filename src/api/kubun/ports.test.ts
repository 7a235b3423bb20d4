import { expect, test } from "bun:test";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { serverLabel } from "../meta/node-selector.ts";
import { scrapeTargetOf } from "./metrics-components.ts";
import { metricsAddressOf, metricsPortsAnnotation } from "./ports.ts";

test.each([
  ["kube-system", { component: "etcd" }, 2381, "etcd"],
  ["kube-system", { component: "kube-scheduler", tier: "control-plane" }, 10259, "kube-scheduler"],
  ["tenant", { component: "etcd" }, 2381, undefined],
  ["kube-system", { component: "etcd", app: "mine" }, 2381, undefined],
  ["kube-system", { "k8s-app": "kube-dns" }, 53, undefined],
  ["kube-system", {}, 9153, undefined],
] as const)("a Service in %s with selector %j and port %d scrapes %p", (namespace, selector, targetPort, component) => {
  const spec = { selector, ports: [{ port: 80, protocol: "TCP" as const, targetPort }] };
  expect<unknown>(scrapeTargetOf({ metadata: namespacedMeta({ namespace }), spec })?.component).toBe(component);
});

const nodeWith = (ports: string, labels = {}) => ({
  metadata: liveMeta({ labels, annotations: { [metricsPortsAnnotation]: ports } }),
  spec: { podCIDRs: ["10.42.1.0/24", "fd00:42::/64"] },
});

test("only a server can publish a metrics port for the store", () => {
  const ports = "etcd=10.42.1.1:40000,kube-dns=[fd00:42::1]:9153";
  expect(metricsAddressOf(nodeWith(ports, { [serverLabel]: "" }), "etcd")).toEqual({
    address: "10.42.1.1",
    port: 40000,
  });
  expect(metricsAddressOf(nodeWith(ports), "etcd")).toBeUndefined();
  expect(metricsAddressOf(nodeWith(ports), "kube-dns")).toEqual({ address: "fd00:42::1", port: 9153 });
});

test.each(["10.42.2.1:9153", "127.0.0.1:9153", "example.com:9153", "10.42.1.1:70000", "10.42.1.1", ""])(
  "a node cannot redirect scrapes to %p",
  (target) => {
    expect(metricsAddressOf(nodeWith(`kube-dns=${target}`), "kube-dns")).toBeUndefined();
  },
);
