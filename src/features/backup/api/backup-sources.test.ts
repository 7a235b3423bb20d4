import { expect, test } from "bun:test";
import { backupOf, livePod, liveVolume, ruleOf } from "#test/support/backup-objects.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { type BackupSourceInput, findBackupSources, newBackupRule, withoutSpecialFiles } from "./backup-sources.ts";

const find = (input: Partial<BackupSourceInput>) =>
  findBackupSources({ volumes: [], claims: [], pods: [], rules: [], nodeNames: ["m2", "m1"], ...input });
const db = (spec: object = {}, phase = "Bound") => ({ volumes: [liveVolume("db", { spec, status: { phase } })] });
const claim = (metadata: object) => ({
  ...db(),
  claims: [{ metadata: namespacedMeta({ name: "db", ...metadata }), spec: {} }],
});
const pod = (name: string, mount: string, nodeName: string | undefined, phase = "Running") =>
  livePod(name, [mount], { spec: { nodeName }, status: { phase } });
const csi = { csi: { driver: "other" } };
const hostPath = { csi: undefined, hostPath: { path: "/srv" } };

test.each<[string, Partial<BackupSourceInput>, ...string[]]>([
  ["a pod without volumes", { pods: [livePod("a", [], { spec: { volumes: undefined } })] }],
  [
    "a local volume",
    {
      ...db({ persistentVolumeReclaimPolicy: "Delete" }),
      pods: [pod("done", "db", "m1", "Failed"), livePod("a", ["db", "db"])],
    },
    "default/db Local Included m1 [a]",
  ],
  ["a retained volume", { ...db({}, "Released"), pods: [livePod("a", ["db"])] }, "default/db Local Included m1 []"],
  ["a volume without a claim", db({ claimRef: undefined }, "Available"), "db Local Included m1 []"],
  ["a volume that is about to be deleted", db({ persistentVolumeReclaimPolicy: "Delete" }, "Released")],
  ["an ephemeral volume", claim({ ownerReferences: [{ kind: "Job" }, { kind: "Pod", controller: true }] })],
  [
    "a claim with other owners",
    claim({ ownerReferences: [{ kind: "Pod" }, { kind: "StatefulSet", controller: true }] }),
    "default/db Local Included m1 []",
  ],
  [
    "Velero's label",
    { ...claim({ labels: { "velero.io/exclude-from-backup": "true" } }), rules: [ruleOf("Include", "default/db")] },
    "default/db Local Excluded m1 []",
  ],
  ["an excluded claim", { ...db(), rules: [ruleOf("Exclude", "default/db")] }, "default/db Local Excluded m1 []"],
  ["an unbound CSI volume", db(csi, "Released")],
  ["a read-only CSI volume", db({ ...csi, accessModes: ["ReadOnlyMany"] })],
  [
    "a writable CSI volume",
    db({ ...csi, accessModes: ["ReadOnlyMany", "ReadWriteOnce"] }),
    "default/db Mounted Undecided []",
  ],
  [
    "a volume with a running pod",
    { ...db(csi), pods: [pod("a", "db", "m1", "Pending"), pod("b", "db", "m2")] },
    "default/db Mounted Undecided m2 [b]",
  ],
  [
    "a volume with pending pods",
    { ...db(csi), pods: [pod("a", "db", undefined, "Pending"), pod("b", "db", "m2", "Pending")] },
    "default/db Mounted Undecided m2 [b]",
  ],
  ["a block device", db({ ...hostPath, volumeMode: "Block" }), "default/db Block Undecided []"],
  ["a pinned hostPath volume", db(hostPath), "default/db HostPath Undecided m1 /srv []"],
  [
    "an unpinned hostPath volume",
    db({ ...hostPath, nodeAffinity: undefined }),
    "default/db HostPath Undecided /srv []",
  ],
  [
    "a hostPath volume of the only node",
    { ...db(hostPath), nodeNames: ["solo"] },
    "default/db HostPath Undecided solo /srv []",
  ],
  [
    "mounts that nothing writes to",
    { pods: [livePod("a", ["db", "/srv:ro", "nfs/a:ro"]), pod("b", "/srv", undefined), pod("c", "nfs/a", undefined)] },
  ],
  [
    "the host path of finished pods",
    { pods: [pod("a", "/srv", "m1", "Succeeded"), pod("b", "/srv", "m1", "Failed")] },
    "m1:/srv HostPath Undecided m1 /srv []",
  ],
  [
    "nested rules",
    {
      pods: [livePod("a", ["/srv/a/x", "/srv/b"]), livePod("b", ["/opt"])],
      rules: [ruleOf("Include", "m1:/srv/a"), ruleOf("Exclude", "m1:/srv/b"), ruleOf("Include", "m1:/srv")],
    },
    "m1:/srv HostPath Included m1 /srv [a]",
    "m1:/opt HostPath Undecided m1 /opt [b]",
  ],
  [
    "a node's exception to a common rule",
    {
      pods: [pod("a", "/srv", "m1"), pod("b", "/srv/b", "m2")],
      rules: [
        ruleOf("Include", "*:/srv"),
        ruleOf("Exclude", "m1:/opt"),
        ruleOf("Exclude", "m1:/srv"),
        ruleOf("Exclude", "m2:/var"),
      ],
    },
    "m1:/opt HostPath Excluded m1 /opt []",
    "m1:/srv HostPath Excluded m1 /srv [a]",
    "m2:/var HostPath Excluded m2 /var []",
    "m2:/srv HostPath Included m2 /srv [b]",
  ],
  [
    "a common rule without pods",
    { rules: [ruleOf("Include", "*:/srv"), ruleOf("Exclude", "*:/opt")] },
    "m2:/srv HostPath Included m2 /srv []",
    "m1:/srv HostPath Included m1 /srv []",
  ],
  [
    "an included hostPath volume with pods on two nodes",
    {
      ...db(hostPath),
      pods: [pod("a", "db", "m1"), pod("b", "db", "m2")],
      rules: [ruleOf("Include", "default/db")],
    },
    "default/db HostPath Included m1 /srv [a]",
    "m2:/srv HostPath Undecided m2 /srv [b]",
  ],
  [
    "applications' data in system directories",
    {
      pods: [
        livePod("a", ["/var/lib/docker/volumes/pg/_data", "/usr/src/shop/data", "/run/media/me/disk"]),
        livePod("agent", ["/var/lib/docker/volumes", "/usr/src", "/usr/src/linux-headers-6", "/usr/src/shop/a.sock"]),
      ],
    },
    ...["/var/lib/docker/volumes/pg/_data", "/usr/src/shop/data", "/run/media/me/disk"].map(
      (path) => `m1:${path} HostPath Undecided m1 ${path} [a]`,
    ),
  ],
  [
    "rules without pods",
    { rules: [ruleOf("Include", "m3:/srv"), ruleOf("Include", "nfs://nas/a")] },
    "m3:/srv HostPath Included m3 /srv []",
    "nfs://nas/a Mounted Included []",
  ],
  [
    "an NFS share",
    { pods: [pod("done", "nfs/a", "m1", "Failed"), livePod("a", ["db", "nfs/a/"]), pod("b", "nfs/a", "m2")] },
    "nfs://nas/a Mounted Undecided m1 [a]",
  ],
])("finds the sources for %s", (_, input, ...expected) => {
  const lines = find(input).map(({ id, type, decision, nodeName, path, pods }) =>
    [id, type, decision, nodeName, path, `[${pods.map(({ metadata }) => metadata.name).join()}]`]
      .filter(Boolean)
      .join(" "),
  );
  expect(lines).toEqual(expected);
});

test("omits a path that the last backup did not find, until a pod mounts it", () => {
  const rules = [ruleOf("Include", "*:/srv")];
  const backups = [backupOf(1, { skipped: [{ source: "m2:/srv", reason: "Missing" }] })];
  const idsWith = (...pods: BackupSourceInput["pods"]) =>
    withoutSpecialFiles(find({ rules, pods }), backups).map(({ id }) => id);
  expect([idsWith(), idsWith(pod("a", "/srv", "m2"))]).toEqual([["m1:/srv"], ["m2:/srv", "m1:/srv"]]);
});

test("omits the paths that the last usable backup found to be special", () => {
  const sources = find({ pods: [livePod("a", ["/srv", "/srv2"])] });
  const skipped = [
    { source: "m1:/srv", reason: "Undecided" },
    { source: "m1:/srv2", reason: "Special" },
  ] as const;
  expect(withoutSpecialFiles(sources, [])).toEqual(sources);
  expect(withoutSpecialFiles(sources, [backupOf(1, { skipped }), backupOf(2, { phase: "Failed" })])).toEqual(
    sources.slice(0, 1),
  );
});

test.each(["m1:/Srv/My Data", "*:/", `m1:/${"long/".repeat(14)}end`])("the rule for %s has a stable name", (source) => {
  const { apiVersion, kind, metadata } = newBackupRule({ source, action: "Include" });
  expect(`${apiVersion} ${kind} ${metadata.name}`).toMatchSnapshot();
});
