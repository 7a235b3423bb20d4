/** Tests the everyday commands of `agent compose`, and the cases that the generated sequences do not reach. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { agentPath, Cluster, run, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { writeBusyboxImages } from "./images.ts";

const server = { image: "server:1" };

describe.skipIf(cannotRun(skipReason))("agent compose", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    const [archive] = await Promise.all([writeBusyboxImages(testDirectory()), cluster.start()]);
    await mustRun([agentPath, "image", "load", archive, "--data-dir", cluster.dataDirectory]);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  function project(name: string) {
    const cwd = join(testDirectory(), name);
    mkdirSync(cwd);
    const attempt = (line: string, kubeconfig = cluster.kubeconfig) =>
      run(["sh", "-c", `${agentPath} compose ${line}`], { cwd, env: { KUBECONFIG: kubeconfig } });
    const must = async (line: string) => {
      const result = await attempt(line);
      expect(result).toMatchObject({ code: 0 });
      return result.stdout + result.stderr;
    };
    const write = (services: object, rest = {}) =>
      writeFileSync(join(cwd, "compose.yaml"), JSON.stringify({ services, ...rest }, null, 1));
    const names = async (kind: string) =>
      (await cluster.must(["get", kind, "-n", name, "-o", "name"])).split("\n").filter(Boolean);
    return { cwd, attempt, must, write, names };
  }

  test("two users with only edit deploy the same data, files and variables from different checkouts", async () => {
    const first = project("first");
    const second = project("second");
    await cluster.must(["create", "namespace", "team"]);
    const userWith = async (role: string) => {
      await cluster.must(["create", "serviceaccount", role, "-n", "team"]);
      await cluster.must([
        "create",
        "rolebinding",
        role,
        "-n",
        "team",
        "--clusterrole",
        role,
        "--serviceaccount",
        `team:${role}`,
      ]);
      const token = (await cluster.must(["create", "token", role, "-n", "team"])).trim();
      const config = JSON.parse(await cluster.must(["config", "view", "--flatten", "--minify", "-o", "json"]));
      config.users[0].user = { token };
      const path = join(first.cwd, `${role}.kubeconfig`);
      writeFileSync(path, JSON.stringify(config));
      return path;
    };
    const editor = await userWith("edit");
    const viewer = await userWith("view");
    const edit = async ({ attempt }: typeof first, line: string) => {
      const result = await attempt(line, editor);
      expect(result).toMatchObject({ code: 0 });
      return result.stdout + result.stderr;
    };
    const web = {
      ...server,
      env_file: ".env",
      environment: { B: "${KEY:?}" },
      volumes: ["./data:/d", "./init:/i:ro"],
      extra_hosts: ["gateway:host-gateway"],
    };
    const report = { ...web, command: "cat /d/row", "x-kubun": { schedule: "0 3 29 2 *" } };
    for (const { cwd, write } of [first, second]) {
      write({ web, report }, { name: "team" });
      mkdirSync(join(cwd, "init/sub"), { recursive: true });
      writeFileSync(join(cwd, "init/sub/a.sql"), "select\n");
    }
    writeFileSync(join(first.cwd, ".env"), "A=one\n");
    await edit(first, "env set --from-env-file .env KEY < init/sub/a.sql");
    expect(await edit(second, "-p team env list")).toMatch(/A +\(hidden\)\nKEY/);
    expect(await edit(second, "-p staging -n team env list -o json")).toBe("[]\n");
    await edit(first, "up --wait");
    await edit(first, "exec -T web sh -c 'echo $A $B $(find /i -type f) $(grep gateway /etc/hosts) > /d/row'");
    expect(await edit(second, "up --wait")).not.toMatch(/Release|Updated/);
    expect(await edit(second, "config")).toContain("B: select");
    expect((await second.attempt("ps report", viewer)).stdout).toContain("Scheduled (0 3 29 2 *)");
    expect(await second.attempt("history", viewer)).toMatchObject({ code: 0 });
    // The administrator is known to be on the node, where ./data is the checkout's own directory.
    expect(await second.attempt("up -d")).toMatchObject({ code: 1, stderr: expect.stringContaining("add --yes") });
    await edit(second, "-p team down -v");
    expect(await edit(second, "run --rm -T report < /dev/null")).toMatch(/one select \/i\/sub\/a.sql [\d.]+ gateway/);
    await edit(second, "down");
  });

  test("ls, top, port, images, cp and kill -s work", async () => {
    const { cwd, write, must, attempt } = project("daily");
    write({ web: { ...server, ports: ["8091:80"] } });
    await must("up --wait --quiet-pull");
    expect(await must("ls")).toMatch(/daily +running\(1\)/);
    expect(await must("top")).toMatch(/daily-web-1 +0 +\d+ +1 +httpd -p 80/);
    expect(await must("port web 80")).toBe("0.0.0.0:8091\n");
    expect((await attempt("port web 81")).stderr).toContain("it publishes 80/tcp");
    expect(await must("images")).toMatch(/daily-web-1 +server +1 +sha256:/);
    await must("cp compose.yaml web:/tmp/");
    await must("cp web:tmp/compose.yaml copy.yaml");
    expect(readFileSync(join(cwd, "copy.yaml"))).toEqual(readFileSync(join(cwd, "compose.yaml")));
    await must("kill -s HUP web");
    await eventually("the signal", () => must("exec -T web ls /tmp/reloaded"));
    await must("kill");
    expect([await must("ls -q"), await must("ls -aq"), await must("ps -a")]).toEqual([
      "",
      "daily\n",
      expect.stringContaining("Stopped"),
    ]);
  });

  test.each([
    ["watch", 'does not support "compose watch"; run'],
    ["up --no-start", "does not support --no-start; use"],
    ["run -p 80:80 web", "does not support --publish; use"],
    ["--dry-run up", "does not support --dry-run; put it after"],
  ])("%s is rejected with an error that names it", async (line, text) => {
    expect(await project("none").attempt(line)).toMatchObject({ code: 1, stderr: expect.stringContaining(text) });
  });

  test("-t overrides the grace period, and kill sends no stop signal", async () => {
    const { write, must } = project("slow");
    const command = [
      "sh",
      "-c",
      "trap 'sleep 3; echo clean >> /data/log; exit' TERM; touch /tmp/up; sleep 3600 & wait",
    ];
    const db = {
      ...server,
      command,
      stop_grace_period: "1s",
      healthcheck: { test: "ls /tmp/up" },
      volumes: ["data:/data"],
    };
    write({ db }, { volumes: { data: null } });
    await must("up --wait");
    for (const line of ["stop -t 30", "stop", "kill"]) {
      await must(line);
      await must("start --wait");
    }
    expect(await must("exec -T db cat /data/log")).toBe("clean\n");
  });

  test("a global service stops and starts", async () => {
    const { write, must, names } = project("global");
    write({ agent: { ...server, deploy: { mode: "global" } } });
    await must("up -d");
    for (const line of ["start", "up -d", "restart"]) {
      await must("stop");
      expect(await names("pods")).toEqual([]);
      await must(line);
      expect(await must("ps --services")).toBe("agent\n");
    }
  });

  test("exec -u allows only a user that the caller could give a new pod", async () => {
    const { cwd, write, must, attempt } = project("users");
    write({ web: { ...server, user: "1000" } });
    await must("up -d");
    expect(await must("exec -T -u root web sh -c 'id -u; echo $HOME'")).toBe("0\n/root\n");
    expect(await must("exec -T -u nobody:0 web id")).toMatch(/^uid=65534\S* gid=0/);
    expect((await attempt("exec -T -u absent web id")).stderr).toContain("unable to find user absent");

    const inNamespace = (line: string) => cluster.must([...line.split(" "), "-n", "users"]);
    await inNamespace("create serviceaccount support");
    await inNamespace("create role exec --verb=create,get --resource=pods/exec");
    await inNamespace("create rolebinding exec --role=exec --serviceaccount=users:support");
    await inNamespace("create rolebinding view --clusterrole=view --serviceaccount=users:support");
    const support = join(cwd, "support.yaml");
    writeFileSync(support, readFileSync(cluster.kubeconfig));
    const token = (await inNamespace("create token support")).trim();
    await cluster.must(["--kubeconfig", support, "config", "set-credentials", "support", "--token", token]);
    await cluster.must(["--kubeconfig", support, "config", "set-context", "--current", "--user", "support"]);
    expect(await attempt("exec -T web id -u", support)).toMatchObject({ stdout: "1000\n" });
    expect((await attempt("exec -T -u root web id", support)).stderr).toContain("permission to create pods");

    await cluster.must(["label", "namespace", "users", "pod-security.kubernetes.io/enforce=restricted", "--overwrite"]);
    expect((await attempt("exec -T -u root web id")).stderr).toContain("violates PodSecurity");
  });

  test("kubun.dev/run-as honors runAsNonRoot", async () => {
    const overrides = JSON.stringify({ spec: { securityContext: { runAsNonRoot: true, runAsUser: 1000 } } });
    await cluster.must(["run", "plain", "--image=server:1", `--overrides=${overrides}`]);
    await cluster.must(["wait", "pod/plain", "--for=condition=Ready"]);
    const as = (user: string) => cluster.kubectl(["exec", "plain", "--", "kubun.dev/run-as", user, "id", "-u"]);
    expect((await as("2000")).stdout).toBe("2000\n");
    for (const user of ["0", "00", "root", "4294967296"]) expect((await as(user)).stderr).toContain("runAsNonRoot");
  });

  test("up explains an image's VOLUME, down keeps its data aside, and run gets its own", async () => {
    const { write, must, names } = project("cached");
    write({ cache: { image: "stateful:1" } });
    expect(await must("up -d")).toMatch(/compose.yaml:\d+: services.cache.image: \/data is an anonymous volume/);
    await must("exec -T cache touch /data/key");
    expect(await must("run --rm -T cache ls /data < /dev/null")).not.toContain("key");
    expect(await must("down")).toContain("Detached");
    await must("up -d");
    expect(await must("exec -T cache ls /data")).toBe("");
    expect(await names("pvc")).toHaveLength(2);
    await must("down -v");
    await eventually("no claim is left", async () => (await names("pvc")).length === 0);
  });

  test("restart picks up an edited file, but no other change", async () => {
    const { cwd, write, must } = project("edited");
    const edit = (text: string) => {
      writeFileSync(join(cwd, "web.conf"), text);
      write({ web: { ...server, environment: { VERSION: text }, volumes: ["./web.conf:/web.conf:ro"] } });
    };
    edit("one");
    await must("up -d");
    edit("two");
    await must("restart");
    expect(await must("exec -T web sh -c 'echo $VERSION $(cat /web.conf)'")).toBe("one two\n");
  });

  test("without a health check, a version that exits at once does not replace the running one", async () => {
    const { write, must, attempt } = project("unchecked");
    write({ web: { ...server, ports: ["8092:80"], environment: { VERSION: "good" } } });
    await must("up --wait");
    write({ web: { ...server, ports: ["8092:80"], command: "sh -c 'sleep 0.5; exit 1'" } });
    expect(await attempt("up --wait")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("exited with code 1"),
    });
    await eventually(
      "the old version",
      async () => (await (await fetch("http://127.0.0.1:8092/")).text()) === "good\n",
    );
  });
});
