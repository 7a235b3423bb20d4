/** Records each host's owner in a HostClaim, so that a later edit to an older object cannot steal the host. */
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import type { LiveObject } from "#api/index.ts";
import {
  staleCacheRequeueMs,
  type ControllerDescriptor,
  deleteObject,
  ignoreConflictOrNotFound,
  watch,
  watchChanges,
  writeAll,
} from "#control/controllers/public.ts";
import { hostClaims } from "../../api/kinds/host-claim.ts";
import type { RoutingOptions } from "../options.ts";
import { watchRouting } from "../routing.ts";
import { planHostClaims } from "./plan.ts";

const all = "all";

export const hostClaimController: ControllerDescriptor<RoutingOptions> = {
  name: "host-claim-controller",
  concurrency: 1,
  permissions: [
    { apiGroups: [hostClaims.group], resources: [hostClaims.plural], verbs: ["create", "delete"] },
    { apiGroups: [hostClaims.group], resources: [`${hostClaims.plural}/status`], verbs: ["update"] },
  ],
  setUp(context) {
    const { client, informers, world, options } = context;
    const { source, claims, gateways, gatewaysKnown, watch: routing } = watchRouting(context, [all]);
    const namespaces = informers.informer<LiveObject>(resourceReferences.namespaces, { metadataOnly: true });
    const written = createWriteTracker(claims);
    const hasWork = (): boolean =>
      source.served.length > 0 || gateways.objects !== undefined || [...claims.list()].length > 0;
    /** Namespaces that the informer has not seen yet, although their Ingresses have arrived. */
    let awaited: ReadonlySet<string> = new Set();
    return {
      watches: [
        routing,
        // The routing watch ignores changes to the status, after which a write that lost a conflict must be retried.
        watchChanges(claims, ({ type }, enqueue) => (type === "updated" ? enqueue(all) : undefined)),
        watch(namespaces, ({ metadata }) => (awaited.has(metadata.name) ? [all] : [])),
      ],
      async reconcile() {
        if (options.ingress === undefined || !hasWork()) return undefined;
        await gatewaysKnown();
        // If the informer cache does not yet contain this controller's own writes, the controller could give one host
        // to two namespaces.
        if (!written.isCaughtUp(all)) return { requeueAfterMs: staleCacheRequeueMs };
        const plan = source.plan(options.ingress);
        awaited = new Set([...plan.owners.list()].flatMap(({ claim, namespace }) => (claim ? [] : [namespace])));
        const input = { ...plan, claims: [...claims.list()], namespaceOf: (name: string) => namespaces.get(name) };
        const { create, update, remove, nextEndMs } = planHostClaims({ ...input, nowMs: world.clock.now() });
        await writeAll(create, async (claim) =>
          written.wrote(all, (await client.create(hostClaims, claim)).metadata.resourceVersion),
        );
        await writeAll(update, (claim) =>
          ignoreConflictOrNotFound(client.update(hostClaims, claim, { subresource: "status" })),
        );
        await writeAll(remove, (claim) => deleteObject(client, hostClaims, claim));
        return nextEndMs === Infinity ? undefined : { requeueAfterMs: nextEndMs };
      },
    };
  },
};
