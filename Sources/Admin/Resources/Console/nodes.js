// How nodes are named and coloured on every page.

import { el } from "./dom.js";
import { plural } from "./format.js";
import { badge, notice } from "./widgets.js";

/** The number of `series-` classes in theme.css. */
const colourCount = 6;

/** @param {number} index */
export const seriesClass = (index) => `series-${index % colourCount}`;

/** @param {number} index */
export const dot = (index) => el("span", { class: `dot ${seriesClass(index)}` });

/**
 * Includes the ID, because nodes on one host may have the same name.
 * @param {ClusterNode} node
 */
export const nodeName = ({ id, name }) => (name ? `Node ${id} · ${name}` : `Node ${id}`);

/** @param {ClusterNode} node */
export function nodeState(node) {
  if (node.state === "down") return badge("bad", "down");
  if (!node.isReachable) return badge("bad", "unreachable");
  if (node.state === "leaving") return badge("warn", "leaving");
  return node.isDrained ? badge("warn", "drained") : badge("good", "up");
}

/** @param {NodeList} list */
export function clusterHealth({ nodes, toleratedFailures }) {
  const missing = nodes.filter((node) => !node.isReachable).length;
  const margin = toleratedFailures === 0
    ? "The cluster cannot tolerate a further failure."
    : `The cluster tolerates the failure of ${plural(toleratedFailures, "node")}.`;
  if (missing > 0) return notice("bad", `${missing} of ${nodes.length} nodes unreachable. ${margin}`);
  if (nodes.length === 1) return notice("info", "This is a single node. Its data has no replica.");
  return notice(toleratedFailures > 0 ? "good" : "warn",
    `All ${nodes.length} nodes are reachable. ${margin}`);
}
