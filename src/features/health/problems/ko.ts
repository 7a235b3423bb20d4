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
      '이 서버만 고립되었을 수 있으니 먼저 다른 서버에서 "agent status"를 실행하세요. 그렇지 않다면 중지된 서버를 시작하세요. 투표 멤버 {voters}개 중 {needed}개가 실행 중이고 서로 통신할 수 있어야 합니다. 주소가 바뀌었다면 "agent member update --help"를, 복구할 수 없다면 "agent recover --help"를 참고하세요.',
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
    remedy: "StorageClass가 존재하고 이 크기와 접근 모드를 지원하는지 확인하세요.",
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
    remedy: "파드 템플릿을 고치거나, 메시지에 나온 쿼터 또는 정책을 변경하세요.",
  },
  PodUnschedulable: {
    what: "파드를 배치할 수 있는 노드가 없습니다.",
    remedy: "리소스 요청을 낮추거나, 노드 셀렉터와 어피니티를 완화하거나, 노드를 추가하세요.",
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
      '머신을 {node} 노드로 조인시키세요. 또는 호스트 경로의 파일을 다른 노드에 복사한 뒤 노드 셀렉터를 바꾸세요. Compose 프로젝트라면 그 노드에서 "agent compose up"을 실행하세요.',
  },
  ImageNotPulled: {
    what: "{image} 이미지를 가져올 수 없습니다.",
    remedy:
      '이름과 태그를 확인하세요. 직접 만든 이미지는 "docker save IMAGE | agent image load -"로 올리세요. 비공개 레지스트리에는 imagePullSecrets가 필요합니다.',
  },
  ContainerConfigInvalid: {
    what: "{container} 컨테이너를 구성할 수 없습니다.",
    remedy: "메시지에 나온 컨피그맵, 시크릿 또는 키를 만들거나 파드 템플릿을 고치세요.",
  },
  ContainerNotStarted: {
    what: "{container} 컨테이너의 명령을 시작할 수 없습니다.",
    remedy: "명령이 이미지에 있고, 실행 가능하며, 노드의 프로세서용으로 빌드되었는지 확인하세요.",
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
    what: "{container} 컨테이너가 오류 없이 종료된 뒤 다시 시작됩니다(재시작: {restarts}회).",
    remedy: "서버는 포그라운드에서 계속 실행되어야 합니다. 끝나는 프로그램에는 잡을 사용하세요.",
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
      "이미지, 볼륨, 초기화 컨테이너 등 무엇을 기다리는지 이벤트에서 확인하세요. 없는 ConfigMap이나 Secret은 만드세요.",
  },
  PodNotReady: {
    what: "파드가 실행 중이지만 준비되지 않아 요청을 받지 못합니다.",
    remedy: "준비성 프로브가 실패한다면, 프로그램이 해당 포트에서 localhost가 아닌 0.0.0.0으로 수신하는지 확인하세요.",
  },
  HealthCheckFailing: {
    what: "{container} 컨테이너의 헬스 체크가 실패해 파드가 요청을 받지 못합니다.",
    remedy:
      '메시지에 헬스 체크 명령의 출력이 있습니다. 그 명령이 이미지에 있는지 확인하고 "agent exec"로 실행해 보세요.',
  },
  RolloutStuck: {
    what: "롤아웃이 진행되지 않습니다. 파드 {desired}개 중 {updated}개가 새 버전이고 {available}개가 사용 가능합니다.",
    remedy: "새 파드를 고치거나 이전 버전으로 롤백하세요.",
  },
  JobFailed: { what: "{job} 잡이 실패했습니다.", remedy: "파드의 로그를 확인하고, 원인을 해결한 뒤 잡을 삭제하세요." },
  CronJobBlocked: {
    what: "{job} 잡이 평소보다 훨씬 오래 실행되고 있어 크론잡이 실행을 건너뛰고 있습니다.",
    remedy:
      "잡이 멈춰 있다면 삭제하세요. 이런 잡을 자동으로 종료하려면 크론잡의 jobTemplate에 activeDeadlineSeconds를 설정하세요.",
  },
  ServiceWithoutEndpoints: {
    what: "{selector} 레이블을 가진 파드가 없어 서비스에 엔드포인트가 없습니다.",
    remedy: "셀렉터를 파드의 레이블에 맞추거나 서비스를 삭제하세요.",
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
    remedy: "다른 서비스가 같은 포트를 쓰고 있지 않은지, 주소 풀에 남은 주소가 있는지 확인하세요.",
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
