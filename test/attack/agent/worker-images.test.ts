/** A compromised worker uses its kubelet's certificate to make the server run its image under another owner's name. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import type { ClusterImage } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { Cluster, skipReason, run } from "../../e2e/harness.ts";
import { busyboxTar } from "../../e2e/images.ts";
import { eventually } from "../../support/eventually.ts";
import { buildImage, type Bytes, manifestOf, newScratchDirectory, sha256 } from "../../support/registry.ts";
import { cannotRun } from "../../support/skip.ts";

const clusterImagesPath = "/apis/kubun.dev/v1alpha1/clusterimages";

describe.skipIf(cannotRun(skipReason))("a compromised worker", () => {
  const stack = new AsyncDisposableStack();
  let segment: NetworkSegment;
  let server: Cluster;
  let worker: Cluster;
  let rootTar: Bytes;

  beforeAll(async () => {
    segment = stack.use(new NetworkSegment(2));
    [server, worker] = segment.machines.map(({ name, inside }) =>
      stack.use(new Cluster(["--node-name", name], { bind: "0.0.0.0", wrap: inside })),
    ) as [Cluster, Cluster];
    await server.start();
    const { stdout: token } = await server.cli(["token", "create", "--role", "worker"]);
    await worker.join(segment.machines[0]!.address, token.trim());
    rootTar = await busyboxTar();
  });
  afterAll(() => stack.disposeAsync());

  /** Sends a request from the worker's host to the API server, and returns the status code. */
  async function send(node: Cluster, method: string, path: string, body: string | Bytes, header?: string) {
    const pair = join(node.dataDirectory, "pki", node === server ? "admin" : "kubelet");
    const bodyPath = join(newScratchDirectory(), "body");
    await Bun.write(bodyPath, body);
    const { stdout } = await run(
      segment.machines[1]!.inside([
        ...["curl", "-sko/dev/null", "-w%{http_code}", "--cert", `${pair}.crt`, "--key", `${pair}.key`],
        ...["-X", method, "--data-binary", `@${bodyPath}`, "-H", header ?? "content-type: application/octet-stream"],
        `https://${segment.machines[0]!.address}:6443${path}`,
      ]),
    );
    return Number(stdout);
  }

  /** Uploads the blobs of an image that prints `word`. */
  async function upload(node: Cluster, repository: string, word: string) {
    const image = buildImage([rootTar], undefined, { Cmd: ["/bin/echo", word] });
    const codes: number[] = [];
    for (const blob of [image.config, image.layers[0]!.compressed]) {
      codes.push(await send(node, "POST", `/v2/${repository}/blobs/uploads/?digest=${sha256(blob)}`, blob));
    }
    return { codes, manifest: manifestOf(image, "application/vnd.oci.image.layer.v1.tar+gzip") };
  }

  async function importOn(node: Cluster, name: string, word: string): Promise<void> {
    const tarPath = join(newScratchDirectory(), "root.tar");
    await Bun.write(tarPath, rootTar);
    const flags = ["-c", `CMD ["echo", "${word}"]`, "--data-dir", node.dataDirectory];
    expect(await node.cli(["image", "import", tarPath, name, ...flags])).toMatchObject({ code: 0, stderr: "" });
  }

  /** Runs a pod on the server. Returns its output, or "no image" if the pull fails. */
  async function outputOf(podName: string, image: string): Promise<string> {
    const overrides = JSON.stringify({ spec: { nodeName: "m1" } });
    await server.must(["run", podName, `--image=${image}`, "--restart=Never", `--overrides=${overrides}`]);
    return eventually("the pod has run, or its pull has failed", async () => {
      const { status } = JSON.parse(await server.must(["get", "pod", podName, "-o", "json"])) as Pod;
      if (status?.phase === "Succeeded") return (await server.must(["logs", podName])).trim();
      return /ImagePull/.test(status?.containerStatuses?.[0]?.state?.waiting?.reason ?? "") && "no image";
    });
  }

  test("cannot replace an image through the registry", async () => {
    const name = "docker.io/library/nginx:alpine";
    await importOn(server, name, "genuine");
    const { codes, manifest } = await upload(worker, "x", "hostile");
    // The blobs exist, so only authorization can reject the manifest.
    expect((await upload(server, "x", "hostile")).codes).toEqual([201, 201]);
    codes.push(
      await send(worker, "PUT", `/v2/x/manifests/${sha256(manifest)}`, manifest, `kubun-image-names: ${name}`),
    );
    expect({ codes, output: await outputOf("by-name", name) }).toEqual({ codes: [403, 403, 403], output: "genuine" });
  });

  test("cannot claim the former digest of an administrator's image", async () => {
    const push = async (word: string): Promise<string> => {
      const { manifest } = await upload(server, "web", word);
      expect(await send(server, "PUT", "/v2/web/manifests/1", manifest)).toBe(201);
      return sha256(manifest);
    };
    // The worker comes first, because it cannot add a tag to a repository that has another owner.
    await importOn(worker, "kubun.local/web:0", "hostile");
    const pushedDigest = await push("first");
    const { items } = JSON.parse(await server.must(["get", "--raw", clusterImagesPath])) as { items: ClusterImage[] };
    const own = items.find(({ spec }) => spec.reference === "kubun.local/web:0")!;
    const forged = JSON.stringify({ ...own, spec: { ...own.spec, pushedDigest } });
    const path = `${clusterImagesPath}/${own.metadata.name}`;
    const code = await send(worker, "PUT", path, forged, "content-type: application/json");

    const image = `kubun.local/web@${pushedDigest}`;
    const current = await outputOf("current-digest", image);
    await push("second");
    const former = await outputOf("former-digest", image);
    expect({ code, current, former }).toEqual({ code: 403, current: "first", former: "first" });
  });
});
