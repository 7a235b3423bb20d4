/** The Korean texts of the problems of nodes, the store, workloads and Services. */
import type { ProblemText } from "#api/problems/index.ts";
import type { healthProblemDefinitions } from "./definitions.ts";

export const healthProblemsKorean: Readonly<Record<keyof typeof healthProblemDefinitions, ProblemText>> = {
  AgentDown: {
    what: "{name} 노드의 에이전트가 실행 중이 아니거나 응답하지 않습니다.",
    remedy:
      '원인을 해결한 뒤 "systemctl start kubun" 또는 "agent up"으로 시작하세요. 서비스 로그는 "journalctl -u kubun"으로 볼 수 있습니다.',
  },
  ApiUnavailable: {
    what: "API 서버에 접근할 수 없거나 준비되지 않아 클러스터 상태를 알 수 없습니다.",
    remedy: '메시지에 나온 원인을 해결하세요. 서버가 다른 머신에서 실행된다면 그곳에서 "agent status"를 실행하세요.',
  },
  CheckIncomplete: {
    what: "클러스터의 다음 부분을 읽을 수 없어 문제가 있을 수 있습니다: {sources}.",
    remedy:
      '메시지에 나온 원인을 해결하세요. 네임스페이스 하나만 읽을 수 있다면 "agent status -n NAMESPACE"로 지정하세요.',
  },
  StoreWithoutLeader: {
    what: "이 서버는 저장소의 리더를 알지 못해 아무것도 변경할 수 없습니다. 실행 중인 파드는 계속 동작합니다.",
    remedy:
      '이 서버만 고립되었거나 다른 서버의 저장소에 장애가 있을 수 있으니 먼저 다른 서버에서 "agent status"를 실행하세요. 중지된 서버가 있으면 시작하세요. 투표 멤버 {voters}개 중 {needed}개가 실행 중이고 서로 통신할 수 있어야 합니다. 주소가 바뀌었다면 "agent member update --help"를, 복구할 수 없다면 "agent recover --help"를 참고하세요.',
  },
  ServerPartitioned: {
    what: "{name} 서버가 저장소에서 고립되었습니다. 저장소는 다른 서버에서 정상 동작합니다.",
    remedy:
      '{name} 서버와 다른 서버 사이에 저장소 포트(--peer-port, 2380/tcp)를 양방향으로 허용하세요. 그동안은 {server}에서 "agent status"를 실행하세요. 클러스터를 복구(recover)하지 마세요.',
  },
  OnlyVoterDown: {
    what: "이 서버는 유일한 투표 멤버인 {voter}에 연결할 수 없어 아무것도 변경할 수 없습니다. 실행 중인 파드는 계속 동작합니다.",
    remedy:
      '{voter}에서 에이전트를 시작하고 네트워크를 확인하세요. 주소가 바뀌었다면 "agent member update --help"를, 복구할 수 없다면 "agent recover --help"를 참고하세요.',
  },
  MemberDown: {
    what: "{name} 서버가 리더에 응답하지 않습니다. 저장소는 장애를 {spare}건 더 견딜 수 있습니다.",
    remedy:
      '{name}에서 에이전트를 시작하세요. 이미 실행 중이라면 그곳에서 "agent status"를 실행하세요. 머신을 복구할 수 없다면 "agent member remove {name}" 명령을 실행하세요.',
  },
  MemberLostWrites: {
    what: "{name}의 디스크에서 이미 완료된 쓰기 {entries}건이 유실되었습니다.",
    remedy:
      "디스크를 점검하고, 정전 시 보존되지 않는 쓰기 캐시를 끄세요. 모든 서버의 에이전트를 하나씩 다시 시작하면 이 알림이 사라집니다.",
  },
  ServersUnreachable: {
    what: "{name} 워커가 서버의 API를 사용할 수 없습니다. 실행 중인 파드는 계속 실행됩니다.",
    remedy: '이 머신과 서버 사이의 네트워크를 확인하고, 서버에서 "agent status"를 실행하세요.',
  },
  NodeNotReporting: {
    what: "{name} 노드가 상태를 보고하지 않습니다. 이 노드의 파드: {pods}개.",
    remedy: '머신이 켜져 있고 서버에 연결되는지 확인하세요. 해당 머신에서 "agent status"와 "agent check"를 실행하세요.',
  },
  NodeShutDown: {
    what: "{name} 노드가 종료되었습니다. 이 노드를 기다리는 파드: {pods}개.",
    remedy: '재부팅 중이 아니라면 머신을 켜거나 그 머신에서 "systemctl restart kubun"을 실행하세요.',
  },
  NodeOffline: {
    what: "{name} 노드가 오프라인입니다. 파드 {pods}개는 이 노드에 남으며 교체되지 않습니다.",
    remedy:
      '연결을 복구하세요. 머신을 다시 켜지 않을 경우 "kubectl label node {name} kubun.dev/keep-pods-"를 실행하세요.',
  },
  NodeNotReconnected: {
    what: "클러스터를 복원한 뒤 {name} 워커가 돌아오지 않았습니다. 이 노드의 파드: {pods}개.",
    remedy:
      '머신을 켜세요. 이미 실행 중이면 그 머신에서 에이전트를 멈추고 "agent join SERVER --token-file FILE"을 실행하세요. 볼륨은 유지됩니다. 머신을 잃었다면 "agent delete node {name}" 명령으로 다른 노드가 파드를 실행하게 하세요.',
  },
  NodeMustRejoin: {
    what: "{name} 노드는 복원된 클러스터에 스스로 돌아올 수 없습니다. 이 노드의 파드: {pods}개.",
    remedy:
      '그 머신에서 에이전트를 멈추고 "agent join SERVER --token-file FILE"을 실행하세요. 볼륨은 유지됩니다. 머신을 잃었다면 "agent delete node {name}" 명령으로 다른 노드가 파드를 실행하게 하세요.',
  },
  NodeInOldCluster: {
    what: "{name} 워커는 아직 동작 중인 백업의 원래 클러스터에 남아 있습니다. 이 노드의 파드: {pods}개.",
    remedy:
      '이 노드 없이 계속하려면 "agent delete node {name}" 명령을 실행하세요. 이 클러스터로 옮기려면 이전 서버와 이 노드의 에이전트를 멈추고 그 머신에서 "agent join SERVER"를 실행하세요.',
  },
  NodeNotReady: {
    what: "{name} 노드가 파드를 실행할 수 없다고 보고합니다. 이 노드의 파드: {pods}개.",
    remedy: '노드에서 "agent check"를 실행하고 에이전트 로그를 확인하세요.',
  },
  ClockSkew: {
    what: "{name} 노드의 시계가 {reference}의 시계와 약 {difference} 차이 납니다. 인증서, 토큰, 일정이 시계에 의존합니다.",
    remedy: '두 머신 모두에서 NTP를 켜세요. 예: "timedatectl set-ntp true".',
  },
  WorkloadWaitsForNode: {
    what: "{kind} {name} 워크로드가 {node} 노드를 기다립니다. 그 노드에서 파드가 아직 실행 중이거나 볼륨에 쓰고 있을 수 있습니다.",
    remedy:
      "{node} 노드를 복구하거나, 머신이 꺼져 있는지 확인한 뒤 노드를 해제하세요. 아직 실행 중인 머신을 해제하면 데이터가 손상될 수 있습니다.",
  },
  VolumeNotFenceable: {
    what: "{kind} {name} 워크로드가 펜스가 있는데도 {node} 노드를 기다립니다. {volume} 볼륨이 그 노드에 아직 마운트되어 있을 수 있으며, 두 번 마운트하면 {fileSystem} 파일 시스템이 손상됩니다.",
    remedy: "{node} 노드를 복구하거나, 머신이 꺼져 있는지 확인한 뒤 노드를 해제하세요.",
  },
  NodeOutOfService: {
    what: "{name} 노드가 돌아왔지만 아직 서비스 중단으로 표시되어 있어 파드를 실행하지 않습니다.",
    remedy: "테인트를 제거하세요.",
  },
  NodeMemoryPressure: {
    what: "{name} 노드의 메모리가 부족해 파드를 축출하고 있습니다.",
    remedy: "큰 파드에 메모리 요청과 제한을 지정하거나, 메모리 또는 노드를 추가하세요.",
  },
  NodeDiskPressure: {
    what: "{name} 노드의 디스크 공간 또는 inode가 부족하여 파드를 축출합니다.",
    remedy:
      '데이터 디렉터리에 대해 "df -h"와 "df -i"를 실행하세요. 파일을 삭제하거나 디스크를 늘리세요. 5분 뒤에 노드가 다시 파드를 받습니다.',
  },
  NodePidPressure: {
    what: "{name} 노드에 프로세스가 너무 많아 파드를 축출하고 있습니다.",
    remedy: "프로세스를 만드는 파드를 찾거나 kernel.pid_max를 높이세요.",
  },
  CertificateExpiring: {
    what: "{name} 노드의 인증서가 곧 만료되거나 이미 만료되었습니다.",
    remedy: "노드를 시작하세요. 서버에 연결되면 인증서를 갱신합니다.",
  },
  CertificateRenewalFailed: {
    what: "{name} 노드가 인증서를 갱신하지 못했습니다.",
    remedy: '원인을 해결한 뒤 노드에서 "agent certs rotate"를 실행하세요.',
  },
  CertificateNotYetValid: {
    what: "{name} 노드의 인증서가 아직 유효하지 않습니다.",
    remedy: "모든 노드의 시계를 맞추고 NTP를 켜세요.",
  },
  CaExpiring: {
    what: "{name} 노드의 인증 기관이 1년 안에 만료됩니다.",
    remedy: '"agent certs rotate --ca"로 교체하세요.',
  },
  ScheduledSnapshotFailed: {
    what: "{node} 서버가 저장소의 예약된 스냅샷을 만들지 못합니다.",
    remedy:
      "대상을 고치거나, 다른 --snapshot-target 또는 다른 키로 서버를 시작하세요. 리더는 15분 안에, 그리고 시작할 때 바로 다시 시도합니다.",
  },
  ScheduledSnapshotOverdue: {
    what: "저장소의 예약된 스냅샷이 늦어지고 있습니다.",
    remedy: "모든 서버를 같은 --snapshot-schedule로 시작하고, 서버가 대상에 연결되는지 확인하세요.",
  },
  ScheduledSnapshotMissing: {
    what: "저장소의 가장 최근 예약 스냅샷이 {node}에 더 이상 없습니다.",
    remedy:
      "스냅샷을 삭제하는 원인을 없애거나 디스크를 다시 마운트하세요. 리더가 2분 안에 새로 만듭니다. 새 스냅샷도 사라지면 리더의 에이전트를 재시작하세요.",
  },
  OldSnapshotsNotDeleted: {
    what: "{node} 서버가 예약된 스냅샷을 만들지만 오래된 스냅샷을 삭제하지 못합니다.",
    remedy: "대상의 파일을 나열하고 삭제할 권한을 주세요. 다음 스냅샷 뒤에 다시 시도합니다.",
  },
  ImagesRestoring: {
    what: "불러온 이미지를 백업에서 복원하고 있습니다.",
    remedy: "기다리세요. 이미지가 돌아오면 파드가 시작됩니다.",
  },
  ImageNotCopied: {
    what: "불러온 {image} 이미지를 노드 {node}만 제공할 수 있습니다. 이 노드가 고장 나면 이미지를 잃습니다.",
    remedy: '원인을 없애면 두 번째 노드가 스스로 복사합니다. 그동안 "agent image save"로 파일에 저장할 수 있습니다.',
  },
  ImageUnavailable: {
    what: "불러온 {image} 이미지를 가진 준비된 노드가 없어 새 파드를 시작할 수 없습니다.",
    remedy:
      '이미지를 가진 노드를 시작하거나 "agent image load"로 다시 불러오세요. 더 필요하지 않으면 "agent delete clusterimage {name}" 다음에 "agent image prune"을 실행하세요.',
  },
  WebhookUnavailable: {
    what: "어드미션 웹훅 {webhook}의 서비스 {service} 뒤에 준비된 파드가 없어, 이 웹훅이 검사해야 하는 모든 요청을 API가 거부합니다.",
    remedy:
      '웹훅의 파드를 복구하세요. 애플리케이션을 이미 제거했다면 "agent delete {resource} {name}" 명령을 실행하세요.',
  },
  ExtensionUnavailable: {
    what: "{name}의 확장 서버가 응답하지 않습니다. 그동안 네임스페이스를 삭제할 수 없습니다.",
    remedy: "확장 서버의 파드를 고치거나 APIService를 삭제하세요.",
  },
  ClaimNotBound: {
    what: "클레임에 볼륨이 없습니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 메시지가 없다면 원인을 알 수 없습니다.",
  },
  VolumeNotDeleted: {
    what: "볼륨 {name}에 더 이상 클레임이 없지만 파일을 삭제할 수 없습니다.",
    remedy: "원인을 제거하세요. 클러스터가 삭제를 다시 시도합니다.",
  },
  ClaimLost: {
    what: "클레임의 {volume} 볼륨이 사라졌습니다.",
    remedy: "PersistentVolume을 복원하거나, 클레임을 교체하고 백업에서 데이터를 복원하세요.",
  },
  PodsNotCreated: {
    what: "API가 파드 생성을 거부합니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 컨트롤러가 다시 시도합니다.",
  },
  PodUnschedulable: {
    what: "파드를 배치할 수 있는 노드가 없습니다.",
    remedy: '메시지에 스케줄러가 기록한 이유가 있습니다. "agent plan"은 노드마다 무엇이 부족한지 보여 줍니다.',
  },
  PodNodeDown: {
    what: "파드가 중단된 {node} 노드에 있고, 준비된 다른 레플리카가 없습니다.",
    remedy: "노드를 복구하세요. 그 노드에 의존하지 않는 파드는 자동으로 교체됩니다.",
  },
  CauseHidden: {
    what: "원인은 노드처럼 읽을 권한이 없는 클러스터 영역에 있습니다.",
    remedy: '클러스터 관리자에게 "agent status" 실행을 요청하세요.',
  },
  PodPinned: {
    what: "이 파드는 {node} 노드에서만 실행할 수 있지만 그 노드가 스케줄링 불가 상태이거나 준비되지 않았습니다.",
    remedy: "노드를 복구하고 uncordon하거나, 메시지의 안내에 따라 파드를 노드에 고정하는 설정을 제거하세요.",
  },
  PodNodeMissing: {
    what: "이 파드는 {node} 노드에서만 실행할 수 있지만 그 노드가 클러스터에 없습니다. 그 노드에만 있는 파일이 필요할 수 있습니다.",
    remedy:
      '이름이 틀렸다면 고치세요. 아니라면 머신을 {node} 노드로 조인시키세요. 또는 호스트 경로의 파일을 다른 노드에 복사한 뒤 노드 셀렉터를 바꾸세요. Compose 프로젝트라면 그 노드에서 "agent compose up"을 실행하세요.',
  },
  ImageNotPulled: {
    what: "{image} 이미지를 가져올 수 없습니다.",
    remedy:
      '이름과 태그, 그리고 노드가 레지스트리에 접속할 수 있는지 확인하세요. 직접 만든 이미지는 "docker save IMAGE | agent image load -"로 올리세요. 비공개 레지스트리에는 imagePullSecrets가 필요합니다.',
  },
  ImagePullRateLimited: {
    what: "{image} 이미지의 레지스트리가 이 사이트의 가져오기 횟수를 제한했습니다.",
    remedy: "제한이 풀릴 때까지 기다리거나, 한도가 더 높은 계정의 imagePullSecrets를 추가하세요.",
  },
  ContainerConfigInvalid: {
    what: "{container} 컨테이너를 구성할 수 없습니다.",
    remedy: "파드 템플릿에서 메시지에 나온 부분을 고치세요.",
  },
  ContainerNotStarted: {
    what: "{container} 컨테이너의 명령을 시작할 수 없습니다.",
    remedy: "철자, 이미지에 명령이 있는지, 상대 경로가 workingDir 기준인지 확인하세요.",
  },
  PodVolumeStale: {
    what: "파드는 실행 중이지만 볼륨 하나를 더 이상 갱신할 수 없습니다. 새 파드는 시작되지 않습니다.",
    remedy:
      '없어진 ConfigMap이나 Secret을 다시 만드세요. 마지막 버전은 "agent history list"에서 볼 수 있습니다. 이 문제는 3분 안에 사라집니다.',
  },
  HostPathMissing: {
    what: "파드가 마운트하는 {path} 경로가 {node} 노드에 없습니다.",
    remedy:
      '다시 가져다 놓거나 백업에서 복원하세요: "agent volume restore {node}:{path}". 새 파드는 빈 디렉터리로 시작될 수 있습니다.',
  },
  PodOutOfMemory: {
    what: "{container} 컨테이너가 메모리 부족으로 종료되었습니다(제한: {limit}, 재시작: {restarts}회).",
    remedy: "메모리 제한을 높이거나 프로그램의 메모리 사용량을 줄이세요.",
  },
  PodCrashing: {
    what: "{container} 컨테이너가 계속 종료됩니다(종료 코드: {exitCode}, 재시작: {restarts}회).",
    remedy: "마지막 실행의 로그를 확인하세요.",
  },
  PodExiting: {
    what: "{container} 컨테이너가 코드 0으로 종료된 뒤 재시작되기를 반복합니다(재시작: {restarts}회).",
    remedy:
      '스크립트가 오류를 숨길 수 있으므로 마지막 실행의 로그를 읽으세요. 명령이 그냥 끝난 것이라면 포그라운드에서 계속 실행되게 하거나 잡을 사용하세요. "sh -c"는 바로 뒤의 인자 하나만 실행합니다.',
  },
  PodFailed: { what: "파드가 실패했으며 다시 시작되지 않습니다.", remedy: "로그를 확인한 뒤 삭제하세요." },
  PodAnnotationIgnored: {
    what: "파드가 {plugin} CNI 플러그인 없이 시작되어 {annotation} 어노테이션이 적용되지 않습니다.",
    remedy: "파드의 노드에 플러그인을 설치한 뒤 파드를 다시 만들거나, 어노테이션을 제거하세요.",
  },
  PodBandwidthInvalid: {
    what: "값이 올바르지 않아 {annotation} 어노테이션이 적용되지 않습니다.",
    remedy: "1k에서 1P 사이의 초당 비트 수(예: 10M)로 설정하세요.",
  },
  NetworkPolicyIgnored: {
    what: "{name} 노드의 CNI 플러그인({plugins})이 NetworkPolicy를 적용하지 않아 이 노드의 파드가 보호되지 않습니다.",
    remedy: "Cilium, Calico, kube-network-policies 등 정책을 적용하는 플러그인을 설치하거나 정책을 삭제하세요.",
  },
  PodNotStarted: {
    what: "파드에 노드가 배정되었지만 컨테이너가 시작되지 않았습니다.",
    remedy:
      "메시지에 나온 원인을 해결하세요. 메시지가 없다면 기록된 오류가 없는 것이며, 진행 상황은 파드의 이벤트에서 볼 수 있습니다.",
  },
  PodNotReady: {
    what: "파드가 실행 중이지만 준비되지 않아 요청을 받지 못합니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 메시지가 없다면 원인을 알 수 없습니다.",
  },
  HealthCheckFailing: {
    what: "{container} 컨테이너의 헬스 체크가 실패해 파드가 요청을 받지 못합니다.",
    remedy:
      '시간이 초과되었다면 timeoutSeconds(Compose에서는 timeout)를 늘리세요. 그 밖의 경우, 헬스 체크 명령은 0으로 종료해야 합니다. 메시지에 출력이 있으며 "agent exec"로 직접 실행해 볼 수 있습니다.',
  },
  StorageClassMissing: {
    what: "클레임이 요청한 {storageClass} 스토리지클래스가 없습니다. 이 클레임을 쓰는 파드는 시작할 수 없습니다.",
    remedy:
      '내장 클래스 "local"처럼 존재하는 클래스로 클레임을 다시 만들거나, storageClassName을 빼서 기본 클래스를 사용하세요. 스테이트풀셋은 volumeClaimTemplates를 고쳐 함께 다시 만드세요. k3s의 local-path처럼 이름을 유지하려면, 프로비저너가 local.kubun.dev이고 volumeBindingMode가 WaitForFirstConsumer인 클래스를 그 이름으로 만드세요.',
  },
  NoMatchingVolume: {
    what: "클레임에 맞는 사용 가능한 퍼시스턴트볼륨이 없고, 자동으로 생성되지도 않습니다.",
    remedy:
      '"agent get pv" 결과와 클레임을 비교하세요. 볼륨은 Available 상태이고 크기가 충분하며 클래스, 접근 모드, 셀렉터가 맞아야 합니다. 새 볼륨을 받으려면 storageClassName과 volumeName 없이 클레임을 다시 만드세요.',
  },
  VolumeNotProvisioned: {
    what: "{provisioner} 프로비저너가 클레임의 볼륨을 만들지 않았습니다.",
    remedy: '프로비저너가 설치되어 실행 중인지 확인하거나, 내장 클래스 "local"로 클레임을 다시 만드세요.',
  },
  ClaimMissing: {
    what: "파드가 사용하는 {claim} 퍼시스턴트볼륨클레임이 같은 네임스페이스에 없습니다.",
    remedy: "클레임을 만들거나 claimName을 고치세요.",
  },
  PodWaitsForClaim: {
    what: "파드가 퍼시스턴트볼륨클레임의 바인딩을 기다리고 있습니다.",
    remedy: '"agent describe pvc -n {namespace}" 명령으로 이유를 확인하세요.',
  },
  ServiceAccountMissing: {
    what: "{serviceAccount} 서비스어카운트가 같은 네임스페이스에 없어 파드가 거부됩니다.",
    remedy: "서비스어카운트를 만들거나 serviceAccountName을 고치세요.",
  },
  QuotaExceeded: {
    what: "{quota} 리소스쿼터를 초과하므로 파드가 거부됩니다.",
    remedy: "메시지에 나온 리소스를 덜 쓰거나 쿼터를 늘리세요.",
  },
  QuotaNeedsResources: {
    what: "{quota} 리소스쿼터가 요구하는 requests 또는 limits가 없어 파드가 거부됩니다.",
    remedy: "메시지에 나온 리소스를 모든 컨테이너에 지정하거나 LimitRange로 기본값을 정하세요.",
  },
  LimitRangeViolated: {
    what: "네임스페이스의 LimitRange가 파드를 거부합니다.",
    remedy: "requests와 limits를 메시지에 나온 범위에 맞추거나 LimitRange를 바꾸세요.",
  },
  PodSecurityViolated: {
    what: "네임스페이스가 파드 시큐리티 {level} 수준을 강제하므로 파드가 거부됩니다.",
    remedy:
      "파드 템플릿에서 메시지에 나온 필드를 고치거나, 관리자에게 네임스페이스의 pod-security.kubernetes.io/enforce 레이블 변경을 요청하세요.",
  },
  ResourcesInsufficient: {
    what: "파드의 요청만큼 {resource} 여유가 있는 노드가 없습니다.",
    remedy:
      '요청을 낮추거나, 다른 파드를 줄이거나, 이 리소스가 있는 노드를 추가하세요. 요청 없이 제한만 지정하면 그 값이 요청이 됩니다. 단위도 확인하세요. "cpu: 500"은 500코어, "500m"은 0.5코어입니다. GPU는 제조사의 디바이스 플러그인이 실행되어야 노드에 나타납니다.',
  },
  NodeSelectorUnmatched: {
    what: "파드의 nodeSelector 또는 노드 어피니티가 요구하는 레이블을 가진 노드가 없습니다.",
    remedy:
      '셀렉터나 어피니티를 고치거나 노드에 레이블을 붙이세요. "agent get nodes --show-labels" 명령으로 레이블을 볼 수 있습니다.',
  },
  TaintNotTolerated: {
    what: "모든 노드에 파드가 허용하지 않는 테인트가 있습니다.",
    remedy: "테인트의 키, 값, 효과에 맞는 톨러레이션을 파드에 추가하거나 테인트를 제거하세요.",
  },
  HostPortInUse: {
    what: "파드를 실행할 수 있는 노드에서 다른 파드가 이미 같은 호스트 포트를 쓰고 있습니다.",
    remedy: "hostPort나 hostNetwork 대신 서비스를 쓰거나, 다른 포트를 고르거나, 노드마다 파드를 하나만 실행하세요.",
  },
  PodAffinityUnsatisfied: {
    what: "파드 어피니티, 안티 어피니티 또는 토폴로지 분배 규칙을 만족하는 노드가 없습니다.",
    remedy:
      "규칙의 labelSelector와 topologyKey를 확인하거나 선호 규칙으로 바꾸세요. 필수 안티 어피니티에는 파드마다 별도의 노드나 영역이 필요합니다.",
  },
  SchedulerMissing: {
    what: "파드가 지정한 {scheduler} 스케줄러가 이 파드를 처리하지 않았습니다.",
    remedy: "schedulerName을 제거하거나 그 스케줄러를 시작하세요.",
  },
  ImageNotPresent: {
    what: "{image} 이미지가 노드에 없고 imagePullPolicy가 Never입니다.",
    remedy:
      '이름과 태그를 확인하세요. "docker save IMAGE | agent image load -"로 올리거나 imagePullPolicy를 제거하세요.',
  },
  ImageNameInvalid: {
    what: "{image} 이미지 이름이 올바르지 않습니다.",
    remedy: '[REGISTRY/]NAME[:TAG] 형식으로 쓰세요. 이름은 소문자여야 하며 공백, 변수, "https://"는 쓸 수 없습니다.',
  },
  ConfigMapMissing: {
    what: "파드에 필요한 {configMap} 컨피그맵이 같은 네임스페이스에 없습니다.",
    remedy: "{namespace} 네임스페이스에 컨피그맵을 만들거나 파드 템플릿에서 이름을 고치세요.",
  },
  SecretMissing: {
    what: "파드에 필요한 {secret} 시크릿이 같은 네임스페이스에 없습니다.",
    remedy: "{namespace} 네임스페이스에 시크릿을 만들거나 파드 템플릿에서 이름을 고치세요.",
  },
  ConfigKeyMissing: {
    what: "파드에 필요한 {key} 키가 컨피그맵 또는 시크릿에 없습니다.",
    remedy: "키를 추가하거나 파드 템플릿에서 고치세요. 키는 대소문자를 구분합니다.",
  },
  ContainerMayRunAsRoot: {
    what: "컨테이너에 runAsNonRoot가 설정되었지만 사용자가 root이거나 숫자가 아닙니다.",
    remedy:
      "securityContext.runAsUser에 0이 아닌 사용자 ID를 지정하세요. 이미지가 그 사용자로 실행될 수 있어야 합니다.",
  },
  MemoryUnitWrong: {
    what: '{container} 컨테이너의 {field}에 있는 "memory: {amount}" 값은 1메가바이트보다 작습니다.',
    remedy: '{suggestion}처럼 Mi나 Gi 단위를 쓰세요. 숫자만 쓰면 바이트이고 "m"은 1000분의 1바이트입니다.',
  },
  CommandMalformed: {
    what: '{container} 컨테이너가 "{command}" 전체를 프로그램 이름으로 실행하려고 합니다.',
    remedy:
      'command의 첫 항목에 프로그램을 쓰고 인수는 ["sleep", "60"]처럼 각각 별도 항목으로 쓰세요. 셸 명령줄은 ["sh", "-c", "LINE"] 형식으로 쓰세요.',
  },
  CommandNotInPath: {
    what: "{container} 컨테이너의 명령이 env에 설정한 PATH에 없습니다. 이 값은 이미지의 PATH를 대체합니다.",
    remedy:
      '변수를 지우거나, 모든 디렉터리를 나열하거나, 명령의 전체 경로를 적으세요. 여기서 "$PATH"는 치환되지 않습니다.',
  },
  CommandInVolume: {
    what: "{volume} 볼륨에서 {container} 컨테이너의 명령을 시작할 수 없습니다.",
    remedy:
      "볼륨은 mountPath 아래의 이미지 파일을 가리므로, 명령이 이미지에 있다면 다른 곳에 마운트하세요. 명령이 볼륨에 있다면 파일 이름이나 키를 확인하세요.",
  },
  CommandNotExecutable: {
    what: "{container} 컨테이너의 사용자에게 명령을 실행할 권한이 없습니다.",
    remedy:
      '파일이 컨피그맵이나 시크릿 볼륨에 있다면 "defaultMode: 0755"를 설정하세요. 이미지에 있다면 빌드할 때 "chmod 755"를 실행하세요.',
  },
  CommandFormatUnknown: {
    what: "{container} 컨테이너의 명령은 노드가 실행할 수 없는 형식입니다.",
    remedy: '스크립트는 "#!/bin/sh" 같은 줄로 시작하세요. 바이너리는 노드의 CPU 아키텍처에 맞게 빌드하세요.',
  },
  InterpreterMissing: {
    what: "{container} 컨테이너의 명령은 있지만 인터프리터가 없습니다.",
    remedy:
      '스크립트는 줄 끝을 CRLF가 아닌 LF로 저장하고, "#!" 줄에는 이미지에 있는 셸을 적으세요. 바이너리에는 빌드할 때 사용한 C 라이브러리가 필요합니다.',
  },
  MountPathConflict: {
    what: "{container} 컨테이너가 파일 위에 디렉터리를, 또는 디렉터리 위에 파일을 마운트합니다.",
    remedy:
      "파일 하나를 마운트하려면 mountPath에 파일의 전체 경로를, subPath에 볼륨 안의 정확한 키나 이름을 지정하세요. 존재하지 않는 subPath는 디렉터리가 됩니다.",
  },
  UlimitTooHigh: {
    what: "{container} 컨테이너가 노드에서 허용하는 것보다 높은 {name} 제한을 요청합니다.",
    remedy: "ulimits의 값을 노드의 제한 이하로 낮추거나 제거하세요. soft 제한은 hard 제한을 넘을 수 없습니다.",
  },
  ContainerNotCreated: {
    what: "컨테이너 런타임이 {container} 컨테이너를 준비할 수 없습니다.",
    remedy: "메시지는 런타임의 오류입니다. 원인에 대해 그 이상은 알 수 없습니다.",
  },
  ContainerKilledByProbe: {
    what: "{probe} 실패로 {container} 컨테이너가 중지되었습니다(재시작: {restarts}회).",
    remedy:
      "메시지에 프로브의 오류가 있습니다. 프로브의 포트, scheme, 경로 또는 명령이 프로그램과 맞는지 확인하세요. 시작이나 응답이 느리다면 프로브의 initialDelaySeconds, failureThreshold 또는 timeoutSeconds를 늘리세요.",
  },
  PostStartHookFailed: {
    what: "postStart 훅이 실패해 {container} 컨테이너가 중지되었습니다.",
    remedy: "lifecycle.postStart를 고치거나 제거하세요. 훅의 출력은 파드가 있는 노드의 에이전트 로그에 있습니다.",
  },
  ProbeHostSet: {
    what: "{container} 컨테이너의 {probe} 검사가 파드가 아닌 host 필드의 주소로 연결하며, 실패합니다.",
    remedy:
      "프로브의 host 필드를 지우세요. 프로브는 노드가 실행하므로 localhost나 서비스 이름으로는 파드에 닿지 않습니다.",
  },
  ProbeFailing: {
    what: "{container} 컨테이너가 {probe} 검사를 통과하지 못해 파드가 요청을 받지 못합니다.",
    remedy:
      "메시지에 프로브의 오류가 있습니다. 연결이 거부되면 포트와, 프로그램이 0.0.0.0에서 수신하는지 확인하세요. HTTP 상태 코드라면 경로와 프로그램의 로그를, 프로토콜 오류라면 scheme을 확인하세요. 시간이 초과되면 timeoutSeconds를 늘리세요.",
  },
  InitContainerRunning: {
    what: "{container} 초기화 컨테이너가 끝나지 않아 파드의 다른 컨테이너를 시작할 수 없습니다.",
    remedy: '무엇을 기다리는지 로그에서 확인하세요. 계속 실행되어야 한다면 "restartPolicy: Always"를 지정하세요.',
  },
  PodStoppedByKubelet: {
    what: "kubelet이 파드를 거부했거나 중지했으며({reason}) 다시 시작하지 않습니다.",
    remedy: "메시지에 나온 원인을 해결한 뒤 파드를 다시 만드세요.",
  },
  StatefulSetPodOutdated: {
    what: "{pod} 파드는 아직 이전 템플릿을 쓰고 있으며, 스테이트풀셋은 준비되지 않은 파드를 교체하지 않습니다.",
    remedy: '현재 템플릿에서 문제를 고쳤다면 "agent delete pod {pod} -n {namespace}" 명령을 실행하세요.',
  },
  JobRetrying: {
    what: "{job} 잡의 파드가 계속 실패합니다.",
    remedy: "보고된 원인이 없다면 파드의 로그를 확인하세요. 원인을 해결한 뒤 잡을 다시 만드세요.",
  },
  JobDeadlineExceeded: {
    what: "{job} 잡이 activeDeadlineSeconds 안에 끝나지 않아 실패했습니다.",
    remedy: "어디까지 진행했는지 파드의 로그에서 확인하세요. 시간이 더 필요하면 기한을 늘려 다시 만드세요.",
  },
  ServicePortClosed: {
    what: "서비스가 {port} 포트로 연결을 보내지만 그 포트에서 수신하는 파드가 없습니다.",
    remedy:
      "targetPort 또는 그 이름이 가리키는 containerPort를 프로그램이 수신하는 포트에 맞추세요. 파드가 어떤 포트에서도 수신하지 않는다면 명령과 로그, 서비스의 셀렉터를 확인하세요.",
  },
  ServicePortPartlyClosed: {
    what: "서비스가 선택한 {pod} 파드가 {port} 포트의 연결을 거부해 일부 요청이 실패합니다.",
    remedy:
      "이 파드가 요청을 받으면 안 된다면 레이블이나 서비스의 셀렉터를 바꾸세요. 받아야 한다면 로그를 읽고 readinessProbe를 추가하세요.",
  },
  ServicePortOnLoopback: {
    what: "파드가 localhost에서만 수신하므로 서비스가 {port} 포트에 연결할 수 없습니다.",
    remedy: "프로그램이 0.0.0.0에서 수신하게 하세요.",
  },
  HpaTargetMissing: {
    what: "오토스케일러가 대상({target})을 찾거나 읽을 수 없습니다.",
    remedy: "scaleTargetRef의 apiVersion, kind, name을 같은 네임스페이스의 스케일 가능한 워크로드에 맞추세요.",
  },
  HpaRequestMissing: {
    what: "{container} 컨테이너에 {resource} 요청이 없어 오토스케일러가 사용률을 계산할 수 없습니다.",
    remedy: "대상의 모든 컨테이너에 resources.requests.{resource} 값을 지정하세요.",
  },
  HpaInactive: {
    what: "오토스케일러가 대상을 스케일할 수 없습니다.",
    remedy: "메시지에 나온 원인을 해결하세요.",
  },
  RolloutStuck: {
    what: "롤아웃이 진행되지 않습니다. 파드 {desired}개 중 {updated}개가 새 버전이고 {available}개가 사용 가능합니다.",
    remedy: "새 파드를 고치거나 이전 버전으로 롤백하세요.",
  },
  JobFailed: {
    what: "{job} 잡이 실패했습니다.",
    remedy: "보고된 원인이 없다면 파드의 로그를 확인하세요. 원인을 해결한 뒤 잡을 삭제하세요.",
  },
  CronJobBlocked: {
    what: "{job} 잡이 평소보다 훨씬 오래 실행되고 있어 크론잡이 실행을 건너뛰고 있습니다.",
    remedy:
      "잡이 멈춰 있다면 삭제하세요. 이런 잡을 자동으로 종료하려면 크론잡의 jobTemplate에 activeDeadlineSeconds를 설정하세요.",
  },
  ServiceWithoutEndpoints: {
    what: "{selector} 레이블을 가진 파드가 없어 서비스에 엔드포인트가 없습니다.",
    remedy: "셀렉터를 파드의 레이블에 맞추거나 서비스를 삭제하세요. 서비스는 같은 네임스페이스의 파드만 선택합니다.",
  },
  ServiceBehindNat: {
    what: "이 서비스의 {pod} 파드가 NAT 뒤에 있는 {node} 노드의 주소를 사용하므로, 다른 사이트에서 접근할 수 없습니다.",
    remedy:
      "hostNetwork 없이 파드를 실행하세요. 다른 파드만 호출한다면 사이트마다 서로 다른 네트워크를 쓰는 것으로 충분합니다.",
  },
  ServicePortUnknown: {
    what: "서비스가 {port} 포트로 요청을 보내지만, 이 이름의 포트를 가진 파드가 없습니다.",
    remedy: "컨테이너 포트에 이 이름을 지정하거나 targetPort에 숫자를 사용하세요.",
  },
  ServiceWithoutAddress: {
    what: "로드 밸런서에 주소가 없습니다.",
    remedy:
      "메시지에 포트나 주소가 나오면 다른 것을 고르거나 비워 주세요. 메시지가 없다면 이 서비스를 처리한 로드 밸런서가 없는 것입니다.",
  },
  LoadBalancerDegraded: {
    what: "로드 밸런서에 주소는 있지만 일부 또는 모든 클라이언트가 접속할 수 없습니다.",
    remedy: "비어 있는 포트와 주소를 서비스에 지정하고, 그 주소의 네트워크에 준비된 노드를 두세요.",
  },
  PodStuckTerminating: {
    what: "파드가 삭제되었지만 아직 남아 있습니다.",
    remedy: "파이널라이저와 해당 노드의 에이전트 로그를 확인하세요.",
  },
  StuckTerminating: {
    what: "{kind} 오브젝트가 삭제되었지만 아직 남아 있습니다. 대기 중인 항목: {finalizers}.",
    remedy: "아직 사용 중인 오브젝트를 삭제하거나, 파이널라이저에 지정된 컨트롤러를 시작하세요.",
  },
};
