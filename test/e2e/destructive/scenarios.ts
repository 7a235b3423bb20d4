/** At least one scenario for each destructive command. They share a cluster, run in order, and end by removing it. */
import { expect } from "bun:test";
import { appendFileSync, copyFileSync, existsSync, mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../../support/eventually.ts";
import { agentPath } from "../harness.ts";
import { busyboxImage } from "../images.ts";
import type { Fixture } from "./fixture.ts";

interface Scenario {
  readonly line: string;
  /** Whether the command must ask. Otherwise it must succeed without a terminal. */
  readonly asks?: true;
  readonly prepare?: (fixture: Fixture) => Promise<unknown>;
  /** Reads the data that the command changes, and that nothing else does. */
  readonly observe: (fixture: Fixture) => unknown;
  /** Part of what a dry run prints. */
  readonly plan?: RegExp;
  /** Part of what `-o json` prints. Required if the command returns a plan. */
  readonly result?: object;
}

const run =
  (...lines: string[]) =>
  (fixture: Fixture) =>
    fixture.must(...lines);
const stored = (keys: RegExp) => (fixture: Fixture) => fixture.revisions(keys);
const files = (directory: string) => (fixture: Fixture) => fixture.files(directory);
const field = (objects: string, path: string) => run(`get ${objects} -o jsonpath={${path}}`);
const names = (kind: string) => run(`get ${kind} -o name`);
const anyText = expect.stringMatching(/./);

const settings = stored(/configmaps\/default\/settings/);
const writeSettings = (value: string) =>
  Bun.write(
    "settings.yaml",
    `{ apiVersion: v1, kind: ConfigMap, metadata: { name: settings }, data: { a: ${value} } }`,
  );
const idleSpec = field("deploy/idle", ".spec");

const kubectl: readonly Scenario[] = [
  { line: "apply -f settings.yaml", prepare: () => writeSettings("first"), observe: settings },
  { line: "replace -f settings.yaml", prepare: () => writeSettings("second"), observe: settings },
  { line: 'patch cm settings -p {"data":null}', observe: settings },
  { line: "label cm settings a=b", observe: settings },
  { line: "annotate cm settings a=b", observe: settings },
  { line: "delete cm settings", observe: settings },
  {
    line: "scale deploy/idle --replicas 0",
    prepare: run("create deploy idle --image kubun.local/none"),
    observe: idleSpec,
  },
  { line: "set image deploy/idle *=other", observe: idleSpec },
  { line: "set env deploy/idle A=b", observe: idleSpec },
  { line: "set resources deploy/idle --limits cpu=1", observe: idleSpec },
  { line: "set serviceaccount deploy/idle other", observe: idleSpec },
  {
    line: "set selector svc idle a=b",
    prepare: run("expose deploy/idle --port 80"),
    observe: field("svc/idle", ".spec"),
  },
  { line: "taint node m1 a=b:PreferNoSchedule", observe: field("node/m1", ".spec.taints") },
];

async function createToken(fixture: Fixture) {
  fixture.variables.TOKEN = JSON.parse(await fixture.must("token create -o json")).id;
}

const access: readonly Scenario[] = [
  {
    line: "user add kim --role edit",
    asks: true,
    observe: stored(/kubun:user:kim/),
    plan: /can become root/,
    result: { name: "kim", kubeconfig: anyText },
  },
  {
    line: "history purge cm/leaked",
    asks: true,
    prepare: run("create cm leaked --from-literal a=b", "label cm leaked a=b"),
    observe: run("history list cm/leaked"),
    result: { object: "configmaps/default/leaked" },
  },
  {
    line: "user revoke jane",
    prepare: run("user add jane --role view", "user add jane --role edit -n default", "user add joe --role view"),
    observe: stored(/kubun:user:jane|revo/),
    plan: /credentials of jane: \w+, \w+\.\nIt also removes/,
    result: { name: "jane", revoked: [anyText, anyText], failures: [] },
  },
  { line: "token rotate $TOKEN", prepare: createToken, observe: stored(/^.kubun.tokens/), result: { token: anyText } },
  { line: "token delete $TOKEN", prepare: createToken, observe: stored(/^.kubun.tokens/), result: { id: anyText } },
  {
    line: "alert add phone $WEBHOOK/new",
    async prepare(fixture) {
      const webhook = fixture.cleanup.use(Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() }));
      fixture.variables.WEBHOOK = webhook.url.origin;
      await fixture.must("alert add phone $WEBHOOK/old --format ntfy");
    },
    observe: field("secrets -n kube-system", ".items[*].data.url"),
    plan: /replaces the URL/,
    result: { receiver: "phone", format: "ntfy", replaces: true },
  },
  { line: "alert remove phone", observe: names("alertreceivers"), result: { receiver: "phone" } },
];

const writeProject = ({ seconds = 1000, password = "first", data = "./data" }) =>
  Bun.write(
    "compose.yaml",
    `name: shop
services:
  web:
    image: ${busyboxImage}
    command: [sleep, "${seconds}"]
    stop_grace_period: 0s
    environment: { PASSWORD: ${password} }
    volumes: ["${data}:/data"]`,
  );
const project = field("deploy,sts -n shop", ".items[*].spec");
const variables = run("compose env list --show-values");
const deploy = (flags: string) => `deploy app --image ${busyboxImage} ${flags} -- sleep 1000`;
const application = field("deploy/app", ".spec");

const releases: readonly Scenario[] = [
  {
    line: "compose up -d",
    async prepare(fixture) {
      await Promise.all([Bun.write("data/file", "saved"), Bun.write("other/file", "other"), writeProject({})]);
      await fixture.must("compose up -d");
      await writeProject({ seconds: 2000 });
    },
    observe: project,
  },
  { line: "compose stop", observe: project, plan: /stops web/, result: { services: ["web"], losesFiles: [] } },
  { line: "compose restart", observe: project, plan: /restarts web/, result: { services: ["web"], losesFiles: [] } },
  { line: "compose rollback", observe: project, result: { release: 1, risks: [] } },
  {
    line: "compose rollback 1",
    asks: true,
    prepare: (fixture) => writeProject({ password: "second" }).then(() => fixture.must("compose up -d")),
    observe: project,
    plan: /Warning: .*PASSWORD/,
    result: { release: 1, risks: [{}] },
  },
  {
    line: "compose run --rm web touch /data/new",
    asks: true,
    prepare: () => writeProject({ data: "./other" }),
    observe: files("other"),
  },
  { line: "compose up -d web", asks: true, observe: project },
  { line: "compose scale web=2", asks: true, observe: project },
  { line: "compose env set A=1 B=2", observe: variables, plan: /stores A, B/, result: { variables: ["A", "B"] } },
  { line: "compose env unset A B C", observe: variables, plan: /removes A, B from/, result: { variables: ["A", "B"] } },
  { line: deploy("-e A=2"), prepare: run(deploy("-e A=1")), observe: application },
  { line: "deploy app --rollback", asks: true, observe: application },
];

const volumes = files("$M1/kubelet/volumes");
const locations = field("pv", ".items[*].metadata.annotations.local\\.kubun\\.dev/directory");
const succeeded = [{ status: { phase: "Succeeded" } }];
const repository = "$SCRATCH/backups --password-file password";

async function findSetAside(fixture: Fixture) {
  const find = async () => /^.*SetAside.*$/m.exec(await fixture.must("volume list"))?.[0].match(/pvc-\S+/)?.[0];
  fixture.variables.OLD = `m1/${await eventually("a directory is set aside", find)}`;
}

const data: readonly Scenario[] = [
  { line: "volume import uploads data --size 1Gi", observe: volumes, plan: /new volume/, result: { node: "m1" } },
  {
    line: "volume import uploads other --size 2Gi",
    asks: true,
    observe: volumes,
    plan: /replaces/,
    result: { claim: "uploads", setAside: anyText },
  },
  {
    line: "backup restore --claim uploads",
    asks: true,
    async prepare(fixture) {
      await Bun.write("password", "a password that is long enough");
      const backup = JSON.parse(await fixture.must(`backup create --to ${repository} -o json`));
      fixture.variables.BACKUP = backup.metadata.name;
    },
    observe: volumes,
    plan: /will be set aside/,
    result: succeeded,
  },
  {
    line: "backup restore --claim uploads --as copy",
    observe: volumes,
    plan: /default.copy a new volume/,
    result: succeeded,
  },
  { line: "backup restore -n kube-public --as copy", observe: names("ns"), result: succeeded },
  {
    line: `backup restore --from ${repository} --no-start --node-name m1 --data-dir $SCRATCH/restored`,
    observe: files("$SCRATCH/restored"),
    plan: /creates a new cluster/,
    result: { backup: anyText },
  },
  {
    line: "volume restore m1:$HOME/other",
    asks: true,
    prepare: () => Bun.write("other/file", "changed"),
    observe: files("other"),
    result: succeeded,
  },
  {
    line: "volume restore uploads --directory $OLD",
    asks: true,
    prepare: findSetAside,
    observe: locations,
    result: { claim: "uploads" },
  },
  {
    line: "volume restore copy --empty",
    asks: true,
    observe: locations,
    plan: /an empty volume/,
    result: { node: "m1" },
  },
  {
    line: "volume delete $OLD",
    asks: true,
    prepare: findSetAside,
    observe: volumes,
    plan: /permanently/,
    result: { node: "m1" },
  },
  {
    line: "volume restore adopted --directory $OLD",
    prepare: findSetAside,
    observe: locations,
    result: { claim: "adopted" },
  },
  {
    line: "undelete pvc mistake",
    prepare: run("volume import mistake data --size 1Gi", "delete pvc mistake"),
    observe: names("pvc"),
    plan: /brings back the claim mistake/,
    result: { claim: "mistake" },
  },
  {
    line: "erase pvc mistake",
    asks: true,
    async prepare(fixture) {
      await fixture.must("delete pvc mistake");
      const marked = field("deletedclaims", ".items[*].status.marked[*]");
      await eventually("the directory is marked", async () => (await marked(fixture)).includes("pvc-"));
    },
    observe: volumes,
    plan: /permanently/,
    result: { directories: [anyText] },
  },
  {
    line: "backup schedule --suspend --keep-last 1",
    prepare: run(`backup schedule --suspend --to ${repository}`),
    observe: field("backupschedule/default", ".spec"),
    result: { spec: { keep: { last: 1 }, suspend: true } },
  },
  {
    line: "backup delete $BACKUP",
    asks: true,
    observe: files("$SCRATCH/backups/_cluster/snapshots"),
    plan: /permanently/,
    result: { backup: anyText },
  },
  { line: "snapshot save data/file --force", observe: files("data"), plan: /replaces/, result: { path: anyText } },
  { line: "compose rm --stop", asks: true, observe: project },
];

async function importImage(fixture: Fixture, name: string) {
  await Bun.write("image/name", name);
  await mustRun(["tar", "-C", "image", "-cf", "image.tar", "."]);
  await fixture.must(`image import image.tar --name ${name}`);
}

const images: readonly Scenario[] = [
  ...["a:1 --data-dir $M1", "b:1 --kubeconfig $M1/admin.kubeconfig"].map((words) => ({
    line: `image rm ${words}`,
    prepare: (fixture: Fixture) => importImage(fixture, words.slice(0, 3)),
    observe: names("clusterimages"),
    plan: /removes \S*[ab]:1/,
    result: { references: [anyText] },
  })),
  { line: "image prune", observe: names("clusterimages"), plan: /would remove 2 images/, result: [{}, {}] },
];

const members = stored(/^.kubun.nodes/);
const authorities = stored(/^.kubun.(authorities|rotation)/);
const awaitHealthyNodes = (fixture: Fixture) =>
  eventually("the node is healthy", async () => / healthy$/m.test(await fixture.must("upgrade --status --no-wait")));

const cluster: readonly Scenario[] = [
  {
    line: "volume move uploads --to m2",
    prepare: (fixture) => fixture.joinWorker(2),
    observe: volumes,
    plan: /to m2.*deletes its files on m1/,
    result: { status: { phase: "Succeeded" } },
  },
  { line: "drain m2", observe: field("node/m2", ".spec.unschedulable") },
  {
    line: "leave --delete-volumes --data-dir $WORKER",
    asks: true,
    observe: async (fixture) => [await members(fixture), fixture.files("$WORKER/kubelet/volumes")],
    plan: /loses these volumes:\n.*uploads/,
    result: { untouched: [] },
  },
  {
    line: "member remove m3",
    prepare: async (fixture) => (await fixture.joinWorker(3)).stop(),
    observe: members,
    result: { name: "m3", role: "worker" },
  },
  {
    line: "certs rotate",
    prepare: run("delete node m3"),
    observe: files("$M1/pki"),
    result: { dataDirectory: anyText },
  },
  { line: "encryption rotate", observe: stored(/^.registry.secrets.shop/), result: { keys: [{}, {}] } },
  {
    line: "rotate-credentials",
    asks: true,
    prepare: awaitHealthyNodes,
    observe: authorities,
    plan: /encryption key/,
    result: { backupPassword: anyText },
  },
  {
    line: "upgrade $SCRATCH/next --min-healthy-time 100ms --timeout 4m",
    asks: true,
    async prepare(fixture) {
      copyFileSync(agentPath, join(fixture.scratch, "next"));
      appendFileSync(join(fixture.scratch, "next"), "next");
      await awaitHealthyNodes(fixture);
    },
    observe: ({ m1 }) => statSync(m1.binary).size,
    plan: /No signature was verified.*fewer than three servers/s,
    result: { upgrade: { phase: "succeeded" } },
  },
  {
    line: "certs rotate --ca etcd-ca,front-proxy-ca --no-wait",
    prepare: awaitHealthyNodes,
    observe: authorities,
    plan: /replaces etcd-ca.*replaces front-proxy-ca/s,
    result: { authorities: ["etcd-ca", "front-proxy-ca"], replacements: [{}, {}] },
  },
];

const dockerVolumes = new Set(["kubun-1", "kubun-2"]);

/** Serves the part of Docker's API that deletes a cluster whose containers are gone. local.test.ts has a real daemon. */
async function serveDocker({ scratch, cleanup }: Fixture) {
  const unix = join(scratch, "docker.sock");
  const fetch = ({ method, url }: Request) => {
    const [, resource, name = ""] = /(volumes)\/?([^?]*)/.exec(url) ?? [];
    if (method === "DELETE" && dockerVolumes.delete(name)) return new Response(null, { status: 204 });
    return Response.json(resource ? { Volumes: [...dockerVolumes].map((Name) => ({ Name })) } : []);
  };
  cleanup.use(Bun.serve({ unix, fetch }));
  process.env.DOCKER_HOST = `unix://${unix}`;
}

/** Makes m1 look installed, in this test's mount namespace. install.test.ts has a real systemd. */
async function installFiles({ scratch, m1, cleanup }: Fixture) {
  // The command must not reach this machine's systemd.
  if (existsSync("/run/systemd")) await mustRun(["mount", "-t", "tmpfs", "tmpfs", "/run/systemd"]);
  for (const name of ["upper", "work"]) mkdirSync(join(scratch, name));
  await mustRun([
    "mount",
    "-t",
    "overlay",
    "-o",
    `lowerdir=/etc,upperdir=${scratch}/upper,workdir=${scratch}/work`,
    "etc",
    "/etc",
  ]);
  cleanup.defer(async () => {
    await mustRun(["umount", "--lazy", "/etc"]);
  });
  await Bun.write("/etc/systemd/system/kubun.service", `# Written by "agent install"\nExecStart=${m1.binary} up\n`);
  await Bun.write("/etc/kubun/config.yaml", `dataDir: ${m1.dataDirectory}\n`);
}

const machine: readonly Scenario[] = [
  {
    line: "local delete --kubeconfig local.yaml",
    asks: true,
    prepare: serveDocker,
    observe: () => [...dockerVolumes],
    result: { cluster: anyText },
  },
  {
    line: "recover --data-dir $M1 --missing-nodes remove",
    asks: true,
    prepare: ({ m1 }) => m1.stop(),
    observe: files("$M1/member"),
    plan: /m1 has \d+ keys/,
    result: { nodeName: "m1" },
  },
  {
    line: "reset --data-dir $SCRATCH/restored",
    asks: true,
    observe: files("$SCRATCH/restored"),
    plan: /Volumes and backups are kept/,
    result: { hadNode: true },
  },
  {
    line: "uninstall --delete-volumes",
    asks: true,
    prepare: installFiles,
    observe: (fixture) => [fixture.files("/etc/kubun"), fixture.files("$M1/pki")],
    plan: /permanently deletes these.*pvc-/s,
    result: { hadNode: true, kept: [] },
  },
];

export const scenarios = [...kubectl, ...access, ...releases, ...data, ...images, ...cluster, ...machine];
