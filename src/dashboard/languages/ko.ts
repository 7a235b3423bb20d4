/** The Korean texts. Terms are spelled as in the Korean documentation of Kubernetes. */
import type { ComponentProblemCode, ProblemText } from "#api/problems/index.ts";
import type { coreEnglish } from "./en.ts";

const number = (count: number) => count.toLocaleString("ko");

export const componentProblemsKorean: Readonly<Record<ComponentProblemCode, ProblemText>> = {
  ComponentStarting: {
    what: '{name} 노드가 아직 시작 중입니다. "{component}" 컴포넌트가 대기하고 있습니다.',
    remedy: "기다리는 대상을 제공하세요. 그러면 노드가 시작을 계속합니다.",
  },
  HealthUnknown: {
    what: '{name} 노드의 "{component}" 컴포넌트 상태를 확인할 수 없습니다.',
    remedy:
      '"agent status"를 다시 실행하세요. 문제가 계속되면 {name}의 에이전트 로그를 확인하고 에이전트를 다시 시작하세요.',
  },
  NodeRemoved: {
    what: "클러스터가 {name} 노드를 더 이상 받아들이지 않습니다.",
    remedy:
      '볼륨을 유지한 채 다시 조인하려면 에이전트를 중지하고 그 노드에서 "agent join SERVER --token-file FILE"을 실행하세요. 서비스라면 "agent install --join SERVER --token-file FILE"을 실행하세요.',
  },
  NodeCloned: {
    what: "두 머신이 자신을 {name} 노드라고 주장합니다. 디스크가 복제된 것으로 보입니다.",
    remedy:
      '복제본의 에이전트를 중지하세요. 별도의 노드로 만들려면 그 머신에서 "agent reset"을 실행하고 다른 --node-name으로 조인시키세요.',
  },
  NodeUpdateFailed: {
    what: "{name} 노드가 상태를 게시할 수 없어 클러스터가 오래된 정보로 동작합니다.",
    remedy: "메시지에 어드미션 정책이나 웹훅이 나오면 노드를 그 대상에서 제외하거나 해당 정책 또는 웹훅을 제거하세요.",
  },
  NodeAddressLost: {
    what: "{name} 노드가 IP 주소를 잃어 다른 노드에서 접근할 수 없습니다.",
    remedy: "주소를 복구하세요. 또는 올바른 --advertise를 지정하거나 이 플래그 없이 에이전트를 다시 시작하세요.",
  },
  HostRestricted: {
    what: "{name} 노드의 에이전트가 파드 실행을 방해하는 제한 아래에서 동작합니다.",
    remedy: "메시지에 나온 제한을 제거하세요.",
  },
  ShimScopeMissing: {
    what: "에이전트의 cgroup이 강제 종료되면 {name} 노드의 파드가 재시작됩니다.",
    remedy: "systemd-run이 동작하도록 고친 뒤 에이전트를 재시작하세요.",
  },
  OfflineModeUnavailable: {
    what: "{name} 노드는 서버에 접근할 수 없는 동안 파드를 시작할 수 없습니다.",
    remedy: "데이터 디렉터리의 공간을 확보하거나 서버에 접근할 수 있게 하세요. 자동으로 다시 시도합니다.",
  },
  DiskNotWritable: {
    what: "{name} 노드가 디스크에 쓸 수 없습니다. 파드가 데이터를 저장할 수 없고 새 파드를 받지 않습니다.",
    remedy:
      '커널 로그("dmesg")에서 디스크 오류를 확인하세요. fsck로 파일 시스템을 복구하거나 디스크를 교체한 뒤 재부팅하세요. 실수로 읽기 전용으로 마운트했다면 "mount -o remount,rw"로 다시 마운트하세요.',
  },
  DataFilesMissing: {
    what: "{name} 노드가 실행 중인 동안 파일이 삭제되었습니다. 이 파일 없이는 다시 시작할 수 없습니다.",
    remedy:
      '아직 에이전트를 다시 시작하지 마세요. 파일을 되돌려 놓거나 디스크를 다시 마운트하세요. 파일을 잃었다면 서버에서 "agent snapshot save FILE"을 실행한 뒤 노드를 다시 조인시키거나, 유일한 서버라면 그 스냅샷에서 복원하세요.',
  },
  DataFileDamaged: {
    what: "{name} 노드의 키 또는 레코드가 손상되었고 복구하지 못했습니다.",
    remedy: "메시지에 나온 원인을 해결하거나, 머신의 백업에서 파일을 복원하세요.",
  },
  RegistryBlobDamaged: {
    what: "{name} 서버의 레지스트리가 blob을 잃어 일부 태그를 받을 수 없습니다.",
    remedy: "해당 태그를 이 서버에 다시 푸시하고 디스크를 점검하세요.",
  },
  SnapshotDamaged: {
    what: "{name} 노드의 클러스터 스냅샷이 손상되어 복원할 수 없습니다.",
    remedy: '{name}에서 "agent snapshot save"를 실행하고 손상된 파일을 삭제하세요.',
  },
  FilesRepaired: {
    what: "{name} 노드가 최근 일주일 안에 손상된 파일을 복구했습니다. 디스크가 고장 나고 있을 수 있습니다.",
    remedy: "dmesg와 smartctl로 디스크를 확인하세요. 이 경고를 지우려면 데이터 디렉터리의 quarantine/을 삭제하세요.",
  },
  SecretsUnreadable: {
    what: "암호화 키가 없어 저장소의 오브젝트를 복호화할 수 없습니다. 이 오브젝트가 필요한 파드는 시작되지 않습니다.",
    remedy:
      '"agent encryption import FILE"로 내보낸 키나 encryption.keys의 사본을 추가하세요. 키를 잃었다면 오브젝트를 삭제하고 다시 만드세요. "agent encryption status"로 목록을 볼 수 있습니다.',
  },
  SnapshotKeysNotExported: {
    what: "클러스터 스냅샷의 Secret에 필요한 키가 서버에만 있어서, 서버를 잃으면 키도 함께 사라집니다.",
    remedy: '{name}에서 "agent encryption export FILE" 명령을 실행하세요. 파일은 서버 밖에, 스냅샷과 따로 보관하세요.',
  },
  StoreDiskFull: {
    what: "{name} 서버의 디스크가 가득 차서 저장소가 쓰기를 거부합니다.",
    remedy: "데이터 디렉터리가 있는 디스크의 공간을 확보하세요.",
  },
  StoreNearlyFull: {
    what: "{name} 서버의 저장소가 크기 한도에 가깝습니다. 한도에 이르면 새 오브젝트를 거부합니다.",
    remedy: "오브젝트를 삭제하거나 모든 서버를 더 큰 --store-quota로 시작하세요.",
  },
  ServerPortBlocked: {
    what: "{name} 노드가 서버에 새 연결을 열 수 없습니다.",
    remedy: "두 머신 사이의 방화벽에서 메시지에 나온 포트를 여세요.",
  },
  WorkersNotConverted: {
    what: "메시지에 나온 워커가 아직 새 바이너리를 시작하지 않아 {name} 서버가 요청을 거부합니다.",
    remedy:
      '각 워커에서 새 바이너리로 "agent install" 또는 "agent join"을 실행하세요. 워커가 손실되었다면 "agent delete node NAME"을 실행하세요.',
  },
  RestoreIncomplete: {
    what: "{name} 서버에서 클러스터 복원이 완료되지 않았습니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 서버가 자동으로 다시 시도합니다.",
  },
  RevokedAccessRestored: {
    what: "클러스터가 복원되어, 백업 이후에 폐기한 사용자, 토큰, 노드, 키가 다시 유효할 수 있습니다.",
    remedy:
      '"agent user list", "agent token list", "agent member list"를 확인하세요. 도난이 있었다면 서버에서 "agent rotate-credentials"를, 아니라면 "agent rotate-credentials --dismiss"를 실행하세요.',
  },
  RemovedServerHasKeys: {
    what: "제거된 서버의 디스크에 이 클러스터를 완전히 제어할 수 있는 키가 남아 있습니다.",
    remedy:
      '서버에서 "agent rotate-credentials"를 실행하세요. 디스크를 지웠거나 안전하게 보관 중이라면 "agent rotate-credentials --dismiss"를 실행하세요.',
  },
  CredentialRotationIncomplete: {
    what: "클러스터의 자격 증명 교체가 끝나지 않았습니다. 교체하는 동안 이전 자격 증명이 제한될 수 있고, 백업은 대기하며, 노드가 조인할 수 없습니다.",
    remedy: '"agent rotate-credentials"가 실행 중이 아니라면 서버에서 다시 실행하세요.',
  },
  AccessConfigInvalid: {
    what: "{name} 서버가 인증 또는 인가 파일의 변경 내용을 무시합니다.",
    remedy: "메시지에 나온 파일을 수정하세요. 서버가 자동으로 다시 읽습니다.",
  },
  UserCredentialExpiring: {
    what: "사용 중인 kubeconfig가 곧 만료됩니다.",
    remedy:
      '"agent user add NAME --role ROLE" 명령으로 새로 발급한 뒤 "agent user revoke NAME --id ID" 명령을 실행하세요.',
  },
  KubeconfigWithoutFailover: {
    what: "사용 중인 kubeconfig가 다른 서버보다 먼저 발급되어, 그 사용자가 머신 한 대에 의존합니다.",
    remedy:
      '"agent user add NAME --role ROLE" 명령으로 새로 발급한 뒤 "agent user revoke NAME --id ID" 명령을 실행하세요.',
  },
  UserCredentialsOutdated: {
    what: "{name} 서버가 사용자 자격 증명을 기록하거나 폐기를 완료하지 못합니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 서버가 자동으로 다시 시도합니다.",
  },
  AuthProviderUnavailable: {
    what: "{name} 서버가 인증 또는 인가 제공자에 접근할 수 없어 해당 사용자를 거부할 수 있습니다.",
    remedy: "제공자를 시작하거나 구성에서 URL과 인증 기관을 수정하세요.",
  },
  TimelineIncomplete: {
    what: "{name} 서버가 타임라인을 최신 상태로 유지하지 못합니다.",
    remedy: "먼저 이 서버의 다른 문제를 해결하세요.",
  },
  AlertsDelayed: {
    what: "{name} 서버가 알림을 늦게 보내거나 보내지 못합니다.",
    remedy: "먼저 이 서버의 다른 문제를 해결하세요.",
  },
  ApiConnectionsFull: {
    what: "{name} 서버의 API 연결 수가 한도에 도달했거나 가깝습니다. 한도에 도달하면 클라이언트의 연결을 끊습니다.",
    remedy:
      '메시지에 열린 파일 한도가 나오면 "ulimit -n 120000"을 실행한 뒤 에이전트를 다시 시작하세요. 그렇지 않으면 서버를 추가하거나 연결을 여는 클라이언트를 중지하세요.',
  },
  ConntrackFull: {
    what: "{name} 노드의 연결 추적 테이블이 가득 찼거나 거의 찼습니다. 가득 차면 커널이 새 연결을 버립니다.",
    remedy:
      '"sysctl -w net.netfilter.nf_conntrack_max=NUMBER"로 한도를 높이거나 연결을 여는 프로그램을 중지하세요. "conntrack -L"로 연결 목록을 볼 수 있습니다.',
  },
  NfsShareUnavailable: {
    what: "{name} 노드에서 NFS 공유가 응답하지 않아 이를 사용하는 파드가 멈춥니다.",
    remedy:
      "NFS 서버를 복구하면 파드가 자동으로 계속 실행됩니다. 공유를 다시 만들었다면 이를 사용하는 파드를 삭제하세요.",
  },
  VolumeUnresponsive: {
    what: "{name} 노드에서 볼륨 또는 호스트 경로가 응답하지 않아 이를 사용하는 파드가 멈춥니다.",
    remedy: "스토리지 시스템과 노드의 연결 상태를 확인하세요. 볼륨이 다시 응답하면 파드가 계속 실행됩니다.",
  },
  FileSystemMissing: {
    what: "{name} 노드에 파드 데이터가 있는 디스크 또는 공유가 마운트되어 있지 않습니다. 해당 파드는 대기하고 백업은 실패합니다.",
    remedy: '마운트하면 파드가 자동으로 시작됩니다. 의도한 변경이라면 "agent volume accept NODE:/PATH"를 실행하세요.',
  },
  SymlinkUntrusted: {
    what: "{name} 노드의 호스트 경로가 컨테이너, 백업 또는 다른 사용자가 만들었을 수 있는 심볼릭 링크를 거치므로 파드가 시작되지 않습니다.",
    remedy: '직접 만든 링크라면 "agent volume accept {name}:PATH"를 실행하세요. 그렇지 않으면 링크를 삭제하세요.',
  },
  VolumePoolFull: {
    what: "{name} 노드의 복제 볼륨 풀이 거의 찼고 늘릴 수 없어, 볼륨 쓰기와 대기 사본 갱신이 실패하게 됩니다.",
    remedy:
      '디스크 공간을 확보하거나, 볼륨의 파일을 삭제하거나, "agent volume move CLAIM" 명령으로 볼륨을 다른 노드로 옮기세요.',
  },
  VolumePoolNotMounted: {
    what: "{name} 노드의 복제 볼륨 풀을 마운트할 수 없어, 해당 볼륨의 파드와 대기 사본이 기다리고 있습니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 노드가 자동으로 다시 시도합니다.",
  },
  VolumePoolReadOnly: {
    what: "{name} 노드의 복제 볼륨 풀이 오류 후 읽기 전용이 되어, 볼륨에 대한 모든 쓰기가 실패합니다.",
    remedy:
      'dmesg에 나온 디스크 오류를 해결하고, 풀을 사용하는 파드를 삭제하세요. 풀이 계속 읽기 전용이면 {name} 노드를 재부팅하세요. 파드를 다른 노드에서 실행하려면 "agent volume restore CLAIM --standby"를 실행하세요.',
  },
  VolumePoolFailing: {
    what: "{name} 노드에서 복제 볼륨 풀이 있는 디스크에 장애가 있어, 볼륨에 쓴 내용이 유실될 수 있습니다.",
    remedy:
      'dmesg와 smartctl로 디스크를 점검하세요. 파드를 다른 노드에서 실행하려면 "agent volume restore CLAIM --standby"를 실행하세요.',
  },
  VolumePoolDamaged: {
    what: "{name} 노드의 복제 볼륨 풀에 있는 파일이 손상되어 읽을 수 없습니다.",
    remedy:
      'dmesg와 smartctl로 디스크를 점검하세요. 대기 사본은 자동으로 다시 전송됩니다. 클레임의 파일이라면 "agent status"를 실행하세요. 손상된 VolumeSnapshot은 삭제하고, 따로 보관된 디렉터리는 "agent volume delete NODE/DIR" 명령으로 삭제하세요.',
  },
  VolumeOverClaim: {
    what: "디스크가 곧 가득 찰 상황이어서, {name} 노드가 클레임보다 커진 볼륨의 파드를 중지했습니다.",
    remedy: "클레임의 크기를 늘리거나 디스크 공간을 확보하세요. 그러면 파드가 다시 시작됩니다.",
  },
  VolumeCopyNotDeleted: {
    what: "{name} 노드가 더 이상 필요 없는 복제 볼륨 사본을 삭제할 수 없어, 사본이 계속 공간을 차지합니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 노드가 자동으로 다시 시도합니다.",
  },
  VolumeReplaced: {
    what: "{name} 노드에서 컨테이너가 마운트한 디렉터리가 이동되거나 교체되어, 해당 경로가 컨테이너의 파일을 가리키지 않습니다.",
    remedy:
      '원본을 삭제하지 마세요. {name}에서 "agent stop"을 실행하고 디렉터리를 원본의 새 복사본으로 교체한 다음 노드를 다시 시작하세요.',
  },
  VolumeMountBroken: {
    what: "{name} 노드에 마운트된 볼륨이 오류를 반환하여 파드가 파일을 사용할 수 없습니다.",
    remedy:
      "메시지에 나온 파드를 삭제하면 새 파드가 볼륨을 다시 마운트합니다. FUSE 드라이버가 재시작되거나, 스토리지 서버가 노드를 차단하거나 공유를 다시 만들면 마운트가 끊어집니다.",
  },
  CniNotInstalled: {
    what: "클러스터가 --pod-network cni를 사용하지만 CNI 플러그인이 설치되지 않아 {name} 노드에 파드 네트워크가 없습니다.",
    remedy: "Cilium 등의 CNI 플러그인을 설치하세요. 필요한 설정은 docs/guides/cni.md에 있습니다.",
  },
  CniNotWorking: {
    what: "CNI 설정이 동작하지 않아 {name} 노드에서 새 파드를 시작할 수 없습니다.",
    remedy: "메시지에 나온 플러그인을 설치하거나 파일을 수정하세요. 노드가 변경을 자동으로 감지합니다.",
  },
  CniConfigIgnored: {
    what: "{name} 노드에 파드에 적용되지 않는 CNI 설정이 있습니다.",
    remedy:
      "남은 파일이라면 삭제하세요. Podman 등 다른 소프트웨어에 필요하다면 그 소프트웨어 전용 설정 디렉터리로 옮기세요. 다른 플러그인이 파드 네트워크를 맡게 하려면 --pod-network cni로 클러스터를 만드세요.",
  },
  CniCleanupFailed: {
    what: "{name} 노드의 CNI 플러그인이 삭제된 파드의 네트워크를 해제하지 못해 주소가 아직 예약되어 있을 수 있습니다.",
    remedy: "플러그인을 복구하세요. 노드가 자동으로 재시도합니다.",
  },
  PolicyBlocksDns: {
    what: "네트워크 정책이 kubun에는 없는 kube-dns 파드로만 DNS를 허용하므로, 선택된 파드가 이름을 확인할 수 없습니다.",
    remedy:
      "Cilium의 host 엔티티로 가는 53번 포트를 허용하세요. 모든 파드에 적용할 정책은 docs/guides/cni.md에 있습니다.",
  },
  PeerEjected: {
    what: "다른 노드가 핑에 응답하지 않아 {name} 노드가 그 노드의 파드로 서비스 트래픽을 보내지 않습니다.",
    remedy: "두 노드 사이의 네트워크를 확인하고 방화벽에서 ICMP 에코를 허용하세요. 트래픽은 자동으로 돌아옵니다.",
  },
  FastFailoverDisabled: {
    what: "{name} 노드가 다른 노드를 감시할 수 없어, 죽은 노드로 몇 초 동안 서비스 트래픽을 계속 보냅니다.",
    remedy:
      "메시지에 노드가 나오면 그 노드의 방화벽에서 파드 네트워크의 ping을 허용하세요. 그렇지 않으면 nf_tables를 지원하는 커널을 사용하고 에이전트를 CAP_NET_ADMIN과 CAP_NET_RAW로 실행하세요.",
  },
  HostNetworkConflict: {
    what: "{name} 노드의 네트워크 구성이 파드 트래픽을 방해합니다.",
    remedy: "메시지에 나온 원인을 해결하거나 머신을 재부팅하세요.",
  },
  PodNetworkBroken: {
    what: "{name} 노드에서 파드 네트워크가 동작하지 않습니다.",
    remedy: '노드의 방화벽과 라우트를 확인하세요. "agent check"로 파드 네트워크를 다시 검사할 수 있습니다.',
  },
  PodTrafficUnencrypted: {
    what: "{name} 노드가 파드 트래픽을 암호화하지 않은 채 공인 주소로 보냅니다.",
    remedy: "두 노드에 WireGuard를 설치하세요.",
  },
  PodEgressBlocked: {
    what: "{name} 노드의 방화벽이 파드에서 클러스터 외부 주소로 가는 연결을 차단합니다.",
    remedy:
      '규칙을 제거하세요. "nft list ruleset"과 "iptables-legacy-save"로 규칙을 볼 수 있습니다. 의도한 차단이라면 테스트 주소 198.51.100.1과 2001:db8:ffff::1을 허용하세요. 이 패킷은 머신 밖으로 나가지 않습니다.',
  },
  NetworkPolicyNotEnforced: {
    what: "{name} 노드가 현재의 NetworkPolicy를 적용하지 않습니다.",
    remedy: '{name}에서 "modprobe nf_tables"를 실행하고 에이전트를 다시 시작하세요.',
  },
  ServiceRulesFailed: {
    what: "{name} 노드가 서비스 규칙을 갱신할 수 없어 연결이 오래된 엔드포인트로 갈 수 있습니다.",
    remedy: "메시지에 나온 원인을 해결하세요. 노드가 자동으로 다시 시도합니다.",
  },
  TooManyPacketRules: {
    what: "패킷 규칙이 너무 많이 필요한 네임스페이스가 있어 {name} 노드가 그 트래픽의 일부를 차단합니다.",
    remedy: "해당 네임스페이스의 NetworkPolicy와 서비스에서 피어와 포트를 줄이거나 네임스페이스를 나누세요.",
  },
  PortUnavailable: {
    what: "{name} 노드가 포트를 제공할 수 없습니다.",
    remedy: "그 포트를 쓰는 프로그램을 중지하거나 다른 포트를 선택하세요.",
  },
  LoadBalancerNotAnnounced: {
    what: "{name} 노드가 로드 밸런서 주소를 알릴 수 없어 클라이언트가 접근할 수 없습니다.",
    remedy: "주소 풀에 이 머신이 속한 네트워크의 주소를 지정하세요.",
  },
  LoadBalancerOutsideSubnet: {
    what: "로드 밸런서 주소가 {name} 노드의 서브넷 밖에 있어 클라이언트가 접근하지 못할 수 있습니다.",
    remedy:
      '서브넷이 바뀌었다면 "agent edit addresspools"를 실행하세요. 라우터가 이 범위를 전달한다면 각 노드에 링크 라우트를 추가하세요: "ip route add RANGE dev INTERFACE".',
  },
  ApiAddressNotAnnounced: {
    what: "{name} 서버가 유동 API 주소를 제공할 수 없습니다.",
    remedy:
      "--api-address를 서버 서브넷의 사용되지 않는 주소 또는 none으로 설정하고 해당 서버의 에이전트를 다시 시작하세요.",
  },
  ApiAddressConflict: {
    what: "{name} 서버가 유동 API 주소를 사용하는 다른 호스트를 발견했습니다.",
    remedy: "그 호스트에 다른 주소를 지정하거나 --api-address를 변경하세요. 이 주소는 DHCP 범위에서 제외하세요.",
  },
  ApiAddressMismatch: {
    what: "{name} 서버의 --api-address 설정이 적용되지 않았습니다.",
    remedy: "{name}에서 이 설정을 제거하거나 클러스터의 주소로 바꾼 뒤 에이전트를 다시 시작하세요.",
  },
  DnsLookupsFailing: {
    what: "{name} 노드의 파드가 클러스터 외부 이름에 대해 응답을 받지 못하거나 잘못된 응답을 받습니다.",
    remedy: "메시지에 나온 네임 서버 또는 검색 도메인을 수정하세요.",
  },
  DnsConfigInvalid: {
    what: "{name} 노드가 DNSConfig의 항목 하나를 무시합니다.",
    remedy: '"agent edit dnsconfig.kubun.dev default"를 실행하여 항목을 수정하세요.',
  },
  ImageDamaged: {
    what: "{name} 노드에 있는 이미지의 파일이 체크섬과 일치하지 않아 해당 파드가 실패하거나 오작동할 수 있습니다.",
    remedy:
      '{name}에서 "agent image pull IMAGE"를 실행하거나 이미지를 다시 로드하세요. 그런 다음 해당 파드를 재시작하세요.',
  },
  DamagedLayerInUse: {
    what: "{name} 노드가 이미지를 복구했지만, 그 전에 시작된 컨테이너는 아직 손상된 파일을 사용합니다.",
    remedy: "{name}에서 해당 이미지를 사용하는 파드를 삭제하여 다시 생성되게 하세요.",
  },
  StoreFailed: {
    what: "{name} 서버의 저장소에 장애가 발생했습니다. 파드와 볼륨은 유지되지만 API는 제공하지 않습니다.",
    remedy:
      '가능하면 서버가 스스로 새 복제본을 받아 옵니다. 문제가 계속되면 {name}에서 "agent status"를 실행해 다음 단계를 확인하세요. 머신을 영구히 잃었다면 "agent member remove {name}" 명령을 실행하세요.',
  },
  PeerStoresFailed: {
    what: "{name} 서버에 쿼럼이 없고, 다른 서버는 저장소에 장애가 있는 채로 실행 중입니다.",
    remedy:
      '{name}에서 "agent status"를 실행하세요. 어느 서버에서 "agent recover"를 실행해야 손실이 가장 적은지 알려 줍니다.',
  },
  StoreFileDamaged: {
    what: "서버 {name}의 저장소 파일이 손상되었고, 메모리의 내용으로 다시 쓰지 못했습니다.",
    remedy:
      '아직 에이전트를 재시작하지 마세요. 디스크 공간을 확보하고 중지된 서버를 시작한 뒤 "agent check"로 다시 시도하세요. 그동안 "agent snapshot save FILE"로 상태를 다른 디스크에 저장할 수 있습니다.',
  },
  StoreLostWrites: {
    what: "{name} 서버의 저장소가 이미 확인한 쓰기를 잃어 오브젝트가 없거나 오래된 상태입니다.",
    remedy:
      '메시지에 나온 보고서를 읽고 해당 변경을 다시 적용하세요. 디스크와 쓰기 캐시를 점검하세요. 그런 다음 {name}에서 "agent recover --accept-loss"를 실행하세요.',
  },
  DiskNearlyFull: {
    what: "{name} 노드의 디스크 공간 또는 inode가 부족해지고 있어 곧 파드를 축출합니다.",
    remedy:
      '파일이나 사용하지 않는 이미지("agent image list")를 삭제하거나, 디스크를 늘리거나, docs/guides/maintenance.md의 절차에 따라 데이터 디렉터리를 옮기세요.',
  },
  DiskFillingUp: {
    what: "현재 증가 속도라면 노드 {name}의 디스크가 며칠 안에 가득 찹니다.",
    remedy:
      '"agent top volumes -A --since 72h"로 무엇이 커지는지 확인한 뒤 데이터를 삭제하거나 디스크를 늘리세요. 그 후 10분 안에 이 문제가 사라집니다.',
  },
  HistoryNotRecorded: {
    what: "{name} 서버에서 오브젝트 기록을 저장할 수 없습니다. 현재 오브젝트에는 영향이 없습니다.",
    remedy: "디스크 부족 등 메시지에 나온 원인을 해결하세요. 서버는 1분마다 다시 시도합니다.",
  },
  HistoryLost: {
    what: "{name} 서버의 오브젝트 기록을 읽을 수 없어 새로 시작했습니다. 현재 오브젝트에는 영향이 없습니다.",
    remedy: '커널 로그("dmesg")에서 디스크 오류를 확인하세요. 이 문제는 한 시간 뒤에 사라집니다.',
  },
  MetricsNotRecorded: {
    what: "노드 {name}에서 메트릭 기록을 저장할 수 없습니다. 파드에는 영향이 없습니다.",
    remedy: "디스크 부족 등 메시지에 나온 원인을 해결하세요. 노드는 1분마다 다시 시도합니다.",
  },
  MetricsHistoryLost: {
    what: "노드 {name}의 메트릭 기록을 읽을 수 없어 새로 시작했습니다.",
    remedy: '커널 로그("dmesg")에서 디스크 오류를 확인하세요. 이 문제는 한 시간 뒤에 사라집니다.',
  },
  DiskSlow: {
    what: "{name} 서버의 디스크가 저장소에 쓰기에 너무 느립니다. 변경이 시간 초과되거나 노드가 준비되지 않은 것으로 보일 수 있습니다.",
    remedy:
      '디스크를 점유하는 프로그램("iotop"으로 확인)을 중지하거나 제한하세요. 또는 docs/guides/maintenance.md의 절차에 따라 데이터 디렉터리를 SSD로 옮기세요. 마지막 지연 후 2분이 지나면 문제가 사라집니다.',
  },
  KubeletStalled: {
    what: "{name} 노드의 kubelet이 멈춰 있습니다. 컨테이너를 시작, 재시작 또는 관찰할 수 없어 파드가 준비되지 않은 것으로 간주됩니다.",
    remedy:
      '응답하지 않는 디스크, 마운트 또는 컨테이너 런타임을 찾으세요("dmesg", "findmnt"). 다시 응답하면 노드가 복구됩니다. 그렇지 않으면 머신을 재부팅하세요.',
  },
  NodeAgentDegraded: {
    what: "{name} 노드에서 kubelet, 드라이버, 장치 또는 다른 노드 에이전트가 제 역할을 다하지 못합니다.",
    remedy: "메시지의 안내를 따르세요. 노드는 파드를 계속 실행합니다.",
  },
  ComponentUnhealthy: {
    what: '{name} 노드의 "{component}" 컴포넌트가 작동하지 않습니다.',
    remedy: "메시지의 안내를 따르거나 메시지에 나온 원인을 제거하세요. 실패한 컴포넌트는 자동으로 다시 시작됩니다.",
  },
  RouteDependencyUnavailable: {
    what: "{name} 노드의 라우트가 필요한 서비스를 사용할 수 없어 요청을 거부합니다.",
    remedy: "메시지의 안내를 따르세요. 다음 정상 응답을 받거나 5분이 지나면 문제가 사라집니다.",
  },
};

export const coreKorean: typeof coreEnglish = {
  // Everywhere
  loading: "불러오는 중…",
  nothingHere: "항목이 없습니다.",
  nothingFound: "검색 결과가 없습니다.",
  cancel: "취소",
  close: "닫기",
  copy: "복사",
  copied: "복사됨",
  filter: "필터",
  filterHint: "모든 단어를 포함하는 항목을 찾습니다. !단어는 제외하고, key=value는 레이블을 찾습니다.",
  noAnswer: "서버가 응답하지 않습니다.",
  interrupted: "연결이 끊겨 최신 상태가 아닐 수 있습니다. 다시 연결하는 중…",
  outages: {
    unreachable: (time) =>
      `서버가 응답하지 않습니다. 이 페이지는 ${time} 이후로 갱신되지 않았습니다. 다시 연결하는 중…`,
    noQuorum: () =>
      "이 서버에 쿼럼이 없거나 서버가 준비되지 않았습니다. 이 서버로는 아무것도 변경할 수 없고, 이 페이지는 최신 상태가 아닐 수 있습니다. 서버 과반수를 복구하거나 서버에서 “agent status”를 실행하세요.",
  },
  forbidden: ({ verb, resource, namespace }) =>
    `${namespace && `${namespace}에서 `}${resource} ${/get|list|watch/.test(verb) ? "읽기" : verb === "create" ? "생성" : verb === "delete" ? "삭제" : "변경"} 권한이 없습니다. 관리자에게 요청하세요.`,
  knownErrors: {
    invalidName: (name) => `“${name}” 이름은 올바르지 않습니다. 영문 소문자, 숫자, 하이픈을 쓰고 문자로 시작하세요.`,
    namespaceMissing: (name) => `${name} 네임스페이스가 없습니다. 먼저 만들거나 다른 네임스페이스를 선택하세요.`,
    nameTaken: (name) => `${name} 이름은 이미 사용 중입니다.`,
  },
  details: "세부 정보",
  undo: "실행 취소",
  closePrompt: "입력한 내용을 버리고 이 대화 상자를 닫을까요?",
  partMissing: "대시보드의 일부를 불러오지 못했습니다. 페이지를 새로 고치세요.",
  notFound: "찾을 수 없음",
  noSuchPage: "이 주소에는 페이지가 없습니다.",
  noSuchKind: (name) => `이 클러스터에는 ${name} 리소스가 없습니다.`,
  units: { second: "초", minute: "분", hour: "시간", day: "일" },
  ago: (age) => `${age} 전`,
  since: (age) => `${age}째`,
  someOf: (some, all) => `${number(all)}개 중 ${number(some)}개`,
  showMore: (count) => `더 보기(${number(count)})`,
  podCount: (count) => `파드 ${number(count)}개`,

  // Menu and top bar
  menu: "메뉴",
  menuHeadings: { traffic: "트래픽", data: "설정과 데이터", advanced: "고급" },
  skipToContent: "본문으로 건너뛰기",
  overview: "개요",
  workloads: "워크로드",
  pods: "파드",
  events: "이벤트",
  network: "네트워크",
  services: "서비스",
  ingresses: "인그레스",
  configMaps: "컨피그맵",
  secrets: "시크릿",
  claims: "볼륨 클레임",
  nodes: "노드",
  members: "Raft 멤버",
  localVolumes: "로컬 볼륨",
  allKinds: "모든 리소스",
  documentation: "문서(영어)",
  problemReference: (code) => `${code} (영어 문서)`,
  playground: "플레이그라운드",
  allNamespaces: "모든 네임스페이스",
  language: "언어",
  lightTheme: "밝은 테마",
  darkTheme: "어두운 테마",
  search: "검색",
  searchHint: "이름, 리소스 종류 또는 페이지",
  results: "검색 결과",
  searchVerbs: "이름 앞에 명령을 붙일 수 있습니다:",

  // Signing in
  signInTitle: "kubun 로그인",
  signIn: "로그인",
  signOut: "로그아웃",
  signedInAs: "로그인한 사용자",
  signInByCommand: "kubeconfig가 있는 머신에서 다음 명령을 실행하면 로그인된 대시보드가 열립니다.",
  signInByLink: "“agent dashboard”를 실행한 터미널에서 Enter를 누르고, 출력된 링크를 여세요.",
  token: "또는 토큰 붙여넣기",
  tokenHint: "예: “agent create token NAME”. 토큰은 이 탭에만 보관됩니다.",
  signOutReasons: {
    linkRefused: "만료되었거나 이미 사용된 링크입니다.",
    tokenRefused: "서버가 이 토큰을 거부했습니다.",
    expired: "자격 증명이 더 이상 유효하지 않아 로그아웃되었습니다.",
    unreachable: "서버가 응답하지 않습니다. 페이지를 새로 고쳐 다시 시도하세요.",
  },

  // History
  lookBack: "과거 보기",
  backToNow: "현재로 돌아가기",
  moment: "시점",
  exactTime: "정확한 시각",
  timeSpan: "기간",
  lastHours: (hours) => (hours > 24 ? `최근 ${hours / 24}일` : `최근 ${hours}시간`),
  onlyPresent: "이 페이지에는 이력이 없어 현재 상태를 표시합니다.",
  versions: "버전",
  firstVersion: "가장 오래된 버전",
  earlierVersions: "이전 버전 더 보기",
  wasDeleted: "삭제됨",
  withStatus: "상태 변경 포함",
  restore: "복원",
  restorePrompt: (name, time) => `${name} 오브젝트를 ${time} 당시의 상태로 복원할까요?`,
  recreateText: "삭제된 오브젝트이므로 다시 만듭니다.",
  restored: (name) => `${name} 복원을 완료했습니다.`,
  restoreText: "현재 버전을 대체합니다. 현재 버전은 이력에 남습니다.",

  // Overview
  problems: "문제",
  problemCount: (count) => `문제 ${number(count)}건`,
  effectTexts: {
    down: "{application} 중단: {cause}.",
    partlyDown: "{application} 일부 중단: {cause}.",
    onlyService: "서비스",
    database: "데이터베이스",
    service: "{service} 서비스",
    noReadyPod: "{subject}에 준비된 파드가 없습니다",
    unreachable: "{subject}의 {node} 노드가 {time}에 응답을 멈췄습니다",
    shutDown: "{subject}의 {node} 노드가 {time}에 종료되었습니다",
    notReady: "{subject}의 {node} 노드가 {time}부터 준비되지 않은 상태입니다",
    others: "함께 영향을 받는 애플리케이션: {applications}.",
  },
  consequences: "이로 인한 문제",
  severities: { critical: "심각:", warning: "경고:" },
  nothingWrong: "발견된 문제가 없습니다.",
  notChecked: "읽을 권한이 없어 일부 검사를 건너뛰었습니다. 관리자에게는 더 많이 보일 수 있습니다.",
  chooseNamespace: "모든 네임스페이스의 파드를 읽을 권한이 없습니다. 상단에서 네임스페이스를 선택하거나 입력하세요.",
  mayNotReadPods: "이 네임스페이스의 파드를 읽을 권한이 없습니다.",
  nothingRuns: "아직 실행 중인 워크로드가 없습니다.",
  recentWarnings: "최근 경고",
  ofReady: (all) => `/ ${number(all)} 준비됨`,

  // Columns and facts
  name: "이름",
  namespace: "네임스페이스",
  cluster: "클러스터",
  kind: "종류",
  apiVersion: "API 버전",
  shortNames: "약칭",
  scope: "범위",
  status: "상태",
  ready: "준비",
  restarts: "재시작",
  age: "경과",
  node: "노드",
  workload: "워크로드",
  address: "주소",
  version: "버전",
  image: "이미지",
  object: "오브젝트",
  reason: "사유",
  message: "메시지",
  times: "횟수",
  lastSeen: "최근 발생",
  warningsOnly: "경고만",
  noEvents: "이벤트가 없습니다.",
  fields: "필드",
  moreInYaml: "나머지는 YAML 탭에 있습니다.",
  metadata: "메타데이터",
  created: "생성",
  deletion: "삭제",
  owner: "소유자",
  labels: "레이블",
  annotations: "어노테이션",
  conditions: "컨디션",
  qosClass: "QoS 클래스",
  container: "컨테이너",
  command: "명령",
  started: "시작",
  lastEnd: "마지막 종료",
  ports: "포트",
  requests: "요청",
  limits: "제한",
  mounts: "마운트",
  readOnly: "읽기 전용",
  environment: "환경 변수",
  strategy: "전략",
  selector: "셀렉터",
  schedule: "스케줄",
  lastRun: "마지막 실행",
  lastSuccess: "마지막 성공",
  jobs: "잡",
  type: "유형",
  dnsName: "DNS 이름",
  outerAddress: "외부 주소",
  serverPaths: "서버와의 연결",
  reachedDirectly: "서버가 이 노드에 직접 연결합니다.",
  reachedByTunnel: "서버가 역방향 터널을 통해 이 노드에 연결합니다.",
  machine: "머신",
  system: "시스템",
  podNetwork: "다른 노드와의 파드 네트워크",
  podEncapsulations: {
    routes: "직접 라우팅",
    vxlan: "VXLAN 터널",
    wireguard: "WireGuard로 암호화됨",
    blocked: "암호화할 수 없어 차단됨",
  },
  throughRelay: (name) => `${name} 경유`,
  notEncrypted: "네트워크 사이에서 암호화되지 않음",
  taints: "테인트",
  requestedByPods: "파드의 요청량",
  show: "표시",
  containerNamed: (name) => `${name} 컨테이너`,
  exitCode: (code) => `종료 코드 ${code}`,
  binary: (size) => `바이너리 데이터 ${size}`,
  tabs: { summary: "요약", monitoring: "모니터링", logs: "로그", terminal: "터미널", yaml: "YAML", history: "이력" },
  nodeStates: { ready: "준비됨", cordoned: "스케줄링 중지", notReady: "준비 안 됨" },
  workloadStates: {
    ready: "준비됨",
    updating: "업데이트 중",
    degraded: "일부 준비됨",
    unavailable: "사용 불가",
    stuck: "진행 안 됨",
    paused: "일시 중지",
    stopped: "중지됨",
    running: "실행 중",
    complete: "완료",
    failed: "실패",
    scheduled: "예약됨",
  },
  doesNotExist: "오브젝트가 없습니다. 이전 버전이 있다면 이력 탭에서 볼 수 있습니다.",
  didNotExist: "그 시점에는 이 오브젝트가 없었습니다.",

  // CPU and memory
  cpu: "CPU",
  memory: "메모리",
  notMeasured: "측정값이 없습니다.",
  ofCapacity: (amount) => `/ ${amount}`,
  ofRequested: (amount) => `/ 요청 ${amount}`,
  chartDescription: ({ title, now, most, since }) => `${title}: 현재 ${now}, ${since} 이후 최대 ${most}`,

  // Pending pods
  nodeByNode: "노드별 스케줄링",
  checkAgain: "다시 확인",
  fits: "이 노드에 배치할 수 있습니다.",
  wouldPreempt: (pods) => `다음 파드를 선점하게 됩니다: ${pods}.`,

  // Changes
  create: "만들기",
  delete: "삭제",
  deletePrompt: (kind, name) => `${kind} ${name} 오브젝트를 삭제할까요?`,
  deleteWarning: "여기에 속한 모든 항목도 함께 삭제됩니다.",
  deletionTakes: "다음 오브젝트도 함께 삭제됩니다.",
  deletionOnNode: "이 노드에 있는 파드와 볼륨입니다.",
  deletionReplaced: (kind, name) => `${kind} ${name}에서 대신할 오브젝트를 만들 수 있습니다.`,
  deletionEffects: {
    Namespace:
      "볼륨을 포함해 안에 있는 모든 것이 삭제됩니다. 클러스터가 삭제된 데이터를 보관하는 동안(기본 7일) 관리자가 되돌릴 수 있습니다.",
    PersistentVolumeClaim:
      "사용하는 파드가 없어지면 삭제됩니다. 로컬 볼륨의 파일은 클러스터가 삭제된 데이터를 보관하는 동안(기본 7일) 관리자가 되살릴 수 있습니다.",
    PersistentVolume: "파일이 지워질 수 있습니다. 되돌릴 수 없습니다.",
    Node: "이 머신은 클러스터에 접근할 수 없게 되며 다시 조인해야 합니다. 로컬 볼륨은 머신에 남지만 사용할 수 없습니다. 되돌릴 수 없습니다.",
    CustomResourceDefinition: "이 종류의 모든 오브젝트가 삭제됩니다. 되돌릴 수 없습니다.",
  },
  deletionStarted: (name) => `${name} 삭제를 시작했습니다.`,
  deleted: (name) => `${name} 삭제를 완료했습니다.`,
  changed: (name) => `${name} 변경을 완료했습니다.`,
  scale: "스케일",
  replicas: "레플리카",
  replicasShare: (claims) => `모든 레플리카가 ${claims}에 씁니다. 레플리카가 둘 이상이면 데이터베이스가 손상됩니다.`,
  scalePrompt: (name) => `${name} 스케일`,
  scaleStarted: (name) => `${name}의 파드 수를 조정하는 중입니다.`,
  scaled: (name, count) => `${name}의 파드를 ${number(count)}개로 조정했습니다.`,
  restart: "재시작",
  restartPrompt: (name) => `${name} 워크로드를 재시작할까요?`,
  restartText: "롤아웃과 같은 방식으로 파드를 교체합니다.",
  rolloutStarted: (name) => `${name}의 롤아웃을 시작했습니다.`,
  rolloutDone: (name) => `${name}의 롤아웃이 끝났습니다.`,
  rolloutStalled: "새 파드가 준비되지 않았습니다. 요약 탭에서 원인을 확인하세요.",
  operationSuperseded: "그사이에 중지, 시작 또는 삭제되었습니다.",
  notObserved: "10분이 지나도 끝나지 않았습니다. 해당 페이지에서 상태를 확인하세요.",
  setImage: "이미지 변경",
  imagePrompt: (name) => `${name}의 이미지`,
  pause: "일시 중지",
  resume: "재개",
  revisions: "롤아웃",
  current: "현재",
  rollBack: "롤백",
  rollbackPrompt: (name, revision) => `${name} 워크로드를 ${revision}번 리비전으로 롤백할까요?`,
  noEarlierRevision: (name) => `${name}에는 이전 리비전이 없습니다.`,
  revisionLacks: (objects) =>
    `이 리비전에 필요한 오브젝트(${objects})가 삭제되어 롤백할 수 없습니다. 이전 설정으로 다시 배포하세요.`,
  restoreFromBackup: "백업에서 복원",
  openPage: "페이지 열기",
  markOutOfService: "서비스 불가로 표시",
  markInService: "서비스 불가 해제",
  outOfServiceWarning:
    "머신의 전원이 꺼져 있는지 먼저 확인하세요. 켜져 있으면 두 파드가 같은 볼륨에 동시에 쓸 수 있습니다.",
  runNow: "지금 실행",
  jobRunning: (name) => `${name}의 잡이 이미 실행 중이며, 동시에 실행할 수 없습니다.`,
  runAgainPrompt: (name) => `${name}의 잡이 이미 실행 중입니다. 하나 더 실행할까요?`,
  jobStarted: (name) => `${name}의 잡을 만들었습니다.`,
  cordon: "스케줄링 중지",
  uncordon: "스케줄링 재개",
  drain: "드레인",
  drainPrompt: (name) => `${name} 노드를 드레인할까요?`,
  drainText: (count) =>
    `노드에 새 파드를 배치하지 않고 파드 ${number(count)}개를 축출합니다. emptyDir 볼륨의 데이터는 사라집니다.`,
  drainLoses: (pods) => `다음 파드는 컨트롤러가 없어 다시 만들어지지 않습니다: ${pods}.`,
  drainIncomplete: (pods) =>
    `PodDisruptionBudget 때문에 아직 축출하지 못한 파드: ${pods}. 대체 파드가 준비된 뒤 다시 시도하세요.`,
  drainStarted: (name) => `${name}의 파드를 축출하는 중입니다.`,
  drained: (name) => `${name}의 파드를 축출했습니다.`,

  // Logs and terminal
  searchLogs: "로그 검색",
  allContainers: "모든 컨테이너",
  previousRun: "이전 실행",
  download: "다운로드",
  follow: "최신 로그 보기",
  noLines: "아직 로그가 없습니다.",
  noPods: "이 오브젝트가 선택하는 파드가 없습니다.",
  lineCount: (count) => `${number(count)}줄`,
  searching: "검색 중…",
  earlierLinesHidden: "이전 줄은 표시하지 않았습니다.",
  logsOfSilentNodes: (nodes) => `다음 노드가 응답하지 않아 일부 줄이 빠져 있습니다: ${nodes}`,
  nodeSilent: (name) => `${name} 노드가 응답하지 않습니다. 다른 파드를 선택하세요.`,
  someStreams: (some, all) => `컨테이너 ${number(all)}개 중 ${some}개의 로그입니다. 나머지는 각 파드에서 확인하세요.`,
  nothingRunning: "실행 중인 컨테이너가 없습니다.",
  newShell: "새 셸",
  leaveTerminal: "Shift+Tab을 누르면 터미널에서 나갑니다.",
  shellEnded: "셸이 종료되었습니다.",
  connectionEnded: "연결이 종료되었습니다.",
  noShell: "셸을 시작할 수 없습니다. 이미지에 셸이 없다면 “agent debug”를 사용하세요.",
  mayNotExec: "이 파드에서 명령을 실행할 권한이 없습니다.",
  execRefused: "서버가 연결을 거부했습니다. “agent exec”로 이유를 확인할 수 있습니다.",

  // YAML
  createFromYaml: "YAML로 만들기",
  review: "변경 검토",
  apply: "적용",
  keepEditing: "계속 편집",
  discard: "변경 취소",
  discardPrompt: "변경 내용을 버리고 이 페이지를 떠날까요?",
  editorHint: "Ctrl+Space: 자동 완성, Ctrl+]: 들여쓰기, Ctrl+Enter: 검토",
  dryRunPassed: "서버의 드라이런을 통과했습니다. 아직 변경된 것은 없습니다.",
  noDifference: "변경되는 내용이 없습니다.",
  differences: "변경 내용",
  unchangedLines: "변경되지 않은 $줄",
  changedMeanwhile: "편집하는 동안 다른 사람이 오브젝트를 변경했습니다. 그 변경과 편집 내용을 병합했습니다.",
  changedSinceReview: "그사이에 다른 사람이 변경했으므로 적용하지 않았습니다. 다시 검토하세요.",
  deletedMeanwhile: "편집하는 동안 오브젝트가 삭제되었습니다. 적용하면 다시 만듭니다.",
  editConflicts: (fields) => `다음 필드는 양쪽에서 모두 변경했으며, 적용하면 내 값이 유지됩니다: ${fields}`,
  updatesExisting: (names) => `다음 오브젝트는 이미 있으므로 업데이트합니다: ${names}`,
  notAnObject: "각 문서에는 apiVersion, kind, metadata가 필요합니다.",
  onlyOneObject: "이 편집기에서는 오브젝트 하나만 편집할 수 있습니다.",
  applied: (count) => `오브젝트 ${count}개를 적용했습니다.`,
  untried: (count) => `새 네임스페이스의 오브젝트 ${count}개는 드라이런을 거치지 않았습니다.`,
  atLine: (line, message) => `${line}번째 줄: ${message}`,
  unknownField: (name) => `여기에는 “${name}” 필드가 없습니다.`,
  missingField: (name) => `“${name}” 필드가 필요합니다.`,
  wrongType: (type) => `${type} 타입의 값이어야 합니다.`,
  wrongValue: (values) => `다음 값 중 하나여야 합니다: ${values}.`,

  // Deploying
  deploy: "배포",
  deployImage: "이미지 배포",
  imageHint: "레지스트리의 이미지 또는 “docker save IMAGE | agent image load -”로 올린 이미지입니다.",
  port: "포트",
  portHint: "프로그램이 수신하는 포트입니다. 서버가 아니라면 비워 두세요.",
  host: "호스트 이름",
  hostHint: "HTTPS가 바로 적용됩니다. 인증서를 신뢰하기 전까지 브라우저가 경고합니다.",
  nameRule: "영문 소문자, 숫자, 하이픈",
  namespaceHint: "없으면 새로 만듭니다.",
  volumePath: "영구 디렉터리",
  volumeHint: "1 GiB 볼륨이 연결됩니다.",
  variables: "환경 변수",
  variablesHint: "한 줄에 하나씩 NAME=value 형식으로 입력하세요.",
  formErrors: {
    noName: "애플리케이션의 이름을 입력하세요.",
    hostWithoutPort: "호스트 이름을 쓰려면 프로그램이 수신하는 포트가 필요합니다.",
    variableWithoutValue: "각 변수를 NAME=value 형식으로 입력하세요.",
  },

  // Network
  requestPaths: "요청 경로",
  missing: "존재하지 않음",
  leadsTo: (targets) => `, 연결 대상: ${targets}`,
  narrowDown: "일부만 표시됩니다. 필터를 사용하거나 네임스페이스를 선택하세요.",
  whoReachesWhom: "파드 간 접근 허용",
  fromTo: "출발 ↓ 도착 →",
  allPorts: "모든 포트",
  blocked: "차단됨",
  chooseCell: "칸을 선택하면 적용되는 정책을 볼 수 있습니다.",
  decidedBy: "적용되는 정책:",
  noPolicyApplies: "적용되는 NetworkPolicy가 없습니다.",
  noPolicies: "NetworkPolicy가 없어 이 파드들은 모두 서로 접근할 수 있습니다.",

  // Members
  role: "역할",
  roles: { leader: "리더", voter: "투표 멤버", learner: "러너", joining: "조인 중", worker: "워커" },
  silent: "응답 없음",
  zone: "영역",
  behind: "뒤처진 항목",
  apiAddress: "유동 API 주소",
  lostWrites: "유실된 쓰기",
  lastBackup: "마지막 백업",
  dnsEntries: "클러스터 DNS 항목",
  dnsEntryTypes: { forward: "전달 영역", hosts: "호스트 항목", rewrites: "재작성" },
  dnsTarget: "대상",
  noDnsEntries:
    "파드는 서비스, 노드, 그리고 머신의 네임 서버가 아는 모든 이름을 찾습니다. DNSConfig로 항목을 추가할 수 있습니다:",
  sharedWith: "주소를 공유하는 서비스",
  workBegun: "작업을 시작했습니다. 실패하면 개요에 이유가 표시됩니다.",
  noVoters: "이 클러스터에는 자체 Raft 멤버가 없습니다.",
  noLeader: (needed, voters) =>
    `리더가 없습니다. 투표 멤버 ${voters}개 중 ${needed}개가 실행 중이고 서로 통신할 수 있어야 합니다.`,
  quorum: ({ active, voters, spare }) =>
    `투표 멤버 ${voters}개 중 ${active}개가 응답합니다. ` +
    (spare > 0
      ? `${spare}개가 더 중단되어도 저장소는 동작합니다.`
      : "이 멤버가 모두 필요합니다. 3개가 응답하면 1개의 장애를 견딜 수 있습니다."),
};
