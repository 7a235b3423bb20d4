/** The Korean texts of the page of backups. */
import type { backupEnglish } from "./en.ts";

export const backupKorean: typeof backupEnglish = {
  backupSkipped: "빠진 항목",
  backups: "백업",
  backupSchedules: "일정",
  backupTimes: "시각",
  backupSuspended: "일시 중지됨",
  backupSize: "크기",
  location: "위치",
  noBackups: "일정이 없습니다. 다음 명령은 지금 한 번, 그리고 매일 밤 백업을 만듭니다:",
  backupStates: {
    Waiting: "대기 중",
    Running: "실행 중",
    Completed: "완료",
    Incomplete: "불완전",
    PartiallyFailed: "일부 실패",
    CopyLost: "사본 유실",
    Lost: "유실",
    Failed: "실패",
    Deleting: "삭제 중",
  },
  backUpNow: "지금 백업",
  backUpPrompt: (location: string) => `지금 ${location}에 백업할까요?`,
  backUpText: "로컬 볼륨에 쓰는 파드가 잠시 멈출 수 있습니다.",
  verify: "검증",
  verified: "검증됨",
  verificationUnknown: "알 수 없음",
  repositoryDamaged: (name: string, location: string) =>
    `${location}의 ${name} 저장소가 손상되었습니다. 다음 백업이 저장소를 복구하며, 복구할 수 없으면 실패하고 해결 방법을 알려 줍니다.`,
  repositoryLostData: (name: string, location: string) =>
    `${location}의 ${name} 저장소에서 데이터가 유실되었습니다. 이 데이터가 필요한 백업은 실패로 표시됩니다.`,
  verifyPrompt: (name: string) => `${name} 백업을 검증할까요?`,
  verifyText:
    "클러스터가 이 백업의 저장소에 있는 모든 데이터를 읽고 확인하며, 저장된 클러스터 상태를 복원할 때와 같은 방식으로 열어 봅니다.",
};
