/** Sends the demo's requests to the web servers in examples/web.yaml. */
import { request as httpsRequest } from "node:https";
import { errorMessage } from "#lib/base/index.ts";
import type { AgentCli } from "./cluster.ts";
import { waitFor } from "./terminal.ts";

interface Answer {
  readonly pod: string;
  readonly message: string;
  readonly version: string;
}

/** Each request uses a new connection, so that the Service chooses a pod for it. */
async function request(url: string): Promise<Answer> {
  const response = await fetch(url, {
    headers: { Connection: "close" },
    keepalive: false,
    signal: AbortSignal.timeout(5000),
  });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return (await response.json()) as Answer;
}

/** Sends requests until `pods` different pods have responded, and prints their responses. */
export async function showPodResponses(url: string, pods: number): Promise<void> {
  const seen = new Map<string, { answer: Answer; count: number }>();
  for (let i = 0; i < pods * 60 && seen.size < pods; i += 1) {
    const answer = await request(url);
    const entry = seen.get(answer.pod) ?? { answer, count: 0 };
    entry.count += 1;
    seen.set(answer.pod, entry);
  }
  for (const { answer, count } of seen.values())
    console.log(`${String(count).padStart(4)} × ${JSON.stringify(answer)}`);
  if (seen.size < pods) throw new Error(`only ${seen.size} of ${pods} pods answered`);
}

/** Sends requests while `work` runs, and throws if any fails. */
export async function withBackgroundRequests(url: string, work: () => Promise<void>): Promise<void> {
  let running = true;
  const versions = new Map<string, number>();
  const failures: string[] = [];
  const client = async () => {
    while (running) {
      try {
        const { version } = await request(url);
        versions.set(version, (versions.get(version) ?? 0) + 1);
      } catch (error) {
        failures.push(errorMessage(error));
      }
    }
  };
  const clients = [client(), client()];
  try {
    await work();
  } finally {
    running = false;
    await Promise.all(clients);
  }
  const total = [...versions.values()].reduce((sum, count) => sum + count, 0);
  const counts = [...versions].map(([version, count]) => `${count} from version ${version}`).join(", ");
  console.log(`Meanwhile ${total} requests were answered (${counts}), and ${failures.length} failed.`);
  if (failures.length > 0) throw new Error(`requests failed: ${failures.slice(0, 3).join("; ")}`);
}

/** The host name in examples/site.yaml. */
const siteHost = "shop.test";

/** Exposes the application over HTTPS, and verifies its certificate against only the cluster's ingress CA. */
export async function showSite(agent: AgentCli, httpsPort: number): Promise<void> {
  await agent.show(["apply", "-f", "examples/site.yaml"]);
  const ask = async () => httpsGet(httpsPort, await agent.read(["certs", "ingress-ca"]));
  const answer = await waitFor(`https://${siteHost}/ answers`, () => ask().catch(() => undefined));
  console.log(`https://${siteHost}/ → ${answer}`);
}

/** Sends a GET request to the Ingress, like `curl --cacert … --resolve …`. */
async function httpsGet(port: number, ca: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const options = {
    host: "127.0.0.1",
    port,
    ca,
    servername: siteHost,
    headers: { host: siteHost },
    agent: false as const,
    signal: AbortSignal.timeout(5000),
  };
  const sent = httpsRequest(options, (response) => {
    response.setEncoding("utf8");
    response.on("data", (text: string) => {
      if (response.statusCode === 200) resolve(text.trim());
      else reject(new Error(`HTTP ${response.statusCode}: ${text}`));
    });
  });
  sent.on("error", reject);
  sent.end();
  return promise;
}
