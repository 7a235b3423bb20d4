/** The kubelet's gRPC API for pods, over its socket. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { readProtobufMessage } from "#api/codec/protobuf-read.ts";
import { kinds, resolveStructType } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { bytes, byteArrays, callUnixGrpc, connectGrpc, int, message, string } from "#lib/grpc/index.ts";
import { serveSockets } from "#node/kubelet/io.ts";
import { until } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { startKubelet } from "./harness.ts";

const world = createSystemWorld({ level: "error" });
const request = message({ podUID: string(1) });
const listPods = { path: "/v1alpha1.Pods/ListPods", request, response: message({ pods: byteArrays(1) }) };
const getPod = { path: "/v1alpha1.Pods/GetPod", request, response: message({ pod: bytes(1) }) };
const watchPods = { path: "/v1alpha1.Pods/WatchPods", request, response: message({ type: int(1), pod: bytes(2) }) };

function summaryOf(encoded: Uint8Array): string {
  const { metadata, status } = readProtobufMessage(encoded, resolveStructType(kinds.pods.type)) as unknown as Pod;
  return `${metadata?.name} ${status?.phase}`;
}

test("host processes read and watch pods, even while the API server is unavailable", async () => {
  await using node = await startKubelet({ simulation: { script: () => ({ exitAfterMs: 600_000 }) } });
  await using stack = new AsyncDisposableStack();
  const root = testDirectory();
  stack.use(serveSockets(root, node.kubelet.sockets, world.log));
  const socket = { path: join(root, "pods-api/pods-api.sock"), timeoutMs: 60_000 };
  const { metadata } = await node.createPod("job", { restartPolicy: "Never" });
  await node.untilPhase("job", "Running");
  expect((await callUnixGrpc(world, socket, listPods, {})).pods.map(summaryOf)).toEqual(["job Running"]);
  expect(summaryOf((await callUnixGrpc(world, socket, getPod, { podUID: metadata.uid })).pod)).toBe("job Running");
  await expect(callUnixGrpc(world, socket, getPod, { podUID: "other" })).rejects.toMatchObject({ code: "NotFound" });

  const address = { hostname: "localhost", port: 0, path: socket.path, tls: undefined };
  const connection = await connectGrpc({ world, ...address, onClosed: () => undefined });
  stack.defer(() => connection.close());
  const events: string[] = [];
  const call = connection.call(watchPods, {
    onMessage: ({ type, pod }) => void events.push(`${type} ${summaryOf(pod)}`),
    onEnd: () => undefined,
  });
  call.send({});
  call.end();
  await until(() => events.length >= 2);
  expect(events.slice(0, 2)).toEqual(["1 job Running", "4 undefined undefined"]);

  node.isLost = () => true;
  await node.world.advance(600_000);
  await until(() => events.includes("2 job Succeeded"));
  expect((await node.pod("job"))?.status?.phase).toBe("Running");

  node.isLost = () => false;
  await node.api.call("DELETE", "/api/v1/namespaces/default/pods/job");
  await node.until("job", () => events.includes("3 job Succeeded"));
  expect((await callUnixGrpc(world, socket, listPods, {})).pods).toEqual([]);
});
