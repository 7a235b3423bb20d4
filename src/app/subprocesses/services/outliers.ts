/** Connects the outlier detector to the Node objects and the kernel. */
import type { Informer } from "#api/client/index.ts";
import { isNodeReady } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type Cidr, cidrsOf, parseCidr } from "#lib/base/index.ts";
import { Pinger } from "#lib/linux/io.ts";
import { OutlierDetector } from "#node/network/index.ts";
import { RecentDestinations } from "#node/network/io.ts";
import type { ComponentEnvironment } from "../../components/component.ts";

/** Calls `onChange` with the names of the nodes whose pods this node cannot reach. */
export function startOutlierDetector(
  { world, config }: Pick<ComponentEnvironment, "world" | "config">,
  nodes: Informer<Node>,
  onChange: (names: ReadonlySet<string>) => void,
): Pick<OutlierDetector, "problems"> & Disposable {
  const stack = new DisposableStack();
  const logs = new Map(cidrsOf(config.podCidr).map((cidr) => [cidr.family, stack.use(new RecentDestinations(cidr))]));
  const detector = new OutlierDetector({
    world,
    readDestinations() {
      const lists = podCidrsOf(nodes.get(config.nodeName)).map((own) => logs.get(own.family)?.read(own) ?? []);
      return lists.every((each) => each !== "overflow") ? lists.flat() : "overflow";
    },
    openPinger: (address) => new Pinger(address, world.random.bytes(8)),
    onChange,
  });
  stack.defer(() => detector.stop());
  stack.defer(
    nodes.subscribe(({ type, object: node }) => {
      const name = node.metadata.name;
      if (name === config.nodeName) return;
      detector.setPeer(
        name,
        type === "deleted" ? undefined : { podCidrs: podCidrsOf(node), isReady: isNodeReady(node) },
      );
    }),
  );
  return {
    get problems() {
      return detector.problems;
    },
    [Symbol.dispose]: () => stack.dispose(),
  };
}

const podCidrsOf = (node: Node | undefined): readonly Cidr[] =>
  (node?.spec?.podCIDRs ?? []).flatMap((text) => parseCidr(text) ?? []);
