/** Node annotation with further IP addresses, separated by commas, that may request `*.localhost` from that node. */
export const localhostClientsAnnotation = "kubun.dev/localhost-clients";
