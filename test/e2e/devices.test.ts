/** Tests a device driver built on upstream's library: devices are published, claimed, used and released. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { builtGoBinary } from "#scripts/go-binaries.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const driver = skipReason ? undefined : builtGoBinary("device-driver");

const objects = `
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: zero}
spec: {extendedResourceName: example.com/zero, selectors: [{cel: {expression: 'device.driver == "zero.example.com"'}}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: two}
spec: {spec: {devices: {requests: [{name: it, exactly: {deviceClassName: zero, count: 2}}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: user}
spec:
  replicas: 3
  selector: {matchLabels: {app: user}}
  template:
    metadata: {labels: {app: user}}
    spec:
      terminationGracePeriodSeconds: 0
      resourceClaims: [{name: devices, resourceClaimTemplateName: two}]
      containers:
      - name: main
        image: ${busyboxImage}
        command: [sh, -c, "for each in /dev/zero-*; do head -c 3 $each | wc -c; done; exec sleep 100000"]
        resources: {claims: [{name: devices}]}`;

const asResource = `
apiVersion: v1
kind: Pod
metadata: {name: plain}
spec:
  restartPolicy: Never
  containers: [{name: main, image: ${busyboxImage}, command: [sh, -c, "ls /dev/zero-*; cat /etc/hooked"], resources: {limits: {example.com/zero: 1}}}]`;

describe.skipIf(cannotRun(skipReason, !driver && "the program device-driver is not built"))("devices", () => {
  let cluster: Cluster;
  let driving: Bun.Subprocess | undefined;

  beforeAll(async () => {
    cluster = new Cluster(["--node-name", "n1"]);
    await cluster.start();
    await importBusybox(cluster);
    driving = Bun.spawn([driver!, "n1", join(cluster.dataDirectory, "kubelet/plugins_registry")], {
      env: { ...process.env, KUBECONFIG: cluster.kubeconfig },
      stdio: ["ignore", "inherit", "inherit"],
    });
  });

  afterAll(async () => {
    driving?.kill("SIGTERM");
    await driving?.exited;
    await cluster?.[Symbol.asyncDispose]();
  });

  const claims = async () => (await cluster.must(["get", "resourceclaims", "--no-headers"])).trim().split("\n");
  const described = () => readdirSync("/var/run/cdi").filter((name) => name.startsWith("zero.example.com-"));

  test("are allocated until exhausted, and reallocated when released", async () => {
    await cluster.must(["apply", "-f", "-"], { stdin: objects });
    await cluster.must(["wait", "--for=jsonpath={.status.availableReplicas}=2", "deploy/user", "--timeout=30s"]);
    expect(described()).toHaveLength(2);
    // Each pod has two devices, and reads three bytes from each.
    expect(await cluster.must(["logs", "-l", "app=user", "--ignore-errors"])).toBe("3\n3\n3\n3\n");
    await eventually("the third pod has the reason why it is pending", async () =>
      (await cluster.must(["get", "events"])).includes("cannot allocate all claims"),
    );
    // Running pods keep their devices while their node is updated.
    await cluster.stop();
    await cluster.start();
    await cluster.must(["scale", "deploy/user", "--replicas=2"]);
    await eventually("one claim is left for each pod", async () => (await claims()).length === 2);
    await cluster.must(["delete", "deploy/user"]);
    await eventually("the driver has no prepared devices", async () => described().length === 0);
    await eventually("no claim is left", async () => (await claims()).join("") === "");
  });

  test("can be requested as extended resources", async () => {
    await cluster.must(["apply", "-f", "-"], { stdin: asResource });
    await cluster.must(["wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/plain", "--timeout=30s"]);
    expect(await cluster.must(["logs", "plain"])).toBe("/dev/zero-0\nhooked\n");
    expect(described()).toEqual([]);
  });
});
