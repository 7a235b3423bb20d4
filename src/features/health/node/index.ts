import { Hono } from "hono";
import type { PeerRouteEnv, RequireAccess } from "#node/kubelet/public.ts";

/** Serves `GET /check` on the kubelet port, which `agent check` calls to run each node's checks. */
export const checkRoutes = (
  check: (query: URLSearchParams) => Promise<object>,
  needs: RequireAccess,
): Hono<PeerRouteEnv> =>
  new Hono<PeerRouteEnv>().get("/check", needs(["proxy"]), async (c) =>
    Response.json(await check(new URL(c.req.url).searchParams)),
  );
