/** The Korean texts of the problems of Ingresses, Gateways and routes. */
import type { ProblemText } from "#api/problems/index.ts";
import type { ingressProblemDefinitions } from "./definitions.ts";

export const ingressProblemsKorean: Readonly<Record<keyof typeof ingressProblemDefinitions, ProblemText>> = {
  IngressServiceMissing: {
    what: "인그레스가 존재하지 않는 {service} 서비스를 가리킵니다.",
    remedy: "{namespace} 네임스페이스에 서비스를 만들거나 인그레스를 고치세요.",
  },
  IngressPortMissing: {
    what: "인그레스가 {service} 서비스에 없는 {port} 포트를 가리킵니다.",
    remedy: "컨테이너가 아닌 서비스의 포트를 지정하세요.",
  },
  IngressHostConflict: {
    what: "{kind}의 호스트가 다른 네임스페이스에 속해 있습니다.",
    remedy:
      "다른 호스트를 선택하세요. 관리자는 해당 HostClaim의 spec.sharedWith에 {namespace} 네임스페이스를 추가하거나, 쓰이지 않는 HostClaim을 삭제할 수 있습니다.",
  },
  IngressClassWithoutController: {
    what: "인그레스의 {subject} 클래스를 처리하는 컨트롤러가 없습니다.",
    remedy:
      "kubun이 이 클래스를 처리하게 하거나 해당 컨트롤러를 설치하세요. kubun이 이미 다른 클래스를 처리하고 있다면 그 목록에 추가하세요.",
  },
  IngressAddressMissing: {
    what: "{subject} 클래스의 컨트롤러가 인그레스의 주소를 게시하지 않았습니다.",
    remedy:
      "컨트롤러가 실행 중인지, 그 서비스에 외부 주소가 있는지 확인하세요. 컨트롤러를 제거했다면 해당 IngressClass를 삭제하세요.",
  },
  IngressClassMissing: {
    what: "인그레스에 클래스가 없어서 어떤 컨트롤러도 처리하지 않습니다.",
    remedy:
      "클래스를 kubun으로 지정하세요. 다른 컨트롤러의 설정이 이 인그레스를 보호한다면 그 컨트롤러의 클래스를 지정하세요.",
  },
  RouteAnnotationRejected: {
    what: "kubun이 {subject} 어노테이션을 적용할 수 없어서 {kind} 오브젝트가 503으로 응답합니다.",
    remedy: "메시지의 안내를 따르거나 어노테이션을 고치세요. 없어도 경로가 안전할 때만 제거하세요.",
  },
  RouteReferenceInvalid: {
    what: "{subject} 오브젝트를 사용할 수 없어서 {kind} 오브젝트가 503으로 응답합니다.",
    remedy: "해당 오브젝트를 만들거나 고치세요. 또는 어노테이션에 다른 오브젝트를 지정하세요.",
  },
  RoutePortConflict: {
    what: "{subject} 로드 밸런서가 차지한 포트에서는 {kind} 오브젝트가 요청을 받지 못합니다.",
    remedy: "둘 중 하나에 다른 포트를 지정하거나, 로드 밸런서 뒤의 프로그램이 {kind} 오브젝트를 처리하게 하세요.",
  },
  RouteIncomplete: {
    what: "{kind}의 일부가 처리되지 않습니다.",
    remedy: "메시지에 나온 내용을 고치세요.",
  },
  IngressSecretMissing: {
    what: "인증서가 담긴 {secret} 시크릿이 없습니다.",
    remedy: "시크릿을 만들거나, secretName을 제거해 클러스터에서 인증서를 발급받으세요.",
  },
  AcmeServerUntrusted: {
    what: "서버가 ACME 서버를 신뢰하지 않아 인그레스가 인증서를 받지 못합니다.",
    remedy:
      "각 서버에서 ACME 서버의 CA 인증서를 파일로 저장하고 /etc/kubun/environment에 NODE_EXTRA_CA_CERTS=FILE을 추가한 뒤 kubun을 다시 시작하세요.",
  },
  IngressCertificateFailed: {
    what: "인그레스에 사용할 수 있는 인증서가 없습니다.",
    remedy:
      "Let's Encrypt를 쓰려면 인터넷에서 호스트 이름으로 노드에 접속할 수 있어야 합니다. 직접 준비한 인증서를 쓴다면, 만료되지 않았고 호스트 이름을 포함하며 키와 일치하는 인증서로 Secret을 갱신하세요.",
  },
};
