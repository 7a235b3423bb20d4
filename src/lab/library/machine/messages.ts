/** Reports messages between components to `onMessage`, and delays each message until that callback resolves. */
import type { Transport } from "#api/client/index.ts";
import { type InProcessWatchEvent, resources } from "#api/index.ts";
import type { Binding, Pod } from "#api/types/core.v1.ts";
import { registryPrefix, requestInfo } from "#apiserver/index.ts";
import type { Op, Storage } from "#store/mvcc/index.ts";
import type { ClusterOptions, Message, Participant } from "../types.ts";

type OnMessage = NonNullable<ClusterOptions["onMessage"]>;

export interface RequestParticipants {
  readonly client: Participant;
  /** Returns the node name of the API server that the client currently uses. */
  readonly serverName: () => string;
}

export function observeRequests(
  send: Transport,
  { client, serverName }: RequestParticipants,
  onMessage: OnMessage,
): Transport {
  return async (request) => {
    const info = requestInfo(request.method, new URL(request.url));
    if (info?.type !== "resource" || info.verb === "get" || info.verb === "list") return send(request);
    const { verb, namespace, name, subresource } = info;
    const resource = subresource ? `${info.resource}/${subresource}` : info.resource;
    const server: Participant = { component: "apiserver", node: serverName() };
    if (verb !== "watch") {
      const isBinding = client.component === "scheduler" && subresource === "binding";
      const targetNode = isBinding ? ((await request.clone().json()) as Binding).target.name : undefined;
      await onMessage({ from: client, to: server, verb, resource, namespace, name, targetNode });
      return send(request);
    }
    const response = await send(request);
    if (!response.ok || !response.body) return response;
    const onEvent = ({ type, object: { metadata } }: InProcessWatchEvent) => {
      if (type === "BOOKMARK" || type === "ERROR") return undefined;
      const { namespace = "", name = "", resourceVersion } = metadata;
      return onMessage({ from: server, to: client, verb: type, resource, namespace, name, resourceVersion });
    };
    return new Response(observeEvents(response.body, onEvent), response);
  };
}

/** Components receive events as objects. The library's user receives bytes, which pass through unobserved. */
function observeEvents(body: ReadableStream, onEvent: (event: InProcessWatchEvent) => unknown): ReadableStream {
  return body.pipeThrough(
    new TransformStream<Uint8Array | readonly InProcessWatchEvent[]>({
      async transform(chunk, controller) {
        if (chunk instanceof Uint8Array) return controller.enqueue(chunk);
        for (const event of chunk) {
          await onEvent(event);
          controller.enqueue([event]);
        }
      },
    }),
  );
}

export function observeWrites(storage: Storage, node: string, onMessage: OnMessage): Storage {
  const server: Participant = { component: "apiserver", node };
  const store: Participant = { component: "store", node };
  return withMethodOverrides(storage, {
    async txn(request) {
      const writes = request.success.flatMap(writesOf);
      for (const write of writes) await onMessage({ from: server, to: store, ...write });
      const response = await storage.txn(request);
      if (response.succeeded)
        for (const write of writes) void onMessage({ from: store, to: server, ...write, verb: "committed" });
      return response;
    },
  });
}

/** Keys have the form `/registry/[GROUP/]RESOURCE/[NAMESPACE/]NAME`. */
function writesOf(operation: Op): Omit<Message, "from" | "to">[] {
  if (operation.type === "txn") return operation.success.flatMap(writesOf);
  if (operation.type === "range" || !operation.key.startsWith(registryPrefix)) return [];
  const segments = operation.key.slice(registryPrefix.length).split("/");
  if (isGroup(segments[0])) segments.shift();
  const verb = operation.type === "put" ? "put" : "remove";
  const resource = segments[0];
  const isPod = operation.type === "put" && operation.key.startsWith(`${registryPrefix}pods/`);
  const pod = isPod ? (JSON.parse(new TextDecoder().decode(operation.value)) as Pod) : undefined;
  return [{ verb, resource, namespace: segments.length > 2 ? segments[1]! : "", name: segments.at(-1)!, pod }];
}

const isGroup = (segment: string): boolean => segment.includes(".") || resources.some(({ group }) => group === segment);

/** Returns a proxy for `target` that overrides the given methods. */
export function withMethodOverrides<T extends object>(target: T, methods: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      const value: unknown = Reflect.get(methods, name) ?? Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
