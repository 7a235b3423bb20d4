import { expect, test } from "bun:test";
import { anonymousClaimName, anonymousClaimNameAt } from "./anonymous-volumes.ts";

const first = anonymousClaimName("dl", "/data");

test.each([
  [[first], first],
  [[first, `${first}-2`], `${first}-3`],
])("a claim that a network's owner holds is reused only if it is the newest: %j", (names, expected) => {
  const claims = names.map((name) => ({ metadata: { name }, spec: { volumeName: name } }));
  const volumes = [{ name: "held", persistentVolumeClaim: { claimName: first } }];
  const owner = { kind: "Deployment", metadata: {}, spec: { template: { spec: { containers: [{}], volumes } } } };
  const deployed = { claims, workloads: [owner] } as never;
  expect(anonymousClaimNameAt(deployed, { service: "dl", path: "/data", isRenewed: false })).toBe(expected);
});
