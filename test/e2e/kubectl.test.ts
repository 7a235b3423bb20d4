/** Tests kubectl commands. */
import { kubernetesTag } from "#api/index.ts";
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { Cluster, kubectlPath, skipReason, request, run } from "./harness.ts";
import { buildAgentImage, busyboxImage, importBusybox, selfImage } from "./images.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";

describe.skipIf(cannotRun(skipReason))("kubectl", () => {
  let cluster: Cluster;
  const scratch = testDirectory();

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await Promise.all([buildAgentImage(cluster), importBusybox(cluster)]);
    await cluster.must(["create", "deployment", "web", `--image=${selfImage}`, "--port=8080", "--", "agent", "hello"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  const get = (what: string, path: string) => cluster.must(["get", ...what.split(" "), "-o", `jsonpath=${path}`]);

  test("get prints tables, wide, yaml, json, names, all", async () => {
    const table = await cluster.must(["get", "pods", "-o", "wide"]);
    expect(table.split("\n")[0]).toMatch(
      /^NAME\s+READY\s+STATUS\s+RESTARTS\s+AGE\s+IP\s+NODE\s+NOMINATED NODE\s+READINESS GATES$/,
    );
    expect(table).toMatch(/web-\S+\s+1\/1\s+Running\s+0\s+[\dms]+\s+10\.42\.0\.\d+/);
    expect(await cluster.must(["get", "all"])).toContain("deployment.apps/web");
    expect(await cluster.must(["get", "deploy", "web", "-o", "yaml"])).toContain("kind: Deployment");
    expect(await cluster.must(["get", "nodes"])).toMatch(/Ready\s+control-plane\s+[\dms]+\s+v1\.\d+/);
    expect(await cluster.must(["get", "ns", "-o", "name"])).toContain("namespace/kube-system");
  });

  test("describe shows the object and its events", async () => {
    const text = await cluster.must(["describe", "pods", "-l", "app=web"]);
    for (const word of ["Scheduled", "Pulled", "Created", "Started", "Ready", "kube-api-access"])
      expect(text).toContain(word);
    expect(await cluster.must(["describe", "deployment", "web"])).toContain("ScalingReplicaSet");
    expect(await cluster.must(["describe", "node"])).toContain("Allocated resources");
    expect(await cluster.must(["describe", "service", "kubernetes"])).toContain("10.43.0.1");
  });

  test("apply, diff, patch, label, annotate, edit and delete work", async () => {
    const file = join(scratch, "cm.yaml");
    const write = (value: string) =>
      writeFileSync(file, `apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: applied\ndata:\n  key: ${value}\n`);
    write("one");
    expect(await cluster.must(["apply", "-f", file])).toBe("configmap/applied created\n");
    expect(await cluster.must(["apply", "-f", file])).toBe("configmap/applied unchanged\n");
    write("two");
    const diff = await cluster.kubectl(["diff", "-f", file]);
    expect({ code: diff.code, text: diff.stdout }).toEqual({ code: 1, text: expect.stringContaining("+  key: two") });
    expect(await cluster.must(["apply", "-f", file])).toBe("configmap/applied configured\n");
    await cluster.must(["patch", "cm", "applied", "-p", '{"data":{"strategic":"1"}}']);
    await cluster.must(["patch", "cm", "applied", "--type=merge", "-p", '{"data":{"merge":"1","key":null}}']);
    await cluster.must([
      "patch",
      "cm",
      "applied",
      "--type=json",
      "-p",
      '[{"op":"add","path":"/data/json","value":"1"}]',
    ]);
    await cluster.must(["label", "cm", "applied", "tier=front"]);
    await cluster.must(["annotate", "cm", "applied", "note=hello"]);
    const editor = join(scratch, "editor");
    writeFileSync(editor, '#!/bin/sh\nsed -i "s/strategic: \\"1\\"/strategic: edited/" "$1"\n');
    chmodSync(editor, 0o755);
    const edited = await run([kubectlPath ?? "", "edit", "cm", "applied"], {
      env: { KUBECONFIG: cluster.kubeconfig, EDITOR: editor },
    });
    expect(edited.stderr + edited.stdout).toContain("configmap/applied edited");
    expect(JSON.parse(await get("cm applied", "{.data}"))).toEqual({ strategic: "edited", merge: "1", json: "1" });
    expect(await get("cm -l tier=front", "{.items[*].metadata.name}")).toBe("applied");
    expect(await cluster.must(["delete", "cm", "applied"])).toContain('"applied" deleted');
  });

  test("scale, set image, rollout restart, history and undo work", async () => {
    await cluster.must(["scale", "deploy/web", "--replicas=2"]);
    await cluster.must(["rollout", "status", "deploy/web", "--timeout=60s"]);
    await cluster.must(["rollout", "restart", "deploy/web"]);
    await cluster.must(["rollout", "status", "deploy/web", "--timeout=60s"]);
    expect(await cluster.must(["rollout", "history", "deploy/web"])).toMatch(
      /REVISION\s+CHANGE-CAUSE\n1\s+<none>\n2\s+<none>/,
    );
    expect(await cluster.must(["set", "image", "deploy/web", "agent=localhost:5999/missing:1"])).toContain(
      "image updated",
    );
    await cluster.must(["rollout", "undo", "deploy/web"]);
    await cluster.must(["rollout", "status", "deploy/web", "--timeout=60s"]);
    expect(await get("deploy web", "{.spec.template.spec.containers[0].image}")).toBe(selfImage);
  });

  test("explain, api-resources, api-versions and version work", async () => {
    expect(await cluster.must(["explain", "pod.spec.containers.livenessProbe"])).toContain("periodSeconds");
    expect(await cluster.must(["explain", "deployment.spec.strategy"])).toContain("rollingUpdate");
    expect(await cluster.must(["api-resources"])).toMatch(/deployments\s+deploy\s+apps\/v1\s+true\s+Deployment/);
    expect(await cluster.must(["api-versions"])).toContain("discovery.k8s.io/v1");
    expect(await cluster.must(["version"])).toContain(`Server Version: ${kubernetesTag}`);
  });

  test("run, wait, logs, logs -f, exec with and without a terminal, and exit codes work", async () => {
    const script = "echo first; echo second >&2; trap 'exit 0' TERM; while :; do sleep 0.1; done";
    await cluster.must(["run", "box", "--image", busyboxImage, "--", "sh", "-c", script]);
    await cluster.must(["wait", "--for=condition=Ready", "pod/box", "--timeout=60s"]);
    await eventually("both lines are in the log", async () => {
      const lines = (await cluster.must(["logs", "box"])).trim().split("\n").sort();
      return lines.join() === "first,second";
    });
    expect(await cluster.must(["logs", "box", "--tail=1", "--timestamps"])).toMatch(
      /^\d{4}-\d\d-\d\dT\S+ (first|second)\n$/,
    );
    expect(await cluster.must(["exec", "box", "--", "echo", "from inside"])).toBe("from inside\n");
    const failing = await cluster.kubectl(["exec", "box", "--", "sh", "-c", "exit 7"]);
    expect(failing.code).toBe(7);
    expect((await cluster.kubectl(["exec", "-i", "box", "--", "cat"], { stdin: "through stdin" })).stdout).toBe(
      "through stdin",
    );
    const terminal = await run(
      ["script", "-qec", `${kubectlPath} exec -it box -- sh -c 'tty; stty size'`, "/dev/null"],
      { env: { KUBECONFIG: cluster.kubeconfig } },
    );
    expect(terminal.stdout).toMatch(/\/dev\/pts\/\d/);

    const follower = Bun.spawn([kubectlPath ?? "", "logs", "-f", "box"], {
      stdout: "pipe",
      env: { ...process.env, KUBECONFIG: cluster.kubeconfig },
    });
    const [beginning, all] = follower.stdout.tee();
    const text = new Response(all).text();
    // kubectl has found the pod when it prints its first line.
    await beginning.getReader().read();
    await cluster.must(["delete", "pod", "box", "--timeout=30s"]);
    expect(await follower.exited).toBe(0);
    expect((await text).split("\n").sort().join()).toBe(",first,second");
  });

  test("run --rm -i streams a short command", async () => {
    const result = await cluster.kubectl([
      "run",
      "once",
      "--rm",
      "-i",
      "--restart=Never",
      "--image",
      busyboxImage,
      "--",
      "sh",
      "-c",
      "sleep 1; echo done",
    ]);
    expect({ code: result.code, text: result.stdout }).toEqual({ code: 0, text: expect.stringContaining("done") });
  });

  test("expose and port-forward work", async () => {
    await cluster.must(["expose", "deploy/web", "--port=80", "--target-port=8080"]);
    const ip = await get("svc web", "{.spec.clusterIP}");
    await eventually("the Service answers", async () => (await request(`http://${ip}/`)).pod.startsWith("web-"));
    const forward = Bun.spawn([kubectlPath ?? "", "port-forward", "deploy/web", "18080:8080"], {
      stdout: "pipe",
      stderr: "pipe",
      env: { ...process.env, KUBECONFIG: cluster.kubeconfig },
    });
    try {
      await eventually("the forwarded port answers", async () =>
        (await request("http://127.0.0.1:18080/")).pod.startsWith("web-"),
      );
      const many = await Promise.all(Array.from({ length: 20 }, () => request("http://127.0.0.1:18080/")));
      expect(many).toHaveLength(20);
    } finally {
      forward.kill();
      await forward.exited;
    }
  });

  test("deleting a namespace deletes all its objects", async () => {
    await cluster.must(["create", "namespace", "short"]);
    await cluster.must([
      "create",
      "deployment",
      "inner",
      "-n",
      "short",
      `--image=${selfImage}`,
      "--",
      "agent",
      "hello",
    ]);
    await cluster.must(["wait", "-n", "short", "--for=condition=Available", "deployment/inner", "--timeout=60s"]);
    await cluster.must(["delete", "namespace", "short", "--timeout=60s"]);
    expect((await cluster.kubectl(["get", "namespace", "short"])).stderr).toContain("NotFound");
  });
});
