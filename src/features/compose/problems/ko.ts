/** The Korean texts of the problems of Compose projects. */
import type { ProblemText } from "#api/problems/index.ts";
import type { composeProblemDefinitions } from "./index.ts";

export const composeProblemsKorean: Readonly<Record<keyof typeof composeProblemDefinitions, ProblemText>> = {
  RollbackStopped: {
    what: "{project} 배포가 실패했지만 롤백되지 않아, 거부된 릴리스의 일부가 실행 중일 수 있습니다.",
    remedy: "위험을 검토한 뒤 {release}번 릴리스로 롤백하거나, 수정한 버전을 배포하세요.",
  },
};
