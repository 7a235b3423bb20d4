/** Tests pulls from a real registry (Debian's docker-registry), with and without a password. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { registryPassword, type Registry, startRegistry, registryUser } from "../support/docker-registry.ts";
import { eventually } from "../support/eventually.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, busyboxTar, importBusybox } from "./images.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";
import { tarOf } from "../support/registry.ts";

const why = skipReason ?? (cachedTool("registry") ? undefined : "docker-registry could not be fetched");

describe.skipIf(cannotRun(why))("registry", () => {
  const directory = testDirectory();
  const registries = join(directory, "registries.yaml");
  const mirror = `
mirrors: { example.com: { endpoint: ["127.0.0.1:5002"], rewrite: { "^": tools/ } } }
configs: { "127.0.0.1:5002": { auth: { username: ${registryUser}, password: ${registryPassword} } } }`;
  let cluster: Cluster;
  let open: Registry;
  let locked: Registry;

  beforeAll(async () => {
    writeFileSync(registries, mirror);
    cluster = new Cluster(["--private-registry", registries, "--disable-default-registry-endpoint", "true"]);
    open = await startRegistry({ port: 5000, directory: join(directory, "open") });
    locked = await startRegistry({ port: 5001, directory: join(directory, "locked"), htpasswd: true });
    await cluster.start();
    const tar = await busyboxTar();
    for (const registry of [open, locked]) await registry.push("tools/busybox", "1", tar);
  });

  afterAll(async () => {
    await Promise.all([open, locked].map((each) => each?.[Symbol.asyncDispose]()));
    await cluster?.[Symbol.asyncDispose]();
  });

  const pod = (name: string, image: string, extra: object = {}) =>
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name },
      spec: {
        restartPolicy: "Never",
        containers: [{ name: "c", image, command: ["sh", "-c", "echo pulled and run"] }],
        ...extra,
      },
    });
  const finished = async (name: string) => {
    await cluster.must(["wait", `pod/${name}`, "--for=jsonpath={.status.phase}=Succeeded", "--timeout=30s"]);
    return cluster.must(["logs", name]);
  };

  test("images are pulled by tag and by digest", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("by-tag", "127.0.0.1:5000/tools/busybox:1") });
    expect(await finished("by-tag")).toBe("pulled and run\n");
    const imageId = await cluster.must([
      "get",
      "pod",
      "by-tag",
      "-o",
      "jsonpath={.status.containerStatuses[0].imageID}",
    ]);
    expect(imageId).toContain(open.digest);
    const reference = `127.0.0.1:5000/tools/busybox@${open.digest}`;
    await cluster.must(["create", "-f", "-"], { stdin: pod("by-digest", reference) });
    expect(await finished("by-digest")).toBe("pulled and run\n");
    expect(await cluster.must(["describe", "pod", "by-tag"])).toContain("Successfully pulled image");
  });

  test("a pod waits for a mirror that is down, and starts when it is back", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("mirrored", "example.com/busybox:1") });
    await eventually("the pod says why it waits", async () => {
      const waiting = await cluster.must(["get", "pod", "mirrored", "-o", "jsonpath={..waiting.message}"]);
      return /mirror 127.0.0.1:5002: .*connection refused/.test(waiting);
    });
    await using _back = await startRegistry({ port: 5002, directory: join(directory, "locked"), htpasswd: true });
    expect(await finished("mirrored")).toBe("pulled and run\n");
  });

  test("pulling a missing tag fails", async () => {
    await cluster.must(["create", "-f", "-"], { stdin: pod("no-tag", "127.0.0.1:5000/tools/busybox:2") });
    const path = "jsonpath={.status.containerStatuses[0].state.waiting}";
    const waiting = await eventually("the pull failed", async () => {
      const text = await cluster.must(["get", "pod", "no-tag", "-o", path]);
      return /ErrImagePull|ImagePullBackOff/.test(text) ? text : undefined;
    });
    expect(waiting).toContain("not found");
  });

  test("agent compose pull finds a new image, and only the next up replaces the pod", async () => {
    const compose = (...words: string[]) =>
      run([agentPath, "compose", "-p", "shop", ...words], { cwd: directory, env: { KUBECONFIG: cluster.kubeconfig } });
    const write = (tag: string) => {
      const app = { image: `127.0.0.1:5000/shop:${tag}`, command: "sleep 3600", init: true };
      writeFileSync(join(directory, "compose.yaml"), JSON.stringify({ services: { app } }));
    };
    const versionAfter = async (...words: string[]) => {
      expect(await compose(...words)).toMatchObject({ code: 0 });
      return (await compose("exec", "-T", "app", "cat", "/version")).stdout;
    };
    write("1");
    await open.push("shop", "1", await busyboxTar({ version: "one" }));
    expect(await versionAfter("up", "-d")).toBe("one");
    await open.push("shop", "1", await busyboxTar({ version: "two" }));
    expect(await versionAfter("up", "-d")).toBe("one");
    expect(await versionAfter("pull")).toBe("one");
    expect(await versionAfter("up", "-d")).toBe("two");
    await open.push("shop", "1", await busyboxTar({ version: "three" }));
    expect(await versionAfter("up", "-d", "--pull", "always")).toBe("three");
    write("absent");
    expect(await compose("pull")).toMatchObject({ code: 1, stderr: expect.stringMatching(/shop:absent: .*not found/) });
    await eventually("the pods that have pulled are gone", async () => {
      return !(await cluster.must(["get", "pods", "-n", "shop", "-o", "name"])).includes("pod/pull-");
    });
  });

  test("a private registry requires imagePullSecrets", async () => {
    const image = "127.0.0.1:5001/tools/busybox:1";
    await cluster.must(["create", "-f", "-"], { stdin: pod("locked-out", image) });
    await eventually("the pull is refused", async () => {
      const events = await cluster.must(["describe", "pod", "locked-out"]);
      return /Failed to pull image.*no basic auth credentials/is.test(events);
    });
    await cluster.must([
      "create",
      "secret",
      "docker-registry",
      "pull",
      "--docker-server=127.0.0.1:5001",
      `--docker-username=${registryUser}`,
      `--docker-password=${registryPassword}`,
    ]);
    const stdin = pod("let-in", image, { imagePullSecrets: [{ name: "pull" }] });
    await cluster.must(["create", "-f", "-"], { stdin });
    expect(await finished("let-in")).toBe("pulled and run\n");
  });

  const agent = (line: string) => cluster.cli([...line.split(" "), "--data-dir", cluster.dataDirectory]);
  /** Returns the reference that was deployed. */
  const deploy = async (name: string, image: string) => {
    expect(await agent(`deploy ${name} --image ${image} --port 80 --internal --no-wait`)).toMatchObject({ code: 0 });
    return cluster.must(["get", "deployment", name, "-o", "jsonpath={.spec.template.spec.containers[0].image}"]);
  };

  test("the deployment after an image pull uses the pulled image", async () => {
    const image = "127.0.0.1:5000/moving:1";
    await open.push("moving", "1", await busyboxTar());
    const first = await deploy("moving", image);
    await open.push("moving", "1", tarOf("touch next"));
    expect(await deploy("moving", image)).toBe(first);
    expect(await agent(`image pull ${image}`)).toMatchObject({
      stdout: expect.stringContaining("default/deploy-moving"),
    });
    expect(await deploy("moving", image)).toBe(`${image}@${open.digest}`);
  });

  test("on a node, image rm removes the tag of a deployed image, but its digest only by force", async () => {
    await importBusybox(cluster);
    const pinned = await deploy("loaded", busyboxImage);
    expect(await agent(`image rm ${busyboxImage}`)).toMatchObject({ code: 0 });
    expect(await agent(`image rm ${pinned}`)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("the release default/"),
    });
    expect(await agent(`image rm ${pinned} --force`)).toMatchObject({ code: 0 });
  });
});
