/** The Korean texts of the page of alerts. */
import type { alertEnglish } from "./en.ts";

export const alertKorean: typeof alertEnglish = {
  alerts: "알림",
  alertReceivers: "수신자",
  noAlertReceivers: "문제가 시작되고 끝날 때 ntfy, Slack 또는 Alertmanager로 보낼 수 있습니다.",
  receiverStates: { True: "정상", False: "실패", Unknown: "시도 전" },
  firingAlerts: "현재 알림",
  noFiringAlerts: "진행 중인 알림이 없습니다.",
  pastAlerts: "최근 7일간 보낸 알림",
  alertSeverities: { warning: "경고", critical: "심각" },
  addReceiver: "수신자 추가",
  addReceiverText: "URL은 시크릿에 저장됩니다. 클러스터가 테스트 메시지를 보냅니다.",
  detectFormat: "URL로 자동 감지",
  formatUnknown: "이 URL로는 유형을 알 수 없습니다. 유형을 선택하세요.",
  minSeverity: "최소 심각도",
  heartbeat: "하트비트",
  heartbeatHint: "하트비트는 알림 대신 1분마다 요청을 받습니다. 클러스터가 멈추면 외부 모니터가 이를 감지합니다.",
  lastMessage: "마지막 메시지",
  sendTest: "테스트 보내기",
  sendTestPrompt: (name) => `${name}에 테스트 메시지를 보낼까요?`,
  sendTestText: "리더가 알림과 같은 경로로 보냅니다.",
};
