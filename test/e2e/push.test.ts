/** Images reach the cluster through its API: from Docker, from skopeo, and from `agent image load` on another machine. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { type DockerDaemon, startDocker } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxTar } from "./images.ts";

const missing = ["dockerd", "skopeo"].find((program) => !Bun.which(program));
const host = "127.0.0.1:6443";

describe.skipIf(cannotRun(skipReason, missing && `${missing} is not installed`))("the built-in registry", () => {
  const directory = testDirectory();
  const laptop = join(directory, "laptop.yaml");
  const env: Record<string, string> = { KUBECONFIG: laptop, DOCKER_CONFIG: join(directory, "docker") };
  let daemon: DockerDaemon;
  let cluster: Cluster;

  const shell = (line: string) => mustRun(["sh", "-ec", line], { env, cwd: directory });
  const outputOf = async (name: string, image: string) => {
    await cluster.must(["run", name, "--image", image, "--restart=Never", "--", "cat", "/version"]);
    await cluster.must(["wait", `pod/${name}`, "--for=jsonpath={.status.phase}=Succeeded", "--timeout=60s"]);
    return cluster.must(["logs", name]);
  };
  const tokenOf = async (name: string) => {
    await cluster.must(["create", "serviceaccount", name]);
    return (await cluster.must(["create", "token", name])).trim();
  };
  const copy = (token: string, from: string, name: string) =>
    run(
      [
        "skopeo",
        "copy",
        "--dest-tls-verify=false",
        `--dest-cert-dir=${testDirectory()}`,
        `--dest-creds=token:${token}`,
        from,
        `docker://${host}/${name}`,
      ],
      { cwd: directory },
    );

  beforeAll(async () => {
    // The daemon reads certificates only from this directory. The test has its own mount namespace.
    await mustRun(["sh", "-c", "mkdir -p /etc/docker && mount -t tmpfs docker /etc/docker"]);
    daemon = await startDocker();
    cluster = new Cluster();
    await cluster.start();
    env["DOCKER_HOST"] = daemon.host;
    // An identical file would be recognized as the local node's kubeconfig.
    writeFileSync(laptop, `${readFileSync(cluster.kubeconfig, "utf8")}\n# of a laptop\n`);
    writeFileSync(join(directory, "base.tar"), await busyboxTar({ version: "one" }));
    await shell("docker import base.tar base:1; docker save base:1 > saved.tar");
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await daemon?.[Symbol.asyncDispose]();
  });

  test("docker pushes and pulls after one login, and pods run the image by its tag and its digest", async () => {
    await shell(`${agentPath} image login; docker tag base:1 ${host}/shop:1`);
    const [digest] = /sha256:\w+/.exec(await shell(`docker push ${host}/shop:1`))!;
    expect(await outputOf("by-tag", "kubun.local/shop:1")).toBe("one");
    expect(await outputOf("by-digest", `${host}/shop:1@${digest}`)).toBe("one");
    expect(await shell(`docker rmi ${host}/shop:1; docker pull ${host}/shop:1`)).toContain(digest);
    expect(
      await cluster.must(["get", "configmap", "local-registry-hosting", "-n", "kube-public", "-o", "yaml"]),
    ).toContain(`host: ${host}`);
  });

  test("push and pull require authorization", async () => {
    const pusher = await tokenOf("ci");
    const other = await tokenOf("other");
    await cluster.must([
      "create",
      "clusterrolebinding",
      "ci",
      "--clusterrole=kubun:image-pusher",
      "--serviceaccount=default:ci",
    ]);
    expect(await copy(pusher, "docker-archive:saved.tar", "team/tool:1")).toMatchObject({ code: 0 });
    expect(await copy(other, "docker-archive:saved.tar", "team/tool:2")).toMatchObject({ code: 1 });
    const statusOf = async (token?: string) => {
      const headers: Record<string, string> = token ? { authorization: `Basic ${btoa(`token:${token}`)}` } : {};
      return (await fetch(`https://${host}/v2/team/tool/manifests/1`, { headers, tls: { rejectUnauthorized: false } }))
        .status;
    };
    expect([await statusOf(), await statusOf("wrong"), await statusOf(other), await statusOf(pusher)]).toEqual([
      401, 401, 403, 200,
    ]);
  });

  test("an image for another architecture is rejected at the push", async () => {
    await shell(
      "mkdir other; cd other; tar -xf ../saved.tar; sed -i 's/a[mr][dm]64/s390x/' ./*.json; tar -cf ../other.tar *",
    );
    await shell(`docker load < other.tar; docker tag base:1 ${host}/mainframe:1; docker load < saved.tar`);
    await expect(shell(`docker push ${host}/mainframe:1`)).rejects.toThrow("the image is for linux/s390x");
  });

  test("agent image load sends only what the cluster lacks", async () => {
    const load = () => run([agentPath, "image", "load", join(directory, "saved.tar")], { env });
    expect(await load()).toMatchObject({ code: 0, stdout: expect.stringContaining("base:1") });
    expect((await load()).stderr).toStartWith("0.0 kB were sent");
    expect(await outputOf("loaded", "base:1")).toBe("one");
  });

  test("agent compose builds with Docker, and a new build replaces the pod", async () => {
    mkdirSync(join(directory, "built"));
    writeFileSync(join(directory, "built/Dockerfile"), 'FROM base:1\nCOPY version /\nCMD ["sleep", "3600"]\n');
    writeFileSync(join(directory, "built/compose.yaml"), "services: { app: { build: ., init: true } }");
    for (const version of ["two", "three"]) {
      const line = `cd built; echo ${version} > version; ${agentPath} compose up -d --build; ${agentPath} compose exec -T app cat /version`;
      expect(await shell(line)).toBe(`${version}\n`);
    }
  });

  test("a namespace's editor builds, rolls back, pushes and prunes", async () => {
    await cluster.must(["create", "namespace", "team"]);
    await cluster.must([
      "create",
      "rolebinding",
      "dev",
      "-n",
      "team",
      "--clusterrole=edit",
      "--serviceaccount=default:dev",
    ]);
    const token = await tokenOf("dev");
    const project = testDirectory();
    const kubeconfig = Bun.YAML.parse(readFileSync(laptop, "utf8")) as { users: { user: object }[] };
    for (const each of kubeconfig.users) each.user = { token };
    writeFileSync(join(project, "config"), JSON.stringify(kubeconfig));
    writeFileSync(join(project, "Dockerfile"), 'FROM base:1\nCOPY version /\nCMD ["sleep", "3600"]\n');
    writeFileSync(join(project, "compose.yaml"), "name: team\nservices: { app: { build: ., init: true } }");
    const agent = (line: string) => shell(`cd ${project}; KUBECONFIG=config ${agentPath} ${line}`);
    const commands = { first: "up -d", unused: "build", second: "up -d --build" };
    for (const [version, command] of Object.entries(commands)) {
      writeFileSync(join(project, "version"), version);
      await agent(`compose ${command}`);
    }
    expect(await agent("image prune -n team --dry-run")).toEndWith("would remove 1 image\n");
    expect(await agent("image prune -n team")).toEndWith("removed 1 image\n");
    await agent("compose rollback");
    expect(await agent("compose exec -T app cat /version")).toBe("first");
    expect(await agent("compose images")).toMatch(/team-app-1 +team-app +latest +sha256:/);

    expect(await copy(token, "docker-archive:saved.tar", "ns/team/tool:1")).toMatchObject({ code: 0 });
    await expect(agent(`image load ${directory}/saved.tar`)).rejects.toThrow("kubun:image-pusher");
    expect(await agent(`image load ${directory}/saved.tar -n team`)).toBe("loaded kubun.local/ns/team/base:1\n");
    expect(await agent("image list -n team")).toContain("kubun.local/ns/team/tool:1");
    expect(await agent("image prune --all -n team")).toEndWith("removed 2 images\n");
  });

  test("an interrupted upload or a digest mismatch leaves no data behind", async () => {
    const headers = { authorization: `Bearer ${(await cluster.must(["create", "token", "ci"])).trim()}` };
    const url = `https://${host}/v2/a/blobs/uploads/?digest=sha256:${"0".repeat(64)}`;
    const options = { method: "POST", headers, tls: { rejectUnauthorized: false } };
    const uploads = async () => readdirSync(join(cluster.dataDirectory, "registry/uploads")).length;
    expect((await fetch(url, { ...options, body: "other bytes" })).status).toBe(400);
    const abort = new AbortController();
    const body = new ReadableStream({ start: (controller) => controller.enqueue(new Uint8Array(100_000)) });
    const broken = fetch(url, { ...options, body, signal: abort.signal }).catch(() => undefined);
    await eventually("the upload begins", async () => (await uploads()) === 1);
    abort.abort();
    await broken;
    await eventually("the upload is gone", async () => (await uploads()) === 0);
  });
});
