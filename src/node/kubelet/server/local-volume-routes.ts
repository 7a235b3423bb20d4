/**
 * Routes through which controllers copy, move and delete local volumes. Status 202 means that the work is still in
 * progress, and the caller should poll.
 */
import { Hono, type MiddlewareHandler } from "hono";
import type { LocalStorageKind } from "#api/index.ts";
import { localStorageKinds } from "../storage/local-directories.ts";
import type { LocalVolumes } from "../storage/local-volumes.ts";
import type { Caller, NodeSubresource } from "./access/gate.ts";
import { RequestError } from "./request-error.ts";

/** Legitimate transfer requests stay well below this size. */
const requestBytesMax = 2 * 1024 * 1024;

/** Hono environment that gives each route the client's identity. */
export interface PeerEnv {
  readonly Bindings: Caller;
}

export function localVolumeRoutes(
  volumes: LocalVolumes,
  needs: (subresources: readonly NodeSubresource[]) => MiddlewareHandler<PeerEnv>,
): Hono<PeerEnv> {
  const routes = new Hono<PeerEnv>();
  const progress = (isComplete: boolean) => new Response("ok", { status: isComplete ? 200 : 202 });
  for (const kind of localStorageKinds) {
    routes.put(`/${kind}/:folder`, needs(["proxy"]), async (c) => {
      const { kind: sourceKind, handle = "", sizeBytes = "0", used } = c.req.query();
      const from = { kind: sourceKind as LocalStorageKind, handle };
      const mayBeMissing = sourceKind === "localVolumes" && used !== "true";
      return progress(
        await volumes.copy(kind, c.req.param("folder"), { from, sizeBytes: Number(sizeBytes), mayBeMissing }),
      );
    });
    routes.delete(`/${kind}/:folder`, needs(["proxy"]), async (c) => {
      await volumes.remove(kind, c.req.param("folder"));
      return new Response("ok");
    });
  }
  routes.put("/localVolumes/:folder/transfer", needs(["proxy"]), async (c) => {
    const { node: nodeName = "", address = "", port, folder = "", sizeBytes = "0", pass } = c.req.query();
    const from = { nodeName, address, port: Number(port), folder };
    const transfer = { from, sizeBytes: Number(sizeBytes), pass: pass === "last" ? pass : Number(pass) } as const;
    return progress(await volumes.receive(c.req.param("folder"), transfer));
  });
  routes.put("/localVolumes/:folder/reader", needs(["proxy"]), async (c) => {
    await volumes.check(c.req.param("folder"));
    return Response.json(volumes.allowReader(c.req.param("folder"), c.req.query("node") ?? ""));
  });
  // Any node may call this route, but only the volume's destination node is served. API servers can read everything
  // anyway.
  routes.post("/localVolumes/:folder/content", needs(["volumes"]), async (c) => {
    const { peer } = c.env;
    const folder = c.req.param("folder");
    const nodeName = peer?.type === "user" ? /^system:node:(.+)$/.exec(peer.username)?.[1] : undefined;
    if (peer?.type !== "apiServer" && (nodeName === undefined || !volumes.mayRead(folder, nodeName))) {
      throw new RequestError(403, "Forbidden: the volume is not being moved to this client");
    }
    if (!(Number(c.req.header("Content-Length")) <= requestBytesMax))
      throw new RequestError(400, "the request is too long");
    return new Response(volumes.send(folder, await c.req.raw.bytes(), c.req.raw.signal));
  });
  return routes;
}
