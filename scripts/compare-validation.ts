/**
 * Compares validation in kube-apiserver and dist/agent. Sends each kind's sample object as a create, an update and a
 * status update, all as dry runs, changing one field at a time. Prints cases in which only one server rejects the object
 * or the results differ, and fails if kubun returns an internal error. Needs root. The first run builds kube-apiserver
 * and etcd.
 *
 * ```
 * bun scripts/compare-validation.ts [KIND]...
 * ```
 */
import { groupVersion } from "#api/index.ts";
import { resolveStructType } from "#api/schema/index.ts";
import { fieldChangesBetween } from "#cli/history/fields.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { kindSamples } from "#test/conformance/kinds/samples/index.ts";
import { type KindSample, withTypeMetaDefaults } from "#test/conformance/kinds/samples/sample.ts";
import { type AdminApiResponse, ask } from "#test/e2e/node-inspection.ts";
import { requestUpstream, startServers } from "./compare/servers.ts";
import { type FieldVariant, fieldVariantsOf } from "./compare/variants.ts";

/** Fields that are not varied, because their rules are the same for all kinds or they are ignored on create. */
const unchanged = /^\.(apiVersion|kind|status|metadata(?!\.name$))/;
/** Fields that each server generates itself, or that identify the user. */
const chosen =
  /^metadata\.(uid|creationTimestamp|resourceVersion)|kubun\.dev\/|clusterIP|[nN]odePort|controller-uid|Time$|timeAdded|^spec\.(username|uid|extra)/;

await using stack = new AsyncDisposableStack();
const kubun = await startServers(stack);
type Server = typeof requestUpstream;
const servers: readonly [upstream: Server, kubun: Server] = [requestUpstream, (...request) => ask(kubun, ...request)];

const kinds = process.argv.slice(2);
const counts = { requests: 0, differences: 0 };
for (const sample of kindSamples) {
  if (!sample.resource.custom && (kinds.length === 0 || kinds.includes(sample.resource.kind)))
    await compareKind(sample);
}
console.log(`${counts.differences} of ${counts.requests} requests were treated differently`);

async function compareKind({ resource, valid, status }: KindSample): Promise<void> {
  const root = `${resource.group === "" ? "/api" : "/apis"}/${groupVersion(resource)}`;
  const collection = `${root}${resource.namespaced ? "/namespaces/default" : ""}/${resource.plural}`;
  const sample = withTypeMetaDefaults(resource, valid);
  const variants = (object: unknown) => fieldVariantsOf(resolveStructType(resource.type), object);
  const ofSpec = () => variants(sample).filter(({ path }) => !unchanged.test(path));
  if ((await requestUpstream("POST", `${collection}?dryRun=All`, sample)).code === 404)
    return console.log(`${resource.kind}: off upstream`);
  await compareRequests(`create ${resource.kind}`, ofSpec(), (server, body) =>
    server("POST", `${collection}?dryRun=All`, body),
  );

  const url = `${collection}/${valid.metadata.name}`;
  const created = await Promise.all(servers.map((server) => server("POST", collection, sample)));
  const replace = (path: string) => (server: Server, body: UntypedJson) => {
    const { resourceVersion } = created[servers.indexOf(server)]!.body.metadata;
    return server("PUT", `${path}?dryRun=All`, { ...body, metadata: { ...body.metadata, resourceVersion } });
  };
  // Reviews are not stored, so they have no resource version.
  if (created.every(({ body }) => body.metadata?.resourceVersion)) {
    await compareRequests(`update ${resource.kind}`, ofSpec(), replace(url));
    if (status) {
      const ofStatus = variants({ ...sample, status }).filter(({ path }) => path.startsWith(".status"));
      await compareRequests(`update ${resource.kind}`, ofStatus, replace(`${url}/status`));
    }
  }
  // A stored quota, policy or webhook would affect the next kinds.
  await Promise.all(servers.map((server) => server("DELETE", url)));
}

async function compareRequests(
  title: string,
  variants: Iterable<FieldVariant>,
  send: (server: Server, body: UntypedJson) => Promise<AdminApiResponse>,
): Promise<void> {
  const shown = new Set<string>();
  for (const { path, value, whole } of variants) {
    const [theirs, ours] = await Promise.all([send(servers[0], whole), send(servers[1], whole)]);
    const difference = differenceOf(theirs, ours);
    counts.requests += 1;
    if (ours.code === 0 || ours.code >= 500) process.exitCode = 1;
    if (difference === undefined) continue;
    counts.differences += 1;
    // Print each field and each distinct difference only once.
    if (!shown.has(path) && !shown.has(difference)) {
      console.log(`${title}${path} = ${JSON.stringify(value)?.slice(0, 40)}\n    ${difference.slice(0, 200)}`);
    }
    shown.add(path).add(difference);
  }
}

function differenceOf(theirs: AdminApiResponse, ours: AdminApiResponse): string | undefined {
  if (ours.code === 0 || ours.code >= 500) return `kubun FAILS: ${ours.body?.message}`;
  if (theirs.code >= 300) return ours.code >= 300 ? undefined : `only upstream refuses: ${theirs.body.message}`;
  if (ours.code >= 300) return `only kubun refuses: ${ours.body.message}`;
  const changes = fieldChangesBetween(theirs.body, ours.body)
    // Go serializes zero values that kubun omits.
    .filter(({ before, after }) => ![before, after].every((text) => ["", "0", "{}", "[]", "null"].includes(text ?? "")))
    .filter(({ path }) => !chosen.test(path))
    // A LimitRange without a name gets a UUID.
    .filter(({ before, after }) => ![before, after].every((text) => /^[\da-f-]{36}$/.test(text ?? "")));
  return (
    changes.map(({ path, before, after }) => `${path}: upstream ${before}, kubun ${after}`).join("; ") || undefined
  );
}
