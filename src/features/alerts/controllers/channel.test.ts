import { expect, test } from "bun:test";
import { createFakeWorld, withoutJitter } from "#lib/base/fake-world.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { AlertReceiver, AlertReceiverStatus } from "../api/alert-receiver.ts";
import { AlertChannel } from "./channel.ts";
import type { AlertPayload } from "./formats.ts";
import type { Alert } from "./tracker.ts";

const startTime = "2026-01-01T00:00:00Z";
const alert = (name: string, more: Partial<Alert> = {}): Alert => ({
  id: name,
  code: "NodeNotReporting",
  severity: "critical",
  kind: "Node",
  name,
  summary: "It is silent.",
  description: "To do: start it.",
  startTime,
  ...more,
});

/** The receiver has had its greeting. */
async function setUp(spec: Partial<AlertReceiver["spec"]> = {}) {
  const world = withoutJitter(createFakeWorld());
  const receiver: AlertReceiver = {
    metadata: liveMeta({ name: "home" }),
    spec: { format: "ntfy", secretName: "s", ...spec },
  };
  const server = { isDown: false, attempts: 0 };
  let posted: AlertPayload[] = [];
  const post = async (_destination: unknown, payload: AlertPayload) => {
    server.attempts++;
    if (server.isDown) throw new Error("the receiver answers with the status 503");
    posted.push(payload);
  };
  const open = (status: AlertReceiverStatus) =>
    new AlertChannel({ world, clusterId: "c", post }, structuredClone(status));
  let channel = open({});
  /** Runs the channel for `seconds` and returns the messages that it posted. */
  async function during(seconds: number, alerts: readonly Alert[], isComplete = true): Promise<AlertPayload[]> {
    posted = [];
    for (let at = 0; at < seconds; at += 10) {
      await channel.run(receiver, { url: "http://receiver/" }, { alerts, isComplete });
      await world.advance(10_000);
    }
    return posted;
  }
  expect(await during(70, [])).toHaveLength(spec.format === "heartbeat" ? 2 : 1);
  return {
    during,
    server,
    status: () => channel.status,
    changeLeader: () => {
      channel = open(channel.status);
    },
  };
}

const bodies = (payloads: readonly AlertPayload[]) => payloads.map(({ body }) => body);

test("an alert is sent once when a problem starts and once when it is resolved, across leader changes", async () => {
  const { during, changeLeader } = await setUp();
  expect([...(await during(10, [alert("brief")])), ...(await during(60, []))]).toEqual([]);
  expect(bodies(await during(600, [alert("m2")]))).toEqual(["CRITICAL Node m2: It is silent.\nTo do: start it."]);
  changeLeader();
  expect([...(await during(40, [])), ...(await during(600, [alert("m2")]))]).toEqual([]);
  changeLeader();
  expect(await during(600, [], false)).toEqual([]);
  expect(bodies(await during(600, []))).toEqual(["RESOLVED Node m2: It is silent."]);
});

test("a problem that flaps for hours sends only four messages", async () => {
  const { during } = await setUp();
  const all: AlertPayload[] = [];
  for (let round = 0; round < 50; round++) all.push(...(await during(120, [alert("m2")])), ...(await during(120, [])));
  all.push(...(await during(1_000, [])));
  expect(bodies(all).map((each) => each.split(" ")[0])).toEqual(["CRITICAL", "RESOLVED", "CRITICAL", "RESOLVED"]);
});

test("an alert storm is summarized in one short message that omits no cluster-level problem", async () => {
  const { during, status } = await setUp();
  const storm = Array.from({ length: 2_000 }, (_, at) =>
    alert(`web${at}`, { namespace: "shop", summary: "é".repeat(300) }),
  );
  const sizes = bodies(await during(60, storm)).map((each) => Buffer.byteLength(each));
  expect(sizes.map((each) => each < 4_096)).toEqual([true]);
  expect(
    status()
      .alerts!.map(({ code }) => code)
      .slice(49),
  ).toEqual(["NodeNotReporting", "TooManyProblems"]);
  expect(bodies(await during(60, [...storm, alert("m2")]))).toEqual([expect.stringContaining("Node m2")]);
});

test("an endless stream of new problems is rate-limited", async () => {
  const { during } = await setUp();
  let count = 0;
  for (let at = 0; at < 120; at++) count += (await during(30, [alert(`m${at}`)])).length;
  expect(count).toBeWithin(15, 23);
});

test("a failing receiver is retried with backoff, and receives the missed alerts", async () => {
  const { during, server, status } = await setUp();
  await during(60, [alert("m2")]);
  Object.assign(server, { isDown: true, attempts: 0 });
  await during(3_600, [alert("m3"), alert("home", { kind: "AlertReceiver" })]);
  expect(server.attempts).toBeWithin(10, 18);
  expect(status().conditions).toMatchObject([{ status: "False", message: expect.stringContaining("503") }]);
  server.isDown = false;
  expect(await during(310, [alert("m3")])).toMatchObject([{ headers: { Title: "kubun (home): 1 new, 1 resolved" } }]);
  expect(status().conditions).toMatchObject([{ status: "True" }]);
});

test("alerts are resent to Alertmanager before they expire, without a write, and a former severity is resolved", async () => {
  const { during, status } = await setUp({ format: "alertmanager" });
  const warning = alert("m2", { severity: "warning" });
  await during(30, [warning]);
  const before = status();
  const repeats = bodies(await during(600, [warning])).map((each) => JSON.parse(each)[0]);
  expect(new Set(repeats.map(({ endsAt }) => endsAt)).size).toBe(10);
  expect(status()).toEqual(before);
  const [old, worse] = JSON.parse((await during(10, [alert("m2")]))[0]!.body);
  expect([old.labels.severity, worse.labels.severity, old.endsAt < worse.endsAt]).toEqual([
    "warning",
    "critical",
    true,
  ]);
});

test("a tenant's text cannot trigger Slack mentions, and minSeverity critical suppresses warnings", async () => {
  const { during } = await setUp({ format: "slack", minSeverity: "critical" });
  const [sent] = await during(30, [
    alert("a", { summary: "<!channel> @here /app/__main__.py a_b" }),
    alert("b", { severity: "warning" }),
  ]);
  expect(JSON.parse(sent!.body)).toEqual({
    text: "*kubun (home): 1 new*\nCRITICAL Node a: &lt;!channel&gt; @ here `/app/__main__.py` a_b\nTo do: start it.",
  });
});

test("a new consequence of a sent alert sends one update, which leads with the effect", async () => {
  const { during, changeLeader } = await setUp();
  await during(30, [alert("m1")]);
  const worse = alert("m1", { effect: "shop is down.", consequences: ["down shop"] });
  expect(await during(60, [worse])).toMatchObject([
    { headers: { Title: "kubun (home): 1 worse" }, body: expect.stringMatching(/^shop is down.\nCRITICAL Node m1/) },
  ]);
  changeLeader();
  expect([...(await during(60, [alert("m1")])), ...(await during(60, [worse]))]).toEqual([]);
});

test("an update does not resolve the alert in Alertmanager", async () => {
  const { during } = await setUp({ format: "alertmanager" });
  await during(30, [alert("m1")]);
  const [update] = await during(10, [alert("m1", { effect: "shop is down.", consequences: ["down shop"] })]);
  expect(JSON.parse(update!.body)).toMatchObject([{ annotations: { summary: "shop is down. It is silent." } }]);
});

test("heartbeats carry no alerts, leave the status unchanged, and resume right after a failure", async () => {
  const { during, server, status } = await setUp({ format: "heartbeat" });
  const before = status();
  expect(bodies(await during(600, [alert("m1")]))).toEqual(Array(12).fill(""));
  expect(status()).toEqual(before);
  server.isDown = true;
  await during(3_600, []);
  expect(status().conditions).toMatchObject([{ status: "False" }]);
  server.isDown = false;
  expect(await during(10, [])).toHaveLength(1);
});

const outage = (namespace: string, name = "web") =>
  alert(name, { id: `${namespace}/${name}`, kind: "Deployment", namespace, effect: `${namespace}/${name} is down.` });
const outages = (namespace: string, length: number) => Array.from({ length }, (_, at) => outage(namespace, `w${at}`));

test.each([0, 60])("an outage is sent at once, %d s after other namespaces began to flood", async (seconds) => {
  const { during } = await setUp();
  const flood = ["a", "b", "c"].flatMap((namespace) => outages(namespace, 200));
  await during(seconds, flood);
  expect(bodies(await during(30, [...flood, outage("shop")])).join()).toContain(
    "shop/web is down.\nCRITICAL Deployment shop/web: It is silent.",
  );
});

test("a namespace's other problems do not crowd out its outage", async () => {
  const { during } = await setUp();
  const flood = outages("shop", 60).map(({ name }) => alert(name, { namespace: "shop" }));
  expect(bodies(await during(60, flood)).join()).toContain("Namespace shop/shop: There are too many problems");
  expect(bodies(await during(30, [...flood, outage("shop")])).join()).toContain("shop/web is down.");
});

test("outages that do not fit into a message are sent in the next ones, and the status stays small", async () => {
  const { during, status } = await setUp();
  const all = Array.from({ length: 300 }, (_, at) => ({ ...outage(`n${at}`), consequences: ["x".repeat(5_000)] }));
  const sent = bodies(await during(200, all));
  expect(sent.join().match(/ is down/g)).toHaveLength(300);
  expect(Math.max(...sent.map((each) => Buffer.byteLength(each)))).toBeLessThan(4_096);
  expect(JSON.stringify(status()).length).toBeLessThan(300_000);
});

test("a namespace cannot use up the rate limit of another", async () => {
  const { during } = await setUp();
  for (let at = 0; at < 15; at++) await during(30, [outage("preview", `w${at}`)]);
  expect(bodies(await during(30, [outage("shop")])).join()).toContain("shop/web is down.");
});

test("a namespace cannot use up the updates of a node's alert", async () => {
  const { during } = await setUp();
  const consequences = Array.from({ length: 100 }, (_, at) => `preview down w${at}`);
  await during(30, [alert("m1", { consequences })]);
  expect(await during(60, [alert("m1", { consequences: [...consequences, "shop down shop"] })])).toHaveLength(1);
});

// Discord's limit: https://discord.com/developers/docs/resources/webhook#execute-webhook
test.each(["It is silent.", "&*".repeat(150)])(
  "a Slack message fits into Discord, and no outage is left out",
  async (summary) => {
    const { during, status } = await setUp({ format: "slack" });
    const effect = `${summary} The shop is down.`;
    const storm = Array.from({ length: 40 }, (_, at) => alert(`web${at}`, { namespace: `shop${at}`, summary, effect }));
    const lengths = bodies(await during(600, storm)).map((each) => JSON.parse(each).text.length);
    expect(Math.max(...lengths)).toBeLessThanOrEqual(2_000);
    expect(status().alerts).toHaveLength(40);
  },
);

test("Alertmanager gets a resolution again for five minutes, with the same end, unless the alert is back", async () => {
  const { during } = await setUp({ format: "alertmanager" });
  await during(60, [alert("m2"), alert("m3")]);
  const sent = [...(await during(100, [])), ...(await during(900, [alert("m3")]))];
  const endsOf = (name: string) =>
    bodies(sent).flatMap((each) =>
      JSON.parse(each).flatMap(({ labels, endsAt }: { labels: { name: string }; endsAt: string }) =>
        labels.name === name ? endsAt : [],
      ),
    );
  expect(endsOf("m2").length).toBeWithin(5, 8);
  expect(new Set(endsOf("m2")).size).toBe(1);
  expect(endsOf("m3").filter((each) => each === endsOf("m2")[0]).length).toBeLessThan(3);
});
