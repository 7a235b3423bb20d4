/**
 * Sends the sample of each kind to kube-apiserver and to dist/agent, as dry runs with one field changed at a time. Prints
 * where only one of them refuses an object, or where their results differ. Fails if kubun has an internal error.
 *
 *   bun scripts/compare-validation.ts [KIND]...        needs root; the first run builds kube-apiserver and etcd
 */
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { enterOwnNetwork } from "../bench/support/agent.ts";
import { groupVersion } from "#api/index.ts";
import { typeOf } from "#api/schema/index.ts";
import { changesBetween } from "#cli/history/fields.ts";
import { samples } from "#test/conformance/kinds/samples/index.ts";
import { type KindSample, withType } from "#test/conformance/kinds/samples/sample.ts";
import { type Answer, ask } from "#test/e2e/node-facts.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { variantsOf } from "./compare-validation/variants.ts";
import { ensurePrograms, programPath } from "./conformance/programs.ts";

const token = "administrator";
/** Fields whose rules are the same for all kinds, or that a creation ignores. */
const unchanged = /^\.(apiVersion|kind|status|metadata(?!\.name$))/;
/** Fields that each server chooses, or that tell of the user. */
const chosen =
  /^metadata\.(uid|creationTimestamp)|clusterIP|[nN]odePort|controller-uid|Time$|timeAdded|^spec\.(username|uid|extra)/;

await ensurePrograms(["etcd", "kube-apiserver"]);
await enterOwnNetwork();
await using stack = new AsyncDisposableStack();
const kubun = stack.use(new Cluster(["--api-only"]));
await Promise.all([kubun.start(), startUpstream()]);

const kinds = process.argv.slice(2);
const counts = { requests: 0, differences: 0 };
for (const sample of samples) {
  if (!sample.resource.custom && (kinds.length === 0 || kinds.includes(sample.resource.kind)))
    await compareKind(sample);
}
console.log(`${counts.differences} of ${counts.requests} objects were treated differently`);

async function compareKind({ resource, valid }: KindSample): Promise<void> {
  const root = `${resource.group === "" ? "/api" : "/apis"}/${groupVersion(resource)}`;
  const url = `${root}${resource.namespaced ? "/namespaces/default" : ""}/${resource.plural}?dryRun=All`;
  const sample = withType(resource, valid);
  if ((await askUpstream("POST", url, sample)).code === 404) return console.log(`${resource.kind}: off upstream`);
  const shown = new Set<string>();
  for (const { path, value, whole } of variantsOf(typeOf(resource.type), sample)) {
    if (unchanged.test(path)) continue;
    const [theirs, ours] = await Promise.all([askUpstream("POST", url, whole), ask(kubun, "POST", url, whole)]);
    const difference = differenceOf(theirs, ours);
    counts.requests += 1;
    if (ours.code === 0 || ours.code >= 500) process.exitCode = 1;
    if (difference === undefined) continue;
    counts.differences += 1;
    // One line for a field, and one for a difference that all variants have.
    if (!shown.has(path) && !shown.has(difference)) {
      console.log(`${resource.kind}${path} = ${JSON.stringify(value)?.slice(0, 40)}\n    ${difference.slice(0, 200)}`);
    }
    shown.add(path).add(difference);
  }
}

function differenceOf(theirs: Answer, ours: Answer): string | undefined {
  if (ours.code === 0 || ours.code >= 500) return `kubun FAILS: ${ours.body?.message}`;
  if (theirs.code >= 300) return ours.code >= 300 ? undefined : `only upstream refuses: ${theirs.body.message}`;
  if (ours.code >= 300) return `only kubun refuses: ${ours.body.message}`;
  const changes = changesBetween(theirs.body, ours.body)
    // Go writes zero values that kubun leaves out.
    .filter(({ before, after }) => ![before, after].every((text) => ["", "0", "{}", "[]", "null"].includes(text ?? "")))
    .filter(({ path }) => !chosen.test(path));
  return (
    changes.map(({ path, before, after }) => `${path}: upstream ${before}, kubun ${after}`).join("; ") || undefined
  );
}

async function askUpstream(method: string, path: string, body?: unknown): Promise<Answer> {
  const response = await fetch(`https://127.0.0.1:7443${path}`, {
    method,
    body: JSON.stringify(body),
    tls: { rejectUnauthorized: false },
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
  });
  return { code: response.status, body: await response.json().catch(() => ({})) };
}

async function startUpstream(): Promise<void> {
  const cwd = mkdtempSync(join(tmpdir(), "kubun-upstream-"));
  stack.defer(() => rmSync(cwd, { recursive: true }));
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(join(cwd, "key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(cwd, "tokens"), `${token},admin,1,system:masters`);
  const flags = `--etcd-servers=http://127.0.0.1:12379 --cert-dir=. --secure-port=7443 --advertise-address=192.0.2.1
    --service-account-key-file=key --service-account-signing-key-file=key --service-account-issuer=https://upstream
    --token-auth-file=tokens --service-cluster-ip-range=10.43.0.0/16 --allow-privileged
    --disable-admission-plugins=ServiceAccount`;
  const etcdFlags = `--listen-client-urls=http://127.0.0.1:12379 --advertise-client-urls=http://127.0.0.1:12379
    --listen-peer-urls=http://127.0.0.1:12380`;
  for (const [program, words] of [
    ["etcd", etcdFlags],
    ["kube-apiserver", flags],
  ] as const) {
    const child = Bun.spawn([programPath(program), ...words.split(/\s+/)], { cwd, stdout: "ignore", stderr: "ignore" });
    stack.defer(async () => {
      child.kill("SIGKILL");
      await child.exited;
    });
  }
  await eventually("kube-apiserver is ready", async () => (await askUpstream("GET", "/readyz")).code === 200);
}
