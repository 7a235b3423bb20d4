/** Tests `agent local` as a non-root user, with a dedicated Docker daemon. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { chmodSync, copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { finishReleaseDirectory } from "#scripts/release/directory.ts";
import { mustRun } from "#scripts/run.ts";
import { architecture } from "#app/index.ts";
import { formatPublicKey } from "#cli/arguments/release-signature.ts";
import { writeRunc } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, skipReason, run } from "./harness.ts";
import { busyboxTar } from "./images.ts";

describe.skipIf(cannotRun(skipReason, !Bun.which("dockerd") && "dockerd is not installed"))("agent local", () => {
  const directory = testDirectory();
  const home = testDirectory();
  const socket = join(home, "docker.sock");
  const env = { HOME: home, KUBECONFIG: "", DOCKER_HOST: `unix://${socket}`, PATH: `${home}:${process.env.PATH}` };
  let daemon: Bun.Subprocess;

  const asUser = (line: string) => ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-ec", line];
  const attempt = (line: string) => run(asUser(line), { env, cwd: home });
  const must = (line: string) => mustRun(asUser(line), { env, cwd: home, timeoutMs: 180_000 });
  const page = () =>
    must("curl -fsS -m 3 --noproxy '*' --cacert ca.crt --resolve shop.localhost:443:127.0.0.1 https://shop.localhost/");

  /** scripts/with-docker.sh cannot restart the daemon with the same data. */
  async function startDocker(): Promise<void> {
    const locations = ["data-root", "exec-root", "pidfile"].map((flag) => `--${flag}=${join(directory, flag)}`);
    const flags = [
      `--host=${env.DOCKER_HOST}`,
      "--group=65534",
      "--exec-opt=native.cgroupdriver=cgroupfs",
      ...locations,
    ];
    daemon = Bun.spawn(["dockerd", ...flags], {
      stdio: ["ignore", "ignore", "ignore"],
      env: { PATH: `${directory}:${process.env.PATH}` },
    });
    await eventually("Docker", () => must("docker version"));
  }

  async function stopDocker(): Promise<void> {
    daemon?.kill();
    await daemon?.exited;
  }

  beforeAll(async () => {
    chmodSync(home, 0o777);
    copyFileSync(agentPath, join(home, "agent"));
    writeFileSync(join(home, "busybox.tar"), await busyboxTar());
    mkdirSync(join(home, "shop"));
    writeFileSync(join(home, "shop/index.html"), "from the laptop\n");
    const web = {
      image: "busybox:1",
      init: true,
      restart: "always",
      command: "httpd -f -h /site",
      volumes: [".:/site:ro"],
    };
    writeFileSync(
      join(home, "shop/compose.yaml"),
      JSON.stringify({ services: { web: { ...web, "x-kubun": { host: "shop.localhost" } } } }),
    );
    await writeRunc(directory);
    await startDocker();
  });

  afterAll(stopDocker);

  test("three nodes serve a project from a shared directory with HTTPS", async () => {
    await must("agent local create --nodes 3 --share shop");
    await must("docker import busybox.tar busybox:1; docker save busybox:1 | agent image load -");
    await must("docker exec -i kubun-local-2 agent image import - second:1 <busybox.tar");
    await must("cd shop; agent compose up --wait; agent certs ingress-ca > ../ca.crt");
    expect(await eventually("the page", page)).toBe("from the laptop\n");
    expect(JSON.parse(await must("agent local list -o json"))).toMatchObject([
      { name: "local", running: 3, ports: [80, 443, 6443] },
    ]);
    await must("agent wait nodes --all --for condition=Ready --timeout 1m");
  });

  test("a second cluster needs its own name and ports, and a failed attempt leaves nothing behind", async () => {
    expect((await attempt("agent local create")).stderr).toContain("the cluster local exists");
    expect((await attempt("agent local create second")).stderr).toContain("a port is taken");
    expect(await must("docker ps -a; docker volume ls; docker network ls; cat .kube/config")).not.toContain(
      "kubun-second",
    );
  });

  test("stop and start keep volumes, pods and the kubeconfig, and can be repeated", async () => {
    const script = "trap 'echo stopped >>/data/log; exit' TERM; echo started >>/data/log; sleep 1d & wait";
    const writer = { image: "busybox:1", restart: "always", command: ["sh", "-c", script], volumes: ["data:/data"] };
    writeFileSync(
      join(home, "writer.yaml"),
      JSON.stringify({ name: "writer", services: { writer }, volumes: { data: {} } }),
    );
    await must("agent compose -f writer.yaml up --wait");
    const readLog = () => must("agent compose -f writer.yaml exec -T writer cat /data/log");
    await eventually("the first line", readLog);
    const kubeconfig = await must("cat .kube/config");

    for (const round of [1, 2]) {
      await must("agent local stop; agent local stop");
      expect(await must("agent local list")).toContain("0/3");
      expect((await attempt("agent get pods")).stderr).toContain("agent local start");

      await must("agent local start; agent get nodes; agent local start");
      const expected = `started\n${"stopped\nstarted\n".repeat(round)}`;
      await eventually(expected, async () => (await readLog()) === expected, 120_000);
      expect(await eventually("the page", page, 120_000)).toBe("from the laptop\n");
    }

    expect(await must("cat .kube/config")).toBe(kubeconfig);
  });

  test("start reports an unknown cluster and a taken port, and selects the context once it succeeds", async () => {
    expect((await attempt("agent local start second")).stderr).toContain("there is no cluster second");

    await must("agent local stop; agent local create second");
    expect((await attempt("agent local start")).stderr).toContain("stop the cluster or program that uses this port");

    await must("agent local delete second --yes; agent local start");
    expect(await must("agent get nodes")).toContain("kubun-local-3");
  });

  test("start warns if the kubeconfig of an earlier node hides the cluster", async () => {
    await must("mkdir -p .local/share/kubun; touch .local/share/kubun/admin.kubeconfig");
    const { stderr } = await attempt("agent local start");
    const nodes = await attempt(`${/export .*/.exec(stderr)?.[0]}; agent get nodes`);
    await must("rm -r .local/share/kubun");
    expect(nodes.stdout).toContain("kubun-local-3");
  });

  test("the cluster survives a restart of Docker", async () => {
    await stopDocker();
    await startDocker();
    expect(await eventually("the page", page, 120_000)).toBe("from the laptop\n");
    await eventually("no problems", () => must("agent status"), 120_000);
  });

  test("delete asks for confirmation, and removes everything but the shared directory", async () => {
    expect((await attempt("agent local delete")).code).toBe(1);
    await must("agent local delete --yes");
    expect(await must("docker ps -a; docker volume ls; docker network ls; cat .kube/config")).not.toContain(
      "kubun-local",
    );
    expect(await must("cat shop/index.html")).toBe("from the laptop\n");
  });

  test("an image that cannot be pulled is reported, and nothing is created", async () => {
    expect((await attempt("agent local create --image 127.0.0.1:1/none")).stderr).toContain(
      "127.0.0.1:1/none cannot be pulled",
    );
    expect(await must("docker network ls")).not.toContain("kubun-local");
  });

  test("the GitHub Action verifies a release, and gives the later steps a cluster", async () => {
    const release = testDirectory();
    const runner = testDirectory();
    const { privateKey } = generateKeyPairSync("ed25519");
    copyFileSync(agentPath, join(release, `agent-linux-${architecture}`));
    await finishReleaseDirectory(release, privateKey);
    const files = Object.fromEntries(["PATH", "ENV", "OUTPUT"].map((name) => [`GITHUB_${name}`, join(runner, name)]));
    const inputs = { INPUT_RELEASE: release, INPUT_SHA256: "", INPUT_NODES: "1", INPUT_FLAGS: "--api-port 7443" };
    const job = {
      ...env,
      ...files,
      ...inputs,
      RUNNER_TEMP: runner,
      GITHUB_ACTION_PATH: resolve(".github/actions/cluster"),
    };
    const startWith = (key: KeyObject) =>
      run(["sh", ".github/actions/cluster/start.sh"], { env: { ...job, INPUT_PUBLIC_KEY: formatPublicKey(key) } });
    expect((await startWith(generateKeyPairSync("ed25519").privateKey)).stderr).toContain("may be forged");
    expect(await startWith(privateKey)).toMatchObject({ code: 0 });
    const nextStep =
      'export "$(cat "$GITHUB_ENV")"; PATH=$(cat "$GITHUB_PATH"); agent get nodes; kubun local delete --yes';
    expect(await mustRun(["sh", "-ec", nextStep], { env: job })).toMatch(/kubun-local-1 +Ready/);
  });

  test("on macOS, create builds the node image from the Linux binary next to the client", async () => {
    // The earlier clusters' image has glibc. Its binary is overwritten, so that only the new one can start a node.
    const [own] = (await must("docker images --format '{{.Repository}}:{{.Tag}}' kubun.local/node")).split("\n");
    await must(
      `printf 'FROM ${own}\\nCOPY --from=busybox:1 /bin/busybox /usr/bin/agent' | docker build --tag debian:stable-slim -`,
    );
    const client = [process.execPath, "--preload", resolve("test/support/as-macos.ts"), "cmd/agent/main.ts"];
    const options = { env: { ...env, KUBECONFIG: join(directory, "macos.kubeconfig") }, timeoutMs: 300_000 };
    expect((await run([...client, "local", "create"], options)).stderr).toContain("npm run build -- --for linux-");

    copyFileSync(agentPath, join(home, `agent-linux-${architecture}`));
    await mustRun([...client, "local", "create"], options);
    expect(await mustRun([...client, "get", "nodes"], options)).toMatch(/kubun-local-1 +Ready/);
    await must("agent local delete --yes");
  });

  test("the demo uses Docker where it has no privileges", async () => {
    const temporary = testDirectory();
    const demo = [process.execPath, "scripts/demo.ts", "--no-build"];
    const stdout = await mustRun(["setpriv", "--bounding-set=-all", "--inh-caps=-all", ...demo], {
      env: { ...env, TMPDIR: temporary },
    });
    expect(stdout).toStartWith("This demo runs real containers, on three nodes in your Docker.");
    expect(stdout).toMatch(/and 0 failed[^]*docker kill[^]*The next write was accepted/);
    expect(await must("docker ps -a; docker volume ls; docker network ls")).not.toContain("kubun-demo");
    expect(readdirSync(temporary)).toEqual([]);
  });
});
