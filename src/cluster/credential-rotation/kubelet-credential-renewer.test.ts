import { expect, mock, test } from "bun:test";
import { KubeletCredentialRenewer } from "./kubelet-credential-renewer.ts";

const notice = { rotation: { id: "1", phase: "tokens", newCas: "" }, tokenKeyId: "new" } as const;

test("refreshes tokens until all pods have new ones, and reports at most 200 pods", async () => {
  const refreshTokens = mock(async (): Promise<string[]> => []).mockResolvedValueOnce(Array(201).fill("pod"));
  const renewer = new KubeletCredentialRenewer({
    closeQuarantinedStreams: mock(),
    refreshTokens,
    replaceNetworkKeys: async () => true,
  });
  const follow = async () => [(await renewer.follow(notice))?.length, renewer.hasTokensOf(notice)];
  expect([await follow(), await follow(), await follow()]).toEqual([
    [200, false],
    [0, true],
    [0, true],
  ]);
  expect([refreshTokens.mock.calls.length, renewer.hasTokensOf({})]).toEqual([2, true]);
});

test.each([
  ["outside a rotation", { rotation: undefined }, true],
  ["in another phase", { rotation: { ...notice.rotation, phase: "authorities" } }, true],
  ["without the new token key", { tokenKeyId: undefined }, true],
  ["with old network keys", {}, false],
] as const)("reports nothing %s", async (_, changes, hasNewKeys) => {
  const renewer = new KubeletCredentialRenewer({
    closeQuarantinedStreams: mock(),
    refreshTokens: async () => [],
    replaceNetworkKeys: async () => hasNewKeys,
  });
  expect(await renewer.follow({ ...notice, ...changes })).toBeUndefined();
});
