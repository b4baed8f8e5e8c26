// One session: its connection, subscriptions and queue.

import { get, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { bytes, count, dateTime, duration, plural } from "./format.js";
import { button, checkbox } from "./forms.js";
import { live } from "./live.js";
import { go, pageURL } from "./location.js";
import { queueTable } from "./message.js";
import { nodeName } from "./nodes.js";
import { askForBan } from "./page-bans.js";
import { table } from "./table.js";
import { confirmChange } from "./toast.js";
import { card, empty, facts, grid, mono, presence, row, stack } from "./widgets.js";

const neverExpires = 0xffffffff;

/** @type {Column<Subscription>[]} */
const subscriptionColumns = [
  ["Filter", (subscription) => mono(subscription.filter)],
  ["QoS", (subscription) => subscription.qos, "number"],
  ["No local", (subscription) => (subscription.noLocal ? "yes" : "no")],
  ["Retain as published", (subscription) => (subscription.retainAsPublished ? "yes" : "no")],
];

/** @param {PageContext} context */
export function clientPage({ query: { client = "" }, tenant, signal }) {
  const path = `/sessions/${segment(client)}`;
  const queue = stack(queueTable(`${path}/queue`, tenant));
  const refresh = button("Refresh", () => fill(queue, queueTable(`${path}/queue`, tenant)));
  /** @type {() => Promise<SessionDetail>} */
  const load = () => get(path, { tenant });
  return [
    row(
      el("a", { class: "button", href: pageURL("why", { tenant, client }) }, "Check a topic"),
      el("a", { class: "button", href: pageURL("trace", { tenant, client }) }, "Trace"),
      button("Disconnect", () => askToDisconnect(client, path, tenant),
        { role: "operator", style: "danger" }),
      button("Ban", () => askForBan(tenant, client), { role: "operator", style: "danger" })),
    live(signal, load, (session) => [
      grid("halves", sessionCard(session), connectionCard(session.connection)),
      card({ title: "Subscriptions" },
        table(subscriptionColumns, session.subscriptions, "The client has no subscription.")),
    ]),
    card({ title: "Queue", actions: refresh }, queue),
  ];
}

/** @param {SessionDetail} session */
function sessionCard(session) {
  const expiry = session.sessionExpiryInterval;
  const lifetime = expiry === neverExpires ? "never expires" : `kept for ${duration(expiry)}`;
  return card({ title: "Session", actions: presence(session.online) }, facts({
    "Client ID": mono(session.clientID),
    User: mono(session.user),
    Kind: session.stored ? `persistent, ${lifetime}` : "clean",
    Queue: `${plural(session.queuedMessages, "message")}, ${bytes(session.queuedBytes)}`,
    Will: session.hasWill ? "yes" : "no",
    Disconnected: session.disconnectedAt && dateTime(session.disconnectedAt),
    Expires: session.expiresAt && dateTime(session.expiresAt),
  }));
}

/** @param {Connection | undefined} connection */
function connectionCard(connection) {
  return card({ title: "Connection" }, !connection ? empty("The client is offline.") : facts({
    Address: mono(connection.peer),
    Node: nodeName(connection.node),
    Listener: connection.listener,
    Since: dateTime(connection.connectedAt),
    Protocol: `MQTT ${connection.protocolVersion}${connection.webSocket ? " over WebSocket" : ""}`,
    "Keep-alive": connection.keepAlive > 0 ? `${connection.keepAlive} s` : "off",
    "In flight": `${count(connection.inFlight)} of at most ${count(connection.receiveMaximum)}`,
  }));
}

/**
 * @param {string} client
 * @param {string} path
 * @param {string} tenant
 */
function askToDisconnect(client, path, tenant) {
  openDialog({ title: "Disconnect this client?", action: "Disconnect", isDestructive: true }, [
    mono(client),
    el("p", {}, "The client may connect again at once. Ban it to keep it out."),
    checkbox("Also delete its session, subscriptions and queued messages", "discard"),
  ], async ({ discard }) => {
    await request("DELETE", path, { tenant, discard: Boolean(discard) });
    confirmChange(discard ? "The session has been deleted." : "The client has been disconnected.");
    go("clients", { tenant });
  });
}
