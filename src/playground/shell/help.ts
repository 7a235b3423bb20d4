/** The `help` command. It follows `LANG`, which the terminal sets to the page's language. */
import type { ShellInvocation } from "./system.ts";

/** A usage starts with the name of its program. */
const descriptions: readonly (readonly [usage: string, en: string, ko: string])[] = [
  ["kubectl", "read and change objects; see kubectl --help", "오브젝트 조회와 변경 (kubectl --help 참고)"],
  ["agent status", "explain the cluster's problems", "클러스터의 문제와 해결 방법 보기"],
  ["node FILE", "run a controller script", "컨트롤러 스크립트 실행"],
  ["minikube ip", "print a node's address", "노드의 주소 출력"],
  ["curl URL", "send an HTTP request", "HTTP 요청 보내기"],
  ["wget -qO- URL", "print a web page", "웹 페이지 출력"],
  ["nslookup NAME", "look up an address", "이름으로 주소 찾기"],
  ["ls", "list files", "파일 목록 보기"],
  ["cat FILE", "print a file", "파일 내용 출력"],
  ["touch FILE", "create an empty file", "빈 파일 만들기"],
  ["rm FILE", "remove a file in a container", "컨테이너 안의 파일 삭제"],
  ["echo TEXT", "print text; > FILE saves it", "텍스트 출력 (> FILE로 저장)"],
  ["grep TEXT", "keep the lines with a text", "텍스트가 있는 줄만 출력"],
  ["head -n N", "keep the first lines", "처음 몇 줄만 출력"],
  ["tail -n N", "keep the last lines", "마지막 몇 줄만 출력"],
  ["base64 [-d]", "encode or decode the input", "입력을 인코딩하거나 디코딩"],
  ["env", "list the variables", "환경 변수 목록 보기"],
  ["printenv NAME", "print a variable", "환경 변수 하나 출력"],
  ["date", "print the cluster's time", "클러스터의 시각 출력"],
  ["hostname", "print this machine's name", "이 머신의 이름 출력"],
  ["sleep SECONDS", "wait", "기다리기"],
  ["seq N", "count from 1 to N", "1부터 N까지 출력"],
  ["expr 1 + 2", "calculate", "계산하기"],
  ["test A = B", "check a condition", "조건 검사"],
  ["true", "succeed", "항상 성공"],
  ["false", "fail", "항상 실패"],
  ["help", "show this list", "이 목록 보기"],
];

export function help({ out, system: { programs, env } }: ShellInvocation): void {
  for (const [usage, en, ko] of descriptions)
    if (usage.split(" ")[0]! in programs) out(`${usage.padEnd(15)}${env["LANG"]?.startsWith("ko") ? ko : en}\n`);
}
