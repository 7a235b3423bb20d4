import { describe, expect, test } from "bun:test";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { parseYamlDocuments } from "#api/index.ts";
import { createKey } from "#lib/pki/index.ts";
import { createFileDisk } from "#store/member/index.ts";
import { freePort } from "#test/support/free-ports.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { callAdminSocket } from "../admin-socket/client.ts";
import { serveAdminSocket } from "../admin-socket/socket.ts";
import { resolveConfig } from "../config/config.ts";
import { formatKubeconfig, writeKubeconfig } from "../config/data-directory/kubeconfig.ts";
import { readNodeFile, writeNodeFile } from "../config/data-directory/node-file.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import type { NodeSettings } from "../config/node-config.ts";
import { waitForPort } from "./check-port.ts";
import { sampleNodeFile as nodeFile } from "../config/node-file.fixture.ts";
import { resetNode } from "../maintenance/reset.ts";
import { listeningInodes } from "./port-owner.ts";
import { preflight } from "./preflight.ts";

const check = (dataDir: string, more: NodeSettings = {}) =>
  preflight(
    resolveConfig({
      dataDir,
      nodeName: "n1",
      bind: "127.0.0.1",
      apiPort: freePort(),
      kubeletPort: freePort(),
      runtime: "simulated",
      disable: "proxy,dns",
      ...more,
    }),
  );

describe("a successful preflight check", () => {
  test("creates the data directory, which other users cannot read", async () => {
    const directory = join(testDirectory(), "a", "b");
    const cleared = await check(directory);
    expect({ ...cleared, release: undefined }).toEqual({
      isFirstStart: true,
      found: { state: [], data: [], shared: [], foreign: [] },
      made: join(directory, ".."),
      release: undefined,
    });
    expect({ mode: statSync(directory).mode & 0o777, holds: readdirSync(directory) }).toEqual({
      mode: 0o700,
      holds: [],
    });
  });
  test("removes other users' write access from the directory", async () => {
    const directory = testDirectory();
    chmodSync(directory, 0o1777);
    await check(directory);
    expect(statSync(directory).mode & 0o7777).toBe(0o1755);
  });
  test.skipIf(cannotRun(noRoot))("rejects a directory or subdirectory owned by another user", async () => {
    const directory = testDirectory();
    mkdirSync(join(directory, "pki"));
    chownSync(join(directory, "pki"), 65534, 65534);
    await expect(check(directory)).rejects.toThrow("pki belongs to another user");
    chownSync(join(directory, "pki"), 0, 0);
    chownSync(directory, 65534, 65534);
    await expect(check(directory)).rejects.toThrow("belongs to another user, who could control this node");
    process.env["SUDO_UID"] = "65534";
    try {
      await check(directory);
    } finally {
      delete process.env["SUDO_UID"];
    }
  });
  test.each(["pki/ca.key", "upgrade/plan.txt", "tunnels/home.conf", "kubelet/pods/uid/file", "registry/image"])(
    "refuses to take over %s, and changes nothing",
    async (file) => {
      const directory = testDirectory();
      mkdirSync(join(directory, file, ".."), { recursive: true });
      writeFileSync(join(directory, file), "");
      chmodSync(directory, 0o775);
      await expect(check(directory)).rejects.toThrow("which a node would overwrite");
      expect(statSync(directory).mode & 0o777).toBe(0o775);
    },
  );
  test("accepts the disk probe of a start that was killed, but not a user's file of that name", async () => {
    const directory = testDirectory();
    for (const bytes of [0, 4096]) {
      writeFileSync(join(directory, ".probe"), new Uint8Array(bytes));
      await check(directory);
    }
    writeFileSync(join(directory, ".probe"), "notes");
    await expect(check(directory)).rejects.toThrow("which a node would overwrite");
  });
  test.each(["key", "key.new"])("accepts kubelet-server.%s, the first file of an interrupted join", async (suffix) => {
    const directory = testDirectory();
    mkdirSync(join(directory, "pki"));
    writeFileSync(join(directory, `pki/kubelet-server.${suffix}`), "");
    expect(await check(directory)).toMatchObject({ isFirstStart: false });
  });
  test("detects a first start if the directory contains only unrelated files", async () => {
    const directory = testDirectory();
    const foreign = ["backups/taxes.tar", "films", "history/2019"].map((name) => join(directory, name));
    for (const path of foreign) mkdirSync(path, { recursive: true });
    expect(await check(directory)).toMatchObject({ isFirstStart: true, found: { foreign } });
  });
  test("does not report a first start if leftover node files exist", async () => {
    const directory = testDirectory();
    writeNodeFile(dataPaths(directory).node, nodeFile);
    expect(await check(directory)).toMatchObject({ isFirstStart: false, made: undefined });
  });
});

test("startup waits for an exiting process to release its port", async () => {
  const taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const waiting = waitForPort({ address: "127.0.0.1", port: taken.port, flag: "--kubelet-port", needs: "the kubelet" });
  taken.stop(true);
  expect(await waiting).toBeUndefined();
});

/** The kernel's name for this process: `bun`, or `bun.exe` where npm put the binary. */
const ownName = readFileSync("/proc/self/comm", "utf8").trim();

describe("a failed preflight check reports the cause and leaves no files", () => {
  test("a busy port, with the process that uses it", async () => {
    const directory = join(testDirectory(), "data");
    const taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
    await expect(check(directory, { apiPort: taken.port })).rejects.toThrow(
      `127.0.0.1:${taken.port}: the port is taken by ${ownName} (process ${process.pid}); stop that process, or choose another port with --api-port`,
    );
    await expect(check(directory, { kubeletPort: taken.port })).rejects.toThrow(
      "choose another port with --kubelet-port",
    );
    expect(await check(directory, { kubeletPort: taken.port, disable: "proxy,dns,kubelet" })).toBeDefined();
    taken.stop(true);
  });
  test("a non-local IP address", async () => {
    const directory = join(testDirectory(), "data");
    await expect(check(directory, { bind: "9.9.9.9" })).rejects.toThrow("this machine has no such address");
    expect(existsSync(directory)).toBe(false);
  });
  test("a data directory that is a file", async () => {
    const path = join(testDirectory(), "file");
    writeFileSync(path, "");
    await expect(check(path)).rejects.toThrow(`the data directory ${path} is not a directory`);
    await expect(check(join(path, "below"))).rejects.toThrow("is not a directory");
  });
  test("a data directory in use", async () => {
    const directory = testDirectory();
    mkdirSync(dataPaths(directory).member);
    const lock = await createFileDisk().lock(join(dataPaths(directory).member, "lock"));
    await expect(check(directory)).rejects.toThrow(`an agent (process ${process.pid}) is running on ${directory}`);
    await expect(resetNode({ dataDirectory: directory, keepData: false })).rejects.toThrow("is running on");
    await lock.release();
    expect(await check(directory)).toBeDefined();
  });
  test("another node's data directory", async () => {
    const directory = testDirectory();
    writeNodeFile(dataPaths(directory).node, { ...nodeFile, nodeName: "old", podCidr: "10.0.0.0/16" });
    await expect(check(directory)).rejects.toThrow(`the data in ${directory} was created with --node-name old, not n1`);
  });
  test("a corrupt or newer-version node file", async () => {
    const directory = testDirectory();
    writeFileSync(dataPaths(directory).node, '{"format":99}');
    await expect(check(directory)).rejects.toThrow("was written by a newer version of kubun");
    writeFileSync(dataPaths(directory).node, '{"form');
    await expect(check(directory)).rejects.toThrow("is damaged");
  });
});

describe("reset", () => {
  test("does nothing if there is no data", async () => {
    expect(await resetNode({ dataDirectory: join(testDirectory(), "none"), keepData: false })).toEqual({
      hadNode: false,
      isChanged: false,
      left: [],
    });
  });
  test("leaves a directory without a node untouched", async () => {
    const directory = testDirectory();
    writeFileSync(join(directory, "precious"), "");
    expect(await resetNode({ dataDirectory: directory, keepData: false })).toMatchObject({ isChanged: false });
    expect(existsSync(join(directory, "precious"))).toBe(true);
  });
  test("removes a node step by step; with --keep-data, everything but its data", async () => {
    const directory = testDirectory();
    writeNodeFile(dataPaths(directory).node, nodeFile);
    const steps: string[] = [];
    await resetNode({ dataDirectory: directory, keepData: true, onStep: (step) => steps.push(step) });
    expect({ steps, kept: existsSync(directory) }).toEqual({ steps: ["containers"], kept: true });
    await resetNode({ dataDirectory: directory, keepData: false });
    expect(existsSync(directory)).toBe(false);
  });
});

test("finds the listener on a port in /proc/net/tcp", () => {
  const text = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:192B 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 111 1
   1: 0100007F:192B 0100007F:D431 01 00000000:00000000 00:00000000 00000000     0        0 222 1
   2: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 333 1`;
  expect([6443, 80, 81].map((port) => listeningInodes(text, port))).toEqual([["111"], ["333"], []]);
});

describe("the admin socket", () => {
  test("reports what is running, and serves images only with the embedded runtime", async () => {
    const directory = testDirectory();
    await expect(callAdminSocket({ dataDirectory: directory }, "status")).rejects.toThrow(
      `no agent is running on ${directory}`,
    );
    const control = serveAdminSocket(directory, {
      images: undefined,
      subprocesses: () => [],
      components: async () => [],
      injectError: () => false,
      saveSnapshot: () => Promise.reject(new Error("full")),
    });
    expect(await callAdminSocket({ dataDirectory: directory }, "status")).toMatchObject({
      agent: { pid: process.pid },
    });
    await expect(callAdminSocket({ dataDirectory: directory }, "saveSnapshot", { path: undefined })).rejects.toThrow(
      "full",
    );
    await expect(callAdminSocket({ dataDirectory: directory }, "listImages")).rejects.toThrow(
      "requires the embedded runtime",
    );
    expect(statSync(join(directory, "agent.sock")).mode & 0o777).toBe(0o600);
    await control.close();
    await expect(callAdminSocket({ dataDirectory: directory }, "status")).rejects.toThrow("no agent is running on");
  });
});

test("the kubeconfig can be parsed by clients, and only its owner can read it", () => {
  const path = join(testDirectory(), "inner", "admin.kubeconfig");
  const client = { certificate: "CERT", key: createKey().key };
  const text = formatKubeconfig({ server: "https://127.0.0.1:6443", ca: "CA", client, user: "jane", context: "kubun" });
  writeKubeconfig(path, text);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  const [parsed] = parseYamlDocuments(text) as { [key: string]: unknown }[];
  expect(parsed).toEqual({
    apiVersion: "v1",
    kind: "Config",
    clusters: [
      { name: "kubun", cluster: { server: "https://127.0.0.1:6443", "certificate-authority-data": btoa("CA") } },
    ],
    users: [{ name: "jane", user: { "client-certificate-data": btoa("CERT"), "client-key-data": expect.any(String) } }],
    contexts: [{ name: "kubun", context: { cluster: "kubun", user: "jane" } }],
    "current-context": "kubun",
  });
  // Fabric8's client for Java reads no other form.
  expect(text).toContain(btoa("-----BEGIN EC PRIVATE KEY-----"));
  expect(() => writeKubeconfig(join(path, "below"), text)).toThrow("see --write-kubeconfig");
  expect(readNodeFile(join(path, "..", "node.json"))).toBeUndefined();
});
