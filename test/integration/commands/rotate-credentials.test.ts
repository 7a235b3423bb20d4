import { expect } from "bun:test";
import { backups, backupSchedules } from "#features/backup/api/index.ts";
import * as ingress from "#features/ingress/app/certificates/replace-keys.ts";
import { ctrlC, formats, helpTranscript, note, nowMs, replace, reply, run, runEach, transcript } from "./harness.ts";
import { add, addBackup, advance, change, client, secrets, target } from "./objects.ts";
import { inTurn } from "./surroundings.ts";

helpTranscript("rotate-credentials");

const id = "0000abcd";
const at = (phase: string, more = {}) => ({
  id,
  phase,
  startedMs: nowMs,
  waitingFor: [],
  contested: [],
  fingerprints: [],
  completedSteps: [],
  stalePods: [],
  ...more,
});
const keysOf = (...names: string[]) =>
  at("nodeKeys", { fingerprints: names.map((node) => ({ node, fingerprint: `key-of-${node}` })) });
const almostDone = at("secrets", { completedSteps: ["encryption", "backups"] });
const healthy = {
  surveyForRotation: { nodes: [{ name: "m1" }, { name: "m2" }] },
  startRotation: id,
  addEncryptionKey: "k2",
  encryptionStatus: { keys: [{ name: "k2", isWriteKey: true }], isSettled: true },
  "GET /kubun/v1/users": [],
};

transcript("the advice can be dismissed, unless a rotation has begun", async () => {
  await runEach("rotate-credentials --dismiss", ["--dry-run", ...formats, "--without m2"], {
    dismissRotationAdvice: true,
  });
  await run("rotate-credentials --dismiss", { dismissRotationAdvice: false });
  await run("rotate-credentials --dismiss", { rotationProgress: at("tokens") });
});

transcript("a node that is down or misspelled stops a new rotation, but not one that continues", async () => {
  reply({
    surveyForRotation: {
      snapshotLocation: "/mnt",
      nodes: [{ name: "m1" }, { name: "m2" }, { name: "m3", unhealthyReason: "is down" }],
    },
  });
  await runEach("rotate-credentials", ["", "--without m3,m8 --without m9", "--without m2,m3"]);
  await runEach("rotate-credentials --without m2,m9", ["", "--dry-run -o json"], { rotationProgress: at("tokens") });
});

transcript("a rotation waits for backups and for each phase, and repeats if its keys are exposed", async () => {
  reply(healthy);
  await addBackup("done", 2);
  await addBackup("running", 1, { phase: "Running" });
  await add(backups, "queued", { spec: { target } });
  await run("rotate-credentials --yes --without m2", {
    meanwhile: [advance(backups)],
    rotationProgress: inTurn(
      undefined,
      at("nodeKeys", { waitingFor: "a b c d e f g h i j k".split(" ") }),
      keysOf("m1", "m3"),
      at("nodeKeys"),
      ...["trust", "sign", "serve", undefined].map((step) => at("authorities", { step })),
      at("tokens"),
      at("tokens"),
      at("tokenKey"),
      at("tokenKey"),
      at("secrets"),
    ),
  });
  const exposed = { ...almostDone, isExposed: true };
  await run("rotate-credentials -o json", {
    rotationProgress: inTurn(exposed, exposed, exposed, exposed, exposed, keysOf("m1"), almostDone),
  });
  await addBackup("stuck", 1, { phase: "Running" });
  await run("rotate-credentials --yes");
});

transcript("node keys that the administrator does not approve are canceled", async () => {
  reply(healthy);
  await run("rotate-credentials", {
    answers: ["y", "n"],
    rotationProgress: inTurn(at("nodeKeys", { id: "earlier" }), keysOf("m1", "m2")),
  });
  await run("rotate-credentials", {
    answers: ["y", "y"],
    rotationProgress: inTurn(undefined, keysOf("m1", "m2"), undefined),
  });
  const exposed = { ...almostDone, isExposed: true };
  await run("rotate-credentials", {
    cancelRotation: new Error("no leader"),
    rotationProgress: inTurn(exposed, exposed, exposed, exposed, exposed, keysOf("m1", "m2")),
  });
});

transcript("a rotation that cannot continue says how to resume it", async () => {
  reply(healthy);
  for (const next of [
    at("authorities", { contested: ["m2"] }),
    at("authorities", { id: "other" }),
    at("authorities", { waitingFor: ["m2"] }),
    ctrlC,
  ])
    await run("rotate-credentials", { rotationProgress: inTurn(at("authorities"), next) });
});

transcript("all backup targets get one new password, and the report lists what only the user can replace", async () => {
  const data = { password: btoa("old") };
  await addBackup("done", 1);
  await add(backupSchedules, "daily", { spec: { schedule: "@daily", target: { ...target, secretName: "scheduled" } } });
  for (const name of ["scheduled", "backup-0123456789", "my-backup-0123456789", "backup-0123456789a"])
    await add(secrets, `kube-system/${name}`, { data });
  await add(secrets, "kube-system/saved", { data: { ...data, AWS_ACCESS_KEY_ID: btoa("id") } });
  for (const name of ["backup-aaaaaaaaaa", "kubun-acme-account", "kubun-ingress-ca"])
    await add(secrets, `kube-system/${name}`);
  await add(secrets, "default/saved", { data });
  await add(secrets, "default/token", {
    type: "kubernetes.io/service-account-token",
    metadata: { annotations: { "kubernetes.io/service-account.name": "default" } },
  });
  const users = [
    "zoe invalid user",
    "amy invalid user",
    "bob invalid user",
    "bob active user",
    "eve revoked user",
    "admin invalid server",
    "thief invalid discovered",
  ];
  reply({
    ...healthy,
    surveyForRotation: { nodes: [], snapshotLocation: "s3://snapshots", encryptionConfigFile: "/etc/encryption.yaml" },
    rotationProgress: { ...almostDone, stalePods: ["shop/web"] },
    "GET /kubun/v1/users": users
      .map((each) => each.split(" "))
      .map(([name, status, source]) => ({ name, status, source })),
  });
  const own = { metadata: { namespace: "shop", name: "own" } };
  const acme = { metadata: { namespace: "shop", name: "acme" } };
  replace(ingress, "replaceIngressCa", () => true);
  replace(ingress, "isIssuedByAcme", (secret) => secret === acme);
  let expired = inTurn([own, own], [own]);
  replace(ingress, "findExpiredCertificates", async () => expired());
  await run("rotate-credentials");
  const passwordOf = async (name: string) =>
    (await client.get(secrets, { namespace: "kube-system", name })).data?.["password"];
  const password = await passwordOf("saved");

  note("A second run keeps that password, and waits longer for a certificate from ACME.");
  await change(secrets, "kube-system/backup-0123456789", { data });
  await add(secrets, "kube-system/kubun-acme-account");
  expired = inTurn([own, acme]);
  await run("rotate-credentials -o json", {
    surveyForRotation: { nodes: [], snapshotLocation: "/mnt", encryptionConfigFile: "/etc/encryption.yaml" },
  });
  for (const name of ["saved", "scheduled", "backup-0123456789"]) expect(await passwordOf(name)).toBe(password);

  expired = inTurn(new Error("no leader"));
  await run("rotate-credentials");
});

transcript("a Secret that cannot be renewed is skipped and reported, and the rotation finishes", async () => {
  const annotations = { "kubun.dev/issuer": "cluster" };
  const tls = { type: "kubernetes.io/tls", data: { "tls.crt": "", "tls.key": "" }, metadata: { annotations } };
  const padding = "x".repeat(256 * 1024 - 40);
  await add(secrets, "default/full", { ...tls, metadata: { annotations: { ...annotations, padding } } });
  await add(secrets, "default/immutable", { ...tls, immutable: true });
  await add(secrets, "default/password", { metadata: { annotations } });
  await add(secrets, "kube-public/site", tls);
  await run("rotate-credentials", { ...healthy, rotationProgress: almostDone });
  expect(await ingress.findExpiredCertificates(client)).toMatchObject([{ metadata: { name: "site" } }]);
});
