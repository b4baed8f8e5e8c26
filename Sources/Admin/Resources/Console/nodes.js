// How nodes are named and coloured on every page.

import { get } from "./api.js";
import { el } from "./dom.js";
import { plural } from "./format.js";
import { badge, notice } from "./widgets.js";

/** The number of `series-` classes in theme.css. */
const colourCount = 6;

/** @param {number} index */
export const seriesClass = (index) => `series-${index % colourCount}`;

/** @param {number} index */
export const dot = (index) => el("span", { class: `dot ${seriesClass(index)}` });

/** @type {ClusterNode[]} */
let knownNodes = [];

/** Lists the nodes, and remembers them for `nodeName`. */
export async function loadNodes() {
  /** @type {NodeList} */
  const list = await get("/cluster/nodes");
  list.nodes.sort((left, right) =>
    left.name.localeCompare(right.name, "en", { numeric: true }) || left.id - right.id);
  knownNodes = list.nodes;
  return list;
}

/**
 * The node's name, with the start of its ID if other nodes have the same name. A key that is
 * limited to a tenant cannot list the nodes, so it sees IDs.
 * @param {number | undefined} id
 */
export function nodeName(id) {
  if (id === undefined) return "–";
  const name = knownNodes.find((node) => node.id === id)?.name;
  if (!name) return String(id);
  const isShared = knownNodes.some((node) => node.name === name && node.id !== id);
  return isShared ? `${name} (${String(id).slice(0, 4)}…)` : name;
}

/** @param {number[]} ids */
export function unreachableNotice(ids) {
  return ids.length > 0
    && notice("warn", `This is incomplete: no response from ${ids.map(nodeName).join(", ")}.`);
}

/** @param {ClusterNode} node */
export function nodeState(node) {
  if (node.isExcluded) return badge("bad", "excluded");
  if (node.state === "down") return badge("bad", "down");
  if (!node.isReachable) return badge("bad", "unreachable");
  if (node.isDiskFull) return badge("bad", "disk full");
  if (node.isCatchingUp) return badge("warn", "catching up");
  if (node.state === "leaving") return badge("warn", "leaving");
  return node.isDrained ? badge("warn", "drained") : badge("good", "up");
}

/** @param {NodeList} list */
export function clusterHealth({ nodes, toleratedFailures, brokenLinks }) {
  const missing = nodes.filter((node) => !node.isReachable).length;
  let margin = `The cluster tolerates the failure of ${plural(toleratedFailures, "node")}.`;
  if (toleratedFailures === 0) margin = "A further failure would make data unavailable.";
  if (2 * missing >= nodes.length) margin = "This node has no majority.";
  if (brokenLinks.length > 0) {
    const links = brokenLinks.map(({ from, to }) => `from ${nodeName(from)} to ${nodeName(to)}`);
    return notice("bad", `Broken links: ${links.join(", ")}. ${margin}`);
  }
  if (missing > 0) {
    return notice("bad", `${missing} of ${nodes.length} nodes cannot be reached. ${margin}`);
  }
  if (nodes.length === 1) return notice("info", "This is a single node. Its data has no replica.");
  return notice(toleratedFailures > 0 ? "good" : "warn",
    `All ${nodes.length} nodes are reachable. ${margin}`);
}
