/** Reports the network policies that block DNS by mistake when Cilium owns the pod network. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import { type AnyNetworkPolicy, policiesThatBlockDns } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { repeat } from "#lib/base/index.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { isDnsSubjectToPolicies } from "../config/features.ts";
import { apiServer } from "../server/api/api-server.ts";
import { controllerManagerUser } from "../server/api/identities.ts";

const checkIntervalMs = 15_000;
const namesMax = 3;

const cilium = { group: "cilium.io", version: "v2" };
const policyResources = [
  { ...cilium, kind: "CiliumClusterwideNetworkPolicy", plural: "ciliumclusterwidenetworkpolicies", namespaced: false },
  { ...cilium, kind: "CiliumNetworkPolicy", plural: "ciliumnetworkpolicies", namespaced: true },
  resourceReferences.networkPolicies,
];

export const dnsPolicyCheck = defineHostComponent({
  name: "dns-policy-check",
  runsIn: "leader",
  isEnabled: isDnsSubjectToPolicies,
  needs: { apiServer },
  onError: "restart",
  start({ world, apiServer }) {
    const client = apiServer.clientFor({ user: controllerManagerUser, userAgent: "agent" });
    const last: { problem?: ComponentProblem | undefined } = {};
    const stop = repeat(world.clock, checkIntervalMs, async () => {
      last.problem = problemOf(policiesThatBlockDns(await listPolicies(client)));
    });
    return startedComponent(last, stop);
  },
  health: ({ problem }) => problem,
});

/** Returns no policies unless Cilium is installed, because other plugins have their own ways to allow DNS. */
async function listPolicies(client: Client): Promise<readonly AnyNetworkPolicy[]> {
  const policies: AnyNetworkPolicy[] = [];
  try {
    for (const resource of policyResources) {
      const { items } = await client.list<AnyNetworkPolicy>(resource);
      for (const item of items) policies.push({ ...item, kind: resource.kind });
    }
  } catch (error) {
    if (isReason(error, "NotFound")) return [];
    throw error;
  }
  return policies;
}

function problemOf(blocking: readonly AnyNetworkPolicy[]): ComponentProblem | undefined {
  if (blocking.length === 0) return undefined;
  const names = blocking
    .slice(0, namesMax)
    .map(({ kind, metadata: { namespace, name } }) => `${kind} ${namespace ? `${namespace}/` : ""}${name}`);
  const more = blocking.length > namesMax ? ` and ${blocking.length - namesMax} more` : "";
  return { code: "PolicyBlocksDns", detail: names.join(", ") + more };
}
