import { expect } from "bun:test";
import { readFileSync, statSync } from "node:fs";
import * as certificates from "#cluster/certificates/index.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import {
  dryRuns,
  formats,
  helpTranscript,
  hoursAgo,
  nowMs,
  pathOf,
  replace,
  reply,
  run,
  runEach,
  transcript,
  writeFile,
} from "./harness.ts";
import { inTurn } from "./surroundings.ts";

helpTranscript("certs show", "certs rotate", "encryption");

const list = "GET /kubun/v1/certificates/nodes";
const dayMs = 86_400_000;
const rotation = (authority: string, more = {}) => ({
  authority,
  step: "trust",
  started: hoursAgo(1),
  overlapEnds: "",
  waitingFor: [],
  without: [],
  ...more,
});
const rotating = (...replacements: object[]) => ({ replacements });
const certificate = (name: string, days: number, ...names: string[]) => ({
  name,
  names,
  authority: "ca",
  notBeforeMs: nowMs - dayMs,
  notAfterMs: nowMs + days * dayMs,
});

transcript("certs api-ca permits only the names that servers report, and lists them", async () => {
  const ca = await createCa({ commonName: "ca", nowMs, validDays: 9 });
  const serving = await issueCertificate(ca, {
    commonName: "m1",
    usages: ["server"],
    dnsNames: ["m1"],
    nowMs,
    validDays: 9,
  });
  writeFile("pki/ca.crt", ca.certificate);
  writeFile("pki/ca.key", ca.key);
  writeFile("pki/apiserver.crt", serving.certificate);
  const report = (node: string, ...names: string[]) => ({
    node,
    certificates: [certificate("apiserver", 9, ...names)],
  });
  const printed: string[] = [];
  await run("certs api-ca --data-dir $DIR", {
    [list]: { nodes: [report("m2", "m2", "10.0.0.2"), report("w1", "bank.example"), report("unknown", "bank.test")] },
    "GET /kubun/v1/members": [
      { name: "m2", role: "learner" },
      { name: "w1", role: "worker" },
    ],
    io: { out: (text) => void printed.push(text) },
  });
  const encoded = atob(printed.join("").replaceAll(/-----.*-----|\s/g, ""));
  expect(["m2", "bank.example", "bank.test"].map((name) => encoded.includes(name))).toEqual([true, false, false]);
});

transcript("certs show fails if a certificate expires within the given time", async () => {
  const authorities = [
    { name: "ca", fingerprint: "0123456789abcdef", signing: true, notAfterMs: nowMs + 3000 * dayMs },
    { name: "service-account", fingerprint: "fedcba9876543210", signing: false, notAfterMs: 0 },
  ];
  const m1 = {
    node: "m1",
    authorities,
    certificates: [certificate("apiserver", 300, "a", "b", "c", "d"), certificate("peer", 200, "a", "b", "c")],
  };
  const m2 = { node: "m2", authorities: [], certificates: [certificate("admin", 0.5), certificate("peer", -0.5)] };
  const replacements = [
    rotation("ca", { step: "serve", overlapEnds: hoursAgo(-1), waitingFor: ["m1", "m2"], without: ["w1", "w2"] }),
  ];
  await run("certs show --all", {
    [list]: { nodes: [m1, m2], replacements, warnings: [{ node: "m2", message: "peer has expired" }] },
  });

  await run("certs show --data-dir $DIR/other");
  reply({ readNodeFile: { nodeName: "m1" } });
  await run("certs show");
  writeFile("pki/ca.crt");
  replace(certificates, "inspectNodeCertificates", () => m1);
  await runEach("certs show", ["-o json", "--within 199d", "--within 200d"]);
});

const withDown = (...down: string[]) => ({
  "GET /kubun/v1/upgrade": {
    nodes: ["m1", "m2", "w1", "w2"].map((name) => ({
      name,
      role: name.startsWith("w") ? "worker" : "voter",
      ...(down.includes(name) && { unhealthyReason: "is down" }),
    })),
  },
});
const authorityReplies = (...all: object[]) => ({
  ...withDown(),
  [list]: rotating(...all),
  "POST /kubun/v1/certificate-authorities": rotating(rotation("ca")),
  "PATCH /kubun/v1/certificate-authorities": rotating(...all),
});

transcript("certs rotate renews this node's certificates, or replaces the named CAs", async () => {
  reply(authorityReplies());
  await runEach("certs rotate", [
    ...dryRuns,
    "",
    "--overlap 1h",
    "--ca ca --finish",
    "--ca ca,root",
    "--finish --dry-run",
    "--ca all --dry-run",
  ]);
  await runEach("certs rotate --ca ca", [
    "--ca 'ca, peer-ca' --overlap 2d --data-dir /srv",
    "--overlap 0s --no-wait -o json --data-dir /srv --kubeconfig /own",
  ]);
  reply(authorityReplies(rotation("etcd-ca"), rotation("peer-ca", { step: "remove" })));
  await runEach("certs rotate --ca ca,peer-ca,etcd-ca", dryRuns);
  await runEach("certs rotate --no-wait", ["--ca peer-ca", "--finish --dry-run", "--finish", "--without w1"]);
});

transcript("certs rotate refuses to wait for a node that is down, and to skip a server", async () => {
  reply(authorityReplies(rotation("peer-ca", { without: ["w2"] })));
  await runEach("certs rotate --ca ca", ["", "--without w1,w9", "--without m2"], withDown("m2"));
  await runEach("certs rotate --dry-run", ["--ca ca,peer-ca", "--ca ca --without w2", "--ca peer-ca"], withDown("w2"));
});

transcript("certs rotate waits for its own CAs, but not for an overlap of more than a minute", async () => {
  reply(authorityReplies());
  const at = (more: object) => rotating(rotation("peer-ca"), rotation("ca", more));
  const long = { step: "serve", overlapEnds: hoursAgo(-1) };
  await run("certs rotate --ca ca", {
    [list]: inTurn(
      rotating(),
      at({ step: "sign" }),
      at({ ...long, waitingFor: ["m2"] }),
      at({ ...long, overlapEnds: hoursAgo(-1 / 60) }),
      at(long),
    ),
  });
  await run("certs rotate --ca ca", { [list]: at({ waitingFor: ["w1"] }) });
});

const key = (name: string, isWriteKey: boolean, ...missingOn: string[]) => ({
  name,
  created: nowMs,
  isWriteKey,
  missingOn,
});
const settled = { keys: [key("k1", false), key("k2", true)], differing: [], unreadable: [], isSettled: true };
const unsettled = { ...settled, isSettled: false };
const spreading = { ...unsettled, keys: [key("k0", false, "m4"), key("k1", true), key("k2", false, "m2", "m3")] };
const unreadable = ["secrets/a", "secrets/b"];

transcript("encryption status says what is left to do", async () => {
  await runEach("encryption status --data-dir /srv", formats, { encryptionStatus: settled });
  for (const state of [
    spreading,
    { unreadable },
    { progress: { seen: 5, rewritten: 2 } },
    { differing: ["m2", "m3"] },
    { keys: [] },
  ])
    await run("encryption status", { encryptionStatus: { ...unsettled, ...state } });
});

transcript(
  "encryption export adds to an earlier export, overwrites no other file, and works without the agent",
  async () => {
    const [earlier, retired, current] = [1, 2, 3].map((byte) => `${Buffer.alloc(32, byte).toBase64()}\n`);
    const exportTo = (file: string) => `encryption export ${file} --data-dir $DIR/data`;
    await run(exportTo("$DIR/keys"));
    writeFile("data/encryption.keys", current);
    writeFile("data/encryption.keys.retired", retired);
    writeFile("earlier", earlier);
    writeFile("notes", "text");
    reply({ recordKeyExport: [] });
    for (const file of ["$DIR/keys", "$DIR/earlier -o json", "-", "$DIR/notes", "$DIR/data/copy", "$DIR/usb/keys"])
      await run(exportTo(file));
    await run(exportTo("$DIR/keys"), { recordKeyExport: ["k0"] });
    await run(exportTo("$DIR/keys"), {
      recordKeyExport() {
        throw new Error("no agent is running");
      },
    });
    expect(readFileSync(pathOf("earlier"), "utf8")).toEndWith(`\n${earlier}${retired}${current}`);
    expect(readFileSync(pathOf("notes"), "utf8")).toBe("text");
    expect(statSync(pathOf("keys")).mode & 0o777).toBe(0o600);
  },
);

transcript("encryption rotate and import wait until all servers have the keys", async () => {
  reply({ rotateEncryptionKey: "k2", importEncryptionKeys: ["k1", "k2"], encryptionStatus: settled });
  await runEach("encryption rotate", [...dryRuns, ...formats, "--no-wait", "--no-wait -o json"]);
  await run("encryption rotate", {
    encryptionStatus: inTurn({ ...unsettled, unreadable }, { ...settled, unreadable }),
  });
  await runEach("encryption import /safe/keys", formats);
  await runEach("encryption", ["rotate", "import /safe/keys"], { encryptionStatus: spreading });
});
