import { expect, test } from "bun:test";
import { requiredSourcesOf } from "#api/index.ts";
import type { PodSpec } from "#api/types/core.v1.ts";
import { mountsOf, envVarSummaryOf } from "./containers.ts";

test.each([
  ["DB_PASSWORD", "x", true],
  ["DATABASE_URL", "postgres://shop:x@db/shop", true],
  ["CONNECTION", "Server=db;Password=x", true],
  ["DATABASE_URL", "postgres://db/shop", false],
  ["LOG_LEVEL", "debug", false],
])("%s=%s is hidden: %p", (name, value, isSensitive) => {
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

test("mounts name their sources", () => {
  expect(mountsOf(spec.containers[0]!, spec)).toEqual([
    { path: "/data", isReadOnly: false, source: { kind: "PersistentVolumeClaim", name: "web-data" } },
    { path: "/certs", isReadOnly: true, source: "hostPath /srv/certs" },
  ]);
});

test("a pod requires each of its sources once, except optional ones", () => {
  expect(requiredSourcesOf(spec)).toEqual([
    { kind: "PersistentVolumeClaim", name: "web-data" },
    { kind: "Secret", name: "env" },
  ]);
});
