/** A multi-site cluster, with an application that runs on every node. */
import { expect, test } from "bun:test";
import { serverNetworkPathsOf } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { SegmentMachine } from "#lab/chaos/segment.ts";
import { importBusybox } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import { overlayHostConfig, waitForHealthyHost, waitMs } from "./expectations.ts";
import { Host, podOf } from "./host.ts";
import { Internet } from "./internet.ts";

/** Defines a test with its own simulated internet. */
export const testWithSites = (name: string, body: (sites: Sites) => Promise<void>) =>
  test(
    name,
    async () => {
      await using _settings = await overlayHostConfig();
      await using sites = new Sites();
      await body(sites).catch((error: unknown) => {
        for (const { machine, node } of sites.hosts) console.log(`--- ${machine.name}\n${node.output.slice(-4000)}`);
        throw error;
      });
    },
    600_000,
  );

export class Sites implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly internet = this.#stack.use(new Internet());
  readonly hosts: Host[] = [];

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  /** The host that creates the cluster. */
  get first(): Host {
    return this.hosts[0]!;
  }

  host(machine: SegmentMachine, ...flags: readonly string[]): Host {
    const host = this.#stack.use(new Host(machine, flags));
    this.hosts.push(host);
    return host;
  }

  /** Uses the default token, which would also let the host become a server. */
  async join(host: Host, peer: string): Promise<void> {
    await host.node.join(peer, (await this.first.node.cli(["token", "create"])).stdout.trim());
  }

  kubectl(...words: readonly string[]): Promise<string> {
    return this.first.node.must(words, { timeoutMs: waitMs });
  }

  async apply(...items: readonly object[]): Promise<void> {
    await this.first.node.must(["apply", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });
  }

  async nodeOf({ machine }: Host): Promise<Node> {
    return JSON.parse(await this.kubectl("get", "node", machine.name, "-o", "json")) as Node;
  }

  /** Waits until a host has measured its paths to `count` servers, and returns them. */
  pathsOf(host: Host, count = 1) {
    const read = async () => {
      const paths = serverNetworkPathsOf(await this.nodeOf(host));
      return paths.length === count && paths;
    };
    return eventually(`the paths of ${host.machine.name}`, read, waitMs);
  }

  /** Deploys a pod with a volume, a Service and an Ingress for each node. Only the first node is given the image. */
  async deploy(): Promise<void> {
    await importBusybox(this.first.node);
    await this.apply(...this.hosts.flatMap(({ machine }) => partOn(machine.name)));
    await this.kubectl("wait", "--for=condition=Ready", "pod", "--all", "--timeout=110s");
  }

  /** Checks the features that need only the nodes' outbound API connections. Requests go to `server`. */
  async expectControl(server = this.first): Promise<void> {
    const kubectl = (...words: readonly string[]) => server.node.must(words, { timeoutMs: 30_000 });
    for (const { name } of this.hosts.map(({ machine }) => machine)) {
      const tryAll = async () => [
        await kubectl("logs", name),
        await kubectl("exec", name, "--", "sh", "-c", "nc -w 5 $KUBERNETES_SERVICE_HOST 443 </dev/null && hostname"),
        await kubectl("get", "--raw", `/api/v1/namespaces/default/services/${name}:80/proxy/`),
        await kubectl("top", "node", name, "--no-headers"),
      ];
      const answers = await eventually(`logs, exec, proxy and top for ${name}`, tryAll, waitMs);
      expect(answers.map((each) => each.split(/\s/)[0])).toEqual([name, name, name, name]);
    }
  }

  /** Checks every pod from every other pod with a multi-packet payload, and through every node's Ingress. */
  async expectApplication(): Promise<void> {
    for (const from of this.hosts) {
      for (const { name } of this.hosts.map(({ machine }) => machine)) {
        const script = `timeout 20 wget -qO- http://${name}.default/large | wc -c`;
        const tryBoth = async () => {
          expect((await this.kubectl("exec", from.machine.name, "--", "sh", "-c", script)).trim()).toBe("100000");
          return from.sh(
            `curl --fail --silent --noproxy '*' --max-time 10 -H 'Host: ${name}.test' http://${from.address}/`,
          );
        };
        expect(await eventually(`${name} from ${from.machine.name}`, tryBoth, waitMs)).toBe(`${name}\n`);
      }
    }
  }

  async expectAll(): Promise<void> {
    await this.expectControl();
    await this.expectApplication();
    await waitForHealthyHost(this.first);
  }
}

function partOn(name: string): readonly object[] {
  const metadata = { name };
  const pod = podOf(
    name,
    "hostname | tee /data/index.html; head -c 100000 /dev/urandom > /data/large; exec httpd -f -p 8080 -h /data",
    { volumeMounts: [{ name: "data", mountPath: "/data" }] },
    [{ name: "data", persistentVolumeClaim: { claimName: name } }],
  );
  const backend = { service: { name, port: { number: 80 } } };
  return [
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata,
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Mi" } } },
    },
    { ...pod, spec: { ...pod.spec, nodeSelector: { "kubernetes.io/hostname": name } } },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 8080 }] },
    },
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "Ingress",
      metadata,
      spec: { rules: [{ host: `${name}.test`, http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }] },
    },
  ];
}
