/** A CSI driver for tests: the Node service with its registration, and an attacher. It checks the order of the calls. */
import * as grpc from "@grpc/grpc-js";
import { type Client, createInformer, resourceReferences } from "#api/client/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { type ClientMethod, type MessageInit, type MessageOf, RpcError } from "#lib/grpc/index.ts";
import type { PluginCall } from "#node/kubelet/plugins/plugin-call.ts";
import { getInfo, notifyRegistrationStatus } from "#node/kubelet/plugins/registration-api.ts";
import { nodeCapabilities, nodeService } from "#node/kubelet/storage/csi/node-api.ts";

export const driverName = "disks.example.com";

type Name = keyof typeof nodeService;
type RequestOf<N extends Name> = MessageOf<(typeof nodeService)[N]["request"]>;
type Handler = { readonly method: ClientMethod<unknown, unknown>; readonly handle: (request: never) => unknown };

export const entriesToRecord = (entries: readonly { key: string; value: string }[]) =>
  Object.fromEntries(entries.map(({ key, value }) => [key, value]));

export class TestCsiDriver {
  /** The volume calls received, in order. */
  readonly calls: { readonly name: Name; readonly request: unknown }[] = [];
  readonly staged = new Set<string>();
  readonly published = new Set<string>();
  /** The kubelet's verdict on each registration: empty, or the reason for rejecting it. */
  readonly registrations: string[] = [];
  capabilities: readonly number[] = [nodeCapabilities.stage, nodeCapabilities.stats, nodeCapabilities.expand];
  zone = "north";
  /** Runs before a call takes effect, and can make it fail. */
  onCall: { [N in Name]?: (request: RequestOf<N>) => unknown } = {};

  requests<N extends Name>(name: N): readonly RequestOf<N>[] {
    return this.calls.filter((each) => each.name === name).map(({ request }) => request as RequestOf<N>);
  }

  get order(): readonly Name[] {
    return this.calls.map(({ name }) => name);
  }

  /** For a kubelet in the same process. The messages are encoded, as on the wire. */
  readonly call = (async (_path, { path, request, response }, message) => {
    const { handle } = this.#handlers().find(({ method }) => method.path === path)!;
    return response.decode(response.encode((await handle(request.decode(request.encode(message)) as never)) as never));
  }) as PluginCall;

  /** Serves with grpc-js. Returns a function that stops the server. */
  async listen(socket: string): Promise<() => void> {
    const server = new grpc.Server();
    const same = (value: Buffer) => value;
    for (const { method, handle } of this.#handlers()) {
      const answer = async ({ request }: grpc.ServerUnaryCall<Buffer, Buffer>, done: grpc.sendUnaryData<Buffer>) => {
        try {
          done(
            null,
            Buffer.from(method.response.encode((await handle(method.request.decode(request) as never)) as never)),
          );
        } catch (error) {
          done({ code: grpc.status.INTERNAL, details: String(error) });
        }
      };
      server.register(method.path, (...call: Parameters<typeof answer>) => void answer(...call), same, same, "unary");
    }
    await new Promise<void>((resolve, reject) => {
      server.bindAsync(`unix:${socket}`, grpc.ServerCredentials.createInsecure(), (error) =>
        error ? reject(error) : resolve(),
      );
    });
    return () => server.forceShutdown();
  }

  #handlers(): readonly Handler[] {
    const ofVolume = <N extends Name>(name: N, effect: (request: RequestOf<N>) => unknown): Handler => ({
      method: nodeService[name] as Handler["method"],
      handle: async (request) => {
        this.calls.push({ name, request });
        await this.onCall[name]?.(request);
        return effect(request) ?? {};
      },
    });
    const always = <Request, Response>(
      method: ClientMethod<Request, Response>,
      handle: (request: Request) => MessageInit<Response>,
    ) => ({ method, handle });
    const expect = (isTrue: boolean, what: string) => {
      if (!isTrue) throw new RpcError("FailedPrecondition", what);
    };
    return [
      always(getInfo, () => ({ type: "CSIPlugin", name: driverName, supportedVersions: ["1.0.0"] })),
      always(notifyRegistrationStatus, ({ error }) => {
        this.registrations.push(error);
        return {};
      }),
      always(nodeService.getInfo, () => ({
        nodeId: "machine-7",
        maxVolumesPerNode: 16,
        topology: { segments: [{ key: "example.com/zone", value: this.zone }] },
      })),
      always(nodeService.getCapabilities, () => ({
        capabilities: this.capabilities.map((type) => ({ rpc: { type } })),
      })),
      ofVolume("stage", ({ stagingPath }) => void this.staged.add(stagingPath)),
      ofVolume("publish", ({ stagingPath, targetPath }) => {
        expect(stagingPath === "" || this.staged.has(stagingPath), "the volume is not staged");
        this.published.add(targetPath);
      }),
      ofVolume("unpublish", ({ targetPath }) => void this.published.delete(targetPath)),
      ofVolume("unstage", ({ stagingPath }) => {
        const users = this.requests("publish").filter((each) => each.stagingPath === stagingPath);
        expect(!users.some(({ targetPath }) => this.published.has(targetPath)), "the volume is still published");
        this.staged.delete(stagingPath);
      }),
      ofVolume("getVolumeStats", () => ({ usage: [{ unit: 1, total: 1000, used: 300, available: 700 }] })),
      ofVolume("expand", () => undefined),
    ];
  }
}

/** Reports every VolumeAttachment as attached. Returns a function that stops doing so. */
export function startFakeAttacher(client: Client): () => void {
  const { volumeAttachments: resource } = resourceReferences;
  const informer = createInformer({ world: createSystemWorld({ level: "error" }), client, resource });
  informer.subscribe(({ type, object: { metadata, status } }) => {
    if (type === "deleted" || status?.attached) return;
    const patch = { status: { attached: true, attachmentMetadata: { lun: "3" } } };
    client
      .patch(resource, { name: metadata.name }, patch, { type: "merge", subresource: "status" })
      .catch(() => undefined);
  });
  informer.start();
  return () => informer.stop();
}
