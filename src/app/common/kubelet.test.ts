import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { errorMessage } from "#lib/base/index.ts";
import { startedComponent } from "../components/component.ts";
import { ComponentRunner } from "../components/runner.ts";
import { stubComponent, withComponentStubs } from "../components/stub.ts";
import { resolveConfig } from "../config/config.ts";
import { NodeIdentity } from "../config/data-directory/node-identity.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { chooseAddresses } from "../config/network/addresses.ts";
import { bootstrapNodeFile } from "../new-node.ts";
import type { NodeTls } from "../subprocesses/protocol.ts";
import { kubeletProcess } from "./kubelet.host.ts";
import { nodeAccess, nodeIdentity, podNetwork } from "./node.ts";
import { offlineMode } from "./offline-mode.host.ts";
import { subprocesses, type Subprocesses } from "./subprocesses.host.ts";

const tlsWith = (certificate: string): NodeTls => ({
  certificate,
  key: "",
  client: { certificate, key: "" },
  apiServerCa: "",
  clientCa: "",
});

test("a kubelet that rejects renewed certificates counts as failed and restarts with them", async () => {
  const world = createFakeWorld();
  const config = resolveConfig({ dataDir: "/data", bind: "127.0.0.1" });
  const startedWith: string[] = [];
  const subprocess = {
    ended: new Promise<never>(() => {}),
    stop: async () => {},
    async call(method: string, setup?: { readonly tls: NodeTls }) {
      if (method === "useCertificates") throw new Error("the key does not match");
      if (method === "start") startedWith.push(setup!.tls.certificate);
      return [];
    },
  };
  const open = (() => subprocess) as unknown as Subprocesses["open"];
  const simulated = withComponentStubs([
    stubComponent(subprocesses, () => startedComponent({ open, metricsSources: new Map() })),
  ]);
  const runner = new ComponentRunner({
    scope: "agent",
    environment: { world, config, paths: dataPaths(config.dataDirectory), print() {} },
    onFatal: (error) => expect.unreachable(String(error)),
    descriptorOf: (component) => (component === kubeletProcess ? component.descriptor : simulated(component)),
  });
  let tls = tlsWith("old");
  const followers = new Set<() => void>();
  const api = { type: "socket", path: "", token: "" } as const;
  runner.provide(nodeIdentity, new NodeIdentity(() => undefined, bootstrapNodeFile(config), { isFirstStart: false }));
  runner.provide(podNetwork, { podCidr: "10.42.0.0/24", addresses: chooseAddresses(config) });
  runner.provide(nodeAccess, {
    credentials: { kubelet: api, proxy: api, dns: api },
    kubeletTls: () => tls,
    followKubeletTls(onChange) {
      followers.add(onChange);
      return () => followers.delete(onChange);
    },
    failedRenewals: () => 0,
    proxyClient: () => expect.unreachable(),
    proxyTransport: () => expect.unreachable(),
    clientTls: () => expect.unreachable(),
  });
  await runner.start([offlineMode, subprocesses, kubeletProcess]);

  tls = tlsWith("renewed");
  for (const onChange of followers) onChange();
  await world.advance(0);

  const errors = world.logs.filter(({ level }) => level === "error").map(({ fields }) => errorMessage(fields["error"]));
  expect(errors).toEqual([expect.stringMatching(/^failed to load the renewed certificates: the key does not match/)]);
  expect(runner.restarts.get(kubeletProcess.name)).toBe(1);
  expect(startedWith).toEqual(["old", "renewed"]);
});
