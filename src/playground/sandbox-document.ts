/**
 * The document in which the user's scripts run (decision 0133). Its frame has no origin, so it reaches neither the page nor
 * its storage. The script itself runs in a worker of that frame, which cannot navigate, and cannot block the page.
 */

/** The policy of the page allows this script by its hash. It gets the program and a port, and relays all messages. */
export const sandboxScript = `onmessage = ({ data, ports: [port] }) => {
  onmessage = null;
  const worker = new Worker(URL.createObjectURL(new Blob([data], { type: "text/javascript" })));
  worker.onmessage = (event) => port.postMessage(event.data);
  worker.onerror = (event) => (event.preventDefault(), port.postMessage({ method: "log", argument: event.message }));
  port.onmessage = (event) => event.data.id && worker.postMessage(event.data);
};`;

/** The frame has the policy of the page, too. This one takes the files of the page's server away. */
const policy = "default-src 'none'; script-src 'unsafe-inline'; worker-src blob:";

export const sandboxDocument = `<meta http-equiv="Content-Security-Policy" content="${policy}"><script>${sandboxScript}</script>`;
