/** The list of all certificates, and the reports of workers from which it is made. */
import { badRequest } from "#api/index.ts";
import { parseReport, putCertificates, readCertificateList } from "#cluster/certificates/index.ts";
import { encodeRecord } from "#store/cluster/index.ts";
import { callingNode, type ClusterCall, findNodeRecord, readJson } from "./cluster-call.ts";

export const listCertificates = async ({ storage, world }: ClusterCall): Promise<Response> =>
  Response.json(await readCertificateList(storage, { nowMs: world.clock.now() }));

/** Far more than a worker needs. */
const reportBytesMax = 65_536;

/** A worker reports its certificates. Servers write theirs themselves. */
export async function reportCertificates(call: ClusterCall): Promise<Response> {
  const name = callingNode(call);
  if (name === undefined) throw badRequest("only nodes report their certificates");
  await findNodeRecord(call, name);
  const own = parseReport(name, await readJson(call));
  if (own === undefined) throw badRequest("authorities and certificates must be lists as kubelets of kubun send them");
  if (encodeRecord(own).length > reportBytesMax) throw badRequest(`a report has at most ${reportBytesMax} bytes`);
  await putCertificates(call.storage, own);
  return Response.json({});
}
