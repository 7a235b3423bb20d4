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
  composeSwitchData: "다른 데이터로 전환합니다. 기존 데이터는 보존되지만 복사되지 않습니다.",
  composeRemoveOrphans: (services) => `파일에 없는 서비스 제거: ${services}`,
};
