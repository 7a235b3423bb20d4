import { expect, test } from "bun:test";
import type { Deployment } from "#api/types/apps.v1.ts";
import { type Application, applicationManifestsOf } from "#api/application/index.ts";
import { applyChange } from "../api/index.ts";
import { type ApplicationFlags, parseSettingsChange, requireValidName } from "./application.ts";

function parse(flags: Partial<ApplicationFlags>, [name, ...args]: string[] = ["shop"], deployed?: Application) {
  requireValidName(name);
  const given = { image: "shop:1", host: [], env: [], envFile: [], volume: [], unset: [], ...flags };
  return applyChange(name, parseSettingsChange(args, given), deployed);
}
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
  const [secret, deployment] = applicationManifestsOf(application) as readonly Deployment[];
  expect(secret).toMatchObject({ stringData: { A: "$(B)=$$ $C" } });
  expect(deployment?.spec?.template.spec?.containers[0]).toMatchObject({
    args: ["echo", "$$(date)"],
    resources: { limits: { memory: "512Mi" } },
  });
});

test("a PVC's name depends only on its mount path, and similar paths do not collide", () => {
  const claims = (...volume: string[]) =>
    applicationManifestsOf(parse({ volume })).map(({ metadata }) => metadata.name);
  expect(claims("/a-b", "/a/b/")[1]).toBe(claims("/a/b:2Gi")[0]);
  expect(claims("/a-b")[0]).not.toBe(claims("/a/b")[0]);
});

test("a volume keeps its class, which cannot change", () => {
  const deployed = parse({ volume: ["/data:1Gi:replicated"] });
  const [claim] = applicationManifestsOf(parse({ volume: ["/data:2Gi"] }, ["shop"], deployed));
  expect(claim).toMatchObject({
    spec: { storageClassName: "replicated", resources: { requests: { storage: "2Gi" } } },
  });
  expect(() => parse({ volume: ["/data:1Gi:local"] }, ["shop"], deployed)).toThrow("cannot change");
});

test("an update keeps what it does not mention, and --unset removes each setting", () => {
  const first = { port: "80", host: ["a.test"], env: ["A=1"], volume: ["/d:5Gi"], memory: "1g", replicas: "2" };
  const deployed = parse(first, ["shop", "serve"]);
  const update = (flags: Partial<ApplicationFlags>) => parse(flags, ["shop"], deployed);
  expect(update({ volume: ["/d"] })).toEqual(deployed);
  expect(update({ host: ["b.test"], env: ["B=2"] })).toMatchObject({
    hosts: ["a.test", "b.test"],
    env: new Map([
      ["A", "1"],
      ["B", "2"],
    ]),
  });
  expect([update({ unset: ["host=a.test"] }).hosts, update({ internal: true }).hosts]).toEqual([[], []]);
  const unset = ["args", "port", "memory", "replicas", "env=A", "volume=/d/"];
  expect(update({ unset })).toEqual(parse({ replicas: "1" }));
});

test.each<[Partial<ApplicationFlags>, string]>([
  [{ port: "80:8080" }, "--port 8080"],
  [{ port: "0" }, "from 1 to 65535"],
  [{ host: ["a.test"] }, "--host needs --port"],
  [{ port: "80", host: ["https://a.test"] }, "--host takes a DNS name"],
  [{ port: "80", host: ["10.0.0.1"] }, "--host takes a DNS name"],
  [{ volume: ["./data:/data"] }, "a directory in the container, a size"],
  [{ volume: ["/srv:/data"] }, "a directory in the container, a size"],
  [{ volume: ["/d", "/d/"] }, "the same path twice"],
  [{ memory: "512" }, "a size such as 512Mi"],
  [{ env: ["NO_SUCH_VARIABLE"] }, "has no value"],
  [{ unset: ["A"] }, "--unset takes env=NAME"],
  [{ image: "Shop 1" }, "not an image name"],
])("%j is rejected", (flags, words) => expect(() => parse(flags)).toThrow(words));
