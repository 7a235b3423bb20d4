/** The Korean texts of the problems that are derived from metrics. */
import type { ProblemText } from "#api/problems/index.ts";
import type { monitoringProblemDefinitions } from "./definitions.ts";

export const monitoringProblemsKorean: Readonly<Record<keyof typeof monitoringProblemDefinitions, ProblemText>> = {
  RouteErrorRateHigh: {
    what: "{site} 요청의 {percent}%가 서버 오류(5xx)로 실패합니다.",
    remedy:
      '로그나 "agent compose logs --failed-requests"로 오류를 확인하세요. 릴리스 직후에 시작되었다면("agent status --history") 그 릴리스를 롤백하세요. 요청이 다시 성공하면 3분 안에 이 문제가 사라집니다.',
  },
};
