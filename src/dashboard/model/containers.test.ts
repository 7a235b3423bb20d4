import { expect, test } from "bun:test";
import { requiredPodDependencies } from "#api/index.ts";
import type { PodSpec } from "#api/types/core.v1.ts";
import { mountsOf, envVarSummaryOf } from "./containers.ts";

test.each([
  ["DB_PASSWORD", "x", true],
  ["DATABASE_URL", "postgres://shop:x@db/shop", true],
  ["CONNECTION", "Server=db;Password=x", true],
  ["DATABASE_URL", "postgres://db/shop", false],
  ["LOG_LEVEL", "debug", false],
])("the environment variable %s=%s is masked: %p", (name, value, isSensitive) => {
  expect(envVarSummaryOf({ name, value })).toEqual({ name, value, isSensitive });
});

const spec: PodSpec = {
  containers: [
    {
      name: "web",
      env: [{ name: "A", valueFrom: { secretKeyRef: { name: "env", key: "a" } } }],
      envFrom: [{ secretRef: { name: "env" } }, { configMapRef: { name: "extra", optional: true } }],
      volumeMounts: [
        { name: "data", mountPath: "/data" },
        { name: "host", mountPath: "/certs", readOnly: true },
      ],
    },
  ],
  volumes: [
    { name: "data", persistentVolumeClaim: { claimName: "web-data" } },
    { name: "host", hostPath: { path: "/srv/certs" } },
  ],
};

test("volume mounts show their volume sources", () => {
  expect(mountsOf(spec.containers[0]!, spec)).toEqual([
    { path: "/data", isReadOnly: false, source: { kind: "PersistentVolumeClaim", name: "web-data" } },
    { path: "/certs", isReadOnly: true, source: "hostPath /srv/certs" },
  ]);
});

test("lists each object that a pod references once, excluding optional references", () => {
  expect(requiredPodDependencies(spec)).toEqual([
    { kind: "PersistentVolumeClaim", name: "web-data" },
    { kind: "Secret", name: "env" },
  ]);
});
