// Starts, follows and stops the moving of clients from fuller to emptier nodes.

import { get, request } from "./api.js";
import { numberColumn } from "./columns.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { capitalized, count, moment, plural } from "./format.js";
import { button, checkbox, input } from "./forms.js";
import { live } from "./live.js";
import { reporter } from "./nodes.js";
import { table } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, facts, grid, meter, muted, notice } from "./widgets.js";

const path = "/cluster/rebalance";

/** @type {Record<Rebalance["state"], Tone>} */
const tones = { running: "info", completed: "good", stopped: "plain", incomplete: "warn" };

/** @type {Column<RebalancedNode>[]} */
const columns = [
  ["Node", (node) => [reporter(node), " ", node.isShedding && badge("warn", "shedding")], "long"],
  numberColumn("Clients before", (node) => node.clientsBefore),
  numberColumn("Clients", (node) => node.clients),
  numberColumn("Target", (node) => node.target),
];

/** @param {AbortSignal} signal */
export function rebalanceCard(signal) {
  const title = "Balance of clients";
  const start = button("Rebalance", askToStart, { role: "operator" });
  const stop = button("Stop rebalancing", async () => {
    await request("DELETE", path);
    confirmChange("No more clients are moved.");
  }, { role: "operator" });

  /** @type {() => Promise<Rebalance | {state: "none"}>} */
  const load = () => get(path);
  return live(signal, load, (status) => {
    if (status.state === "none") {
      return card({ title, actions: start }, muted("A new or restarted node gets only the clients "
        + "that connect later. A rebalance moves clients to it from fuller nodes."));
    }
    const { state, disconnected, planned, atRisk, nodes } = status;
    const actions = [badge(tones[state], state), state === "running" ? stop : start];
    return card({ title, actions },
      el("p", {}, capitalized(status.detail)),
      facts({
        Started: moment(status.startedAt),
        Ended: status.endedAt && moment(status.endedAt),
        Disconnected: [`${count(disconnected)} of ${plural(planned, "client")}`,
          planned > 0 && meter(disconnected / planned, tones[state])],
      }),
      atRisk > 0 && notice("warn", `${plural(atRisk, "client")} may have missed messages.`),
      nodes.length > 0 && table(columns, nodes, ""));
  });
}

function askToStart() {
  const number = { type: "number", required: true };
  openDialog({ title: "Rebalance the clients?", action: "Start" }, [
    el("p", {}, "Fuller nodes disconnect some of their clients, which then connect to other nodes. "
      + "Clients that could miss a QoS 1 or 2 message stay."),
    grid("fields",
      input("Clients per second", "rate", { ...number, value: 500 }),
      input("Tolerance in percent", "tolerance", { ...number, value: 5 })),
    input("Delay in seconds", "delay", { ...number, value: 10 },
      "The time for load balancers to notice that the fuller nodes are not ready."),
    checkbox("Also move clean subscribers, which miss what is published meanwhile", "lossy"),
  ], async ({ rate, tolerance, delay, lossy }) => {
    await request("POST", path, {}, {
      rate: Number(rate), tolerancePercent: Number(tolerance), delaySeconds: Number(delay),
      lossless: !lossy,
    });
    confirmChange("The rebalance has started.");
  });
}
