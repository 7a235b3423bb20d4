/** Runs the contract through a relay that changes containerd's answers to those of CRI-O. Paths are in CRI-O's source. */
import { createSystemWorld } from "#lib/base/io.ts";
import {
  type ClientMethod,
  type GrpcMethod,
  listenGrpc,
  type MessageType,
  RpcError,
  streamMethod,
  unaryMethod,
} from "#lib/grpc/index.ts";
import { cri, fromMapEntries, namespaceModes, toMapEntries } from "#node/runtime/cri/api.ts";
import { CriConnection } from "#node/runtime/cri/connection.ts";
import { criContract } from "./cri-contract.ts";

const sharingPids = new Set<string>();

const unchanged = {
  decode: (bytes: Uint8Array) => Buffer.from(bytes),
  encode: (bytes: Uint8Array, headroomBytes = 0) => Buffer.concat([Buffer.alloc(headroomBytes), bytes]),
} as MessageType<unknown>;

/** internal/storage/image.go: a short name is ambiguous if the host has several search registries. */
function requireFullName<T>({ image }: { readonly image?: { readonly image: string } }, forward: () => T): T {
  if (/^((sha256:)?[0-9a-f]{64}$|[^/]*[.:][^/]*\/|localhost\/)/.test(image!.image)) return forward();
  throw new RpcError("Unknown", `short name mode is enforcing, but image name ${image!.image} returns ambiguous list`);
}

function methodsFor(connection: CriConnection): ReadonlyMap<string, GrpcMethod> {
  const relay = <Request, Response>(
    method: ClientMethod<Request, Response>,
    rule = (_: Request, forward: () => Promise<Response>) => forward(),
  ) => {
    const handle = (each: Request) => rule(each, () => connection.call(method, each as never)) as never;
    return [method.path, unaryMethod(method.request, method.response, handle)] as const;
  };
  const nothing = () => undefined;
  // server/container_events.go: by default, the stream ends at once, without an error.
  const events = streamMethod(unchanged, unchanged, (call) => ({
    onMessage: () => call.end(),
    onEnd: nothing,
    onDrained: nothing,
    onClosed: nothing,
  }));
  return new Map<string, GrpcMethod>([
    ...Object.values(cri).map(({ path }) => relay({ path, request: unchanged, response: unchanged })),
    [cri.events.path, events],
    // This version has no image volumes, which containerd 1.6 could not provide.
    relay(cri.version, async () => ({ runtimeName: "cri-o", runtimeVersion: "1.32.0" })),
    relay(cri.runSandbox, async ({ config }, forward) => {
      const response = await forward();
      if (config!.linux!.securityContext!.namespaceOptions!.pid === namespaceModes.pod) sharingPids.add(response.id);
      return response;
    }),
    // server/sandbox_status.go: without an infra container, there is only the specification.
    relay(cri.sandboxStatus, async ({ id }, forward) => {
      const response = await forward();
      const { pid, runtimeSpec } = JSON.parse(fromMapEntries(response.info).info ?? "{}");
      const info = JSON.stringify({ runtimeSpec, ...(sharingPids.has(id) && { pid }) });
      return { ...response, info: toMapEntries({ info }) };
    }),
    relay(cri.imageStatus, requireFullName),
    relay(cri.pullImage, requireFullName),
  ]);
}

criContract("cri-o relay", async (target) => {
  const { clock, log } = createSystemWorld({ level: "error" });
  const connection = new CriConnection(clock, target);
  const methods = methodsFor(connection);
  const socketPath = `${target}.relay`;
  const server = await listenGrpc({ address: "", port: 0, path: socketPath, tls: undefined, methods, log });
  return { socketPath, [Symbol.asyncDispose]: () => connection.close().then(() => server.close()) };
});
