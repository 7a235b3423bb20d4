/** The Korean texts of the problems of node pools. */
import type { ProblemText } from "#api/problems/index.ts";
import type { autoscalerProblemDefinitions } from "./definitions.ts";

export const autoscalerProblemsKorean: Readonly<Record<keyof typeof autoscalerProblemDefinitions, ProblemText>> = {
  NodePoolHalted: {
    what: "준비되지 않은 노드가 너무 많아 {name} 풀이 노드를 제거하거나 교체하지 않습니다.",
    remedy:
      '네트워크나 머신을 고치세요. 머신을 영영 잃었다면 "kubectl delete node NODE"를 실행하세요. 그러면 풀이 그 머신을 삭제합니다.',
  },
  MachineNotDeleted: {
    what: "{name} 풀이 고장 났거나 더 이상 필요 없는 머신을 유지하고 있습니다.",
    remedy:
      "메시지에 나온 데이터나 파드를 옮기거나 삭제하고, 어노테이션이 원인이면 제거하세요. 풀에 교체할 자리가 없으면 maxNodes를 늘리거나 Node를 삭제하세요. 프로바이더가 실패하면 프로바이더를 고치세요.",
  },
};
