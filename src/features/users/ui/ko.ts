/** Korean texts for the users page. */
import type { userEnglish } from "./en.ts";

export const userKorean: typeof userEnglish = {
  users: "사용자",
  userCredentials: "자격 증명",
  addUserHint: "사람 또는 CI 작업을 추가하려면:",
  credentialStates: { active: "유효", expired: "만료됨", revoked: "폐기됨", invalid: "CA 교체됨" },
  credentialExpires: "만료",
  credentialLastUsed: "마지막 사용",
  revoke: "폐기",
  revokePrompt: (name) => `${name} 사용자의 자격 증명을 폐기할까요?`,
  revokeText:
    "이 사용자의 모든 kubeconfig, 세션, 조인 토큰을 더 이상 사용할 수 없습니다. 본인이라면 접근 권한을 잃습니다.",
  userRevoked: (name) =>
    `${name} 사용자의 자격 증명을 폐기했습니다. 이 사용자가 얻은 ServiceAccount 토큰과 Secret은 계속 유효합니다.`,
  unconfirmedNodes: "다시 연결될 때 적용하는 노드:",
  remainingCredentials: "이 사용자가 요청한 유효한 자격 증명:",
  cleanupFailures: "정리에 실패했습니다:",
  publicBindings: "모든 사용자에게 적용되는 바인딩:",
  remainingBindings: "이 사용자를 아직 참조하는 바인딩:",
};
