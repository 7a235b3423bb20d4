/** The Korean texts of the problems of local volumes. */
import type { ProblemText } from "#api/problems/index.ts";
import type { volumeProblemDefinitions } from "./definitions.ts";

export const volumeProblemsKorean: Readonly<Record<keyof typeof volumeProblemDefinitions, ProblemText>> = {
  VolumeRestoring: {
    what: "백업에서 볼륨의 파일을 복원하고 있습니다.",
    remedy: "기다리세요. 모든 파일이 준비되면 파드가 시작됩니다.",
  },
  VolumeMissingWithBackup: {
    what: "{node} 노드에서 볼륨의 파일이 사라졌습니다. 이 클레임을 쓰는 파드는 시작되지 않습니다. 최신 백업은 {age} 전의 것입니다.",
    remedy:
      '디스크를 다시 연결하거나 "agent volume restore {claim}" 명령으로 백업을 복원하세요. --empty를 붙이면 빈 볼륨으로 시작합니다.',
  },
  VolumeNodeLostWithBackup: {
    what: "볼륨이 있는 {node} 노드가 준비되지 않았거나 삭제되었습니다. 최신 백업은 {age} 전의 것입니다.",
    remedy:
      '노드를 되살리세요. 또는 "agent volume restore {claim}" 명령으로 백업에서 파드를 다른 노드에 시작하세요. 백업 이후에 쓴 내용은 없습니다.',
  },
  VolumeMissingWithStandby: {
    what: "{node} 노드에서 볼륨의 파일이 사라졌습니다. 이 클레임을 쓰는 파드는 시작되지 않습니다. {standby} 노드에 사본이 있습니다.",
    remedy: '디스크를 다시 연결하거나 "agent volume restore {claim} --standby" 명령으로 사본에서 파드를 시작하세요.',
  },
  VolumeNodeLostWithStandby: {
    what: "볼륨이 있는 {node} 노드가 준비되지 않았거나 삭제되었고, 장애 조치는 일어나지 않았습니다. {standby}의 사본에는 {copyTime} 이전에 쓴 내용이 있습니다.",
    remedy:
      '노드를 되살리세요. 또는 노드가 꺼졌는지 확인한 뒤 "agent volume restore {claim} --standby" 명령으로 사본에서 파드를 시작하세요. 그 뒤에 쓴 내용은 없습니다.',
  },
  VolumeMissing: {
    what: "{usedSince}부터 {node} 노드에 있던 볼륨의 파일이 사라졌습니다. 이 클레임을 쓰는 파드는 시작되지 않습니다.",
    remedy:
      '파일을 복원하세요. 디스크를 다시 연결하거나, {node}의 데이터 디렉터리 아래 kubelet/volumes/{directory}에 사본을 넣으면 됩니다. 빈 볼륨으로 시작하려면 "agent volume restore {claim} --empty"를 실행하세요.',
  },
  VolumeNodeLost: {
    what: "볼륨이 있는 {node} 노드가 준비되지 않았거나 삭제되었습니다. 사용할 수 있는 다른 사본이 없습니다.",
    remedy:
      '노드를 되살리거나, 기존 데이터 디렉터리로 다시 조인시키세요. 디스크를 완전히 잃었다면 "agent volume restore {claim} --empty --node NODE"로 다른 노드에서 빈 볼륨으로 시작하세요.',
  },
  VolumeConflict: {
    what: "{current}에 있는 볼륨의 파일이 과거로 돌아가, 파드를 멈췄습니다. {directory} 쪽이 더 새롭고, 적어도 {time}까지 쓴 내용이 있습니다.",
    remedy:
      '새 파일을 쓰려면 "agent volume restore {claim} --directory {directory}" 명령을, 이전 파일로 계속하려면 "agent volume restore {claim} --directory {current}" 명령을 실행하세요. 다른 디렉터리는 보관됩니다.',
  },
  VolumeSwitchStalled: {
    what: "이동이나 복원이 10분 넘게 볼륨을 잡고 있어, 이 볼륨을 쓰는 파드를 시작할 수 없습니다.",
    remedy:
      '클레임을 쓰는 파드가 사라지기를 기다리고 있습니다. 파드를 붙잡고 있는 파이널라이저나 정책을 제거하세요. 이동을 취소하려면 "agent delete volumemove NAME" 명령을 실행하세요.',
  },
  VolumeDamagedWithCopy: {
    what: "{node} 노드에 있는 볼륨의 파일이 손상되어 읽을 수 없습니다.",
    remedy:
      '"{restore}" 명령으로 다른 사본으로 돌아가세요. 현재 파일은 보관됩니다. 그런 다음 {node}의 디스크를 점검하세요.',
  },
  VolumeDamaged: {
    what: "{node} 노드에 있는 볼륨의 파일이 손상되어 읽을 수 없습니다. 사용할 수 있는 다른 사본이 없습니다.",
    remedy: "메시지에 나온 파일을 삭제하거나 교체하세요. 그런 다음 {node}의 디스크를 점검하세요.",
  },
  VolumeRewound: {
    what: "복원으로 볼륨이 {backupTime} 시점으로 되돌아갔습니다. 그 뒤에 쓴 내용은 {directory}에만 있습니다.",
    remedy:
      '애플리케이션이 잃은 내용을 확인한 뒤 "agent annotate pvc {claim} local.kubun.dev/rewinds-" 명령으로 확인 처리하세요.',
  },
  VolumeFailedOver: {
    what: "장애 조치로 볼륨이 {backupTime} 시점으로 되돌아갔습니다. 그 뒤에 쓴 내용이 있다면 {directory}에만 있습니다.",
    remedy:
      '애플리케이션이 잃은 내용을 확인한 뒤 "agent annotate pvc {claim} local.kubun.dev/rewinds-" 명령으로 확인 처리하세요.',
  },
  IdleVolumeFailedOver: {
    what: "쓰는 파드가 없는 동안 볼륨이 장애 조치되었습니다. {backupTime} 이후에 쓴 내용이 있다면 {directory}에만 있습니다.",
    remedy: '"agent annotate pvc {claim} local.kubun.dev/rewinds-" 명령으로 확인 처리하세요.',
  },
  VolumeFilesReplaced: {
    what: "관리자가 볼륨의 파일을 교체했습니다. 파드가 그 전에 쓴 내용은 {directory}에만 있습니다.",
    remedy:
      '애플리케이션이 잃은 내용을 확인한 뒤 "agent annotate pvc {claim} local.kubun.dev/rewinds-" 명령으로 확인 처리하세요.',
  },
  HostPathRewound: {
    what: "복원으로 {path} 경로가 {backupTime} 시점으로 되돌아갔습니다.",
    remedy: '애플리케이션이 잃은 내용을 확인한 뒤 "agent delete restore.kubun.dev {name}" 명령으로 확인 처리하세요.',
  },
  VolumeHasNewerFiles: {
    what: "{directory} 디렉터리가 돌아왔습니다. {claim} 클레임의 파일이 교체되기 직전에 쓴 내용은 이 디렉터리에만 있을 수 있습니다.",
    remedy:
      '"agent volume restore NEW-CLAIM --directory {directory}" 명령과 "agent volume export NEW-CLAIM FILE" 명령으로 파일을 저장하세요. 그런 다음 그 클레임과 PersistentVolume을 삭제하세요. "agent volume delete {directory}" 명령을 실행하면 이 문제가 사라지고, 그 내용도 삭제됩니다.',
  },
  VolumeUnknown: {
    what: "{directory} 디렉터리에 클러스터가 모르는 볼륨의 파일이 있습니다. 마지막 클레임은 {claim}입니다.",
    remedy:
      '"agent volume restore CLAIM --directory {directory}" 명령으로 클레임에 연결하거나, "agent volume delete {directory}" 명령으로 삭제하세요.',
  },
  DeletedFilesNotErased: {
    what: "삭제된 {claim} 클레임의 파일을 지울 수 없습니다. 파일은 {directories}에 있습니다.",
    remedy: "노드에서 원인을 없애세요. kubun이 계속 다시 시도하여 파일을 지웁니다.",
  },
  SnapshotMissing: {
    what: "{node} 노드에서 스냅샷의 파일이 사라져 복원할 수 없습니다.",
    remedy:
      '스냅샷을 삭제하고 새로 만드세요. 정책이 Retain이면 "agent delete volumesnapshotcontent {content}" 명령도 실행하세요.',
  },
  SnapshotUnknown: {
    what: "{directory} 디렉터리에 클러스터가 모르는 볼륨 스냅샷이 있습니다.",
    remedy:
      '노드의 kubelet/snapshots에서 필요한 파일을 복사한 뒤 "agent volume delete {directory}" 명령으로 삭제하세요.',
  },
  VolumeMoveFailed: {
    what: "{volume} 볼륨을 {node} 노드에서 옮기지 못했습니다. 이동 과정에서 삭제된 파일은 없습니다.",
    remedy: '원인을 없애고 다시 옮기세요. "agent delete volumemove {name}" 명령을 실행하면 이 문제가 사라집니다.',
  },
};
