/** Tests `agent up --runtime docker` with a dedicated dockerd. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type DockerDaemon, startDocker } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { Cluster, skipReason, run } from "./harness.ts";
import { busyboxTar } from "./images.ts";
import { expectLogToOutlivePod } from "./log-archive.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";

const why = skipReason ?? (Bun.which("dockerd") ? undefined : "no dockerd (apt could not install docker.io)");

const image = "kubun.local/busybox:docker";

describe.skipIf(cannotRun(why))("docker", () => {
  const directory = testDirectory();
  let daemon: DockerDaemon;
  let cluster: Cluster;

  beforeAll(async () => {
    daemon = await startDocker();
    const { host } = daemon;
    process.env.DOCKER_HOST = host;
    writeFileSync(join(directory, "busybox.tar"), await busyboxTar());
    const imported = await run(["docker", "-H", host, "import", join(directory, "busybox.tar"), image]);
    if (imported.code !== 0) throw new Error(imported.stderr);
    cluster = new Cluster(["--runtime", "docker"]);
    await cluster.start();
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await daemon?.[Symbol.asyncDispose]();
    delete process.env.DOCKER_HOST;
  });

  test("a Deployment serves its Service, and supports exec and logs", async () => {
    const script = "mkdir -p /www; hostname > /www/index.html; echo serving; exec httpd -f -p 8080 -h /www";
    await cluster.must(["create", "deployment", "web", `--image=${image}`, "--replicas=2", "--", "sh", "-c", script]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=90s"]);
    await cluster.must(["expose", "deployment/web", "--port=80", "--target-port=8080"]);
    const ip = await cluster.must(["get", "service", "web", "-o", "jsonpath={.spec.clusterIP}"]);
    const names = (await cluster.must(["get", "pods", "-o", "jsonpath={.items[*].metadata.name}"])).split(" ").sort();
    const seen = new Set<string>();
    await eventually("both pods answer", async () => {
      const options = { headers: { Connection: "close" }, keepalive: false, signal: AbortSignal.timeout(2000) };
      seen.add((await (await fetch(`http://${ip}/`, options)).text()).trim());
      return seen.size === 2;
    });
    expect([...seen].sort()).toEqual(names);
    expect(await cluster.must(["logs", "deployment/web"])).toBe("serving\n");
    expect(await cluster.must(["exec", "deployment/web", "--", "cat", "/etc/hostname"])).toContain("web-");
    expect(await cluster.must(["get", "nodes", "-o", "wide"])).toContain("docker://");
  });

  test("a log outlives its pod", () => expectLogToOutlivePod(cluster, image));

  test("a NetworkPolicy is enforced from the first packet of a new pod", async () => {
    const ips = await cluster.must(["get", "pods", "-l", "app=web", "-o", "jsonpath={.items[*].status.podIP}"]);
    // The shell must stay PID 1 in the container, where the signal from `timeout` would not kill it.
    const script = `timeout 5 wget -qO- http://${ips.split(" ")[0]}:8080 && echo reached`;
    const phaseOf = async (name: string) => {
      await cluster.must(["run", name, `--image=${image}`, "--restart=Never", "--", "sh", "-c", script]);
      return eventually(
        `${name} ends`,
        async () => {
          const phase = await cluster.must(["get", "pod", name, "-o", "jsonpath={.status.phase}"]);
          return ["Succeeded", "Failed"].includes(phase) && phase;
        },
        60_000,
      );
    };
    const metadata = { name: "default-deny" };
    const policy = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector: {} } };
    await cluster.must(["create", "-f", "-"], { stdin: JSON.stringify(policy) });
    expect(await phaseOf("refused")).toBe("Failed");
    await cluster.must(["delete", "networkpolicy", "default-deny"]);
    expect(await phaseOf("allowed")).toBe("Succeeded");
    await cluster.must(["delete", "pods", "refused", "allowed", "--now"]);
  });

  test("containers keep running after a kill -9 of the agent", async () => {
    const path =
      "jsonpath={range .items[*]}{.status.containerStatuses[0].containerID}{.status.containerStatuses[0].restartCount}{'\\n'}{end}";
    const before = await cluster.must(["get", "pods", "-o", path]);
    await cluster.crash();
    await cluster.start();
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
    expect(await cluster.must(["get", "pods", "-o", path])).toBe(before);
  });
});
