/** The Korean texts of the problems of replicated volumes. */
import type { ProblemText } from "#api/problems/index.ts";
import type { replicationProblemDefinitions } from "./definitions.ts";

export const replicationProblemsKorean: Readonly<Record<keyof typeof replicationProblemDefinitions, ProblemText>> = {
  VolumeUnprotected: {
    what: "복제 볼륨에 대기 사본이 없어, 파일이 {node} 노드에만 있습니다.",
    remedy:
      "메시지에 나온 원인을 해결하세요. 대기 사본을 두려면 btrfs-progs와 충분한 여유 공간이 있는 노드가 하나 더 필요합니다.",
  },
  StandbyBehind: {
    what: "{standby}의 사본에는 {copyTime} 이전에 쓴 내용만 있어, 볼륨이 자동으로 장애 조치되지 않습니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 메시지가 없다면 볼륨이 복사되는 속도보다 빠르게 바뀌고 있는 것입니다.",
  },
  FailoverManual: {
    what: "{standby}에 볼륨의 최신 사본이 있지만, {node} 노드를 잃어도 자동으로 장애 조치되지 않습니다.",
    remedy:
      "메시지에 나온 원인을 해결하세요. 자동 장애 조치에는 노드 세 개와, 대기 노드에 파드를 실행할 여유가 필요합니다.",
  },
  FailoverStalled: {
    what: "{node} 노드에서 {standby} 노드로 가는 볼륨 장애 조치가 끝나지 않아, 파드가 시작되지 않습니다.",
    remedy:
      "메시지에 나온 원인을 해결하면 kubun이 이어서 진행합니다. 메시지가 없다면 파드가 멈추거나 마지막 쓰기가 복사되기를 기다리는 중입니다.",
  },
  DeletedVolumeAwaitsStandby: {
    what: "삭제된 클레임 {claim}의 파일이 {node} 노드에서 유실되거나 손상되어, 볼륨이 대기 노드 {standby}의 사본을 기다립니다.",
    remedy:
      '두 노드 중 하나를 풀이 정상인 상태로 되살리세요. 파일이 필요 없다면 "agent erase pvc {claim}" 명령을 실행하세요.',
  },
  StandbyCopyNotSetAside: {
    what: "볼륨이 복원되거나 장애 조치되었습니다. 이전 대기 노드에 더 새로운 파일이 있을 수 있지만, 아직 따로 보관하지 못했습니다.",
    remedy: "메시지에 나온 원인을 해결하면 kubun이 다시 시도합니다. 노드가 중단되었다면 시작하거나 완전히 제거하세요.",
  },
};
