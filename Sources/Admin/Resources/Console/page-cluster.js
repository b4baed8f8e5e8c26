// All nodes with their resources, and one node with its history.

import { get, request } from "./api.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { bytes, count, duration } from "./format.js";
import { button } from "./forms.js";
import { HistoryCharts } from "./history-charts.js";
import { live } from "./live.js";
import { clusterHealth, dot, loadNodes, nodeName, nodeState } from "./nodes.js";
import { rebalanceCard } from "./rebalance.js";
import { confirmChange } from "./toast.js";
import { card, facts, grid, link, meter, mono, muted, notice, stack } from "./widgets.js";

/** A meter turns red from this fraction on. */
const alarmingFraction = 0.9;

const roles = { full: "clients and data", front: "clients only", store: "data only" };

/** @typedef {{list: NodeList, resources: Resources[], loops: LoopLoad[]}} Cluster */

/** @returns {Promise<Cluster>} */
async function loadCluster() {
  const [list, { items }, { loops }] =
    await Promise.all([loadNodes(), get("/cluster/resources"), get("/cluster/balancer")]);
  return { list, resources: items, loops };
}

/** @param {PageContext} context */
export function clusterPage({ signal }) {
  const rebalance = stack();
  return [
    live(signal, loadCluster, (cluster) => {
      const { nodes } = cluster.list;
      if (nodes.length > 1 && !rebalance.hasChildNodes()) fill(rebalance, rebalanceCard(signal));
      return [
        clusterHealth(cluster.list), grid("nodes", nodes.map((node) => nodeCard(node, cluster))),
      ];
    }),
    rebalance,
  ];
}

/** @param {PageContext} context */
export function nodePage({ query, signal }) {
  const charts = new HistoryCharts(signal, query.node);
  return [
    live(signal, () => Promise.all([loadCluster(), charts.load()]), ([cluster]) => {
      charts.draw();
      const node = cluster.list.nodes.find(({ id }) => String(id) === query.node);
      return node ? nodeCard(node, cluster) : notice("info", "The cluster has no such node.");
    }),
    charts.element,
  ];
}

/**
 * @param {string} text
 * @param {number} used
 * @param {number | undefined} capacity
 */
function usage(text, used, capacity) {
  if (!capacity) return text;
  return [text, meter(used / capacity, used / capacity < alarmingFraction ? "info" : "bad")];
}

/** @param {Resources} resources */
function resourceFacts({ memoryUsedBytes: used, memoryLimitBytes: limit, ...others }) {
  const { diskFreeBytes: free = 0, diskSizeBytes: size, uptimeSeconds } = others;
  return {
    Uptime: duration(uptimeSeconds),
    Memory: usage(limit ? `${bytes(used)} of ${bytes(limit)}` : bytes(used), used, limit),
    Disk: size ? usage(`${bytes(free)} free of ${bytes(size)}`, size - free, size) : undefined,
  };
}

/**
 * @param {ClusterNode} node
 * @param {Cluster} cluster
 */
function nodeCard(node, { list, resources, loops }) {
  const { id, role } = node;
  const isAlive = node.isReachable && node.state !== "down";
  const own = resources.find((one) => one.node === id);
  const loads = loops.filter((loop) => loop.node === id).map((loop) => loop.utilizationPercent);
  const busiest = Math.max(...loads);
  const title = [dot(list.nodes.indexOf(node)), link("node", { node: id }, nodeName(id))];
  return card({ title, actions: nodeState(node) },
    facts({
      Role: [role, muted(` (${roles[role]})`)],
      ID: mono(String(id)),
      Address: node.address ? mono(node.address) : undefined,
      Version: node.version || undefined,
      Clients: isAlive && role !== "store"
        ? link("clients", { node: id }, count(node.clients)) : "–",
      Ranges: role === "front" ? undefined
        : `leads ${count(node.rangesLed)}, votes in ${count(node.rangesVoted)}`,
      ...(own && resourceFacts(own)),
      "Busiest loop": isAlive && loads.length > 0 ? usage(`${busiest} %`, busiest, 100) : undefined,
    }),
    el("div", { class: "row compact" }, nodeButtons(node, list.nodes.length > 1)));
}

/** @type {Record<string, {method: string, path: string, role: Role, effect: string}>} */
const actions = {
  Drain: {
    method: "POST", path: "/drain", role: "operator",
    effect: "disconnects its clients, refuses new ones, and stops leading ranges.",
  },
  Undrain: {
    method: "DELETE", path: "/drain", role: "operator", effect: "returns to service.",
  },
  Remove: {
    method: "POST", path: "/leave", role: "admin",
    effect: "hands over its data and clients, leaves the cluster for good, and exits.",
  },
  Evict: {
    method: "DELETE", path: "", role: "admin",
    effect: "is removed for good. It can return only with an empty data folder.",
  },
};

/**
 * @param {ClusterNode} node
 * @param {boolean} hasPeers
 */
function nodeButtons(node, hasPeers) {
  const name = nodeName(node.id);
  /** @param {string} action */
  function actionButton(action) {
    const { method, path, role, effect } = actions[action];
    const ask = () => openDialog(
      { title: `${action} ${name}?`, action, isDestructive: action !== "Undrain" },
      el("p", {}, `The node ${effect}`),
      async () => {
        await request(method, `/cluster/nodes/${node.id}${path}`);
        confirmChange(`Node ${name} ${effect}`);
      });
    return button(action, ask, { role, subject: name, style: role === "admin" ? "danger" : "" });
  }
  const isLost = node.state === "down" || (node.state === "leaving" && !node.isReachable);
  if (isLost) return actionButton("Evict");
  return [
    actionButton(node.isDrained ? "Undrain" : "Drain"),
    hasPeers && node.state === "up" && node.isReachable && actionButton("Remove"),
  ];
}
