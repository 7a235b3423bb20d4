/** The API client used for all systems. Like client-go, it uses one HTTP/2 connection, but it has no rate limit. */
import { readFileSync } from "node:fs";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { parseYamlDocuments } from "#api/index.ts";
import { eventually } from "#test/support/eventually.ts";

export interface Kubeconfig {
  readonly clusters: readonly [{ readonly cluster: Readonly<Record<string, string>> }];
  readonly users: readonly [{ readonly user: Readonly<Record<string, string>> }];
}

/** Matches the window size of Go's HTTP/2 client. */
const windowBytes = 4 * 2 ** 20;
/** Outlasts every run, because a watch without events could not resume from its compacted resource version. */
const watchSeconds = 86_400;

export class Client implements Disposable {
  readonly #session: ClientHttp2Session;
  readonly #headers: Readonly<Record<string, string>>;

  /** `headers` are added to every request except watches. */
  constructor(kubeconfig: string, headers: Readonly<Record<string, string>> = {}) {
    this.#headers = headers;
    const [{ clusters, users }] = parseYamlDocuments(readFileSync(kubeconfig, "utf8")) as [Kubeconfig];
    const { cluster } = clusters[0];
    const { user } = users[0];
    const decode = (base64 = "") => Buffer.from(base64, "base64");
    this.#session = connect(cluster["server"]!, {
      ca: decode(cluster["certificate-authority-data"]),
      cert: decode(user["client-certificate-data"]),
      key: decode(user["client-key-data"]),
      settings: { initialWindowSize: windowBytes },
      maxSessionMemory: 1000,
    });
    this.#session.on("connect", () => this.#session.setLocalWindowSize(2 ** 30));
    // Session errors also fail the requests, which report them.
    this.#session.on("error", () => undefined);
  }

  /** Returns the raw response body. Rejects unless the status is 2xx. */
  async send(method: string, path: string, body?: object, accept = "application/json"): Promise<Buffer> {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const headers = {
      ...this.#headers,
      ":method": method,
      ":path": path,
      accept,
      ...(body ? { "content-type": type } : {}),
    };
    const stream = this.#session.request(headers, { endStream: !body });
    if (body) stream.end(body instanceof Buffer ? body : JSON.stringify(body));
    const chunks: Buffer[] = [];
    let status = 0;
    await new Promise((resolve, reject) => {
      stream.on("response", (response) => (status = Number(response[":status"])));
      stream.on("data", (chunk: Buffer) => chunks.push(chunk));
      stream.on("close", resolve).on("error", reject);
    });
    const response = Buffer.concat(chunks);
    if (status < 200 || status > 299) throw new Error(`${method} ${path}: ${status} ${response.toString()}`);
    return response;
  }

  async get<T>(path: string): Promise<T> {
    return JSON.parse((await this.send("GET", path)).toString()) as T;
  }

  /** Opens a watch at the current resource version, and passes each raw event line to `onEvent`. */
  async watch(path: string, onEvent: (line: string) => void): Promise<Disposable> {
    let last = (await this.send("GET", `${path}?limit=1`)).toString();
    let stream: ClientHttp2Stream;
    const lastVersion = (): string => {
      const [, version] = /"resourceVersion":"(\d+)"/.exec(last) ?? [];
      if (version === undefined) throw new Error(`watch ${path}: ${last}`);
      return version;
    };
    const open = (version: string): Promise<true> => {
      let rest = "";
      stream = this.#session.request({
        ":path": `${path}?watch=1&timeoutSeconds=${watchSeconds}&resourceVersion=${version}`,
      });
      stream.on("data", (chunk: Buffer) => {
        const lines = (rest + chunk.toString("latin1")).split("\n");
        rest = lines.pop()!;
        for (const line of lines) if (line !== "") onEvent((last = line));
      });
      // The server closes the watch if the client falls behind. Resume it, as an informer would.
      stream.on("end", () => {
        if (this.#session.destroyed) return;
        const next = lastVersion();
        // Upstream answers 429 while it rebuilds the cache of a custom resource.
        void eventually(`${path} is watched`, async () => this.#session.destroyed || open(next));
      });
      return new Promise((resolve, reject) => {
        stream.on("error", reject).on("response", ({ ":status": status }) => {
          if (status === 200) resolve(true);
          else stream.removeAllListeners("end").destroy(new Error(`watch ${path}: ${status}`));
        });
      });
    };
    await open(lastVersion());
    return { [Symbol.dispose]: () => stream.removeAllListeners("end").destroy() };
  }

  [Symbol.dispose](): void {
    this.#session.destroy();
  }
}
