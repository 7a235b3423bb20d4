/** Invalid input must produce a clear error and leave the agent working. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { buildAgentImage, selfImage } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("bad input", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await buildAgentImage(cluster);
  });

  afterAll(async () => {
    expect(await cluster.must(["get", "--raw", "/readyz"])).toBe("ok");
    await cluster?.[Symbol.asyncDispose]();
  });

  const configMap = (data: string) => `apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: x\n${data}`;
  const cases: readonly {
    readonly name: string;
    readonly args: readonly string[];
    readonly stdin?: string;
    readonly error: string;
  }[] = [
    { name: "malformed YAML", args: ["create", "-f", "-"], stdin: "a: [", error: "error parsing STDIN" },
    { name: "unknown field", args: ["create", "-f", "-"], stdin: configMap("dta: {}\n"), error: 'unknown field "dta"' },
    {
      name: "wrong type",
      args: ["create", "--validate=false", "-f", "-"],
      stdin: configMap("data: 3\n"),
      error: "ConfigMap",
    },
    { name: "invalid name", args: ["create", "configmap", "Not_A_Name"], error: "a lowercase RFC 1123 subdomain" },
    {
      name: "missing namespace",
      args: ["create", "configmap", "x", "-n", "nowhere"],
      error: 'namespaces "nowhere" not found',
    },
    {
      name: "unknown kind",
      args: ["create", "-f", "-"],
      stdin: "apiVersion: v1\nkind: Nonsense\nmetadata: {name: x}\n",
      error: 'no matches for kind "Nonsense"',
    },
    { name: "unknown resource", args: ["get", "nonsense"], error: "the server doesn't have a resource type" },
    {
      name: "absent object",
      args: ["get", "pod", "ghost"],
      error: 'Error from server (NotFound): pods "ghost" not found',
    },
    {
      name: "stale resourceVersion",
      args: ["replace", "-f", "-"],
      stdin: "apiVersion: v1\nkind: Namespace\nmetadata: {name: default, resourceVersion: '1'}\n",
      error: "the object has been modified; please apply your changes to the latest version and try again",
    },
    {
      name: "a NodePort out of range",
      args: ["create", "service", "nodeport", "x", "--tcp=80", "--node-port=80"],
      error: "provided port is not in the valid range",
    },
  ];

  for (const { name, args, stdin, error } of cases) {
    test(name, async () => {
      const result = await cluster.kubectl(args, stdin === undefined ? {} : { stdin });
      expect({ failed: result.code !== 0, text: result.stderr }).toEqual({
        failed: true,
        text: expect.stringContaining(error),
      });
    });
  }

  test("a duplicate field is rejected (kubectl alone would use the last value)", async () => {
    const body = '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"x"},"data":{"a":"b"},"data":{"c":"d"}}';
    const path = "/api/v1/namespaces/default/configmaps?fieldValidation=Strict";
    const result = await cluster.kubectl(["create", "--raw", path, "-f", "-"], { stdin: body });
    expect(result.stderr).toContain('duplicate field "data"');
  });

  test("malformed JSON and 3 MB bodies get a Status", async () => {
    const post = (body: string) =>
      cluster.kubectl(["create", "--raw", "/api/v1/namespaces/default/configmaps", "-f", "-"], { stdin: body });
    expect((await post('{"kind":')).stderr).toContain("BadRequest");
    const huge = JSON.stringify({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name: "x" },
      data: { a: "x".repeat(3_200_000) },
    });
    expect((await post(huge)).stderr).toMatch(/TooLarge|too large/);
  });

  test("a NodePort that is in use is rejected", async () => {
    await cluster.must(["create", "service", "nodeport", "one", "--tcp=80", "--node-port=30999"]);
    const second = await cluster.kubectl(["create", "service", "nodeport", "two", "--tcp=80", "--node-port=30999"]);
    expect(second.stderr).toContain("provided port is already allocated");
  });

  const pod = (name: string, image: string, command: readonly string[]) =>
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name },
      spec: {
        containers: [{ name: "c", image, imagePullPolicy: "IfNotPresent", command }],
        terminationGracePeriodSeconds: 0,
      },
    });
  const waitingReason = (name: string, reasons: RegExp) =>
    eventually(`${name} waits with ${reasons}`, async () =>
      reasons.test(
        await cluster.must([
          "get",
          "pod",
          name,
          "-o",
          "jsonpath={.status.containerStatuses[0].state.waiting.reason}{.status.containerStatuses[0].lastState.terminated.reason}",
        ]),
      ),
    );

  test("a missing image causes ErrImagePull or ImagePullBackOff, and an Event", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("noimage", "localhost:5999/nothing:1", ["x"]) });
    await waitingReason("noimage", /ErrImagePull|ImagePullBackOff/);
    expect(await cluster.must(["describe", "pod", "noimage"])).toContain("Failed to pull image");
  });

  test("a missing command is reported in the container state and an Event", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("nocommand", selfImage, ["no-such-program"]) });
    await waitingReason("nocommand", /RunContainerError|StartError|CrashLoopBackOff/);
    expect(await cluster.must(["describe", "pod", "nocommand"])).toContain("executable file not found");
  });

  test("a missing ConfigMap causes CreateContainerConfigError", async () => {
    const spec = JSON.parse(pod("noconfig", selfImage, ["agent", "hello"]));
    spec.spec.containers[0].envFrom = [{ configMapRef: { name: "absent" } }];
    await cluster.must(["create", "-f", "-"], { stdin: JSON.stringify(spec) });
    await waitingReason("noconfig", /CreateContainerConfigError/);
    expect(await cluster.must(["describe", "pod", "noconfig"])).toContain('configmap "absent" not found');
  });
});
