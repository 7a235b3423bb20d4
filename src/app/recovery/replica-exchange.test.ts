import { expect, test } from "bun:test";
import { temporaryDirectory } from "#lib/base/io.ts";
import { loadOrCreateClusterPki, openPkiDirectory } from "#lib/pki/index.ts";
import { peerCertificate } from "#store/member/index.ts";
import { type DataPaths, dataPaths } from "../config/data-directory/paths.ts";
import { describeReplicas } from "./replica-comparison.ts";
import { askForReplicas, type OwnReplica, serveReplicas } from "./replica-exchange.ts";

const servers = ["m1", "m2", "m3"].map((name) => ({ name, address: "127.0.0.1", port: 6443 }));

async function createPki(root: string) {
  const paths = dataPaths(root);
  const pki = await loadOrCreateClusterPki({
    directory: openPkiDirectory(paths.pki),
    nodeName: "m1",
    apiServerNames: { dnsNames: ["m1"], ipAddresses: [] },
    kubeletAddresses: [],
    etcdAddresses: [],
    peer: peerCertificate({ clusterId: "c1", memberId: 1 }),
    nowMs: Date.now(),
  });
  return { paths, pki };
}

const replica = (paths: DataPaths, name: string, revision: number, clusterId = "c1"): OwnReplica => ({
  paths,
  cluster: { clusterId, servers },
  state: { name, isDamaged: name !== "m2", revision },
});

test("a failed server passes on the states of its own cluster's servers, and of nobody else", async () => {
  using root = temporaryDirectory("replicas-");
  const [{ paths, pki }, other] = await Promise.all([createPki(`${root.path}/own`), createPki(`${root.path}/other`)]);
  await using listener = serveReplicas(replica(paths, "m1", 30), { hostname: "127.0.0.1", port: 0 });
  const ask = async (own: OwnReplica) =>
    describeReplicas(await askForReplicas(own, { recorded: new Map(), defaultPort: listener.port }));

  expect(await ask(replica(paths, "m2", 99, "c2"))).toContain("m1 is unknown");
  expect(await ask(replica(other.paths, "m2", 99))).toContain("m1 is unknown");
  const body = JSON.stringify({ clusterId: "c1", replicas: [replica(paths, "m2", 99).state] });
  for (const pair of [undefined, pki.admin, other.pki.peer]) {
    const tls = { rejectUnauthorized: false, ...(pair && { cert: pair.certificate, key: pair.key }) };
    await expect(fetch(`https://127.0.0.1:${listener.port}/replicas`, { method: "POST", body, tls })).rejects.toThrow();
  }

  expect(await ask(replica(paths, "m2", 10))).toContain("m1 is damaged, and can read up to revision 30");
  expect(await ask(replica(paths, "m3", 20))).toBe(
    "m1 is damaged, and can read up to revision 30; m3 is damaged, and can read up to revision 20; m2 is intact, at revision 10",
  );
});
