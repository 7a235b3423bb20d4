/** The Korean texts of the problems of alert receivers. */
import type { ProblemText } from "#api/problems/index.ts";
import type { alertProblemDefinitions } from "./definitions.ts";

export const alertProblemsKorean: Readonly<Record<keyof typeof alertProblemDefinitions, ProblemText>> = {
  AlertReceiverFailing: {
    what: "알림이 수신자 {name}에 전달되지 않습니다.",
    remedy: '수신자나 수신자까지의 네트워크를 복구하거나, "agent alert add {name} URL"로 올바른 URL을 지정하세요.',
  },
};
