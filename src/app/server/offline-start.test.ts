import { expect, test } from "bun:test";
import { agentServerComposition } from "#cmd/agent/server.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { FaultyDisk } from "#store/member/index.ts";
import { kubeletProcess } from "../common/kubelet.host.ts";
import { kubeletClock } from "../common/kubelet-clock.ts";
import { endNode, nodeIdentity, onStartedOffline } from "../common/node.ts";
import { offlineMode } from "../common/offline-mode.host.ts";
import { preparePodNetwork } from "../common/pod-network.host.ts";
import { subprocesses } from "../common/subprocesses.host.ts";
import { startedComponent, startedWithCleanup } from "../components/component.ts";
import { ComponentRunner } from "../components/runner.ts";
import { type ComponentStub, stubComponent, withComponentStubs } from "../components/stub.ts";
import { resolveConfig } from "../config/config.ts";
import { NodeIdentity } from "../config/data-directory/node-identity.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { chooseAddresses } from "../config/network/addresses.ts";
import { bootstrapNodeFile } from "../new-node.ts";
import { certificates } from "./certificates/certificates.host.ts";
import { earlyPodNetwork } from "./membership/pod-network.ts";
import { withoutQuorum, withQuorum } from "./offline-start.ts";
import { openReplicaIo } from "./store/replica-io.host.ts";
import { storeAttempt } from "./store/store.ts";
import { serverComposition } from "./composition.ts";

/** Starts a server that has an offline cache and cannot reach its two peers, up to the wait for a quorum. */
async function startWithoutQuorum(...standIns: readonly ComponentStub[]) {
  const world = createFakeWorld();
  const config = resolveConfig({ dataDir: "/data", bind: "127.0.0.1" });
  const events: string[] = [];
  const onFatal = (error: unknown) => expect.unreachable(String(error));
  const runner = new ComponentRunner({
    scope: "agent",
    environment: { world, config, paths: dataPaths(config.dataDirectory), print() {} },
    onFatal,
    descriptorOf: withComponentStubs([
      stubComponent(offlineMode, () => startedComponent({ canStart: async () => undefined, use() {} })),
      stubComponent(subprocesses, () => startedComponent({ untilStopped: async () => {} })),
      stubComponent(certificates, () => startedComponent({ follow: () => () => undefined })),
      stubComponent(kubeletProcess, () => {
        events.push("kubelet starts");
        return startedWithCleanup(() => events.push("kubelet stops"));
      }),
      ...standIns,
    ]),
  });
  runner.provide(nodeIdentity, new NodeIdentity(() => undefined, bootstrapNodeFile(config), { isFirstStart: false }));
  runner.provide(serverComposition, agentServerComposition);
  runner.provide(endNode, onFatal);
  runner.provide(onStartedOffline, () => events.push("pods run"));
  runner.provide(preparePodNetwork, async (podCidr) => ({ podCidr, addresses: chooseAddresses(config) }));
  runner.provide(
    openReplicaIo,
    async ({
      identity: {
        cluster: { clusterId, memberId },
      },
    }) => ({
      memberOptions: {
        disk: new FaultyDisk({ random: world.random.float }),
        origin: { clusterId, memberId, initialMembers: { voters: [[memberId, 1, 2]], learners: [], addresses: {} } },
        onFatal,
      },
      setAlternatives() {},
      reload() {},
      exitAsRemoved: () => onFatal("removed"),
    }),
  );
  await runner.start([offlineMode, subprocesses, earlyPodNetwork, certificates, storeAttempt, withoutQuorum]);
  await world.settle();
  return {
    world,
    events,
    problems: async () => (await runner.status()).flatMap(({ problems = [] }) => problems),
    reachQuorum: () => runner.start([withQuorum]),
  };
}

test("a server without quorum runs its pods with an offline kubelet until quorum is restored", async () => {
  const server = await startWithoutQuorum();
  expect(server.events).toEqual(["kubelet starts", "pods run"]);
  expect(await server.problems()).toEqual([]);
  await server.reachQuorum();
  expect(server.events).toEqual(["kubelet starts", "pods run", "kubelet stops"]);
});

test("a failed offline start is reported as a problem until quorum is restored", async () => {
  const server = await startWithoutQuorum(
    stubComponent(kubeletClock, () => Promise.reject(new Error("the disk is full"))),
  );
  expect(await server.problems()).toMatchObject([
    { code: "OfflineModeUnavailable", detail: expect.stringContaining("the disk is full") },
  ]);
  expect(server.events).not.toContain("pods run");
  await server.reachQuorum();
  expect(await server.problems()).toEqual([]);
});

test("if quorum returns while the offline kubelet starts, the handover waits until its process has exited", async () => {
  const started = Promise.withResolvers<never>();
  const exited = Promise.withResolvers<void>();
  const { world, events, reachQuorum } = await startWithoutQuorum(
    stubComponent(kubeletProcess, () => started.promise),
    stubComponent(subprocesses, () => startedComponent({ untilStopped: () => exited.promise })),
  );
  const handover = reachQuorum().then(() => events.push("handed over"));
  await world.advance(8_000);
  expect(events).toEqual([]);

  started.reject(new Error("the process exited"));
  await world.settle();
  exited.resolve();
  await handover;
  expect(world.logs.filter(({ level }) => level === "error")).toEqual([]);
});
