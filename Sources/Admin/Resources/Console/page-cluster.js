// All nodes with their resources, and one node with its history.

import { get, request } from "./api.js";
import { numberColumn, wordColumn } from "./columns.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { bytes, count, duration, missing } from "./format.js";
import { button } from "./forms.js";
import { HistoryCharts } from "./history-charts.js";
import { live } from "./live.js";
import { clusterHealth, dot, loadNodes, nodeName, nodeState } from "./nodes.js";
import { rebalanceCard } from "./rebalance.js";
import { SortedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { card, facts, grid, link, meter, mono, muted, notice, stack } from "./widgets.js";

/** A meter turns red from this fraction on. */
const alarmingFraction = 0.9;

const roles = { full: "clients and data", front: "clients only", store: "data only" };

/** More nodes than this are shown as a table. */
const cardsMax = 3;

/**
 * A node with its figures, which are undefined if they are unknown or do not apply.
 * @typedef {object} Member
 * @property {ClusterNode} node
 * @property {number} colour
 * @property {boolean} hasPeers
 * @property {Partial<Resources>} resources
 * @property {number} [clients]
 * @property {number} [busiestPercent]
 */

/** @returns {Promise<{list: NodeList, members: Member[]}>} */
async function loadCluster() {
  /** @type {[NodeList, ListPage<Resources>, Balancer]} */
  const [list, { items }, { loops }] =
    await Promise.all([loadNodes(), get("/cluster/resources"), get("/cluster/balancer")]);
  const members = list.nodes.map((node, colour) => {
    const isAlive = node.isReachable && node.state !== "down";
    const loads = loops.filter((one) => one.node === node.id).map((one) => one.utilizationPercent);
    return {
      node, colour, hasPeers: list.nodes.length > 1,
      resources: items.find((one) => one.node === node.id) ?? {},
      clients: isAlive && node.role !== "store" ? node.clients : undefined,
      busiestPercent: isAlive && loads.length > 0 ? Math.max(...loads) : undefined,
    };
  });
  return { list, members };
}

/** @type {Column<Member>[]} */
const columns = [
  ["Node", titleOf, "nowrap", ({ colour }) => colour],
  ["State", ({ node }) => nodeState(node)],
  wordColumn("Role", ({ node }) => node.role),
  ["Clients", clientsOf, "number", ({ clients }) => clients],
  ["Memory", memoryOf, undefined, ({ resources }) => resources.memoryUsedBytes],
  ["Disk", diskOf, undefined, ({ resources }) => resources.diskFreeBytes],
  ["Busiest loop", loadOf, undefined, ({ busiestPercent }) => busiestPercent],
  numberColumn("Uptime", ({ resources }) => resources.uptimeSeconds, duration),
  ["", nodeButtons, "actions"],
];

/** @param {PageContext} context */
export function clusterPage({ signal }) {
  const rebalance = stack();
  const sorted = new SortedTable(columns, "");
  const tableCard = card({}, sorted.show([]));
  return [
    live(signal, loadCluster, ({ list, members }) => {
      if (members.length > 1 && !rebalance.hasChildNodes()) fill(rebalance, rebalanceCard(signal));
      sorted.show(members);
      const nodes = members.length > cardsMax ? tableCard : grid("nodes", members.map(nodeCard));
      return [clusterHealth(list), nodes];
    }),
    rebalance,
  ];
}

/** @param {PageContext} context */
export function nodePage({ query, signal }) {
  const charts = new HistoryCharts(signal, { node: query.node });
  return [
    live(signal, () => Promise.all([loadCluster(), charts.load()]), ([cluster]) => {
      charts.draw();
      const member = cluster.members.find(({ node }) => String(node.id) === query.node);
      return member ? nodeCard(member) : notice("info", "The cluster has no such node.");
    }),
    charts.element,
  ];
}

/**
 * @param {string} text
 * @param {number} used
 * @param {number} capacity
 */
function usage(text, used, capacity) {
  return [text, meter(used / capacity, used / capacity < alarmingFraction ? "info" : "bad")];
}

/** @param {Member} member */
function titleOf({ node: { id }, colour }) {
  return [dot(colour), link("node", { node: id }, nodeName(id))];
}

/** @param {Member} member */
function clientsOf({ node, clients }) {
  return clients === undefined ? missing : link("clients", { node: node.id }, count(clients));
}

/** @param {Member} member */
function memoryOf({ resources: { memoryUsedBytes: used, memoryLimitBytes: limit } }) {
  return used && limit ? usage(`${bytes(used)} of ${bytes(limit)}`, used, limit) : bytes(used);
}

/** @param {Member} member */
function diskOf({ resources: { diskFreeBytes: free = 0, diskSizeBytes: size } }) {
  return size ? usage(`${bytes(free)} free`, size - free, size) : missing;
}

/** @param {Member} member */
function loadOf({ busiestPercent: percent }) {
  return percent === undefined ? missing : usage(`${percent} %`, percent, 100);
}

/** @param {Member} member */
function nodeCard(member) {
  const { node } = member;
  return card({ title: titleOf(member), actions: nodeState(node) },
    facts({
      Role: [node.role, muted(` (${roles[node.role]})`)],
      ID: mono(String(node.id)),
      Address: node.address ? mono(node.address) : undefined,
      Zone: node.zone || undefined,
      Version: node.version || undefined,
      Clients: clientsOf(member),
      Ranges: node.role === "front" ? undefined
        : `leads ${count(node.rangesLed)}, votes in ${count(node.rangesVoted)}`,
      Uptime: duration(member.resources.uptimeSeconds),
      Memory: memoryOf(member),
      Disk: diskOf(member),
      "Busiest loop": loadOf(member),
    }),
    el("div", { class: "row compact" }, nodeButtons(member)));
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
    effect: "is removed for good. It can return only with a new data folder.",
  },
};

/** @param {Member} member */
function nodeButtons({ node, hasPeers }) {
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
  if (node.isJoining) return [];
  const isLost = node.state === "down" || (node.state === "leaving" && !node.isReachable);
  if (isLost) return actionButton("Evict");
  return [
    actionButton(node.isDrained ? "Undrain" : "Drain"),
    hasPeers && node.state === "up" && node.isReachable && actionButton("Remove"),
  ];
}
