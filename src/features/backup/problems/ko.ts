/** The Korean texts of the problems of backups and restores. */
import type { ProblemText } from "#api/problems/index.ts";
import type { backupProblemDefinitions } from "./definitions.ts";

export const backupProblemsKorean: Readonly<Record<keyof typeof backupProblemDefinitions, ProblemText>> = {
  BackupPasswordMissing: {
    what: "{location}의 암호가 담긴 kube-system/{secret} 시크릿이 없습니다. 그곳에서 백업을 만들거나 복원할 수 없습니다.",
    remedy: '보관해 둔 암호를 전달하세요: "agent backup create --to {location} --password-file FILE".',
  },
  BackupFailed: {
    what: "{location}에 대한 마지막 백업이 실패했습니다.",
    remedy:
      '원인을 없애고 "agent backup create"를 실행하세요. 일정이 있으면 15분 안에 자동으로 다시 시도합니다. 이 위치를 포기하려면 "agent backup delete {name}" 명령을 실행하세요.',
  },
  BackupIncomplete: {
    what: "{location}에 대한 마지막 백업에 일부가 빠져 있습니다.",
    remedy: '원인을 없애고 "agent backup create"를 실행하세요. 일정이 있으면 한 시간 안에 자동으로 다시 시도합니다.',
  },
  BackupRepositoryMismatch: {
    what: "{location}의 저장소가 키가 다른 저장소로 바뀌었습니다. kubun은 이 저장소에 쓰지도, 여기서 복원하지도 않습니다.",
    remedy:
      '이 백업 대상에 쓸 수 있는 주체가 침해되었다고 간주하세요. 원래 저장소를 되돌려 놓거나 "agent backup create --to"로 다른 대상에 백업하세요.',
  },
  BackupOverdue: {
    what: "{name} 일정이 {location}에 완전한 백업을 제때 만들지 못했습니다.",
    remedy:
      '"agent backup list"로 백업이 실패했는지, 아직 실행 중인지 확인하세요. 멈춘 백업은 "agent backup delete"로 끝낼 수 있습니다.',
  },
  BackupNotVerified: {
    what: "{location}의 백업을 한 번도 검증하지 않았습니다.",
    remedy: "하나를 검증하세요. 클러스터가 모든 데이터를 읽고 확인합니다. 일정이 있으면 매주 검증합니다.",
  },
  BackupVerificationFailed: {
    what: "{location}의 {name} 백업이 검증에 실패했습니다.",
    remedy: '원인을 해결하고 "agent backup create"를 실행하세요. 클러스터가 새 백업을 자동으로 검증합니다.',
  },
  BackupVerificationIncomplete: {
    what: "{location}의 {name} 백업 검증을 끝내지 못했습니다. 백업이 손상되었다는 뜻은 아닙니다.",
    remedy: "백업 대상에 다시 연결할 수 있게 하세요. 클러스터가 자동으로 다시 시도합니다.",
  },
  BackupRepositoryDamaged: {
    what: "{location}의 {repository} 저장소가 손상되었습니다. 이 저장소의 모든 백업이 영향을 받을 수 있습니다.",
    remedy:
      '디스크를 점검하고 메시지를 따르세요. 새 백업은 저장소를 복구하며, 복구할 수 없으면 실패합니다. 지금 파일이 필요하면 먼저 "agent volume restore CLAIM --partial"로 복원하세요. 더 이상 쓰지 않는 저장소라면 "agent delete damagedrepository {name}" 명령을 실행하세요.',
  },
  BackupDataLost: {
    what: "{location}의 {repository} 저장소에서 일부 백업에 필요한 데이터가 유실되었습니다. 해당 백업이 남아 있는 동안에는 공간이 회수되지 않습니다.",
    remedy:
      '백업을 만드세요. 데이터가 아직 있으면 다시 업로드됩니다. 그래도 영향을 받는 백업은 "agent backup delete NAME"으로 삭제하고, 클러스터의 목록에 없으면 "restic forget"으로 삭제하세요.',
  },
  BackupCopyLost: {
    what: "{locations}에서 {name} 백업의 사본이 사라졌습니다. 영향을 받은 백업: {count}개.",
    remedy:
      "디스크가 마운트되지 않았다면 마운트하세요. 그렇지 않으면 새 백업을 만드세요. 디렉터리 전체가 사라졌거나 일정이 일시 중지된 경우가 아니면 클러스터가 스스로 새 백업을 만듭니다.",
  },
  BackupPeerMissing: {
    what: "다른 노드에 백업하도록 설정되어 있지만 남은 노드는 {name}뿐입니다.",
    remedy:
      '다른 노드를 추가하거나 "agent backup create --to TARGET"으로 다른 대상에 백업하세요. 일정은 "agent backup schedule --name NAME --to TARGET"으로 옮기세요.',
  },
  BackupHostRemoved: {
    what: "{node} 노드가 클러스터에 더 이상 없어서 {location}의 백업에 접근할 수 없습니다.",
    remedy:
      '"{command}" 명령처럼 다른 대상에 백업하세요. 디렉터리가 남아 있다면 보관하세요. "agent backup restore --from DIRECTORY" 명령으로 읽을 수 있습니다.',
  },
  BackupCopyUnchecked: {
    what: "클러스터가 {location}의 백업이 아직 있는지 확인할 수 없습니다.",
    remedy:
      '백업 대상에 다시 연결할 수 있게 하세요. 클러스터가 스스로 다시 확인합니다. 이 대상을 포기하려면 "agent delete backup.kubun.dev NAME"으로 그 백업을 삭제하세요.',
  },
  BackupDatedInFuture: {
    what: "{location}에 있는 {name} 백업의 날짜가 미래인 {time}입니다. 실제로 언제 만들어졌는지 알 수 없습니다.",
    remedy:
      '지금 시계가 틀렸다면 바로잡으세요. 그때 시계가 틀렸다면 "agent backup create"를 실행한 다음 "agent backup delete {name}" 명령을 실행하세요.',
  },
  BackupNotDeleted: {
    what: "오래된 {name} 백업의 데이터를 삭제할 수 없습니다.",
    remedy:
      '원인을 없애면 클러스터가 1분 안에 다시 시도합니다. "agent delete backup.kubun.dev {name}" 명령은 데이터를 그대로 둡니다.',
  },
  BackupScheduleInvalid: {
    what: "{name} 일정의 시각을 읽을 수 없어 백업이 만들어지지 않습니다.",
    remedy: '다른 시각을 지정하세요: agent backup schedule "0 3 * * *" --name {name}',
  },
  BackupScheduleSuspended: {
    what: "클러스터가 복원되어 {name} 일정이 백업을 만들지 않습니다.",
    remedy: '연습이 아니고 이전 클러스터가 없어졌다면 "agent backup schedule --name {name}" 명령을 실행하세요.',
  },
  VolumesWithoutCopy: {
    what: "하루 넘게 사용 중인 볼륨에 사본이 없고, 백업 일정도 없습니다. 해당 볼륨: {count}개.",
    remedy:
      '지금 한 번, 그리고 매일 밤 백업하려면 "{command}" 명령을 실행하세요. 백업이 필요 없다면 볼륨 하나에는 "agent volume exclude VOLUME" 명령을, 클러스터 전체에는 "agent backup decline" 명령을 실행하세요.',
  },
  VolumeNotInBackup: {
    what: "파드가 쓸 수 있는 {source} 볼륨이 백업에 포함되지 않습니다.",
    remedy: '백업하려면 "agent volume include {source}", 제외하려면 "agent volume exclude {source}" 명령을 실행하세요.',
  },
  BackupVolumeEmptied: {
    what: "최신 백업에서 {source} 볼륨이 비어 있습니다. 데이터가 있는 마지막 백업은 {backup}입니다.",
    remedy:
      '데이터가 유실되었다면 "{command}" 명령을 실행한 다음 "agent backup create"를 실행하세요. 비어 있어도 되는 볼륨이면 "agent volume include {source} --allow-empty" 명령을 실행하세요. 그대로 두면 이 경고는 30일 뒤에 사라지고, 그 뒤에는 일정이 {backup} 백업을 삭제할 수 있습니다.',
  },
  BlockVolumeNotInBackup: {
    what: "{source} 볼륨은 원시 블록 장치라서 백업할 수 없습니다.",
    remedy: '애플리케이션의 도구로 백업한 다음 "agent volume exclude {source}" 명령을 실행하세요.',
  },
  RestoreFailing: {
    what: "{backup} 백업의 복원이 진행되지 않습니다.",
    remedy:
      '원인을 없애면 자동으로 계속됩니다. "agent delete restore.kubun.dev {name}" 명령을 실행하면 복원을 포기합니다.',
  },
  RestoreDataDamaged: {
    what: "{backup} 백업이 손상되어 복원을 끝낼 수 없습니다. 교체된 파일은 없습니다.",
    remedy:
      '다른 백업을 복원하거나, "{command}" 명령으로 읽을 수 있는 파일을 복원하세요. 그 뒤에도 문제가 남아 있으면 "agent delete restore.kubun.dev {name}" 명령으로 지우세요.',
  },
  RestoreSkippedData: {
    what: "{backup} 백업의 복원에서 일부가 빠졌습니다.",
    remedy:
      '메시지에 나온 항목이 필요하면 복원하세요. 그런 다음 "agent delete restore.kubun.dev {name}" 명령으로 이 문제를 끝내세요.',
  },
  RestoreFailed: {
    what: "{backup} 백업의 복원이 실패했습니다. 교체된 파일은 없습니다.",
    remedy:
      '원인을 없애고 다시 복원하세요. "agent delete restore.kubun.dev {name}" 명령을 실행하면 이 문제가 사라집니다.',
  },
};
