/**
 * The paths below `/kubun/v1/` of the API server: joining and leaving, join tokens, members, upgrades. The authorizer decides who
 * may call what.
 */
import { unknownPath } from "#api/index.ts";
import type { ExtensionRequest } from "#apiserver/index.ts";
import { clusterPaths } from "#store/cluster/index.ts";
import { listCertificates, reportCertificates } from "../certificates/certificate-list.ts";
import { hurryReplacements, replaceAuthorities } from "../certificates/replace-authorities.ts";
import { createRouter, type RouteHandler } from "../router.ts";
import type { ClusterCall, ClusterContext } from "./cluster-call.ts";
import { joinNode, renewCertificates, sendAuthority, sendServerFiles } from "./join-handlers.ts";
import { changeMember, leaveNode, listMembers, listServers, removeMember } from "./member-handlers.ts";
import { createToken, deleteToken, listTokens } from "./token-handlers.ts";

/** Loaded when they are first called. */
const upgrades = () => import("../upgrade/handlers.ts");

const routes: Readonly<Record<string, RouteHandler<ClusterCall>>> = {
  [`GET ${clusterPaths.ca}`]: sendAuthority,
  [`POST ${clusterPaths.join}`]: joinNode,
  [`POST ${clusterPaths.certificates}`]: renewCertificates,
  [`GET ${clusterPaths.nodeCertificates}`]: listCertificates,
  [`POST ${clusterPaths.nodeCertificates}`]: reportCertificates,
  [`POST ${clusterPaths.authorities}`]: replaceAuthorities,
  [`PATCH ${clusterPaths.authorities}`]: hurryReplacements,
  [`POST ${clusterPaths.promotion}`]: sendServerFiles,
  [`GET ${clusterPaths.servers}`]: listServers,
  [`POST ${clusterPaths.leave}`]: leaveNode,
  [`GET ${clusterPaths.tokens}`]: listTokens,
  [`POST ${clusterPaths.tokens}`]: createToken,
  [`DELETE ${clusterPaths.tokens}/:id`]: deleteToken,
  [`GET ${clusterPaths.members}`]: listMembers,
  [`PATCH ${clusterPaths.members}/:name`]: changeMember,
  [`DELETE ${clusterPaths.members}/:name`]: removeMember,
  [`GET ${clusterPaths.upgrade}`]: async (call) => (await upgrades()).showUpgrade(call),
  [`POST ${clusterPaths.upgrade}`]: async (call) => (await upgrades()).startUpgrade(call),
  [`DELETE ${clusterPaths.upgrade}`]: async (call) => (await upgrades()).abortUpgrade(call),
  [`PUT ${clusterPaths.upgradeBinaries}/:sum`]: async (call, sum) => (await upgrades()).uploadBinary(call, sum),
  [`GET ${clusterPaths.upgradeBinaries}/:sum`]: async (call, sum) => (await upgrades()).sendBinary(call, sum),
  [`POST ${clusterPaths.upgradeReports}`]: async (call) => (await upgrades()).exchangeReport(call),
};

const route = createRouter(routes, () => {
  throw unknownPath();
});

export function createClusterApi(context: ClusterContext): (request: ExtensionRequest) => Promise<Response> {
  return (request) => route(new Request(request.url.href, { method: request.method }), { ...context, request });
}
