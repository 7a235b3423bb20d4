/**
 * The document that user scripts run in (docs/internals/dashboard.md#the-playground). Its frame has no origin, so it
 * cannot access the page or its storage. The script itself runs in a worker inside that frame, where it cannot navigate
 * or block the page.
 */

/**
 * The page's Content-Security-Policy allows this script by hash. It receives the user's script and a port, and relays
 * all messages.
 */
export const sandboxScript = `onmessage = ({ data, ports: [port] }) => {
  onmessage = null;
  const worker = new Worker(URL.createObjectURL(new Blob([data], { type: "text/javascript" })));
  worker.onmessage = (event) => port.postMessage(event.data);
  worker.onerror = (event) => (event.preventDefault(), port.postMessage({ method: "fail", argument: { text: event.message, line: event.lineno } }));
  port.onmessage = (event) => event.data.id && worker.postMessage(event.data);
};`;

/** Applies on top of the page's policy, and also blocks loading files from the page's server. */
const policy = "default-src 'none'; script-src 'unsafe-inline'; worker-src blob:";

export const sandboxDocument = `<meta http-equiv="Content-Security-Policy" content="${policy}"><script>${sandboxScript}</script>`;
