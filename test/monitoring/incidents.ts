/** A bad night: five incidents in a Compose project on three servers, each of which is repaired. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeBusyboxImages } from "../compose/images.ts";
import { eventually } from "../support/eventually.ts";
import type { Servers } from "../support/servers.ts";
import { testDirectory } from "../support/test-directory.ts";

const waitMsMax = 180_000;
const idle = "trap 'exit 0' TERM; while :; do sleep 3600 & wait; done";

/** Compose would interpolate a single `$`. */
const service = (script: string, fields: object = {}) => ({
  image: "server:1",
  restart: "always",
  command: ["sh", "-c", script.replaceAll("$", () => "$$")],
  ...fields,
});

function projectOf({ isWebBroken = false, isReportBroken = false }) {
  // The home page works, or the release would not succeed.
  const fault =
    "if set | grep -q ^QUERY_STRING=.cart; then echo 'KeyError: discount_code' > /proc/1/fd/2; printf 'HTTP/1.0 500 Error\\r\\n\\r\\n'; exit; fi; ";
  const response = `${isWebBroken ? fault : ""}printf 'Content-Type: text/plain\\r\\n\\r\\nok'`;
  const services = {
    db: service(`echo ready for connections; ${idle}`, { volumes: ["data:/data"], "x-kubun": { node: "m1" } }),
    web: service(
      `mkdir -p /tmp/cgi-bin; echo "$HANDLER" > /tmp/cgi-bin/index.cgi; chmod +x /tmp/cgi-bin/*; httpd -h /tmp; echo listening; ${idle}`,
      {
        environment: { HANDLER: `#!/bin/sh\n${response}` },
        expose: [80],
        depends_on: ["db"],
        deploy: { replicas: 2 },
        "x-kubun": { host: "shop.test" },
      },
    ),
    thumbnails: service(
      `trap 'echo resizing panorama.tiff; exec tail /dev/zero' USR1; echo waiting for images; ${idle}`,
      { mem_limit: "32m" },
    ),
    // The fourth start removes the stale lock, which ends the crash loop.
    worker: service(
      `if [ -e /state/lock ] && [ $(wc -l < /state/lock) -lt 3 ]; then echo >> /state/lock; echo 'lock file exists' >&2; exit 1; fi
      rm -f /state/lock; trap 'touch /state/lock; echo "ValueError: order 4711 has no currency" >&2; exit 3' USR1; echo consuming; ${idle}`,
      { volumes: ["state:/state"], "x-kubun": { node: "m2" } },
    ),
    report: service(isReportBroken ? "echo 'SMTP 535: authentication failed' >&2; exit 2" : "echo report sent", {
      restart: "no",
      "x-kubun": { schedule: "* * * * *" },
    }),
  };
  return { name: "shop", services, volumes: { data: {}, state: {} } };
}

/** Ends with new pods on rebooted nodes. Returns the Unix time at which each incident was set off. */
export async function stageIncidents(servers: Servers) {
  const directory = testDirectory();
  const file = join(directory, "compose.yaml");
  const compose = (...words: string[]) => servers.admin("compose", "-f", file, ...words);
  const deploy = (faults: Parameters<typeof projectOf>[0]) => {
    writeFileSync(file, JSON.stringify(projectOf(faults)));
    return compose("up", "--wait");
  };
  const until = (what: string, check: () => Promise<unknown>) => eventually(what, check, waitMsMax, 2000);
  const status = (...flags: string[]) => servers.admin("status", "-o", "json", ...flags).catch(String);
  // The timeline samples the problems, so it can miss one that is repaired as soon as it appears.
  const awaitProblem = (pattern: RegExp) =>
    until(`the timeline has ${pattern}`, async () => pattern.test(await status("--history")));
  // The container's exit can end the command before it reports success.
  const signal = (name: string) => compose("exec", "-T", name, "kill", "-USR1", "1").catch(() => undefined);
  const timeOf = async (incident: () => Promise<unknown>): Promise<number> => {
    const startMs = Date.now();
    await incident();
    return startMs;
  };

  await servers.admin("image", "load", await writeBusyboxImages(directory));
  await deploy({});
  const request = {
    headers: { host: "shop.test" },
    tls: { rejectUnauthorized: false, serverName: "shop.test" },
  };
  const visit = () => fetch(`https://${servers.address}/?cart`, request).then((response) => response.text());
  await until("the site answers", async () => (await visit()) === "ok");
  using _visitors = setInterval(() => void visit().catch(() => undefined), 500);

  const times = {
    oomKill: await timeOf(() => signal("thumbnails")),
    badRelease: await timeOf(async () => {
      await deploy({ isWebBroken: true });
      await awaitProblem(/RouteErrorRateHigh/);
      await compose("rollback", "--yes");
    }),
    failedCronJob: await timeOf(async () => {
      await deploy({ isReportBroken: true });
      await awaitProblem(/JobFailed/);
      await deploy({});
    }),
    crashLoop: await timeOf(async () => {
      await signal("worker");
      await until("the worker keeps crashing", async () => /"restarts": [23]/.test(await status()));
    }),
    reboot: await timeOf(async () => {
      await servers.lose(0);
      await awaitProblem(/VolumeNodeLost/);
      await servers.recover();
    }),
  };
  await until("the crash loop has ended", () =>
    compose("exec", "-T", "worker", "test", "!", "-e", "/state/lock").then(() => true),
  );
  await servers.admin("delete", "pods", "--all", "-n", "shop");
  await servers.rebootAll();
  await until("the site answers again", async () => (await visit()) === "ok");
  await until("shop has no problem", () => servers.admin("status", "-n", "shop"));
  return times;
}
