import { expect, test } from "bun:test";
import type { Deployment } from "#api/types/apps.v1.ts";
import { applicationManifestsOf } from "#api/application/index.ts";
import { type ApplicationFlags, parseApplication } from "./application.ts";

const parse = (flags: Partial<ApplicationFlags>, words = ["shop"]) =>
  parseApplication(words, { image: "shop:1", host: [], env: [], envFile: [], volume: [], ...flags });
const kindsOf = (flags: Partial<ApplicationFlags>) => applicationManifestsOf(parse(flags)).map(({ kind }) => kind);

test("a port adds a Service and an Ingress, and a volume adds a PVC", () => {
  expect(kindsOf({})).toEqual(["Deployment"]);
  expect(kindsOf({ port: "80" })).toEqual(["Deployment", "Service", "Ingress"]);
  expect(kindsOf({ port: "80", internal: true, volume: ["/d"] })).toEqual([
    "PersistentVolumeClaim",
    "Deployment",
    "Service",
  ]);
});

test("sizes, environment variables and arguments follow Docker semantics", () => {
  const application = parse({ memory: "512m", env: ["A=1", "A=$(B)=$$ $C"] }, ["shop", "echo", "$(date)"]);
  const [deployment] = applicationManifestsOf(application) as readonly Deployment[];
  expect(deployment?.spec?.template.spec?.containers[0]).toMatchObject({
    args: ["echo", "$$(date)"],
    env: [{ name: "A", value: "$$(B)=$$$ $C" }],
    resources: { limits: { memory: "512Mi" } },
  });
});

test("a PVC's name depends only on its mount path, and similar paths do not collide", () => {
  const claims = (...volume: string[]) =>
    applicationManifestsOf(parse({ volume })).map(({ metadata }) => metadata.name);
  expect(claims("/a-b", "/a/b/")[1]).toBe(claims("/a/b:2Gi")[0]);
  expect(claims("/a-b")[0]).not.toBe(claims("/a/b")[0]);
});

test.each<[Partial<ApplicationFlags>, string]>([
  [{ port: "80:8080" }, "--port 8080"],
  [{ port: "0" }, "from 1 to 65535"],
  [{ host: ["a.test"] }, "--host needs --port"],
  [{ port: "80", host: ["https://a.test"] }, "--host takes a DNS name"],
  [{ port: "80", host: ["10.0.0.1"] }, "--host takes a DNS name"],
  [{ volume: ["./data:/data"] }, "a directory in the container and a size"],
  [{ volume: ["/srv:/data"] }, "a directory in the container and a size"],
  [{ volume: ["/d", "/d/"] }, "the same path twice"],
  [{ memory: "512" }, "a size such as 512Mi"],
  [{ env: ["NO_SUCH_VARIABLE"] }, "has no value"],
  [{ image: "Shop 1" }, "not an image name"],
])("%j is rejected", (flags, words) => expect(() => parse(flags)).toThrow(words));
