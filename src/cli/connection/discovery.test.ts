import { describe, expect, test } from "bun:test";
import type { Client, DiscoveredResource } from "#api/client/index.ts";
import { createRestMapper, discover } from "./discovery.ts";

function entry(plural: string, more: Partial<DiscoveredResource> = {}): DiscoveredResource {
  const singular = plural.replace(/s$/, "");
  return {
    group: "",
    version: "v1",
    plural,
    singular,
    kind: singular.charAt(0).toUpperCase() + singular.slice(1),
    namespaced: true,
    shortNames: [],
    categories: [],
    verbs: ["get", "list"],
    ...more,
  };
}

const pods = entry("pods", { shortNames: ["po"], categories: ["all"] });
const nodes = entry("nodes", { shortNames: ["no"], namespaced: false });
const events = entry("events", { shortNames: ["ev"] });
const newEvents = entry("events", { shortNames: ["ev"], group: "events.k8s.io" });
const deployments = entry("deployments", { group: "apps", shortNames: ["deploy"], categories: ["all"] });
const scalers = entry("scalers", { group: "autoscaling", version: "v2", categories: ["all"] });
const oldScalers = entry("scalers", { group: "autoscaling", version: "v1", categories: ["all"] });
const catalogue = createRestMapper([pods, nodes, events, deployments, newEvents, scalers, oldScalers]);

describe("resource names", () => {
  const cases: readonly (readonly [string, readonly DiscoveredResource[]])[] = [
    ["pods", [pods]],
    ["pod", [pods]],
    ["Pod", [pods]],
    ["po", [pods]],
    ["deploy", [deployments]],
    ["deployments.apps", [deployments]],
    ["deploy.apps", [deployments]],
    ["deployments.v1.apps", [deployments]],
    ["events", [events]],
    ["events.events.k8s.io", [newEvents]],
    ["scaler", [scalers]],
    ["scalers.v1.autoscaling", [oldScalers]],
    ["all", [pods, deployments, scalers]],
  ];
  for (const [word, expected] of cases) {
    test(`resolves ${word}`, () => expect(catalogue.resolve(word)).toEqual(expected));
  }

  test("the error for an unknown name suggests a similar one", () => {
    expect(() => catalogue.resolve("nods")).toThrow('doesn\'t have a resource type "nods"; did you mean nodes?');
    expect(() => catalogue.resolve("widgets")).toThrow(/"widgets"; "agent get --raw/);
    expect(() => catalogue.resolve("pods.apps")).toThrow('"pods.apps"');
  });
});

test("the error for a wrong apiVersion suggests the served version", () => {
  expect(catalogue.forKind("apps/v1", "Deployment")).toBe(deployments);
  expect(() => catalogue.forKind("extensions/v1beta1", "Deployment")).toThrow('the server has it in "apps/v1"');
  expect(() => catalogue.forKind("v1", "Nonsense")).toThrow('no matches for kind "Nonsense" in version "v1"');
});

test("discovery resolves resources from the aggregated /api and /apis documents", async () => {
  const lists: Record<string, object> = {
    "/api": {
      kind: "APIGroupDiscoveryList",
      items: [
        {
          metadata: {},
          versions: [
            {
              version: "v1",
              resources: [
                {
                  resource: "pods",
                  singularResource: "pod",
                  responseKind: { kind: "Pod" },
                  scope: "Namespaced",
                  verbs: [],
                },
              ],
            },
          ],
        },
      ],
    },
    "/apis": { kind: "APIGroupDiscoveryList", items: [] },
  };
  const client = { raw: async (path: string) => Response.json(lists[path]) } as Client;
  expect((await discover(client)).resolve("pod")).toMatchObject([{ group: "", version: "v1", plural: "pods" }]);
  lists["/apis"] = { kind: "APIGroupList", groups: [] };
  await expect(discover(client)).rejects.toThrow("older than Kubernetes 1.30");
});
