/** Creates and deletes DNS-01 TXT records (RFC 8555 §8.4) through each zone's provider. */
import { connect } from "node:net";
import { errorMessage, sleep, type World } from "#lib/base/index.ts";
import { describeRefusal, fetchOutside, runProgram } from "#lib/base/io.ts";
import type { TxtRecord } from "../../acme/index.ts";
import { encodeTxtUpdate, dnsUpdateErrorOf, lengthPrefixed } from "../../acme/io.ts";
import type { DnsProvider, DnsZone } from "./acme-dns-file.ts";

type Provider<Type> = Extract<DnsProvider, { type: Type }>;
/** Deletes the record that was just added. */
type Remove = () => Promise<unknown>;

const stepMsMax = 60_000;

/** `name` is a host, a wildcard or a record name. */
export const findDnsZone = (zones: readonly DnsZone[], name: string): DnsZone | undefined =>
  zones.find((zone) => `.${name}`.endsWith(`.${zone.name}`));

/**
 * Creates the records and waits for them to propagate. Disposing the result deletes the records. Every record must be
 * in one of `zones`.
 */
export async function publishTxtRecords(
  world: World,
  zones: readonly DnsZone[],
  records: readonly TxtRecord[],
): Promise<AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  for (const record of records) {
    const zone = findDnsZone(zones, record.name)!;
    const remove = await addRecord(world, zone, record).catch((error: unknown) => {
      throw new Error(`failed to create the record ${record.name} with ${zone.provider.type}: ${errorMessage(error)}`, {
        cause: error,
      });
    });
    // Do not throw, or a certificate that was already issued would be lost.
    stack.defer(async () => {
      await remove().catch((error: unknown) =>
        world.log.warn("failed to delete the DNS-01 record", { name: record.name, error }),
      );
    });
  }
  await sleep(world.clock, Math.max(0, ...records.map(({ name }) => findDnsZone(zones, name)!.waitMs)));
  return stack.move();
}

async function addRecord(world: World, { name: zone, provider }: DnsZone, record: TxtRecord): Promise<Remove> {
  if (provider.type === "cloudflare") return addAtCloudflare(provider, zone, record);
  const change = (isAdded: boolean): Promise<unknown> => {
    if (provider.type === "rfc2136")
      return update(world, provider, { zone, ...record, action: isAdded ? "add" : "delete" });
    // The verbs and fields match lego's `exec` and `httpreq` providers, for which many scripts exist.
    const verb = isAdded ? "present" : "cleanup";
    const fqdn = `${record.name}.`;
    if (provider.type === "command") return run([...provider.command, verb, fqdn, record.value]);
    return call(`${provider.url.replace(/\/$/, "")}/${verb}`, {
      method: "POST",
      token: provider.token,
      body: { fqdn, value: record.value },
    });
  };
  await change(true);
  return () => change(false);
}

function update(
  { clock, random }: World,
  { host, port, key }: Provider<"rfc2136">,
  change: TxtRecord & { readonly zone: string; readonly action: "add" | "delete" },
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const message = encodeTxtUpdate({ ...change, key, id: Math.floor(random.float() * 65_536), nowMs: clock.now() });
  const socket = connect({ host, port, timeout: stepMsMax }, () => socket.write(lengthPrefixed(message)));
  let received = Buffer.alloc(0);
  socket.on("data", (bytes: Buffer) => {
    received = Buffer.concat([received, bytes]);
    // The response code is in the 12-byte header, which follows a 2-byte length.
    if (received.length < 14) return;
    const refusal = dnsUpdateErrorOf(received.subarray(2));
    if (refusal === undefined) resolve();
    else reject(new Error(`the name server ${host} rejected the update: ${refusal}`));
  });
  socket.on("error", reject);
  for (const event of ["timeout", "close"])
    socket.on(event, () => reject(new Error(`the name server ${host} did not respond`)));
  return promise.finally(() => socket.destroy());
}

async function addAtCloudflare(
  { url, token }: Provider<"cloudflare">,
  zone: string,
  { name, value }: TxtRecord,
): Promise<Remove> {
  const ask = async <Result>(method: string, path: string, body?: object) =>
    (JSON.parse(await call(url + path, { method, token, body })) as { readonly result: Result }).result;
  const [found] = await ask<readonly { readonly id: string }[]>("GET", `/zones?name=${zone}`);
  if (found === undefined)
    throw new Error(`the token cannot see the zone ${zone}; it needs the permissions Zone:Read and DNS:Edit`);
  const records = `/zones/${found.id}/dns_records`;
  const record = { type: "TXT", name, content: `"${value}"`, ttl: 60 };
  // A repeated order has the same value, which a crash may have left there.
  const { id } = await ask<{ readonly id: string }>("POST", records, record).catch(async (error: unknown) => {
    const all = ask<readonly { readonly id: string; readonly content: string }[]>(
      "GET",
      `${records}?type=TXT&name=${name}`,
    );
    return (
      (await all.catch(() => [])).find(({ content }) => content.replaceAll('"', "") === value) ?? Promise.reject(error)
    );
  });
  return () => ask("DELETE", `${records}/${id}`);
}

/**
 * Returns the response body. Error messages include only the host, because tenants can read the messages and the full
 * URL may contain a key.
 */
async function call(
  url: string,
  request: { readonly method: string; readonly token: string | undefined; readonly body: object | undefined },
): Promise<string> {
  const { method, token, body } = request;
  const response = await fetchOutside(url, {
    method,
    headers: { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) },
    body: body ? JSON.stringify(body) : null,
    signal: AbortSignal.timeout(stepMsMax),
  });
  if (!response.ok) throw new Error(`${new URL(url).host} returned ${await describeRefusal(response)}`);
  return response.text();
}

/** The command's stderr goes to the server log, which tenants cannot read. */
async function run(command: readonly string[]): Promise<void> {
  await runProgram(command, { timeoutMs: stepMsMax, stdout: "ignore", stderr: "inherit" }).catch((cause: unknown) => {
    throw new Error(`${errorMessage(cause)}; see the leader's log for its output`, { cause });
  });
}
