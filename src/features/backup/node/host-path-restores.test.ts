import { describe, expect, mock, spyOn, test } from "bun:test";
import { type ClientCache, createClient } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { createInMemoryKubeletHost } from "#node/kubelet/memory-host.ts";
import { savedPathAnnotation } from "../api/backups.ts";
import type { OpenRepository } from "../restic/index.ts";
import { HostPathRestores, rejectWhileRestoring } from "./host-path-restores.ts";

const { signal } = new AbortController();
const kubeletDir = "/kubelet";
const target = { path: "/srv/db", isFile: false, sizeBytes: 1, mountPoints: [] };
const repository = { url: "/disk", label: "/disk", password: "", credentials: {} };
const job = { ...target, restoreId: "first", snapshot: { repository, snapshotId: "snapshot" } };

function start() {
  const host = createInMemoryKubeletHost();
  const download = mock<OpenRepository["restore"]>(async () => {});
  const opened: Partial<OpenRepository> = { restore: download };
  const paths = {
    distrust: mock(async (_path: string) => {}),
    check: mock(async (_path: string) => {}),
    accept: mock(async (_path: string) => []),
  };
  return {
    host,
    paths,
    download,
    begin: spyOn(host.storage, "beginHostPathRestore").mockResolvedValue({ state: "staged", stage: "/stage" }),
    end: spyOn(host.storage, "commitHostPathRestore"),
    discard: spyOn(host.storage, "discardHostPathRestore"),
    restores: new HostPathRestores({ host, paths, kubeletDir, restic: { open: () => opened as OpenRepository } }),
  };
}

test("a path that fails its check is unusable for a backup, and the other paths are still inspected", async () => {
  const { host, paths, restores } = start();
  paths.check.mockImplementationOnce(() => Promise.reject(new Error("no answer")));
  await host.makeDirectory("/srv/db", 0o700);
  expect(await restores.inspect({ paths: ["/nas/db", "/srv/db"] }, signal)).toEqual([
    { type: "Unusable", reason: "no answer" },
    { type: "Directory" },
  ]);
});

describe("restoring a host path", () => {
  test("trusts the path's file system only after a successful restore", async () => {
    const { paths, restores, end } = start();
    await restores.restore(job, signal);
    expect(paths.accept).not.toHaveBeenCalled();
    end.mockResolvedValue("restored");
    await restores.restore(job, signal);
    expect(paths.accept.mock.calls).toEqual([[job.path]]);
  });

  test.each([
    ["replaced", true],
    ["restored", false],
  ] as const)("with the result %s runs once, however often the job is retried", async (outcome, setAside) => {
    const { host, restores, download, end, discard } = start();
    end.mockResolvedValue(outcome);
    expect(await Promise.all([job, job].map((each) => restores.restore(each, signal)))).toEqual([
      { setAside },
      { setAside },
    ]);
    await host.makeDirectory(job.path, 0o700);
    await restores.inspect({ paths: [job.path] }, signal);
    await restores.restore(job, signal);
    expect(download.mock.calls).toEqual([["snapshot", "/stage/volume"]]);
    expect(end.mock.calls).toEqual([[{ ...target, inner: "volume", reserved: [kubeletDir] }, "/stage"]]);
    expect(discard.mock.calls).toEqual([["/stage"]]);

    await restores.restore({ ...job, restoreId: "second" }, signal);
    await restores.restore({ ...job, restoreId: "second", path: "/other" }, signal);
    expect(download).toHaveBeenCalledTimes(3);
  });

  test.each([
    ["kept", { isKept: true }],
    ["restored", { setAside: false }],
  ] as const)("downloads nothing if the files are %s", async (state, outcome) => {
    const { restores, begin, download } = start();
    begin.mockResolvedValue({ state });
    expect(await restores.restore(job, signal)).toEqual(outcome);
    expect(download).not.toHaveBeenCalled();
  });

  test("returns the reason for a rejected snapshot, and records nothing", async () => {
    const { host, restores, end } = start();
    end.mockResolvedValue({ refusal: "is forged" });
    expect([await restores.restore(job, signal), host.files.size]).toEqual([{ refusal: "the backup is forged" }, 0]);
  });

  test("replaces nothing without a complete download", async () => {
    const { host, restores, download, end, discard } = start();
    expect(await restores.restore({ ...job, snapshot: undefined }, signal)).toEqual({ needsSnapshot: true });
    download.mockImplementation(() => Promise.reject(new Error("no space")));
    await expect(restores.restore(job, signal)).rejects.toThrow("no space");
    expect([end.mock.calls.length, discard.mock.calls.length, host.files.size]).toEqual([0, 2, 0]);
  });
});

test("host path inspection treats the kubelet directory and the backup target as reserved", async () => {
  const { host, restores } = start();
  const inspect = spyOn(host.storage, "inspectHostPaths");
  expect(await restores.inspect({ paths: ["/srv"] }, signal)).toEqual([{ type: "Missing" }]);
  await restores.inspect({ paths: [], targetDirectory: "/disk" }, signal);
  expect(inspect.mock.calls.map(([{ reserved }]) => reserved)).toStrictEqual([[kubeletDir], [kubeletDir, "/disk"]]);
});

describe("a pod that mounts /srv/db on m1", () => {
  interface State {
    readonly restores?: readonly object[];
    readonly rules?: readonly object[];
    readonly pending?: readonly string[];
    readonly isOffline?: boolean;
  }

  /** Returns why the pod must wait, or `starts`. A list that `state` omits is not served. */
  function verdictOf({ restores, rules, pending = [], isOffline = false }: State, host = createInMemoryKubeletHost()) {
    const transport = async ({ url }: Request) => {
      const items = url.includes("restores") ? restores : rules;
      return items
        ? Response.json({ metadata: {}, items })
        : Response.json({ kind: "Status", reason: "NotFound" }, { status: 404 });
    };
    const client = {
      ...createClient({ transport, userAgent: "test" }),
      cache: { isOffline: () => isOffline } as ClientCache,
    };
    const options = { host, client, kubeletDir, nodeName: "m1", pendingHostPaths: () => pending };
    return rejectWhileRestoring(options, ["/opt", "/srv/db"], signal).then(() => "starts", errorMessage);
  }

  const restore = (spec: object = {}, status?: object) => ({
    restores: [{ spec: { hostPath: { path: "/srv" }, ...spec }, status }],
  });
  const rule = (source: string, action = "Include") => ({
    rules: [{ metadata: { annotations: { [savedPathAnnotation]: source } }, spec: { source, action } }],
  });
  const restoring = "/srv is being restored from a backup";
  const missing =
    '/srv/db is missing on this node but exists in a backup; run "agent volume restore m1:/srv/db", or add --empty to continue without it';

  test.each<[string, State, string]>([
    ["waits for a cluster restore", { pending: ["/other", "/srv"] }, restoring],
    ["waits for a restore without a node", restore(), restoring],
    ["waits for a restore that chose its node", restore({ node: "m2" }, { node: "m1" }), restoring],
    ["ignores a restore on another node", restore({ node: "m2" }), "starts"],
    ["ignores a restore of another path", restore({ hostPath: { path: "/srv/db2" } }), "starts"],
    ["ignores a restore of volumes", restore({ hostPath: undefined }), "starts"],
    ["ignores a finished restore", restore({}, { phase: "Succeeded" }), "starts"],
    ["does not ask the API server in offline mode", { ...restore(), isOffline: true }, "starts"],
    ["waits if the path is only in a backup", rule("m1:/srv/db"), missing],
    ["ignores another node's backup", rule("m2:/srv/db"), "starts"],
    ["ignores another path's backup", rule("m1:/other"), "starts"],
    ["ignores an excluded path", rule("m1:/srv/db", "Exclude"), "starts"],
    ["ignores a path that was never saved", { rules: [{ metadata: {}, spec: { action: "Include" } }] }, "starts"],
  ])("%s", async (_, state, verdict) => {
    expect(await verdictOf(state)).toBe(verdict);
  });

  test.each([
    ["Directory", [], restoring],
    ["Directory", ["lost+found"], restoring],
    ["Directory", ["table", ".kubun-restore"], restoring],
    ["Directory", ["table"], "starts"],
    ["Directory", undefined, "starts"],
    ["File", [], "starts"],
  ] as const)("during a restore, with a %s that lists %j: %s", async (type, names, verdict) => {
    const host = createInMemoryKubeletHost();
    host.list = async () => names ?? Promise.reject(new Error("permission denied"));
    host.storage.inspectHostPaths = async () => [{ type }];
    expect(await verdictOf(restore(), host)).toBe(verdict);
  });

  test.each([
    ["Directory", "starts"],
    ["File", "starts"],
    ["Missing", missing],
  ] as const)("after this machine has seen the path as %s: %s", async (type, verdict) => {
    const { host, restores } = start();
    host.put("/srv/compose.yaml", "");
    spyOn(host.storage, "inspectHostPaths").mockResolvedValueOnce([{ type }]);
    await restores.inspect({ paths: ["/srv/db"] }, signal);
    expect(await verdictOf(rule("m1:/srv/db"), host)).toBe(verdict);
  });

  test("starts in a new subdirectory of a saved path that has files", async () => {
    const host = createInMemoryKubeletHost();
    host.put("/srv/compose.yaml", "");
    expect(await verdictOf(rule("m1:/srv"), host)).toBe("starts");
  });
});
