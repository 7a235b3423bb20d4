/** Korean texts for the Compose editor. */
import type { composeEnglish } from "./en.ts";

export const composeKorean: typeof composeEnglish = {
  composeFile: "Compose 파일",
  composeFileHint: "파일과 변수는 시크릿에 저장됩니다. 로컬 파일이나 build가 필요하면 “agent compose up”을 사용하세요.",
  composeName: "프로젝트 이름",
  composeNameHint: "네임스페이스 이름으로도 쓰입니다. 비워 두면 파일 최상위의 “name”을 사용합니다.",
  composeVariablesHint:
    ".env 파일처럼 파일 안의 ${NAME} 변수를 대체합니다. “agent compose env”로 저장한 값이 우선합니다.",
  composeWorking: "처리 중… 이 탭을 닫지 마세요.",
  composeRuns: (project) => `${project} 프로젝트가 실행 중입니다.`,
  composeOpen: "애플리케이션 열기",
  composePrevious: "이전 버전 불러오기",
  composeNotStored:
    "“agent compose up”은 파일을 업로드하지 않으므로 저장된 파일이 없습니다. 여기에서 파일을 적용하면 프로젝트가 갱신됩니다.",
  composeDrifted: "이 파일을 적용한 뒤에 서비스가 변경되었습니다. 다시 적용하면 그 변경은 되돌려집니다.",
  risks: {
    writer: (name, items) =>
      `여러 파드(${items.join(", ")})가 ${name}에 동시에 쓰게 합니다. 데이터베이스는 손상될 수 있습니다.`,
    detach: (name, [path, volume]) => `${name}의 ${path}에서 ${volume} 마운트를 해제합니다. 데이터는 유지됩니다.`,
    replace: (name, [path, from, to]) =>
      `${name}의 ${path} 데이터를 전환합니다(${from} → ${to}). 기존 데이터는 보존되지만 복사되지 않습니다.`,
    move: (name, [from, to]) =>
      `${name} 서비스를 기존 데이터 없이 시작합니다. 새 이미지의 데이터 경로가 바뀌었습니다(${from} → ${to}).`,
    split: (name, items) =>
      `${name} 볼륨을 빈 상태로 만듭니다. ${items.join(", ")} 프로젝트와 파일을 공유하지 않습니다.`,
    blank: (name, items) => `${name}의 ${items.join(", ")} 값 전체나 일부를 비웁니다. 변수가 빠졌을 수 있습니다.`,
    route: (name, items) => `${name} 경로를 보호(${items.join(", ")}) 없이 공개합니다.`,
    host: (name, items) =>
      `인그레스 ${name}(${items.join(", ")})을 내 권한으로 적용합니다. 네임스페이스의 다른 사용자도 릴리스와 저장된 변수를 수정할 수 있습니다.`,
    author: (name, items) => `내가 아니라 ${name} 사용자가 정한 ${items.join(", ")} 설정을 배포합니다.`,
    secret: (name, items) =>
      `${name}의 ${items.join(", ")} 값을 되돌립니다. 이전 비밀번호나 키는 더 이상 유효하지 않을 수 있습니다.`,
    image: (name, items) =>
      `${name}의 이미지를 바꿉니다. 바뀐 이미지가 ${items.join(", ")}의 데이터를 읽지 못할 수 있습니다.`,
  },
  composeRemoveOrphans: (services) => `파일에 없는 서비스 제거: ${services}`,
};
