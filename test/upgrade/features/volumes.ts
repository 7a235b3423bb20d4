/** Local volumes, their snapshots, and the rules that select volumes for backups. */
import { expect } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { VolumeListRow } from "#features/volumes/problems/index.ts";
import { cachedTool } from "#scripts/tools.ts";
import { isSince, paths, type Site, until } from "../site.ts";
import { claimOf, defineFeature, objectOf } from "./feature.ts";

const describeFiles = "cd /data; /busybox stat -c '%n %a %u:%g' note; /busybox readlink link; /busybox cat note";

/** Throws unless the claim has the files that `idleVolumes` has written. */
export async function expectNotes(site: Site, claim: string): Promise<void> {
  expect(await site.runPod(describeFiles, { claim })).toBe("note 640 1000:2000\nnote\nremember\n");
}

export const idleVolumes = defineFeature({
  name: "a volume that no pod uses",
  storedIn: "backup",
  async create(site) {
    await site.apply("default", claimOf("notes"));
    const script =
      "echo remember > note; /busybox chown 1000:2000 note; /busybox chmod 640 note; /busybox ln -s note link";
    await site.runPod(`cd /data; ${script}`, { claim: "notes" });
  },
  check: (site) => expectNotes(site, "notes"),
});

const snapshotGroup = "snapshot.storage.k8s.io";

export const volumeSnapshots = defineFeature({
  name: "a volume snapshot",
  storedIn: "data directory",
  async create(site) {
    await site.apply("default", claimOf("diary"));
    await site.runPod("echo monday > /data/note", { claim: "diary" });
    const spec = { source: { persistentVolumeClaimName: "diary" } };
    await site.apply("default", objectOf(`${snapshotGroup}/v1`, "VolumeSnapshot", "monday", { spec }));
    type Snapshot = { status?: { readyToUse?: boolean } };
    await until(
      "the snapshot is ready",
      async () => (await site.json<Snapshot>("get volumesnapshot monday")).status?.readyToUse,
    );
    await site.runPod("echo tuesday > /data/note", { claim: "diary" });
  },
  async check(site) {
    const dataSource = { apiGroup: snapshotGroup, kind: "VolumeSnapshot", name: "monday" };
    await site.apply("default", claimOf("monday", { dataSource }));
    const notes = await Promise.all(
      ["monday", "diary"].map((claim) => site.runPod("/busybox cat /data/note", { claim })),
    );
    expect(notes).toEqual(["monday\n", "tuesday\n"]);
  },
});

const decisionOf = async (site: Site, source: string) =>
  (await site.json<VolumeListRow[]>("volume list")).find((row) => row.source === source)?.backup;

export const excludedVolumes = defineFeature({
  name: "a claim that is excluded from backups",
  since: "3dbbe6f3",
  storedIn: "data directory",
  async create(site) {
    await site.apply("default", claimOf("cache"));
    await site.runPod("echo cached > /data/note", { claim: "cache" });
    const hasCommand = isSince(site.old, "bfdd4525");
    await site.agent(
      hasCommand ? "volume exclude default/cache" : "label pvc cache velero.io/exclude-from-backup=true",
    );
  },
  async check(site) {
    expect(await decisionOf(site, "default/cache")).toBe("Excluded");
  },
});

export const includedHostPaths = defineFeature({
  name: "a host path that is included in backups",
  since: "bfdd4525",
  storedIn: "backup",
  isLarge: true,
  async create(site) {
    mkdirSync(paths.media);
    writeFileSync(join(paths.media, "photo"), "sunset\n");
    const volumeMounts = [{ name: "media", mountPath: "/media" }];
    const spec = {
      nodeSelector: { "kubernetes.io/hostname": "m1" },
      containers: [{ name: "gallery", image: "server:1", volumeMounts }],
      volumes: [{ name: "media", hostPath: { path: paths.media } }],
    };
    await site.apply("default", workloadOf("Deployment", "gallery", spec));
    await site.exec("default", "deployment/gallery", "true");
    await site.agent(`volume include m1:${paths.media}`);
  },
  async check(site) {
    expect(await site.exec("default", "deployment/gallery", "cat /media/photo")).toBe("sunset\n");
    expect(readFileSync(join(paths.media, "photo"), "utf8")).toBe("sunset\n");
    expect(await decisionOf(site, `m1:${paths.media}`)).toBe("Included");
  },
});

export function workloadOf(kind: string, name: string, podSpec: object, spec: object = {}, metadata: object = {}) {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: podSpec };
  return objectOf("apps/v1", kind, name, { spec: { selector: { matchLabels: labels }, template, ...spec } }, metadata);
}

const startPostgres = `[ -s "$PGDATA/PG_VERSION" ] || initdb --no-sync --wal-segsize=1 --auth=trust --username=postgres
exec postgres -k /tmp -c shared_buffers=8MB`;

/** The pod mounts PostgreSQL from the host, because an image of it would make each backup and restore slow. */
async function createPostgres(site: Site): Promise<void> {
  mkdirSync(paths.applications);
  await site.mount(resolve(cachedTool("applications")!, "../../.."), paths.applications);
  const [version] = readdirSync(join(paths.applications, "usr/lib/postgresql"));
  const directories = readdirSync(paths.applications).filter((name) => ["usr", "lib", "lib64"].includes(name));
  const variables = {
    PATH: `/bin:/usr/lib/postgresql/${version}/bin`,
    PGDATA: "/data/pg",
    PGHOST: "/tmp",
    PGUSER: "postgres",
  };
  const container = {
    name: "db",
    image: "server:1",
    command: ["sh", "-ec", startPostgres],
    env: Object.entries(variables).map(([name, value]) => ({ name, value })),
    volumeMounts: [
      { name: "data", mountPath: "/data" },
      ...directories.map((name) => ({ name, mountPath: `/${name}`, readOnly: true })),
    ],
  };
  const preference = {
    matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: [site.nodeName(2)] }],
  };
  const spec = {
    securityContext: { runAsUser: 65534, runAsGroup: 65534 },
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } },
    containers: [container],
    volumes: directories.map((name) => ({ name, hostPath: { path: join(paths.applications, name) } })),
  };
  await site.apply("bank", objectOf("v1", "Namespace", "bank"));
  await site.apply("bank", workloadOf("StatefulSet", "db", spec, { volumeClaimTemplates: [claimOf("data")] }));
}

const sql = (site: Site, statement: string): Promise<string> => site.exec("bank", "db-0", `psql -Atqc "${statement}"`);

const rowCount = 5000;

/** Throws unless the table has exactly the rows that `postgres` has inserted. */
async function expectRows(site: Site): Promise<void> {
  const counts = await sql(site, "select count(*), count(*) filter (where note = md5(id::text)) from orders");
  expect(counts).toBe(`${rowCount}|${rowCount}\n`);
}

export const postgres = defineFeature({
  name: "PostgreSQL rows",
  storedIn: "backup",
  isLarge: true,
  async create(site) {
    await createPostgres(site);
    await sql(site, `create table orders as select id, md5(id::text) as note from generate_series(1, ${rowCount}) id`);
  },
  check: expectRows,
  async use(site) {
    await site.agent("delete pod db-0 -n bank");
    await expectRows(site);
  },
});
