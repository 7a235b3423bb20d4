/** The images and the size limits of a namespace restore. restores.test.ts covers its objects and volumes. */
import { expect, mock, spyOn, test } from "bun:test";
import { releaseOfLabel } from "#api/application/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { restoreNamespace } from "#features/backup/controllers/restore/restore-namespace.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import * as base from "#lib/base/index.ts";
import { backupOf } from "../../support/backup-objects.ts";
import { liveMeta } from "../../support/live-objects.ts";
import { SharedApiServer } from "../controllers/stepper.ts";
import { bucket, createEngine } from "./stored-backups.ts";

const api = new SharedApiServer();
const { configMaps, secrets } = resourceReferences;
const mib = 2 ** 20;
const imageOf = (namespace: string) => `kubun.local/ns/${namespace}/web:1`;
const objectOf = (kind: string, name: string, fields: object, labels?: object) =>
  JSON.stringify({ apiVersion: "v1", kind, metadata: { namespace: "shop", name, uid: name, labels }, ...fields });

/** Restores the namespace `shop` as `default`. */
async function restore(lines: readonly string[], hasImages = true) {
  const { engine, store } = await createEngine(api);
  store(`${bucket} _cluster`, { id: "1", content: lines.map((line) => `${line}\n`).join("") });
  const load = mock(async (_archive: unknown, _selection?: object) => ({
    names: [],
    skipped: [{ reference: "web", reason: "damaged" }],
  }));
  const context = {
    world: createFakeWorld(),
    client: api.client,
    signal: new AbortController().signal,
    engine: { ...engine, images: { architecture: "amd64", archive: mock(), load } },
  };
  const copies = [{ location: bucket, snapshotId: "1" }];
  const spec = { backupName: "b1", namespace: { source: "shop", name: "default" } };
  const { warnings } = await restoreNamespace(
    context,
    { metadata: liveMeta(), spec },
    backupOf(1, { objects: copies, images: hasImages ? copies : undefined }),
  );
  return { warnings, selections: load.mock.calls.map(([, selection]) => selection) };
}

test.each<[string[], boolean, string[] | undefined]>([
  [["nginx"], true, undefined],
  [[imageOf("shop")], false, undefined],
  [["nginx", imageOf("shop")], true, []],
  [["a@sha256:1", "b@sha256:1"], true, ["sha256:1"]],
])("a pod with %j, from a backup with images (%p), loads the digests %j", async (images, hasImages, digests) => {
  const pod = objectOf("Pod", "web", {
    spec: { containers: images.map((image, index) => ({ name: `c${index}`, image })) },
  });
  expect(await restore([pod], hasImages)).toEqual(
    digests
      ? {
          selections: [{ source: "shop", target: "default", digests }],
          warnings: ["the image web was not loaded: damaged"],
        }
      : { selections: [], warnings: [] },
  );
});

test("the copy's releases refer to its own images, and other Secrets are unchanged", async () => {
  const release = { [releaseOfLabel]: "shop" };
  const dataOf = (namespace: string) => ({
    manifests: btoa(JSON.stringify([{ metadata: {}, image: imageOf(namespace) }])),
  });
  const data = dataOf("shop");
  await restore([
    objectOf("Secret", "release", { data }, release),
    objectOf("Secret", "empty", {}, release),
    objectOf("Secret", "other", { data }),
    objectOf("ConfigMap", "record", { data: { text: imageOf("shop") } }, release),
  ]);
  expect((await api.get(secrets, "release")).data).toEqual(dataOf("default"));
  expect((await api.get(secrets, "other")).data).toEqual(data);
  expect((await api.get(configMaps, "record")).data).toEqual({ text: imageOf("default") });
});

test.each([
  [256 * mib, "restored"],
  [256 * mib + 1, "the namespace is too large"],
])("with objects of %d characters: %s", async (length, outcome) => {
  // The line only claims its length, so that the test needs no memory.
  const line = { length };
  using linesOf = spyOn(base, "linesOf").mockReturnValue([line] as never);
  using _ = spyOn(base, "parseJson").mockImplementation((text: unknown) =>
    JSON.parse(text === line ? objectOf("ConfigMap", "a", {}) : String(text)),
  );
  expect(await restore([]).then(() => "restored", String)).toContain(outcome);
  expect(linesOf).toHaveBeenCalledWith(expect.anything(), 8 * mib);
});
