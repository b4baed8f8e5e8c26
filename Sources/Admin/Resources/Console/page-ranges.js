// The map of ranges, and the balancer.

import { get, request } from "./api.js";
import { el } from "./dom.js";
import { bytes, compact, dateTime, plural, words } from "./format.js";
import { button } from "./forms.js";
import { live } from "./live.js";
import { clusterHealth, dot, loadNodes, nodeName, seriesClass } from "./nodes.js";
import { table } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, mono, muted, row } from "./widgets.js";

/** In operations per second. Without it, the busiest range of an idle cluster would look hot. */
const fullShadeLoadMin = 100;

const stores = {
  dist: "Subscriptions", inbox: "Sessions and queues", retain: "Retained messages",
  system: "Membership and configuration",
};

/** @param {PageContext} context */
export function rangesPage({ signal }) {
  /** @type {() => Promise<[NodeList, {ranges: KeyRange[]}, Balancer]>} */
  const load = () => Promise.all([loadNodes(), get("/cluster/ranges"), get("/cluster/balancer")]);
  return live(signal, load, ([list, { ranges }, balancer]) => [
    clusterHealth(list),
    rangeMap(ranges, list.nodes),
    balancerCard(balancer),
  ]);
}

/**
 * @param {KeyRange[]} ranges
 * @param {ClusterNode[]} nodes
 */
function rangeMap(ranges, nodes) {
  const highestLoad = Math.max(fullShadeLoadMin, ...ranges.map((range) => range.load ?? 0));

  /** @param {KeyRange} range */
  function voters(range) {
    const label = `Voters: ${range.voters.map(nodeName).join(", ")}`;
    return el("span", { role: "img", title: label, "aria-label": label },
      nodes.map((node, index) => range.voters.includes(node.id) && dot(index)));
  }

  /** @param {KeyRange} range */
  function rangeTile(range) {
    const leader = nodes.findIndex((node) => node.id === range.leader);
    const isServing = leader >= 0 && range.hasMajority;
    const tile = el("div", { class: `range ${isServing ? seriesClass(leader) : "bad"}` },
      el("header", {}, el("strong", {}, range.id), voters(range)),
      el("div", {}, isServing ? `Led by ${nodeName(range.leader)}` : "No leader"),
      el("div", {}, `${compact(range.load)} ops/s · ${bytes(range.bytes)}`),
      range.livingVoters < range.voters.length && badge(
        range.hasMajority ? "warn" : "bad", `${range.livingVoters} of ${range.voters.length} up`));
    tile.style.setProperty("--heat", `${8 + (32 * (range.load ?? 0)) / highestLoad}%`);
    return tile;
  }

  const legend = muted("The colour is the leader's, the shade shows load, and dots are voters.");
  const colours = nodes.map((node, index) =>
    node.rangesVoted > 0 && el("span", {}, dot(index), nodeName(node.id)));
  const maps = Object.entries(stores).map(([store, title]) => {
    const own = ranges.filter((range) => range.store === store);
    return el("div", {},
      row(el("h3", {}, title), muted(plural(own.length, "range"))),
      el("div", { class: "ranges" }, own.map(rangeTile)));
  });
  return card({ title: "Ranges", actions: colours }, maps, legend);
}

/** @type {Column<BalancerDecision>[]} */
const decisionColumns = [
  ["Time", (decision) => dateTime(decision.decidedAt), "nowrap"],
  ["Action", (decision) => words(decision.action)],
  ["Range", (decision) => mono(decision.range)],
  ["From", (decision) => `${nodeName(decision.node)}, loop ${decision.loop}`, "nowrap"],
  ["To", ({ targetNode, targetLoop }) => [
    targetNode !== undefined && nodeName(targetNode),
    targetLoop !== undefined && `loop ${targetLoop}`,
  ].filter(Boolean).join(", ") || "–", "nowrap"],
  ["Reason", (decision) => words(decision.reason)],
  ["Outcome", (decision) => words(decision.outcome)],
];

/** @param {Balancer} balancer */
function balancerCard({ isPaused, decisions }) {
  async function toggle() {
    await request(isPaused ? "DELETE" : "POST", "/cluster/balancer/pause");
    confirmChange(isPaused ? "The balancer has resumed." : "The balancer is paused.");
  }
  const actions = [
    isPaused && badge("warn", "paused"),
    button(isPaused ? "Resume" : "Pause", toggle, { role: "operator", subject: "the balancer" }),
  ];
  return card({ title: "Balancer decisions", actions },
    table(decisionColumns, [...decisions].reverse(), "No decision since this node started."));
}
