/** Commands check the cluster first, and exit with 0 only after they have seen the result. The API is scripted. */
import { describe, expect, test } from "bun:test";
import { newLocalVolume } from "#api/index.ts";
import { runProgram } from "#cli/program/root.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { retainedImagesAnnotation } from "#api/application/index.ts";
import { statusResponse } from "../support/status-response.ts";

/** Responses by method and last path segment. The last response repeats, and `null` is NotFound. */
type Script = Readonly<Record<string, readonly unknown[]>>;

async function run(line: string, script: Script) {
  const world = createFakeWorld();
  const requests: string[] = [];
  const transport = async ({ method, url }: Request) => {
    const key = `${method} ${new URL(url).pathname.split("/").at(-1)}`;
    const responses = script[key] ?? [{ items: [], metadata: {} }];
    const response = responses[Math.min(requests.filter((each) => each === key).length, responses.length - 1)];
    requests.push(key);
    return response === null ? statusResponse(404, "NotFound") : Response.json(response);
  };
  const connection = {
    server: "https://api",
    kubeconfig: "",
    credentials: {},
    namespace: undefined,
    userAgent: "test",
  };
  const connect = async () => ({ ...connection, transport, openSocket: () => Promise.reject(new Error("unused")) });
  const { io, text, errors } = bufferIo({ clock: world.clock, connect });
  const words = line.split(" ");
  const exit = runProgram(io, await createProgram(io, words), words);
  while (Bun.peek.status(exit) === "pending") await new Promise(setImmediate).then(() => world.advance(500));
  return { code: await exit, output: text() + errors(), writes: requests.filter((each) => !each.startsWith("GET")) };
}

const outcome = (code: number, output: string, ...writes: string[]) => ({
  code,
  output: expect.stringContaining(output),
  writes,
});

describe("certs rotate --ca", () => {
  const none = { replacements: [] };
  const signing = (waitingFor: string[]) => ({
    replacements: [{ authority: "ca", step: "sign", overlapEnds: "2030-01-01T00:00:00Z", waitingFor, without: [] }],
  });
  const rotate = (states: object[], unhealthyReason?: string, flags = "") =>
    run(`certs rotate --ca ca${flags}`, {
      "GET upgrade": [{ nodes: [{ name: "m2", role: "worker", unhealthyReason }] }],
      "GET nodes": states,
    });

  test("refuses to run while a node is down, unless that node is skipped", async () => {
    expect(await rotate([none], "is not ready")).toEqual(outcome(1, "pass --without m2"));
    expect(await rotate([none], "is not ready", " --without m2")).toEqual(
      outcome(0, "ca was replaced", "POST certificate-authorities", "PATCH certificate-authorities"),
    );
  });

  test("fails and names the pending node if the rotation stalls", async () => {
    expect(await rotate([none, signing(["m2"])])).toEqual(outcome(1, "waiting for m2", "POST certificate-authorities"));
  });

  test("resumes an interrupted rotation, up to the CA overlap period", async () => {
    expect(await rotate([signing(["m2"]), signing(["m2"]), signing([])])).toEqual(
      outcome(0, "until 2030-01-01T00:00:00Z\n"),
    );
  });
});

describe("volumes", () => {
  const node = (name: string, status: string) => ({
    metadata: { name },
    status: { conditions: [{ type: "Ready", status }] },
  });
  const claim = {
    metadata: { namespace: "default", name: "data", uid: "1" },
    spec: { volumeName: "pv", resources: { requests: { storage: "1Gi" } } },
  };
  const volume = newLocalVolume(claim, { name: "pv", nodeName: "m1", reclaimPolicy: "Retain", annotations: {} });
  const cluster: Script = {
    "GET data": [claim],
    "GET pv": [volume],
    "GET persistentvolumes": [{ items: [volume] }],
    "GET nodes": [{ items: [node("m1", "True")] }],
    "GET m1": [node("m1", "True")],
    "GET m2": [node("m2", "Unknown")],
  };

  test.each(["move data --to m2", "restore data --node m2 --yes"])(
    "volume %s rejects a node that is down",
    async (line) => {
      expect(await run(`volume ${line}`, cluster)).toEqual(outcome(1, "m2 is not ready"));
    },
  );

  test("a restore to another node names the pod's other claim, which it restores too", async () => {
    const names = ["data", "logs"];
    const claimRef = { ...volume.spec.claimRef, name: "logs" };
    const other = { metadata: { name: "pv2" }, spec: { ...volume.spec, claimRef }, status: { phase: "Bound" } };
    const volumes = names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
    const pod = { metadata: { namespace: "default", name: "db" }, spec: { nodeName: "m1", volumes } };
    const copies = [{ location: "/b", snapshotId: "1" }];
    const saved = ["pv", "pv2"].map((name, index) => ({ name, claim: `default/${names[index]}`, copies }));
    const status = { phase: "Completed", volumes: saved };
    const restore = { metadata: { name: "r" }, status: { phase: "Succeeded", node: "m3" } };
    const { output } = await run("volume restore data --force --yes", {
      ...cluster,
      "GET m1": [node("m1", "Unknown")],
      "GET persistentvolumes": [{ items: [volume, other] }],
      "GET pods": [{ items: [pod] }, { items: [] }],
      "GET backups": [{ items: [{ metadata: { name: "b" }, spec: { target: { location: "/b" } }, status }] }],
      "POST restores": [restore],
      "GET r": [restore],
    });
    expect(output).toContain("this also restores the claim logs");
    expect(output).toContain("persistentvolumeclaim/logs was restored");
  });

  test("a rejected move leaves no VolumeMove behind", async () => {
    const refused = { metadata: { name: "pv" }, status: { phase: "Failed", message: "no space" } };
    expect(await run("volume move data", { ...cluster, "GET pv": [volume, null, refused] })).toEqual(
      outcome(1, "no space", "POST volumemoves", "DELETE pv"),
    );
  });

  test("a repeated restore from a directory restarts the pods, and fails if they keep the old files", async () => {
    const pod = {
      metadata: { namespace: "default", name: "db", deletionGracePeriodSeconds: 1 },
      spec: { nodeName: "m1", volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }] },
      status: { phase: "Running" },
    };
    const bound = { ...volume, status: { phase: "Bound" } };
    const annotations = { "local.kubun.dev/active-move": "kubun.dev/restore/" };
    const held = { ...bound, metadata: { ...bound.metadata, annotations } };
    const restore = (...later: object[]) =>
      run("volume restore data --directory m1/pv --force --yes", {
        ...cluster,
        "GET pv": [bound, held],
        "PATCH pv": [held, bound],
        "GET pods": [...Array.from({ length: 4 }, () => ({ items: [pod] })), ...later],
      });
    const writes = ["PATCH pv", "DELETE db", "PATCH pv", "PATCH data"];
    expect(await restore({ items: [] })).toEqual(outcome(0, "has the files of m1/pv", ...writes));
    expect(await restore()).toEqual(outcome(1, "the old files: default/db", ...writes));
  });
});

test("a repeated namespace restore waits for the restore in progress, and fails if an object was not restored", async () => {
  const status = { phase: "Completed", objects: [{ location: "/b", snapshotId: "1" }] };
  const backup = { metadata: { name: "b" }, spec: { target: { location: "/b" } }, status };
  const restore = { metadata: { name: "r" }, spec: { backupName: "b", namespace: { source: "shop", name: "shop" } } };
  const script = {
    "GET backups": [{ items: [backup] }],
    "GET restores": [{ items: [restore] }],
    "GET r": [{ ...restore, status: { phase: "Succeeded", warnings: ["Secret s was not restored: denied"] } }],
  };
  expect(await run("backup restore -n shop", script)).toEqual(outcome(1, "some objects were not restored"));
});

describe("removing images", () => {
  const digest = `sha256:${"1".repeat(64)}`;
  const id = `sha256:${"2".repeat(64)}`;
  const tag = "kubun.local/ns/shop/web:1";
  const pinned = `kubun.local/ns/shop/web@${digest}`;
  const listOf = (...items: object[]) => [{ items, metadata: {} }];
  const imageOf = (name: string, reference: string) => ({
    metadata: { name },
    spec: { reference, id, digest, sizeBytes: 1 },
  });
  const tagged = { "GET shop": listOf(imageOf("tag", tag), imageOf("digest", pinned)) };

  test("prune keeps the images of a running deployment, but not of a finished one", async () => {
    const prune = (phase: string) => {
      const request = { metadata: { namespace: "shop" }, spec: { application: "compose-shop" }, status: { phase } };
      return run("image prune --all -n shop", { ...tagged, "GET releaserequests": [...listOf(request), ...listOf()] });
    };
    expect(await prune("Queued")).toEqual(outcome(1, "running deployment of shop/compose-shop"));
    expect(await prune("Failed")).toEqual(outcome(0, "removed 1 image", "DELETE tag", "DELETE digest"));
  });

  test("prune works right after up -d, whose release has recorded its images", async () => {
    const status = { phase: "Deploying", hasStarted: true };
    const request = { metadata: { namespace: "shop", uid: "1" }, spec: { application: "compose-shop" }, status };
    const prune = (...lists: object[]) => run("image prune --all -n shop", { ...tagged, "GET releaserequests": lists });
    expect(await prune(...listOf(request))).toEqual(outcome(0, "removed 1 image", "DELETE tag", "DELETE digest"));
    expect(await prune(...listOf(), ...listOf(request))).toEqual(outcome(1, "running deployment"));
  });

  test.each([pinned, id])("rm %s needs --force while a release refers to the image", async (image) => {
    const metadata = { namespace: "shop", name: "v1", annotations: { [retainedImagesAnnotation]: `${tag}@${digest}` } };
    const script = { "GET shop": listOf(imageOf("digest", pinned)), "GET configmaps": listOf({ metadata }) };
    expect(await run(`image rm ${image} -n shop`, script)).toEqual(outcome(1, "the release shop/v1"));
    expect(await run(`image rm ${image} -n shop --force`, script)).toEqual(outcome(0, "removed", "DELETE digest"));
  });

  test("rm removes a tag unless a pod depends on the tag itself", async () => {
    const remove = (image: string) => {
      const pod = { metadata: { namespace: "shop", name: "web" }, spec: { containers: [{ image }] } };
      return run(`image rm ${tag} -n shop`, { ...tagged, "GET pods": listOf(pod) });
    };
    expect(await remove(tag)).toEqual(outcome(1, "the Pod shop/web"));
    expect(await remove(`${tag}@${digest}`)).toEqual(outcome(0, "removed", "DELETE tag"));
  });
});
