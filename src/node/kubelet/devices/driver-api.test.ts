/** Tests kubun's gRPC client against a grpc-js server on a Unix socket, as drivers use. */
import { afterEach, expect, test } from "bun:test";
import { join } from "node:path";
import * as grpc from "@grpc/grpc-js";
import { createSystemWorld } from "#lib/base/io.ts";
import type { ClientMethod, MessageInit } from "#lib/grpc/index.ts";
import { createPluginCall } from "../plugins/plugin-call.ts";
import { getInfo } from "../plugins/registration-api.ts";
import { driverVersions } from "./driver-api.ts";
import { testDirectory } from "#test/support/test-directory.ts";

const cleanups: (() => void)[] = [];
afterEach(() => cleanups.splice(0).forEach((each) => each()));

const { prepare, unprepare } = driverVersions.get("v1.DRAPlugin")!;

function answering<Request, Response>(
  method: ClientMethod<Request, Response>,
  answer: (request: Request) => MessageInit<Response>,
) {
  return {
    definition: {
      path: method.path,
      requestStream: false,
      responseStream: false,
      requestSerialize: (value: Buffer) => value,
      requestDeserialize: (value: Buffer) => value,
      responseSerialize: (value: Buffer) => value,
      responseDeserialize: (value: Buffer) => value,
    },
    handle: (call: grpc.ServerUnaryCall<Buffer, Buffer>, done: grpc.sendUnaryData<Buffer>) =>
      done(null, Buffer.from(method.response.encode(answer(method.request.decode(call.request))))),
  };
}

async function serve(methods: Readonly<Record<string, ReturnType<typeof answering>>>): Promise<string> {
  const directory = testDirectory();
  const path = join(directory, "dra.sock");
  const server = new grpc.Server();
  cleanups.push(() => {
    server.forceShutdown();
  });
  const entries = Object.entries(methods);
  server.addService(
    Object.fromEntries(entries.map(([name, { definition }]) => [name, definition])),
    Object.fromEntries(entries.map(([name, { handle }]) => [name, handle])),
  );
  await new Promise<void>((resolve, reject) => {
    const done = (error: Error | null) => (error ? reject(error) : resolve());
    server.bindAsync(`unix:${path}`, grpc.ServerCredentials.createInsecure(), done);
  });
  return path;
}

test("calls succeed over a driver's socket", async () => {
  const path = await serve({
    info: answering(getInfo, () => ({
      type: "DRAPlugin",
      name: "gpu.example.com",
      supportedVersions: ["v1.DRAPlugin"],
    })),
    prepare: answering(prepare, ({ claims }) => ({
      claims: claims.map(({ uid, name }) => {
        const device = { requestNames: ["r"], poolName: "n1", deviceName: "g0", cdiDeviceIds: [`a.b/c=${name}`] };
        return { uid, outcome: { devices: [device] } };
      }),
    })),
  });
  const call = createPluginCall(createSystemWorld({ level: "error" }));
  expect(await call(path, getInfo, {})).toMatchObject({ type: "DRAPlugin", name: "gpu.example.com" });
  const answer = await call(path, prepare, { claims: [{ namespace: "default", name: "x", uid: "u" }] });
  expect(answer.claims[0]).toMatchObject({ uid: "u", outcome: { devices: [{ cdiDeviceIds: ["a.b/c=x"] }] } });
  expect(await call(path, unprepare, {}).catch((error: unknown) => error)).toMatchObject({ code: "Unimplemented" });
});

test("a call to a socket without a listener fails at once", async () => {
  await expect(
    createPluginCall(createSystemWorld({ level: "error" }))("/nowhere/x.sock", getInfo, {}),
  ).rejects.toThrow();
});
