import { sampleNodeFile } from "#app/config/node-file.fixture.ts";
import { loadOrCreateClusterPki } from "#lib/pki/index.ts";

/** Returns the files of a cluster snapshot from which a server can start. */
export async function createSnapshotFiles(): Promise<ReadonlyMap<string, Uint8Array>> {
  const files = new Map([["node.json", Buffer.from(JSON.stringify(sampleNodeFile))]]);
  await loadOrCreateClusterPki({
    directory: {
      path: "pki",
      has: (name) => files.has(`pki/${name}`),
      read: (name) => String(files.get(`pki/${name}`)),
      write: (name, text) => void files.set(`pki/${name}`, Buffer.from(text)),
      remove: (name) => void files.delete(`pki/${name}`),
    },
    nodeName: "m1",
    apiServerNames: { dnsNames: ["m1"], ipAddresses: [] },
    kubeletAddresses: [],
    etcdAddresses: [],
    peer: undefined,
    nowMs: Date.now(),
  });
  return files;
}
