// How nodes are named and coloured on every page.

import { seesCluster } from "./access.js";
import { get } from "./api.js";
import { el } from "./dom.js";
import { compareNames, plural, words } from "./format.js";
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
  // Front nodes come and go, so they are last, where they change no other node's colour.
  list.nodes.sort((left, right) => Number(left.role === "front") - Number(right.role === "front")
    || compareNames(left.name, right.name) || left.id - right.id);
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

/**
 * The name of the node that reported a record.
 * @param {FromNode} record
 */
export const reporter = (record) => (knownNodes.some(({ id }) => id === record.node)
  ? nodeName(record.node) : record.nodeName ?? nodeName(record.node));

/** @returns {[id: string, name: string][]} */
export const nodeChoices = () => knownNodes.map(({ id }) => [String(id), nodeName(id)]);

/** @param {Gaps} gaps */
export function gapNotice({ unreachableNodes = [], outdatedNodes = [] }) {
  /** @param {number[]} ids */
  const names = (ids) =>
    (seesCluster() ? ids.map(nodeName).join(", ") : plural(ids.length, "node"));
  const reasons = [
    unreachableNodes.length > 0 && `no response from ${names(unreachableNodes)}`,
    outdatedNodes.length > 0 && `an earlier release runs on ${names(outdatedNodes)}`,
  ].filter(Boolean);
  return reasons.length > 0 && notice("warn", `This is incomplete: ${reasons.join("; ")}.`);
}

/** @param {ClusterNode} node */
export function nodeState(node) {
  if (node.isJoining) return badge("info", "joining");
  if (node.isExcluded) return badge("bad", "excluded");
  if (node.state === "down") return badge("bad", "down");
  if (!node.isReachable) return badge("bad", "unreachable");
  if (node.isDiskFull) return badge("bad", "disk full");
  if (node.isCatchingUp) return badge("warn", "catching up");
  if (node.state === "leaving") return badge("warn", "leaving");
  if (node.isDrained) return badge("warn", "drained");
  if (!node.isUnfit) return badge("good", "up");
  return badge("warn", `${node.isRecovering ? "recovering" : "unfit"}: ${words(node.unfitReason)}`);
}

/** @param {NodeList} list */
export function clusterHealth({ nodes: listed, toleratedFailures, brokenLinks, zones }) {
  const nodes = listed.filter((node) => !node.isJoining);
  const storing = nodes.filter((node) => node.role !== "front");
  const noun = storing.length < nodes.length ? "storing node" : "node";
  const missing = nodes.filter((node) => !node.isReachable).length;
  let margin = `The cluster tolerates the failure of ${plural(toleratedFailures, noun)}.`;
  if (toleratedFailures === 0) {
    const failure = missing > 0 ? "One more failure" : `The failure of a ${noun}`;
    margin = `${failure} can make data unavailable.`;
  }
  if (2 * storing.filter((node) => node.isReachable).length <= storing.length) {
    margin = "This node has no majority.";
  }
  if (brokenLinks.length > 0) {
    const links = brokenLinks.map(({ from, to }) => `from ${nodeName(from)} to ${nodeName(to)}`);
    return notice("bad", `Broken links: ${links.join(", ")}. ${margin}`);
  }
  if (missing > 0) {
    return notice("bad", `${missing} of ${nodes.length} nodes cannot be reached. ${margin}`);
  }
  if (nodes.every((node) => node.role === "store")) {
    return notice("warn", `No node accepts clients, because all have the role store. ${margin}`);
  }
  if (nodes.length === 1) return notice("info", "This is a single node. Its data has no replica.");
  const needsOneOfSeveralZones = zones.length > 1 && zones.some((zone) => !zone.mayFail);
  return notice(toleratedFailures > 0 && !needsOneOfSeveralZones ? "good" : "warn",
    `All ${nodes.length} nodes are reachable. ${margin} ${zoneMargin(zones)}`.trim());
}

/** @param {NodeList["zones"]} zones */
function zoneMargin(zones) {
  if (zones.length === 0) return "";
  const needed = zones.filter((zone) => !zone.mayFail).map((zone) => zone.name);
  if (needed.length === 0) return `Any one of the ${zones.length} zones may fail.`;
  return `The failure of zone ${needed.join(" or ")} would stop the cluster.`;
}
