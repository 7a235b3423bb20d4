/**
 * Routes through which controllers copy, move and delete local volumes. Status 202 means that the work is still in
 * progress, and the caller should poll.
 */
import { Hono, type MiddlewareHandler } from "hono";
import type { LocalStorageKind } from "#api/index.ts";
import { localStorageKinds } from "../storage/local-directories.ts";
import type { LocalVolumes } from "../storage/local-volumes.ts";
import type { Caller, NodeSubresource } from "./access/kubelet-auth.ts";
import { RequestError } from "./request-error.ts";

/** Legitimate transfer requests stay well below this size. */
const requestBytesMax = 2 * 1024 * 1024;

/** Hono environment that gives each route the client's identity. */
export interface PeerRouteEnv {
  readonly Bindings: Caller;
}

export function localVolumeRoutes(
  volumes: LocalVolumes,
  needs: (subresources: readonly NodeSubresource[]) => MiddlewareHandler<PeerRouteEnv>,
): Hono<PeerRouteEnv> {
  const routes = new Hono<PeerRouteEnv>();
  const progress = (isComplete: boolean) => new Response("ok", { status: isComplete ? 200 : 202 });
  for (const kind of localStorageKinds) {
    routes.put(`/${kind}/:directory`, needs(["proxy"]), async (c) => {
      const { kind: sourceKind, handle = "", sizeBytes = "0", used } = c.req.query();
      const from = { kind: sourceKind as LocalStorageKind, handle };
      const mayBeMissing = sourceKind === "localVolumes" && used !== "true";
      return progress(
        await volumes.copy(kind, c.req.param("directory"), { from, sizeBytes: Number(sizeBytes), mayBeMissing }),
      );
    });
    routes.delete(`/${kind}/:directory`, needs(["proxy"]), async (c) => {
      await volumes.remove(kind, c.req.param("directory"));
      return new Response("ok");
    });
  }
  routes.put("/localVolumes/:directory/transfer", needs(["proxy"]), async (c) => {
    const { node: nodeName = "", address = "", port, directory = "", sizeBytes = "0", pass } = c.req.query();
    const from = { nodeName, address, port: Number(port), directory };
    const transfer = { from, sizeBytes: Number(sizeBytes), pass: pass === "last" ? pass : Number(pass) } as const;
    return progress(await volumes.receive(c.req.param("directory"), transfer));
  });
  routes.put("/localVolumes/:directory/reader", needs(["proxy"]), async (c) => {
    await volumes.check(c.req.param("directory"));
    return Response.json(volumes.allowReader(c.req.param("directory"), c.req.query("node") ?? ""));
  });
  // Any node may call this route, but only the volume's destination node is served. API servers can read everything
  // anyway.
  routes.post("/localVolumes/:directory/content", needs(["volumes"]), async (c) => {
    const { peer } = c.env;
    const directory = c.req.param("directory");
    const nodeName = peer?.type === "user" ? /^system:node:(.+)$/.exec(peer.username)?.[1] : undefined;
    if (peer?.type !== "apiServer" && (nodeName === undefined || !volumes.mayRead(directory, nodeName))) {
      throw new RequestError(403, "Forbidden: the volume is not being moved to this client");
    }
    if (!(Number(c.req.header("Content-Length")) <= requestBytesMax))
      throw new RequestError(400, "the request is too long");
    return new Response(volumes.send(directory, await c.req.raw.bytes(), c.req.raw.signal));
  });
  return routes;
}
