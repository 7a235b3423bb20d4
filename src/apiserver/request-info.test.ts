import { describe, expect, test } from "bun:test";
import { requestInfo } from "./request-info.ts";

const check = (request: string) => {
  const [method = "", path = ""] = request.split(" ");
  const info = requestInfo(method, new URL(`https://x${path}`));
  if (info?.type !== "resource") return info && `${info.verb} path ${info.path}`;
  const { verb, group, version, resource, namespace, name, subresource, rest } = info;
  return [verb, `${group}/${version}`, resource, namespace, name, subresource, rest]
    .join(" | ")
    .replace(/( \| )+$/, "");
};

describe("requestInfo", () => {
  test.each([
    ["GET /healthz", "get path /healthz"],
    ["GET /api/v1", "get path /api/v1"],
    ["GET /apis/apps/v1", "get path /apis/apps/v1"],
    ["GET /api/v1/nodes", "list | /v1 | nodes"],
    ["GET /api/v1/nodes?watch=true", "watch | /v1 | nodes"],
    ["GET /api/v1/nodes?watch=false", "list | /v1 | nodes"],
    ["GET /api/v1/nodes?watch", "watch | /v1 | nodes"],
    ["GET /api/v1/watch/nodes/n", "watch | /v1 | nodes |  | n"],
    ["GET /api/v1/namespaces", "list | /v1 | namespaces"],
    ["GET /api/v1/namespaces/a", "get | /v1 | namespaces | a | a"],
    ["PUT /api/v1/namespaces/a/finalize", "update | /v1 | namespaces | a | a | finalize"],
    ["PATCH /api/v1/namespaces/a/status", "patch | /v1 | namespaces | a | a | status"],
    ["GET /api/v1/namespaces/a/pods", "list | /v1 | pods | a"],
    ["POST /api/v1/namespaces/a/pods", "create | /v1 | pods | a"],
    ["DELETE /api/v1/namespaces/a/pods", "deletecollection | /v1 | pods | a"],
    ["DELETE /api/v1/namespaces/a/pods/p", "delete | /v1 | pods | a | p"],
    ["GET /api/v1/namespaces/a/pods/p/log", "get | /v1 | pods | a | p | log"],
    ["GET /api/v1/namespaces/a/pods/p/proxy/x/y", "get | /v1 | pods | a | p | proxy | x/y"],
    ["GET /apis/apps/v1/deployments", "list | apps/v1 | deployments"],
    ["PUT /apis/apps/v1/namespaces/a/deployments/d/scale", "update | apps/v1 | deployments | a | d | scale"],
    [
      "GET /apis/rbac.authorization.k8s.io/v1/clusterroles/system%3Anode",
      "get | rbac.authorization.k8s.io/v1 | clusterroles |  | system:node",
    ],
    ["GET /api/v1/namespaces/a/pods/%ff", undefined],
  ])("parses %s", (request, expected) => {
    expect(check(request)).toBe(expected as string);
  });
});
