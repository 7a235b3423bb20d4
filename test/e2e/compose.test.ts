/** Tests `agent compose` features that Docker Compose lacks. test/compose covers the shared features. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { composeProject } from "../compose/project.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const idle = { image: busyboxImage, init: true, command: "sleep 3600" };
const web = (text: string, more: object = {}) => ({
  ...idle,
  command: ["sh", "-c", `echo ${text} > /tmp/index.html; exec httpd -f -p 80 -h /tmp`],
  healthcheck: { test: "wget -q -O /dev/null 127.0.0.1" },
  ...more,
});

describe.skipIf(cannotRun(skipReason))("agent compose", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  const project = (name: string) => composeProject(cluster, name);

  test("one line gives HTTPS, and an update loses no request", async () => {
    const { write, must } = project("site");
    const version = (text: string) =>
      write({ services: { web: web(text, { "x-kubun": { host: "site.localhost" } }) } });
    version("one");
    expect((await must("up", "--wait")).stderr).toContain(
      "web is at https://site.localhost/\nUnless you have set up Let's Encrypt",
    );
    const authority = join(testDirectory(), "ca.crt");
    writeFileSync(authority, (await cluster.cli(["certs", "ingress-ca"])).stdout);
    const curl = ["curl", "-sS", "--noproxy", "*", "--cacert", authority, "--resolve", "site.localhost:443:127.0.0.1"];
    const get = async () =>
      Object.values(await run([...curl, "https://site.localhost/"]))
        .join(" ")
        .trim();
    await eventually("the first version", async () => (await get()) === "0 one");
    version("two");
    const update = must("up", "--wait");
    const answers = new Set<string>();
    while (Bun.peek.status(update) === "pending") answers.add(await get());
    await update;
    await eventually("the second version", async () => (await get()) === "0 two");
    expect([...answers].filter((each) => !/^0 (one|two)$/.test(each))).toEqual([]);
  });

  test("up changes only what differs, removes orphans only on request, and keeps every volume", async () => {
    const { write, must, names } = project("parts");
    const volumes = { old: null, kept: null };
    write({ services: { same: { ...idle, volumes: ["kept:/k"] }, gone: { ...idle, volumes: ["old:/o"] } }, volumes });
    await must("up", "-d");
    const same = (await names("pods")).filter((name) => name.includes("same"));
    write({ services: { same: { ...idle, volumes: ["kept:/k"] } }, volumes: { kept: null } });
    expect((await must("up", "-d")).stderr).toMatch(/orphan services.*: gone/);
    expect(await names("deployments")).toHaveLength(2);
    expect((await must("up", "-d", "--remove-orphans", "--yes")).stderr).toMatch(/gone +Removed[^]*same +Running/);
    expect(await names("pods")).toEqual(same);
    await must("down");
    expect(await names("pods,deployments,services,networkpolicies,pvc")).toEqual([
      "persistentvolumeclaim/kept",
      "persistentvolumeclaim/old",
    ]);
    expect((await must("down", "-v")).stderr).toContain(
      "These volumes were kept, because no enabled service uses them: old.",
    );
    await eventually(
      "only the volume that no file names",
      async () => (await names("pvc")).join() === "persistentvolumeclaim/old",
    );
  });

  test("an update that is not healthy fails with its reason, and the old version continues", async () => {
    const { write, must, attempt } = project("broken");
    write({ services: { web: web("good", { ports: ["8090:80"] }) } });
    await must("up", "--wait");
    write({
      services: {
        web: web("bad", {
          ports: ["8090:80"],
          healthcheck: { test: "echo no database; false", interval: "1s", retries: 1 },
        }),
      },
    });
    expect(await attempt("up", "-d")).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/web: it is unhealthy: .*no database/),
    });
    expect(await (await fetch("http://127.0.0.1:8090/")).text()).toBe("good\n");
  });

  test("an unsupported project is rejected before anything is created", async () => {
    const { write, attempt, names } = project("refused");
    write({ services: { fine: idle, watcher: { ...idle, volumes: ["/var/run/docker.sock:/var/run/docker.sock"] } } });
    expect(await attempt("up", "-d")).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/compose.yaml:\d+: services.watcher.volumes\[0\]: .*Docker socket/),
    });
    await cluster.must(["create", "namespace", "refused"]);
    await cluster.must(["create", "service", "clusterip", "db", "--tcp=5432", "-n", "refused"]);
    write({ services: { fine: idle, db: idle } });
    expect((await attempt("up", "-d")).stderr).toContain("has a Service/db that is not part of this project");
    expect(await names("deployments,services,networkpolicies")).toEqual(["service/db"]);
  });

  test("container options cannot bypass Pod Security", async () => {
    const { write, attempt } = project("tenant");
    await cluster.must(["create", "namespace", "tenant"]);
    await cluster.must(["label", "namespace", "tenant", "pod-security.kubernetes.io/enforce=baseline"]);
    write({ services: { web: { ...idle, ulimits: { rtprio: 99 } } } });
    expect(await attempt("up", "-d")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("forbidden ulimits or sysctls"),
    });
  });

  test("a tenant's port is not exposed on the node's loopback address", async () => {
    const { write, must } = project("guest");
    await cluster.must(["create", "namespace", "guest"]);
    await cluster.must(["label", "namespace", "guest", "pod-security.kubernetes.io/enforce=baseline"]);
    write({ services: { web: web("guest", { ports: ["5000:80"] }) } });
    await must("up", "--wait");
    const address = await cluster.must(["get", "service/web-ports", "-n", "guest", "-o", "jsonpath={..ingress[0].ip}"]);
    expect(await eventually("the port", async () => (await fetch(`http://${address}:5000/`)).text())).toBe("guest\n");
    await expect(fetch("http://127.0.0.1:5000/")).rejects.toThrow();
  });

  test("a proxy that resolves DNS only once still reaches a replaced backend pod", async () => {
    const { write, must } = project("proxied");
    const script = "ping -c 1 app | sed -n '1s/.*(\\(.*\\)).*/\\1/p' > /tmp/address; exec sleep 3600";
    const healthcheck = { test: "test -s /tmp/address" };
    const nginx = { ...idle, command: ["sh", "-c", script], healthcheck, depends_on: ["app"] };
    const ask = async () =>
      (await must("exec", "-T", "nginx", "sh", "-c", "timeout 5 wget -qO- $(cat /tmp/address)")).stdout;
    for (const [text, ...words] of [
      ["one", "up", "--wait"],
      ["two", "up", "--wait"],
      ["three", "up", "--wait", "app"],
      ["three", "restart", "app"],
    ]) {
      write({ services: { nginx, app: web(text!) } });
      await must(...words);
      expect(await ask()).toBe(`${text}\n`);
    }
  });

  test("a mistyped image tag stops no pod, and a renamed volume needs confirmation", async () => {
    const { write, must, attempt, names } = project("careful");
    const database = (image: string, volume: string) =>
      write({ services: { db: { ...idle, image, volumes: [`${volume}:/data`] } }, volumes: { [volume]: null } });
    database(busyboxImage, "db");
    await must("up", "-d");
    const pods = (await names("pods")).filter((name) => name.includes("/db-"));
    database("127.0.0.1:1/typo", "db");
    expect(await attempt("up", "-d")).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/db: .*typo[^]*No service was changed/),
    });
    expect((await names("pods")).filter((name) => name.includes("/db-"))).toEqual(pods);
    database(busyboxImage, "renamed");
    expect(await attempt("up", "-d")).toMatchObject({ code: 1, stderr: expect.stringContaining("would change from") });
    expect((await must("up", "-d", "--yes")).stderr).toContain("the old data is kept");
    write({ services: { other: idle } });
    expect((await must("up", "-d", "--remove-orphans", "--yes")).stderr).toMatch(/db +Removed/);
  });

  test("up without -d streams logs, and can exit with a service's exit code", async () => {
    const { write, attempt } = project("job");
    write({ services: { tests: { ...idle, command: "sh -c 'echo 3 failed; exit 3'" }, db: idle } });
    expect(await attempt("up", "--exit-code-from", "tests")).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(/tests-1 +\| 3 failed/),
    });
  });

  test("convert prints objects that kubectl applies", async () => {
    const { write, must } = project("moved");
    write({ services: { web: web("plain", { environment: { A: "b" } }) } });
    await cluster.must(["apply", "-f", "-"], { stdin: (await must("convert")).stdout });
    await cluster.must(["rollout", "status", "deployment/web", "-n", "moved", "--timeout=60s"]);
  });
});
