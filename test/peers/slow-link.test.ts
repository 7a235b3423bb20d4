/**
 * Real clients upload through the HTTP proxy over a rate-limited link with a 1,500-byte MTU, where a read can end at
 * any byte.
 */
import { beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findGo } from "#scripts/go-binaries.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { skipReason } from "../e2e/harness.ts";
import { address, startTestProxy } from "../integration/ingress/test-proxy.ts";
import { freePort } from "../support/free-ports.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { serve } from "./nginx.ts";

const uploads = isLongRun ? 200 : 5;
/** A client that is not done after this time has stalled. */
const stallMs = 30_000;
const timeoutMs = 60_000 + uploads * stallMs;
const source = (extension: string): string => join(import.meta.dir, "clients", `upload.${extension}`);
const textOf = (round: number): string => randomBytes(100_000 + round).toBase64();

/** Proxies to the backend on `port`, and calls `upload` with the proxy's `host:port` for each round. */
async function throughProxy(port: number, upload: (host: string, round: number) => Promise<void>): Promise<void> {
  await using front = await startTestProxy();
  front.service("app", [port]);
  front.route("app");
  for (let round = 0; round < uploads; round++) await upload(`${address}:${front.port}`, round);
}

describe.skipIf(cannotRun(skipReason, noTool("registry")))("on a slow link, no upload stalls", () => {
  const directory = testDirectory();
  const shell = (script: string, stdin = "") =>
    mustRun(["sh", "-ec", script], { cwd: directory, stdin, timeoutMs: stallMs, env: { no_proxy: "*" } });

  beforeAll(async () => {
    await mustRun([await findGo(), "build", "-o", join(directory, "upload"), source("go")]);
    await shell(
      "ip link set lo mtu 1500 gso_max_segs 1; tc qdisc add dev lo root tbf rate 50mbit burst 3000 latency 1s",
    );
  });

  test.each([
    ["curl", (url: string) => `curl --silent --upload-file - ${url}`],
    ["Node.js", (url: string, size: number) => `node ${source("mjs")} ${url} ${size}`],
    ["Python", (url: string, size: number) => `python3 ${source("py")} ${url} ${size}`],
    ["Go", (url: string, size: number) => `./upload ${url} ${size}`],
  ])(
    "from %s",
    async (_, commandOf) => {
      await using backend = Bun.serve({
        hostname: address,
        port: 0,
        fetch: async (request) => new Response(String(Bun.hash(await request.bytes()))),
      });
      await throughProxy(backend.port!, async (host, round) => {
        const text = textOf(round);
        expect(await shell(`exec ${commandOf(`http://${host}/up`, 50 + round)}`, text)).toBe(String(Bun.hash(text)));
      });
    },
    timeoutMs,
  );

  test(
    "from git push",
    async () => {
      await shell("git init -q --bare remote; git init -q local");
      await using backend = Bun.serve({
        hostname: address,
        port: 0,
        fetch: (request) => receivePack(request, join(directory, "remote")),
      });
      await throughProxy(backend.port!, async (host, round) => {
        // A small buffer makes Git use chunked encoding, as it does for any large push.
        const script = `
          cd local; cat > file; git add file; git -c user.name=a -c user.email=a@a.test commit -qm ${round}
          git -c http.postBuffer=65536 push -q http://${host}/ HEAD:refs/heads/main
          git -C ../remote show main:file`;
        const text = textOf(round);
        expect(Bun.hash(await shell(script, text))).toBe(Bun.hash(text));
      });
    },
    timeoutMs,
  );

  test(
    "from a push to a registry, which checks the digest",
    async () => {
      const port = freePort();
      const settings = {
        version: "0.1",
        storage: { filesystem: { rootdirectory: join(directory, "blobs") } },
        http: { addr: `${address}:${port}` },
        log: { level: "error" },
      };
      writeFileSync(join(directory, "registry.json"), JSON.stringify(settings));
      await using _registry = await serve([cachedTool("registry")!, "serve", join(directory, "registry.json")], port);
      await throughProxy(port, async (host, round) => {
        const copy = `skopeo --insecure-policy copy --dest-tls-verify=false tarball:layer.tar docker://${host}/app:${round}`;
        await shell(`cat > file; tar -cf layer.tar file; exec ${copy}`, textOf(round));
      });
      const { tags } = (await (await fetch(`http://${address}:${port}/v2/app/tags/list`)).json()) as { tags: string[] };
      expect(tags).toHaveLength(uploads);
    },
    timeoutMs,
  );
});

/** Handles both requests of a push (gitprotocol-http(5)). */
async function receivePack(request: Request, repository: string): Promise<Response> {
  const isFirst = request.method === "GET";
  const command = ["git", "receive-pack", "--stateless-rpc", ...(isFirst ? ["--advertise-refs"] : []), repository];
  const output = await new Response(Bun.spawn(command, { stdin: await request.bytes() }).stdout).bytes();
  const headers = { "content-type": `application/x-git-receive-pack-${isFirst ? "advertisement" : "result"}` };
  return new Response(new Blob([isFirst ? "001f# service=git-receive-pack\n0000" : "", output]), { headers });
}
