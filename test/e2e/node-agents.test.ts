/** Tests the host paths that backup agents, drivers and their installers expect (docs/reference/compatibility.md). */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Problem } from "#api/problems/index.ts";
import { mount, mountPointsBelow } from "#lib/linux/io.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import { processes } from "./node-inspection.ts";
import { diagnosesText } from "../support/problems.ts";

const usualPods = "/var/lib/kubelet/pods";

const claim = {
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name: "data" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Mi" } } },
};

/** Each volume is mounted at its name. */
const pod = (name: string, volumes: Record<string, object>, mountPropagation = "None") => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name },
  spec: {
    terminationGracePeriodSeconds: 0,
    volumes: Object.entries(volumes).map(([volume, source]) => ({ name: volume, ...source })),
    containers: [
      {
        name: "main",
        image: busyboxImage,
        command: ["sleep", "100000"],
        volumeMounts: Object.keys(volumes).map((each) => ({ name: each, mountPath: `/${each}`, mountPropagation })),
      },
    ],
  },
});

const backupAgent = pod("backup", { pods: { hostPath: { path: usualPods } } }, "HostToContainer");
const application = pod("app", {
  data: { persistentVolumeClaim: { claimName: "data" } },
  disk: { emptyDir: {} },
  memory: { emptyDir: { medium: "Memory" } },
});

describe.skipIf(cannotRun(skipReason))("node agents", () => {
  const flags: string[] = [];
  let cluster: Cluster;

  async function startPods(...items: object[]): Promise<void> {
    await cluster.must(["apply", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
    await cluster.must(["wait", "--for=condition=Ready", "--timeout=120s", "pod", "--all"]);
  }

  async function reported(): Promise<string> {
    const { stdout } = await cluster.cli(["status", "--data-dir", cluster.dataDirectory, "-o", "json"]);
    const { problems } = JSON.parse(stdout) as { problems: Problem[] };
    return diagnosesText(problems.filter(({ code }) => code === "NodeAgentDegraded"));
  }

  const shell = (name: string, script: string) => cluster.must(["exec", name, "--", "sh", "-ec", script]);
  const field = (object: string, path: string) => cluster.must(["get", object, "-o", `jsonpath={${path}}`]);
  const restart = () => cluster.stop().then(() => cluster.start());

  beforeAll(async () => {
    mount({ source: "tmpfs", target: "/var/lib", type: "tmpfs" });
    cluster = new Cluster(flags);
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test("a mismatched kubelet directory or missing socket is reported, and the remedies work", async () => {
    await startPods(backupAgent, claim, application);
    expect(await reported()).toMatch(/^The pod default\/backup mounts .* --driver-dir \/var\/lib\/kubelet/);
    await eventually("the Event", async () => /Warning +NotOnThisNode/.test(await cluster.must(["get", "events"])));

    writeFileSync("/var/lib/kubelet/pod-resources", "");
    flags.push("--driver-dir", "/var/lib/kubelet");
    await restart();
    expect(await reported()).toMatch(/^The socket \S+pod-resources\/kubelet.sock is not served[^\n]*$/);

    rmSync("/var/lib/kubelet/pod-resources");
    await restart();
    expect(await reported()).toBe("");
  });

  test("can find the kubelet by process name", () => {
    expect(processes().filter(({ command }) => /^\S*\/kubelet /.test(command))).toHaveLength(1);
  });

  test("can read and restore pod volumes at upstream's kubelet paths until the pod is deleted", async () => {
    const uid = await field("pod/app", ".metadata.uid");
    const volumes = `/pods/${uid}/volumes/kubernetes.io~`;
    const data = `${volumes}csi/${await field("pvc/data", ".spec.volumeName")}/mount`;
    await shell("app", "for name in data disk memory; do echo $name > /$name/text; done");
    await eventually("the views", async () => (await mountPointsBelow(join(usualPods, uid))).length === 4);
    expect(await shell("backup", `cat ${data}/text ${volumes}empty-dir/*/text`)).toBe("data\ndisk\nmemory\n");
    expect(statSync(join(usualPods, uid)).mode & 0o007).toBe(0);
    await shell("backup", `echo restored > ${data}/text`);

    await cluster.must(["delete", "pod", "app"]);
    await eventually("the views are gone", async () => !existsSync(join(usualPods, uid)));
    await startPods(application);
    expect(await shell("app", "cat /data/text")).toBe("restored\n");
  });

  test("agent reset removes the kubelet paths but keeps volume data", async () => {
    const directory = join(cluster.dataDirectory, "kubelet/volumes", await field("pvc/data", ".spec.volumeName"));
    await cluster.crash();
    expect(await cluster.cli(["reset", "--yes", "--data-dir", cluster.dataDirectory])).toMatchObject({ code: 0 });
    expect(readdirSync(usualPods)).toEqual([]);
    expect(readFileSync(join(directory, "text"), "utf8")).toBe("restored\n");
  });
});
