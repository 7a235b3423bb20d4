/** Tests copying images between nodes without a registry. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxTar } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("a server with a worker", () => {
  test("an image imported on one node runs on the other, only nodes can download it, and the worker reports its status", async () => {
    using segment = new NetworkSegment(2);
    await using stack = new AsyncDisposableStack();
    const [server, worker] = segment.machines.map(({ name, inside }) =>
      stack.use(new Cluster(["--node-name", name, "--log-level", "warn"], { bind: "0.0.0.0", wrap: inside })),
    ) as [Cluster, Cluster];
    await server.start();
    const { stdout: token } = await server.cli(["token", "create", "--role", "worker"]);
    await worker.join(segment.machines[0]!.address, token.trim());
    const tar = join(testDirectory(), "root.tar");
    await Bun.write(tar, await busyboxTar());
    const importOn = (node: Cluster, name: string, word: string) =>
      node.cli(["image", "import", tar, name, "-c", `CMD ["echo", "${word}"]`, "--data-dir", node.dataDirectory]);
    let count = 0;
    const start = async (image: string, nodeName: string) => {
      const overrides = JSON.stringify({ spec: { nodeName } });
      await server.must(["run", `p${++count}`, `--image=${image}`, "--restart=Never", `--overrides=${overrides}`]);
      return `pod/p${count}`;
    };
    const outputOf = async (pod: string) => {
      await server.must(["wait", pod, "--for=jsonpath={.status.phase}=Succeeded", "--timeout=50s"]);
      return (await server.must(["logs", pod])).trim();
    };

    const early = await start("kubun.local/tool", "m1");
    await eventually("it waits", async () => (await server.must(["get", early])).includes("ImagePullBackOff"));
    expect(await importOn(worker, "kubun.local/tool", "up")).toMatchObject({ code: 0, stderr: "" });
    expect(await outputOf(early)).toBe("up");
    for (const word of ["first", "second"]) {
      await importOn(server, "web:1", word);
      expect(await outputOf(await start("web:1", "m2"))).toBe(word);
    }
    expect((await importOn(worker, "nginx", "evil")).stderr).toContain("nginx:latest is only on this node");

    const on = (node: Cluster, ...words: string[]) => run([agentPath, ...words, "--data-dir", node.dataDirectory]);
    await importOn(server, "unused:1", "unused");
    const listed = /library\/unused:1 .* m1,m2\n/;
    await eventually("a second copy", async () => listed.test((await on(server, "image", "list")).stdout));
    const file = join(testDirectory(), "images.tar");
    const save = ["image", "save", "unused:1", "web:1"];
    expect(await on(worker, ...save, "-o", file)).toMatchObject({ code: 0, stderr: "" });
    expect((await on(worker, ...save, "-o", file)).stderr).toContain("pass --force");
    expect((await on(worker, "image", "save", "no:1", "-o", file, "--force")).stderr).toContain('no image "no:1"');
    const piped = `${agentPath} ${save.join(" ")} --data-dir ${server.dataDirectory} | cmp - ${file}`;
    expect(await run(["sh", "-c", piped])).toMatchObject({ code: 0, stderr: "" });
    expect((await on(server, "image", "load", file)).stdout).toContain("loaded docker.io/library/unused:1");

    const digest = await server.must(["get", "clusterimages", "-o", "jsonpath={.items[0].spec.digest}"]);
    const url = `https://${segment.machines[0]!.address}:10250/images/blobs/${digest}`;
    const statusAs = async (name: string) => {
      const pair = [
        "--cert",
        `${worker.dataDirectory}/pki/${name}.crt`,
        "--key",
        `${worker.dataDirectory}/pki/${name}.key`,
      ];
      return (await run(segment.machines[1]!.inside(["curl", "-sko/dev/null", "-w%{http_code}", ...pair, url]))).stdout;
    };
    expect([await statusAs("kubelet"), await statusAs("dns")]).toEqual(["200", "403"]);

    const status = () => run(segment.machines[1]!.inside([agentPath, "status", "--data-dir", worker.dataDirectory]));
    expect(await status()).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/Servers +m1 at \S+ answers\n[^]*\nimages +kubelet +running +yes\n[^]*No problems/),
    });
    await server.stop();
    expect(await status()).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/cannot use the API servers[^]*Why +m1 at \S+ refuses connections/),
    });
    await server.start();
    await eventually("the worker is healthy again", async () => (await status()).code === 0);
  });
});
