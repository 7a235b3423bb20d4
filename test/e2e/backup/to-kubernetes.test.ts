/** Follows docs/guides/to-kubernetes.md, from a real node's backup to upstream's control plane and containerd. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type KubeObject } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool, kubernetesServerDirectory } from "#scripts/tools.ts";
import { startUpstream } from "../../differential/upstream.ts";
import { hasCommands, pages, shellCommandsOf } from "../../docs/pages.ts";
import { matchesDocumentedOutput } from "../../docs/shown-output.ts";
import { kubectlPath } from "../../support/cluster.ts";
import { Containerd } from "../../support/containerd.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noCondaPackage, noTool } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { Cluster, skipReason } from "../harness.ts";
import { busyboxImage, busyboxTar, importBusybox } from "../images.ts";
import { shopFixtureOf } from "./shop.ts";

const { blocks } = pages.find(({ file }) => file === "docs/guides/to-kubernetes.md")!;
const steps = ["definitions", "configuration", "workloads", "admission", "routes"];

const composeProject = {
  name: "shop",
  services: {
    web: {
      image: busyboxImage,
      init: true,
      command: "httpd -f -p 80 -h /site",
      environment: { THEME: "dark" },
      ports: ["8080:80"],
      volumes: ["./site:/site"],
      labels: [
        "traefik.http.routers.admin.rule=Host(`admin.localhost`)",
        "traefik.http.routers.admin.middlewares=lan",
        "traefik.http.middlewares.lan.ipallowlist.sourcerange=10.0.0.0/8",
      ],
    },
  },
};

/** Stands in for the Gateway API, which the guide tells the reader to install. */
const gatewayCrd = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "gateways.gateway.networking.k8s.io", annotations: { "api-approved.kubernetes.io": "unapproved" } },
  spec: {
    group: "gateway.networking.k8s.io",
    scope: "Namespaced",
    names: { plural: "gateways", kind: "Gateway" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } },
      },
    ],
  },
};

const noUpstream = noCondaPackage("kubernetes-server");

describe.skipIf(cannotRun(skipReason, noTool("containerd"), noTool("etcd"), noUpstream))(
  "moving to another Kubernetes",
  () => {
    const stack = new AsyncDisposableStack();
    /** Replaces the guide's /srv, and is its working directory. */
    let directory: string;
    let containerd: Containerd;
    let env: Record<string, string>;

    const kubectl = (line: string, stdin = "") => mustRun(["kubectl", ...line.split(" ")], { env, stdin });
    const get = async <T = KubeObject>(what: string): Promise<T> => JSON.parse(await kubectl(`get ${what} -o json`));
    const list = async <T = KubeObject>(what: string) => (await get<{ items: T[] }>(`${what} -A`)).items;
    const jq = async (filter: string, ...files: string[]) =>
      (await mustRun(["jq", "-r", filter, ...files], { cwd: directory })).trim().split("\n");
    const converted = (filter: string) => jq(filter, ...steps.map((step) => `${step}.json`));

    beforeAll(async () => {
      directory = testDirectory();
      await backUpAndDestroy(directory);
      rmSync(join(directory, "shop"), { recursive: true });

      const upstream = stack.use(
        await startUpstream((binary) =>
          binary === "etcd" ? cachedTool("etcd")! : join(kubernetesServerDirectory, binary),
        ),
      );
      containerd = stack.use(
        await Containerd.start(cachedTool("containerd")!, "kubun.test/other:1", await busyboxTar({ other: "" })),
      );
      env = {
        PATH: [dirname(kubectlPath!), dirname(cachedTool("containerd")!), process.env.PATH].join(":"),
        KUBECONFIG: upstream.kubeconfig,
        KUBECACHEDIR: join(directory, "kubectl-cache"),
        RESTIC_CACHE_DIR: join(directory, "restic-cache"),
        CONTAINERD_ADDRESS: containerd.socketPath,
      };
      await kubectl("create -f -", JSON.stringify(gatewayCrd));

      for (const { marks, text } of blocks)
        if (marks.has("file")) writeFileSync(join(directory, marks.get("file")!), text);
      const script = blocks
        .filter(hasCommands)
        .flatMap(shellCommandsOf)
        .map(({ command, output: shown }) => (shown ? `${command} > shown` : command));
      await mustRun(["bash", "-euo", "pipefail", "-c", script.join("\n").replaceAll("/srv", directory)], {
        cwd: directory,
        env,
      });
    });

    afterAll(() => stack.disposeAsync());

    test("creates the user's objects, and nothing that belongs to kubun or to a controller", async () => {
      const names = await converted(String.raw`"\(.kind) \(.metadata.namespace // "")/\(.metadata.name)"`);
      expect(names.map((name) => name.replace(/pvc-.*/, "pvc-UID").replace(/-env-.*/, "-env-HASH"))).toMatchSnapshot();
    });

    test("keeps custom resources, without their owners' old UIDs", async () => {
      expect(await get("planet/mars")).toMatchObject({ spec: { moons: 2 } });
      expect((await list("moons")).map(({ metadata }) => [metadata.name, metadata.ownerReferences])).toEqual([
        ["deimos", undefined],
        ["phobos", undefined],
      ]);
    });

    test("leaves no UID, address, node name, class or token of the old cluster", async () => {
      const old = await jq(
        `.metadata.uid, (select(.kind == "Service") | .spec.clusterIP // "None" | select(. != "None")), (select(.type == "kubernetes.io/service-account-token") | .data.token)`,
        "objects.jsonl",
      );
      const stale = new Set([...old, "m1", "kubun", "local.kubun.dev"]);
      expect((await converted(".. | strings")).filter((value) => stale.has(value))).toEqual([]);
      expect(await get("pod/db-0 -n lab")).toMatchObject({
        spec: { nodeSelector: { "kubernetes.io/hostname": "new-1" } },
      });
      expect(await get("service/db -n lab")).toMatchObject({ spec: { clusterIP: "None" } });
    });

    test("binds each claim to a volume with its files", async () => {
      const phases = () => kubectl("get pvc -A -o jsonpath={.items[*].status.phase}");
      await eventually("the claims are bound", async () => (await phases()) === "Bound Bound Bound");
      const volumes = await list<PersistentVolume>("pv");
      const specOf = (claim: string) => volumes.find(({ spec }) => spec.claimRef!.name!.startsWith(claim))!.spec;
      const table = join(specOf("data-db-0").local!.path, "table");
      expect([readFileSync(table, "utf8"), statSync(table).uid]).toEqual(["rows\n", 70]);
      expect(readFileSync(join(specOf("blog").local!.path, "index.html"), "utf8")).toBe("hello\n");
      expect(specOf("archive").nfs).toMatchObject({ path: "/archive" });
      expect(volumes.map(({ spec }) => spec.persistentVolumeReclaimPolicy)).toEqual(["Retain", "Retain", "Retain"]);
      expect(readFileSync(join(directory, "shop/site/index.html"), "utf8")).toBe("shop\n");
    });

    test("gives routes the new class, and lists their protections", async () => {
      expect(await kubectl("get ingress -A -o jsonpath={.items[*].spec.ingressClassName}")).toBe("traefik traefik");
      expect(await get("gateway/front -n lab")).toMatchObject({ spec: { gatewayClassName: "traefik" } });
      const documented = blocks
        .filter(hasCommands)
        .flatMap(shellCommandsOf)
        .find(({ output: shown }) => shown)!.output!;
      const shown = readFileSync(join(directory, "shown"), "utf8");
      expect(matchesDocumentedOutput(documented, shown), shown).toBe(true);
    });

    test("does not pull a loaded image", async () => {
      expect(await get("pod/shell -n lab")).toMatchObject({
        spec: { containers: [{ imagePullPolicy: "IfNotPresent" }] },
      });
    });

    /** Checks that containerd has the tag and NAME@DIGEST, both with the digest that `agent deploy` and Compose pinned. */
    async function expectPinnedImage(ctr: (...words: string[]) => Promise<string>): Promise<void> {
      const pinned = (await list<Deployment>("deployments")).map(
        ({ spec }) => spec.template.spec.containers[0]!.image!,
      );
      const digest = pinned[0]!.split("@")[1];
      expect(pinned).toEqual([`${busyboxImage}@${digest}`, `${busyboxImage}@${digest}`]);
      const rows = (await ctr("images", "check")).split("\n").map((line) => line.split(/\s+/));
      const found = rows.filter(([name]) => name!.startsWith("kubun.local/"));
      expect(found.map(([name, , target, status]) => [name, target, status])).toEqual([
        [busyboxImage, digest, "complete"],
        [`kubun.local/busybox@${digest}`, digest, "complete"],
      ]);
    }

    test("imports the backup's images under their pinned digests", () =>
      expectPinnedImage((...words) => containerd.ctr(...words)));

    test("imports a saved image under its pinned digest", async () => {
      const ctr = (...words: string[]) => mustRun(["ctr", "--namespace", "saved", ...words], { env });
      await ctr("images", "import", join(directory, "saved.tar"));
      await expectPinnedImage(ctr);
    });
  },
);

/** Runs a node with applications, and leaves only its backup and a saved image in `directory`. */
async function backUpAndDestroy(directory: string): Promise<void> {
  await using cluster = new Cluster(["--node-name", "m1", "--log-level", "warn"]);
  const { agent, apply } = shopFixtureOf({ m1: cluster });
  await cluster.start();
  await importBusybox(cluster);
  await cluster.must(["apply", "-f", join(import.meta.dir, "to-kubernetes.yaml")]);

  const server = "echo hello > /pages/index.html; exec httpd -f -p 80 -h /pages";
  await agent(...`deploy blog --image ${busyboxImage} --port 80 --volume /pages -- sh -c`.split(" "), server);
  mkdirSync(join(directory, "shop/site"), { recursive: true });
  writeFileSync(join(directory, "shop/site/index.html"), "shop\n");
  writeFileSync(join(directory, "shop/compose.yaml"), JSON.stringify(composeProject));
  await agent("compose", "-f", join(directory, "shop/compose.yaml"), "up", "--wait");
  await cluster.must(["rollout", "status", "statefulset/db", "-n", "lab"]);
  await cluster.must(["wait", "--for=condition=Complete", "job/finished", "-n", "lab", "--timeout=3m"]);

  const planet = { apiVersion: "example.com/v1", kind: "Planet", metadata: { name: "mars" }, spec: { moons: 2 } };
  await apply(planet);
  const uid = await cluster.must(["get", "planet/mars", "-o", "jsonpath={.metadata.uid}"]);
  const ownerReferences = [{ apiVersion: planet.apiVersion, kind: planet.kind, name: "mars", uid, controller: true }];
  for (const name of ["deimos", "phobos"])
    await apply({ apiVersion: planet.apiVersion, kind: "Moon", metadata: { name, ownerReferences } }, "lab");
  await cluster.must(["label", "moons", "--all", "checked=true", "-n", "lab"]);

  writeFileSync(join(directory, "key"), "correct horse battery staple\n");
  await agent("volume", "exclude", "lab/archive");
  await agent("backup", "create", "--to", join(directory, "backups"), "--password-file", join(directory, "key"));
  await agent("image", "save", busyboxImage, "-o", join(directory, "saved.tar"));
}
