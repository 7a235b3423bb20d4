/**
 * Simulates a cluster's certificates in one process, with real files, keys and handlers, an in-memory store, and a
 * clock per node. Connections are verified as in TLS, using each node's own clock.
 */
import { join } from "node:path";
import { expediteCaRotations, rotateCas } from "#cluster/api/ca-handlers.ts";
import type { ClusterApiRequest } from "#cluster/api/cluster-api-request.ts";
import { workerPkiFiles } from "#cluster/api/join-files.ts";
import { renewCertificates, serveCaBundle } from "#cluster/api/join-handlers.ts";
import { putCertificates } from "#cluster/certificates/certificate-list.ts";
import type { CertificateSource } from "#cluster/certificates/certificate-source.ts";
import { inspectNodeCertificates } from "#cluster/certificates/node-certificates.ts";
import { advanceCaRotations } from "#cluster/certificates/rotation-task.ts";
import { syncCaFiles } from "#cluster/certificates/server-ca-files.ts";
import { withSuccessorCas } from "#cluster/certificates/rotation-proofs.ts";
import { renewWorkerCertificates } from "#cluster/certificates/worker-certificates.ts";
import { createFakeWorld, type FakeWorld } from "#lib/base/fake-world.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import {
  caFiles,
  type CertificateInfo,
  type ClusterPki,
  createKey,
  describeCertificate,
  type KeyPair,
  loadOrCreateClusterPki,
  openPkiDirectory,
  publicKeyOf,
} from "#lib/pki/index.ts";
import { type NodeRecord, putNodeRecord, workerCertificates, type WorkerKeys } from "#store/cluster/index.ts";
import { createMemoryStorage, type LeaderKey, type Storage } from "#store/mvcc/index.ts";
import { testDirectory } from "../../support/test-directory.ts";

export class CertificateCluster {
  readonly world: FakeWorld;
  readonly storage: Storage;
  readonly servers: Server[] = [];
  readonly workers: Worker[] = [];

  constructor(seed: number) {
    this.world = createFakeWorld({ seed });
    this.storage = createMemoryStorage(this.world);
  }

  get nodes(): readonly (Server | Worker)[] {
    return [...this.servers, ...this.workers];
  }

  /** Returns any running server. */
  anyServer(): Server {
    const running = this.servers.filter(({ isOff }) => !isOff);
    return running[Math.floor(this.world.random.float() * running.length)]!;
  }

  async addServer(offsetMs = 0): Promise<Server> {
    const server = new Server(this, `s${this.servers.length + 1}`, offsetMs);
    const [first] = this.servers;
    if (first) for (const [path, text] of Object.entries(caFiles(first.pki))) server.directory.write(path, text);
    this.servers.push(server);
    await server.load();
    await putNodeRecord(this.storage, recordOf(server.name, "server", { nodeKey: publicKeyOf(server.pki.nodeKey) }));
    await server.check();
    return server;
  }

  async addWorker(): Promise<Worker> {
    const worker = new Worker(this, `w${this.workers.length + 1}`);
    const keys = Object.fromEntries(
      workerCertificates.map((name) => {
        const { key, publicKey } = createKey();
        worker.directory.write(`${name}.key`, key);
        return [name, publicKey];
      }),
    ) as WorkerKeys;
    const record = { ...recordOf(worker.name, "worker", {}), keys };
    await putNodeRecord(this.storage, record);
    const from = this.anyServer();
    for (const [path, text] of Object.entries(
      await workerPkiFiles(record, from.pki, { nowMs: from.now(), names: namesOf(record) }),
    )) {
      replaceFileSync(join(worker.root, path), text);
    }
    this.workers.push(worker);
    worker.restart();
    await worker.check();
    return worker;
  }

  async replace(...names: readonly string[]): Promise<void> {
    const body = new TextEncoder().encode(JSON.stringify({ names, overlapMs: 60_000 }));
    await rotateCas(this.anyServer().call("/kubun/v1/certificate-authorities", body));
  }

  /** Makes the current rotations stop waiting for these nodes. */
  async exclude(...without: readonly string[]): Promise<void> {
    const body = new TextEncoder().encode(JSON.stringify({ without }));
    await expediteCaRotations(this.anyServer().call("/kubun/v1/certificate-authorities", body));
  }

  /** Runs the leader's periodic step, and returns the leader's key. */
  async lead(): Promise<LeaderKey> {
    const key = "/kubun/leader";
    const { kvs } = await this.storage.range({ key });
    if (kvs[0] === undefined) {
      await this.storage.txn({ compare: [], success: [{ type: "put", key, value: new Uint8Array() }], failure: [] });
      return this.lead();
    }
    const leaderKey = { key, modRevision: kvs[0].modRevision };
    await advanceCaRotations({ ...this, leaderKey });
    return leaderKey;
  }

  /** Returns the connections between running nodes that would fail now. */
  failures(): readonly string[] {
    const servers = this.servers.filter(({ isOff }) => !isOff);
    const workers = this.workers.filter(({ isOff }) => !isOff);
    const found: string[] = [];
    const check = (what: string, left: End, right: End): void => {
      if (!accepts(left, right) || !accepts(right, left)) found.push(what);
    };
    for (const server of servers) {
      const { pki } = server;
      const api = server.end(pki.apiServer, pki.ca.trusted);
      const toKubelets = server.end(pki.kubeletClient, pki.kubeletCa.trusted);
      for (const worker of workers) {
        check(`${worker.name} → API of ${server.name}`, worker.end("kubelet", "ca"), api);
        check(
          `${server.name} → kubelet of ${worker.name}`,
          toKubelets,
          worker.end("kubelet-server", "kubelet-client-ca"),
        );
      }
      for (const other of servers) {
        const peerOf = (of: Server): End => of.end(of.pki.peer!, of.pki.peerCa.trusted);
        if (other !== server) check(`${server.name} → peer ${other.name}`, peerOf(server), peerOf(other));
        const kubelet = other.end(other.pki.kubeletServer, other.pki.kubeletCa.trusted);
        check(`${server.name} → kubelet of ${other.name}`, toKubelets, kubelet);
      }
    }
    return found;
  }
}

interface End {
  readonly certificate: string;
  readonly trusted: string;
  readonly nowMs: number;
}

const input = new Map<string, CertificateInfo>();

const accepts = ({ trusted, nowMs }: End, { certificate }: End): boolean => {
  const known = input.get(certificate + trusted) ?? describeCertificate(certificate, trusted);
  input.set(certificate + trusted, known);
  const { issuer, notBeforeMs, notAfterMs } = known;
  return issuer !== "" && notBeforeMs <= nowMs && nowMs <= notAfterMs;
};

abstract class TestNode {
  readonly root = testDirectory();
  readonly directory = openPkiDirectory(join(this.root, "pki"));
  readonly cluster: CertificateCluster;
  readonly name: string;
  /** The node's clock skew. */
  offsetMs: number;
  isOff = false;

  constructor(cluster: CertificateCluster, name: string, offsetMs = 0) {
    this.cluster = cluster;
    this.name = name;
    this.offsetMs = offsetMs;
  }

  readonly now = (): number => this.cluster.world.clock.now() + this.offsetMs;

  get world() {
    const { clock, log } = this.cluster.world;
    return { clock: { ...clock, now: this.now }, log, random: this.cluster.world.random };
  }

  /** Runs the check that a node performs at startup and every minute. */
  abstract check(): Promise<void>;

  /** Returns a source that queries the chosen server, with TLS verification. */
  protected sourceAt(choose: () => Server): CertificateSource {
    const ask = async <T>(server: Server, path: string, body = new Uint8Array()): Promise<T> => {
      const handler = path.includes("?") ? serveCaBundle : renewCertificates;
      return (await (await handler(server.call(path, body))).json()) as T;
    };
    const authorities: CertificateSource["authorities"] = () => ask(choose(), "/kubun/v1/ca?format=json");
    return {
      authorities,
      renew: async (request, trusted) => {
        const server = choose();
        const { rotationProofs } = await authorities();
        const own: End = { certificate: "", trusted: withSuccessorCas(trusted, rotationProofs), nowMs: this.now() };
        const { certificate } = server.pki.apiServer;
        if (!accepts(own, { ...own, certificate })) throw new Error(`${server.name} is not trusted`);
        return ask(server, "/kubun/v1/certificates", new TextEncoder().encode(JSON.stringify(request)));
      },
    };
  }
}

export class Server extends TestNode {
  pki!: ClusterPki;

  async load(): Promise<void> {
    const names = { dnsNames: ["kubernetes", this.name], ipAddresses: ["127.0.0.1"] };
    this.pki = await loadOrCreateClusterPki({
      directory: this.directory,
      nodeName: this.name,
      apiServerNames: names,
      nowMs: this.now(),
      kubeletAddresses: ["127.0.0.1"],
      etcdAddresses: ["127.0.0.1"],
      peer: { commonName: this.name, usages: ["server", "client"] },
    });
  }

  async check(): Promise<void> {
    await syncCaFiles({ storage: this.cluster.storage, nodeName: this.name, directory: this.directory });
    await this.load();
    await putCertificates(this.cluster.storage, inspectNodeCertificates(this.directory, this.name));
  }

  end({ certificate }: KeyPair, trusted: string): End {
    return { certificate, trusted, nowMs: this.now() };
  }

  call(path: string, body: Uint8Array): ClusterApiRequest {
    if (this.isOff) throw new Error(`${this.name} is off`);
    const { pki, world } = this;
    const request = {
      method: "POST",
      url: new URL(path, "https://server"),
      body: async () => body,
      user: { username: "admin", groups: [] },
    };
    const signFiles: ClusterApiRequest["workerFiles"] = (record) =>
      workerPkiFiles(record, pki, { nowMs: this.now(), names: namesOf(record) });
    return {
      pki,
      world,
      request,
      storage: this.cluster.storage,
      workerFiles: signFiles,
    } as unknown as ClusterApiRequest;
  }
}

export class Worker extends TestNode {
  /** The files that the node's components read at startup. */
  #running = new Map<string, string>();

  restart(): void {
    const files = ["ca", "kubelet-client-ca", "kubelet", "kubelet-server"].map((name) => `${name}.crt`);
    this.#running = new Map(files.map((file) => [file, this.directory.read(file)]));
  }

  renew({ isForced = true } = {}) {
    const { world, name: nodeName, directory } = this;
    const source = this.sourceAt(() => this.cluster.anyServer());
    return renewWorkerCertificates({ world, nodeName, directory, source }, { isForced });
  }

  async check(): Promise<void> {
    if ((await this.renew({ isForced: false })) === true) this.restart();
    await putCertificates(this.cluster.storage, inspectNodeCertificates(this.directory, this.name));
  }

  end(certificate: string, authority: string): End {
    const read = (name: string): string => this.#running.get(`${name}.crt`)!;
    return { certificate: read(certificate), trusted: read(authority), nowMs: this.now() };
  }
}

const namesOf = ({ name, address }: NodeRecord) => ({ dnsNames: [name], ipAddresses: [address] });

/** `s2` → `10.0.0.2` */
const addressOf = (name: string): string => name.replace("s", "10.0.0.").replace("w", "10.0.1.");

const recordOf = (name: string, role: NodeRecord["role"], more: Partial<NodeRecord>): NodeRecord => ({
  name,
  role,
  requestedRole: "auto",
  memberId: 0,
  peerAddress: "",
  address: addressOf(name),
  endpoint: "",
  apiPort: 6443,
  etcdAddress: "",
  zone: "",
  isEligible: true,
  ...more,
});
