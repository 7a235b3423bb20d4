import { expect, test } from "bun:test";
import { type CdiSpec, injectDevices, emptyDeviceInjection } from "./cdi.ts";

const spec: CdiSpec = {
  kind: "example.com/gpu",
  devices: [
    {
      name: "g0",
      containerEdits: {
        env: ["GPU=0", "OPTIONS=a=b"],
        deviceNodes: [{ path: "/dev/gpu", hostPath: "/dev/gpu0", fileMode: 0o660, gid: 44 }],
      },
    },
    {
      name: "g1",
      containerEdits: {
        deviceNodes: [{ path: "/dev/gpu1" }],
        additionalGids: [44],
        hooks: [{ hookName: "createContainer", path: "/bin/hook", args: ["hook", "now"], timeout: 5 }],
      },
    },
  ],
  containerEdits: { mounts: [{ hostPath: "/opt/gpu", containerPath: "/gpu", options: ["ro", "bind"] }] },
};

test("CDI containerEdits are applied per device, and spec-level edits only once", () => {
  const names = ["example.com/gpu=g0", "example.com/gpu=g1", "example.com/gpu=g0"];
  expect(injectDevices([spec], names)).toEqual({
    env: [
      { name: "GPU", value: "0" },
      { name: "OPTIONS", value: "a=b" },
    ],
    mounts: [{ hostPath: "/opt/gpu", containerPath: "/gpu", readOnly: true, propagation: "private" }],
    devices: [
      { hostPath: "/dev/gpu0", containerPath: "/dev/gpu", mode: 0o660, gid: 44 },
      { hostPath: "/dev/gpu1", containerPath: "/dev/gpu1" },
    ],
    groups: [44],
    hooks: [{ path: "/bin/hook", args: ["hook", "now"], env: [], timeoutMs: 5000 }],
  });
  expect(injectDevices([spec], [])).toEqual(emptyDeviceInjection);
});

test("the last CDI spec for a device wins", () => {
  const later: CdiSpec = {
    kind: "example.com/gpu",
    devices: [{ name: "g0", containerEdits: { env: ["GPU=new"] } }],
  };
  expect(injectDevices([spec, later], ["example.com/gpu=g0"]).env).toEqual([{ name: "GPU", value: "new" }]);
});

test("a device without a CDI spec, or with unsupported edits, is rejected", () => {
  expect(() => injectDevices([spec], ["example.com/gpu=g0", "example.com/gpu=g7", "x.y/z=1"])).toThrow(
    "unresolvable CDI devices example.com/gpu=g7, x.y/z=1",
  );
  const asking = (containerEdits: object) => ({ kind: "a.b/c", devices: [{ name: "d", containerEdits }] }) as CdiSpec;
  const refusal = (containerEdits: object) => () => injectDevices([asking(containerEdits)], ["a.b/c=d"]);
  expect(refusal({ netDevices: [] })).toThrow("does not support netDevices");
  expect(refusal({ hooks: [{ hookName: "poststop", path: "/x" }] })).toThrow("does not support poststop");
});
