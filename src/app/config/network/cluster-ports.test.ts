import { expect, test } from "bun:test";
import type { NodeConfig } from "../node-config.ts";
import { reservedPortPurpose } from "./cluster-ports.ts";

test("Gateways share the HTTP and HTTPS ports with Ingresses, and cannot use reserved cluster ports", () => {
  const config = {
    httpPort: 80,
    httpsPort: 443,
    apiPort: 6443,
    kubeletPort: 10250,
    peerPort: 2380,
    etcdListen: { port: 2379 },
    nodePorts: { first: 30_000, last: 32_767 },
  } as NodeConfig;
  const ports = [80, 443, 22, 6443, 10250, 30_000, 32_767, 8080, 32_768];
  expect(ports.map((port) => reservedPortPurpose(config, port))).toEqual([
    "HTTP",
    "HTTPS",
    "SSH",
    "the cluster",
    "the cluster",
    "NodePorts",
    "NodePorts",
    undefined,
    undefined,
  ]);
});
