/** The Korean texts of the problems of add-ons that do not run. */
import type { ProblemText } from "#api/problems/index.ts";
import type { migrationProblemDefinitions } from "./definitions.ts";

export const migrationProblemsKorean: Readonly<Record<keyof typeof migrationProblemDefinitions, ProblemText>> = {
  TraefikMissing: {
    what: "Traefik이 실행 중이 아니어서 네임스페이스의 {kind} 오브젝트 {count}개가 적용되지 않습니다.",
    remedy:
      '"Keeping Traefik" 문서에 따라 Traefik을 설치하세요. 오브젝트는 그 보호가 필요한 경로가 없을 때만 삭제하세요.',
  },
  TraefikGroupIgnored: {
    what: "Traefik 2가 없어서 네임스페이스의 traefik.containo.us 그룹 {kind} 오브젝트 {count}개가 적용되지 않습니다.",
    remedy: "apiVersion을 traefik.io/v1alpha1로 바꿔 다시 만들고, 기존 오브젝트는 삭제하세요.",
  },
  HelmControllerMissing: {
    what: "k3s의 Helm 컨트롤러가 실행 중이 아니어서 네임스페이스의 {kind} 오브젝트 {count}개가 적용되지 않습니다.",
    remedy: '각 차트를 같은 값으로 "helm install" 명령으로 설치한 뒤 오브젝트를 삭제하세요.',
  },
  MetalLbMissing: {
    what: "MetalLB가 실행 중이 아니어서 네임스페이스의 {kind} 오브젝트 {count}개가 적용되지 않습니다.",
    remedy: "같은 주소로 AddressPool을 만든 뒤 오브젝트를 삭제하세요.",
  },
  ServiceAnnotationIgnored: {
    what: "kubun은 서비스의 {annotation} 어노테이션을 무시합니다.",
    remedy:
      "어노테이션을 제거하세요. HTTPS 백엔드라면 인그레스에 nginx.ingress.kubernetes.io/backend-protocol을 지정하세요.",
  },
};
