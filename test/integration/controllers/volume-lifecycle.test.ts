/** Binding, protection, provisioning and deletion of volumes, one controller at a time. */
import { beforeAll, describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeDriver } from "#api/index.ts";
import { localVolumeController, localVolumeProvisioner } from "#control/controllers/local-volumes/provisioner.ts";
import { claimBinder, volumeReleaser } from "#control/controllers/persistentvolume/binder.ts";
import {
  bindCompletedAnnotation,
  boundByControllerAnnotation,
  copyFromAnnotation,
  provisionerAnnotations,
  selectedNodeAnnotation,
} from "#control/controllers/persistentvolume/match.ts";
import {
  attributesClassProtection,
  claimProtection,
  ephemeralClaims,
  volumeProtection,
} from "#control/controllers/persistentvolume/protection.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";
import {
  type FixtureOverrides,
  claimOf,
  apiErrorResponse,
  thirdPartyCsiSource,
  localVolumeLocation,
  nodeOf,
  ownedBy,
  podOf,
  terminating,
  volumeOf,
} from "./storage-objects.ts";

const {
  persistentVolumeClaims: claims,
  persistentVolumes: volumes,
  pods,
  storageClasses,
  volumeAttributesClasses,
} = resourceReferences;
const api = new SharedApiServer();

// Admission would assign the built-in default class.
beforeAll(() => api.remove(storageClasses, "local"));

const reservedFor = (name: string, uid?: string) => ({ claimRef: { namespace: "default", name, uid } });
const copying = (source: string) => ({ annotations: { [copyFromAnnotation]: source } });
const addClass = (name: string, more: object = {}) =>
  api.add(storageClasses, { metadata: { name }, provisioner: localVolumeDriver, ...more });
const reclaimFinalizer = "external-provisioner.volume.kubernetes.io/finalizer";

describe("the PV binder", () => {
  const addFree = ({ metadata, spec }: FixtureOverrides = {}) =>
    api.add(
      volumes,
      volumeOf("v", {
        metadata: { annotations: { own: "kept" }, ...metadata },
        spec: { claimRef: undefined, ...spec },
      }),
    );
  const byController = { [boundByControllerAnnotation]: "yes" };

  test.each([
    ["a free volume", {}, {}, byController, byController],
    ["a named volume", { volumeName: "v" }, {}, {}, byController],
    ["a reserved volume", {}, reservedFor("c"), byController, {}],
  ])("binds %s when it appears, and updates the PV first", async (_, spec, volumeSpec, onClaim, onVolume) => {
    const { metadata } = await api.add(claims, claimOf("c", { spec }));
    const binder = new ControllerStepper(api, claimBinder);
    expect(await binder.settle()).toEqual([]);
    await addFree({ spec: volumeSpec });
    expect(await binder.settle()).toEqual([
      "PUT persistentvolumes/v",
      "PUT persistentvolumeclaims/c",
      "PUT persistentvolumeclaims/c/status",
    ]);
    const claim = await api.get(claims, "c");
    expect(claim.metadata.annotations).toEqual({ [bindCompletedAnnotation]: "yes", ...onClaim });
    expect(claim.status).toEqual({ phase: "Bound", accessModes: ["ReadWriteOnce"], capacity: { storage: "1Ki" } });
    const volume = await api.get(volumes, "v");
    expect(volume.metadata.annotations).toEqual({ own: "kept", ...onVolume });
    expect([claim.spec.volumeName, volume.spec.claimRef!.uid]).toEqual(["v", metadata.uid]);
  });

  const named = { spec: { volumeName: "v" } };
  const taken = 'Warning FailedBinding c: volume "v" already bound to a different claim.';
  const none = "Normal FailedBinding c: no persistent volumes available for this claim and no storage class is set";
  test.each<[string, FixtureOverrides, FixtureOverrides, string[]]>([
    ["another claim's volume", named, { spec: reservedFor("other") }, [taken]],
    ["the volume of an earlier claim with the same name", named, { spec: reservedFor("c", "old") }, [taken]],
    [
      "a small volume",
      named,
      { spec: { capacity: { storage: "1" } } },
      ['Warning VolumeMismatch c: Cannot bind to requested volume "v": requested PV is too small'],
    ],
    [
      "a volume of another class",
      { spec: { storageClassName: "manual" } },
      {},
      ["Warning ProvisioningFailed c: no volume plugin matched name: kubernetes.io/no-provisioner"],
    ],
    ["a reserved volume that is too small", {}, { spec: { ...reservedFor("c"), capacity: { storage: "1" } } }, [none]],
    ["a reserved block volume", {}, { spec: { ...reservedFor("c"), volumeMode: "Block" } }, [none]],
    ["a reserved read-only volume", {}, { spec: { ...reservedFor("c"), accessModes: ["ReadOnlyMany"] } }, [none]],
    [
      "a claim whose class does not exist",
      { spec: { storageClassName: "longhorn" } },
      {},
      ['Warning ProvisioningFailed c: storageclass.storage.k8s.io "longhorn" not found'],
    ],
    ["an incomplete copy", {}, { metadata: copying("localVolumes/a") }, []],
    ["a terminating claim", { metadata: terminating }, {}, []],
    [
      "before the first consumer",
      { spec: { storageClassName: "late" } },
      { spec: { storageClassName: "late" } },
      ["Normal WaitForFirstConsumer c: waiting for first consumer to be created before binding"],
    ],
  ])("does not bind %s", async (_, claim, volume, events) => {
    await addClass("manual", { provisioner: "kubernetes.io/no-provisioner" });
    await addClass("late", { volumeBindingMode: "WaitForFirstConsumer" });
    await api.add(claims, claimOf("c", claim));
    await addFree(volume);
    const binder = new ControllerStepper(api, claimBinder);
    expect([await binder.settle(), binder.events]).toEqual([[], events]);
  });

  test("binds no existing PV after the scheduler has requested provisioning", async () => {
    await addClass("late", { volumeBindingMode: "WaitForFirstConsumer" });
    const spec = { storageClassName: "late" };
    await api.add(claims, claimOf("c", { metadata: { annotations: { [selectedNodeAnnotation]: "m2" } }, spec }));
    await addFree({ spec });
    expect(await new ControllerStepper(api, claimBinder).settle()).toEqual(["PUT persistentvolumeclaims/c"]);
  });

  test("keeps a binding whose volume changes, and reports a lost volume", async () => {
    await addClass("late", { volumeBindingMode: "WaitForFirstConsumer" });
    await api.add(claims, claimOf("c", { spec: { storageClassName: "late" } }));
    await addFree({ spec: { ...reservedFor("c"), storageClassName: "late" } });
    const binder = new ControllerStepper(api, claimBinder);
    await binder.settle();
    await addClass("unrelated");
    expect(await binder.sync()).toEqual([]);
    await api.patch(volumes, "v", { spec: { claimRef: null, capacity: { storage: "1" } } });
    expect(await binder.settle()).toEqual(["PUT persistentvolumes/v"]);
    await api.remove(volumes, "v");
    await binder.settle();
    expect((await api.get(claims, "c")).status!.phase).toBe("Lost");
    expect(binder.events).toEqual([
      "Warning ClaimLost c: Bound claim has lost its PersistentVolume. Data on the volume is lost!",
    ]);
  });

  test.each([{}, { volumeName: "v" }, { volumeName: "gone" }])(
    "marks a previously bound PVC with %j as Lost",
    async (spec) => {
      await api.add(claims, claimOf("c", { metadata: { annotations: { [bindCompletedAnnotation]: "yes" } }, spec }));
      await addFree({ spec: reservedFor("other", "other") });
      await new ControllerStepper(api, claimBinder).settle();
      expect((await api.get(claims, "c")).status).toEqual({ phase: "Lost" });
    },
  );

  test("prefers a matching PV to a new default StorageClass, and reserves shared PVs for PVCs that need them", async () => {
    await api.add(claims, claimOf("c", { spec: { storageClassName: undefined } }));
    const annotations = { "storageclass.kubernetes.io/is-default-class": "true" };
    await addClass("fast", { metadata: { name: "fast", annotations } });
    await addFree({ metadata: { name: "shared" }, spec: { accessModes: ["ReadWriteOnce", "ReadWriteMany"] } });
    await addFree({ spec: { capacity: { storage: "1Gi" } } });
    await new ControllerStepper(api, claimBinder).settle();
    expect((await api.get(claims, "c")).spec.volumeName).toBe("v");
  });

  test("assigns a new default StorageClass only to classless PVCs, and requests provisioning once", async () => {
    const spec = { storageClassName: undefined };
    await api.add(claims, claimOf("c", { spec }));
    await api.add(claims, claimOf("empty"));
    await api.add(
      claims,
      claimOf("beta", { spec, metadata: { annotations: { "volume.beta.kubernetes.io/storage-class": "old" } } }),
    );
    const binder = new ControllerStepper(api, claimBinder);
    await binder.settle();
    await addClass("fast", {
      metadata: { name: "fast", annotations: { "storageclass.kubernetes.io/is-default-class": "true" } },
    });
    expect(await binder.settle()).toEqual(["PUT persistentvolumeclaims/c", "PUT persistentvolumeclaims/c"]);
    const annotations = Object.fromEntries(provisionerAnnotations.map((key) => [key, localVolumeDriver]));
    expect(await api.get(claims, "c")).toMatchObject({ metadata: { annotations }, spec: { storageClassName: "fast" } });
    expect(binder.events.at(-1)).toStartWith("Normal ExternalProvisioning c: Waiting for a volume to be created");
  });
});

describe("the PV release controller", () => {
  const phases = async () =>
    Object.fromEntries(
      (await api.client.list(volumes, {})).items.map(({ metadata, status }) => [metadata.name, status!.phase]),
    );

  test("releases a PV only if its PVC was deleted or recreated, or was bound elsewhere after provisioning", async () => {
    const { uid } = (await api.add(claims, claimOf("c", { spec: { volumeName: "own" } }))).metadata;
    const unbound = await api.add(claims, claimOf("unbound"));
    const deleted = { persistentVolumeReclaimPolicy: "Delete" };
    const metadata = { annotations: { "pv.kubernetes.io/provisioned-by": localVolumeDriver } };
    await api.add(volumes, volumeOf("provisioned", { metadata, spec: { ...reservedFor("c", uid), ...deleted } }));
    const specs = {
      free: { claimRef: undefined },
      reserved: reservedFor("future"),
      own: reservedFor("c", uid),
      binding: reservedFor("unbound", unbound.metadata.uid),
      surplus: { ...reservedFor("c", uid), ...deleted },
      undeletable: { ...reservedFor("gone", "gone"), ...deleted, csi: undefined, nfs: { server: "nas", path: "/" } },
      earlier: reservedFor("unbound", "old"),
    };
    for (const [name, spec] of Object.entries(specs)) await api.add(volumes, volumeOf(name, { spec, status: {} }));
    const releaser = new ControllerStepper(api, volumeReleaser);
    await releaser.settle();
    const expected = {
      free: "Available",
      reserved: "Available",
      own: "Bound",
      binding: "Bound",
      surplus: "Available",
      provisioned: "Released",
      undeletable: "Failed",
      earlier: "Released",
    };
    expect<object>(await phases()).toEqual(expected);
    await api.remove(claims, "c");
    await releaser.settle();
    expect<object>(await phases()).toEqual({ ...expected, own: "Released" });
  });

  test("does a live lookup before releasing a PV whose PVC is not in the cache", async () => {
    await api.add(volumes, volumeOf("v", { spec: reservedFor("c", "new") }));
    const releaser = new ControllerStepper(api, volumeReleaser);
    releaser.intercept = (line) =>
      line === "GET persistentvolumeclaims/c" && Response.json(claimOf("c", { metadata: { uid: "new" } }));
    expect(await releaser.settle()).toEqual([]);
    releaser.intercept = (line) => line.startsWith("GET") && apiErrorResponse(500, "InternalError");
    await expect(releaser.reconcile("v")).rejects.toThrow("InternalError");
  });
});

describe("storage object in-use protection", () => {
  test("keeps a deleted PVC only while a scheduled pod uses it", async () => {
    await api.add(claims, claimOf("live"));
    const users = {
      running: {},
      unscheduled: { spec: { nodeName: "" } },
      finished: { status: { phase: "Failed" } },
      foreign: { metadata: { namespace: "kube-public" } },
    };
    for (const [name, changes] of Object.entries(users)) {
      await api.add(claims, claimOf(name, { metadata: terminating }));
      await api.add(pods, podOf(name, [name], changes));
    }
    const controller = new ControllerStepper(api, claimProtection);
    expect(await controller.settle()).toHaveLength(2);
    expect(await api.names(claims)).toEqual(["finished (terminating)", "live", "running (terminating)"]);
    await api.remove(pods, "finished");
    await api.remove(pods, "running");
    await controller.settle();
    expect(await api.names(claims)).toEqual(["live"]);
  });

  test("keeps a PVC for a pod that the informer has not seen", async () => {
    await api.add(claims, claimOf("c", { metadata: terminating }));
    await api.add(pods, podOf("other", []));
    const controller = new ControllerStepper(api, claimProtection);
    await controller.sync();
    await api.add(pods, podOf("new", ["c"]));
    await controller.reconcileStale("default/c");
    expect(controller.writes).toEqual([]);
  });

  test("keeps a deleted volume while it is bound", async () => {
    await api.add(volumes, volumeOf("bound", { metadata: terminating }));
    await api.add(volumes, volumeOf("live", { status: { phase: "Released" } }));
    await api.add(volumes, volumeOf("released", { metadata: terminating, status: { phase: "Released" } }));
    expect(await new ControllerStepper(api, volumeProtection).settle()).toEqual(["PATCH persistentvolumes/released"]);
    expect(await api.names(volumes)).toEqual(["bound (terminating)", "live"]);
  });

  test("keeps a deleted VolumeAttributesClass while a PVC or a volume names it", async () => {
    for (const name of ["current", "live", "target", "unused", "volume", "wanted"]) {
      const metadata = { name, ...(name !== "live" && terminating) };
      await api.add(volumeAttributesClasses, { metadata, driverName: "example.com", parameters: { iops: "1" } });
    }
    const modifyVolumeStatus = { status: "Pending", targetVolumeAttributesClassName: "target" };
    await api.add(claims, claimOf("plain"));
    await api.add(
      claims,
      claimOf("c", {
        spec: { volumeAttributesClassName: "wanted" },
        status: { currentVolumeAttributesClassName: "current", modifyVolumeStatus },
      }),
    );
    await api.add(volumes, volumeOf("v", { spec: { volumeAttributesClassName: "volume" } }));
    const controller = new ControllerStepper(api, attributesClassProtection);
    expect(await controller.settle()).toEqual(["PATCH volumeattributesclasses/unused"]);
    await api.remove(claims, "c");
    await api.remove(volumes, "v");
    await controller.settle();
    expect(await api.names(volumeAttributesClasses)).toEqual(["live"]);
  });
});

describe("an ephemeral volume", () => {
  const metadata = { labels: { app: "db" }, annotations: { note: "scratch" } };
  const spec = { volumes: [{ name: "tmp", ephemeral: { volumeClaimTemplate: { metadata, spec: claimOf("").spec } } }] };

  test("gets a PVC that its pod owns, unless the pod has terminated", async () => {
    const { uid } = (await api.add(pods, podOf("db", [], { spec }))).metadata;
    await api.add(pods, podOf("leaving", [], { spec, metadata: terminating }));
    await api.add(pods, podOf("done", [], { spec, status: { phase: "Succeeded" } }));
    await api.add(pods, podOf("plain", [], { spec: { automountServiceAccountToken: false } }));
    const controller = new ControllerStepper(api, ephemeralClaims);
    expect([await controller.settle(), controller.events]).toEqual([["POST persistentvolumeclaims"], []]);
    const owner = { apiVersion: "v1", kind: "Pod", name: "db", uid, controller: true, blockOwnerDeletion: true };
    expect((await api.get(claims, "db-tmp")).metadata).toMatchObject({ ...metadata, ownerReferences: [owner] });
  });

  test.each([{}, ownedBy("Pod")])("never adopts an existing PVC with the metadata %j", async (existing) => {
    await api.add(pods, podOf("db", [], { spec }));
    const controller = new ControllerStepper(api, ephemeralClaims);
    await controller.sync();
    const claim = await api.add(claims, claimOf("db-tmp", { metadata: existing }));
    await controller.reconcileStale("default/db");
    expect(await api.get(claims, "db-tmp")).toMatchObject(claim);
    expect(controller.events).toEqual([
      'Warning FailedBinding db: PVC "db-tmp" was not created for pod "db" (pod is not owner)',
    ]);
  });
});

describe("the local provisioner", () => {
  const requested = { [provisionerAnnotations[0]]: localVolumeDriver };

  async function provision({ metadata, spec }: FixtureOverrides = {}, storageClass: object = {}) {
    await addClass("disk", storageClass);
    await api.add(resourceReferences.nodes, nodeOf("m2"));
    const annotations = { ...requested, [selectedNodeAnnotation]: "m2" };
    const claim = await api.add(
      claims,
      claimOf("c", { metadata: { annotations, ...metadata }, spec: { storageClassName: "disk", ...spec } }),
    );
    const controller = new ControllerStepper(api, localVolumeProvisioner);
    return { controller, result: await controller.reconcile("default/c"), name: `pvc-${claim.metadata.uid}` };
  }

  test.each([
    ["Delete", [reclaimFinalizer]],
    ["Retain", []],
  ] as const)(
    "creates one volume with the reclaim policy %s on the selected node",
    async (reclaimPolicy, finalizers) => {
      const { controller, name } = await provision({}, { reclaimPolicy });
      const volume = await api.get(volumes, name);
      expect([localVolumeLocation(volume), volume.spec.persistentVolumeReclaimPolicy]).toEqual([
        `m2/${name}`,
        reclaimPolicy,
      ]);
      expect(volume.metadata.finalizers).toEqual([...finalizers, "kubernetes.io/pv-protection"]);
      await controller.reconcileStale("default/c");
      await controller.reconcile("default/c");
      expect([controller.writes, controller.events]).toEqual([
        [],
        [`Normal ProvisioningSucceeded c: Successfully provisioned volume ${name}`],
      ]);
    },
  );

  test.each<[string, FixtureOverrides, string?]>([
    ["another provisioner's class", { spec: { storageClassName: "other" } }],
    ["an unknown class", { spec: { storageClassName: "unknown" } }],
    ["a claim that names a volume", { spec: { volumeName: "v" } }],
    ["a claim that the binder has not passed on", { metadata: { annotations: undefined } }],
    ["a terminating claim", { metadata: terminating }],
    [
      "a class with noexec",
      { spec: { storageClassName: "strict" } },
      "local volumes do not support the mount option noexec",
    ],
    ["a block device", { spec: { volumeMode: "Block" } }, "local volumes cannot have volumeMode Block"],
    [
      "a claim without a node",
      { metadata: { annotations: requested } },
      "local volumes need a class with volumeBindingMode WaitForFirstConsumer",
    ],
  ])("creates nothing for %s", async (...[, changes, message]) => {
    await addClass("other", { provisioner: "example.com/disks" });
    await addClass("strict", { provisioner: localVolumeDriver, mountOptions: ["noatime", "noexec"] });
    const { controller } = await provision(changes);
    expect([controller.writes, controller.events]).toEqual([
      [],
      message ? [`Warning ProvisioningFailed c: ${message}`] : [],
    ]);
  });

  test("returns a claim to the scheduler if the selected node does not exist", async () => {
    await provision({ metadata: { annotations: { ...requested, [selectedNodeAnnotation]: "gone" } } });
    expect([await api.names(volumes), (await api.get(claims, "c")).metadata.annotations]).toEqual([[], requested]);
  });

  test("copies each access mode once, because no quota limits a volume's size in the store", async () => {
    const { name } = await provision({ spec: { accessModes: Array(100).fill("ReadWriteOnce") } });
    expect((await api.get(volumes, name)).spec.accessModes).toEqual(["ReadWriteOnce"]);
  });

  test("waits for a data source, and puts the copy on the source's node", async () => {
    const { controller, result, name } = await provision({
      spec: { dataSourceRef: { kind: "PersistentVolumeClaim", name: "data" } },
    });
    expect([result, controller.writes]).toEqual([{ requeueAfterMs: 2_000 }, []]);
    const { metadata } = await api.add(
      claims,
      claimOf("data", { spec: { volumeName: "data" }, status: { phase: "Bound" } }),
    );
    await api.add(volumes, volumeOf("data", { spec: reservedFor("data", metadata.uid) }));
    await controller.reconcile("default/c");
    const volume = await api.get(volumes, name);
    expect(localVolumeLocation(volume)).toBe(`m1/${name}`);
    expect(volume.metadata).toMatchObject(copying("localVolumes/data"));
  });
});

describe("a local volume", () => {
  const add = (name: string, policy: string, phase: string, { metadata, spec }: FixtureOverrides = {}) =>
    api.add(
      volumes,
      volumeOf(name, { metadata, spec: { persistentVolumeReclaimPolicy: policy, ...spec }, status: { phase } }),
    );
  const held = { finalizers: [reclaimFinalizer] };
  const removal = "DELETE nodes/m1/proxy/localVolumes/v";
  const unused = { metadata: { annotations: undefined } };
  const handOver = "POST deletedclaims";
  const patch = "PATCH persistentvolumes/v";

  function start() {
    const controller = new ControllerStepper(api, localVolumeController);
    const kubelet = { status: 200, query: "" };
    controller.intercept = (line, { url }) => {
      if (!line.includes("/proxy/")) return undefined;
      kubelet.query = new URL(url).search;
      return new Response("", { status: kubelet.status });
    };
    return { controller, kubelet };
  }

  test.each<[string, string, FixtureOverrides, string[], boolean]>([
    ["Delete", "Released", { metadata: held }, [handOver, "DELETE persistentvolumes/v"], true],
    ["Delete", "Released", { metadata: { ...held, ...terminating } }, [handOver, patch], false],
    ["Delete", "Released", unused, [removal, "DELETE persistentvolumes/v"], false],
    ["Delete", "Released", { spec: thirdPartyCsiSource }, [], false],
    ["Delete", "Bound", { metadata: { annotations: undefined } }, [patch], true],
    ["Delete", "Bound", { metadata: terminating }, [], false],
    ["Delete", "Bound", { metadata: { ...held, ...terminating } }, [], true],
    ["Delete", "Available", { metadata: held }, [], true],
    ["Delete", "Available", { metadata: { ...held, ...terminating } }, [patch], false],
    ["Retain", "Released", {}, [], false],
    ["Retain", "Released", { metadata: { ...held, ...terminating } }, [patch], false],
    ["Retain", "Released", { metadata: copying("localVolumes/a") }, [removal, "DELETE persistentvolumes/v"], false],
  ])(
    "with reclaim policy %s, phase %s and %j triggers the requests %j",
    async (policy, phase, changes, writes, hasFinalizer) => {
      await add("v", policy, phase, changes);
      const { controller } = start();
      expect(await controller.reconcile("v")).toBeUndefined();
      expect(controller.writes).toEqual(writes);
      expect((await api.get(volumes, "v")).metadata.finalizers!.includes(reclaimFinalizer)).toBe(hasFinalizer);
    },
  );

  test("remains while it is being moved, because its directory may be incomplete", async () => {
    await add("v", "Delete", "Released", { metadata: { annotations: { "local.kubun.dev/active-move": "move" } } });
    const { controller } = start();
    await expect(controller.reconcile("v")).rejects.toThrow("being moved");
    expect(controller.writes).toEqual([]);
  });

  test("is deleted only after its copy is complete", async () => {
    await add("v", "Delete", "Released");
    await add("copy", "Delete", "Bound", { metadata: { ...held, ...copying("localVolumes/v") } });
    const { controller, kubelet } = start();
    kubelet.status = 202;
    expect(await controller.settle()).toEqual(["PUT nodes/m1/proxy/localVolumes/copy"]);
    expect(kubelet.query).toBe("?kind=localVolumes&handle=v&sizeBytes=1024&used=true");
    expect(await controller.reconcile("copy")).toEqual({ requeueAfterMs: 0 });
    kubelet.status = 200;
    expect(await controller.reconcile("copy")).toBeUndefined();
    expect(await controller.settle()).toContain(handOver);
  });

  test("is populated from a snapshot on its node, which does not block a volume of the same name", async () => {
    await add("v", "Delete", "Released");
    await add("copy", "Delete", "Bound", { metadata: copying("localSnapshots/v") });
    const { controller, kubelet } = start();
    await controller.reconcile("v");
    expect(controller.writes).toContain(handOver);
    await controller.reconcile("copy");
    expect(kubelet.query).toBe("?kind=localSnapshots&handle=v&sizeBytes=1024&used=true");
  });

  test("remains if its files cannot be deleted, but can no longer be cloned", async () => {
    await add("v", "Delete", "Released", unused);
    const { controller, kubelet } = start();
    kubelet.status = 500;
    await expect(controller.reconcile("v")).rejects.toThrow("500");
    expect(controller.writes).toEqual([removal]);
    await add("copy", "Delete", "Bound", { metadata: copying("localVolumes/v") });
    await expect(controller.reconcile("copy")).rejects.toThrow("the data source has been deleted");
    expect(controller.events).toEqual([
      "Warning VolumeFailedDelete v: the server answered 500",
      "Warning ProvisioningFailed copy: the data source has been deleted",
    ]);

    await api.remove(volumes, "v");
    await controller.reconcile("v");
    await add("v", "Delete", "Bound");
    kubelet.status = 200;
    expect(await controller.reconcile("copy")).toBeUndefined();
  });
});

test("the protection finalizer is restored after an update removes it", async () => {
  await api.add(claims, claimOf("c"));
  await api.add(volumes, volumeOf("c"));
  await api.patch(claims, "c", { metadata: { finalizers: null } });
  await api.patch(volumes, "c", { metadata: { finalizers: null } });
  expect(await new ControllerStepper(api, claimProtection).settle()).toEqual(["PATCH persistentvolumeclaims/c"]);
  expect(await new ControllerStepper(api, volumeProtection).settle()).toEqual(["PATCH persistentvolumes/c"]);
});

test("a recreated pod gets its ephemeral PVC once the old one is gone", async () => {
  await api.add(claims, claimOf("db-0-scratch"));
  const ephemeral = { volumeClaimTemplate: { spec: claimOf("").spec } };
  await api.add(pods, podOf("db-0", [], { spec: { volumes: [{ name: "scratch", ephemeral }] } }));
  const controller = new ControllerStepper(api, ephemeralClaims);
  expect(await controller.settle()).toEqual([]);
  await api.remove(claims, "db-0-scratch");
  expect(await controller.settle()).toEqual(["POST persistentvolumeclaims"]);
});
