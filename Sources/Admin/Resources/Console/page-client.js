// One session: its connection, subscriptions and queue.

import { seesCluster } from "./access.js";
import { getIfPresent, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { bytes, count, dateTime, duration, plural } from "./format.js";
import { button, input, qosSelect } from "./forms.js";
import { live } from "./live.js";
import { go } from "./location.js";
import { queueTable } from "./message.js";
import { nodeName } from "./nodes.js";
import { askForBan } from "./page-bans.js";
import { subscriptionColumns } from "./page-subscriptions.js";
import { purgeButton } from "./queue-purge.js";
import { SortedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import {
  annotated, card, empty, facts, grid, linkButton, mono, notice, presence, row, stack,
} from "./widgets.js";

const neverExpires = 0xffffffff;

/** @param {PageContext} context */
export function clientPage({ query: { client = "" }, tenant, signal }) {
  const path = `/sessions/${segment(client)}`;
  const queue = stack();
  const loadQueue = () => fill(queue, queueTable(`${path}/queue`, tenant));
  const queueActions = [purgeButton(tenant, client), button("Refresh", loadQueue)];
  const queueCard = card({ title: "Queue", actions: queueActions }, queue);
  const subscriptions = subscriptionTable(path, tenant);
  const subscribe = button("Add subscription", () => askToSubscribe(path, tenant),
    { role: "operator" });
  /** @type {import("./forms.js").ButtonOptions} */
  const danger = { role: "operator", style: "danger" };

  /** @param {SessionDetail | undefined} session */
  function render(session) {
    const actions = row(
      linkButton("why", { tenant, client }, "Diagnose"),
      linkButton("trace", { tenant, client }, "Trace"),
      linkButton("drops", { tenant, client }, "Drops"),
      session?.online && button("Disconnect", () => askToDisconnect(session, path, tenant), danger),
      session?.stored
        && button("Delete session", () => askToDelete(session, path, tenant), danger),
      button("Ban", () => askForBan(tenant, client), danger));
    if (!session) {
      return [actions, notice("info", mono(client), " is not connected, and has no session here.")];
    }
    if (!queue.hasChildNodes()) loadQueue();
    return [
      actions,
      grid("halves", sessionCard(session), connectionCard(session)),
      session.connection?.certificate && certificateCard(session.connection.certificate, tenant),
      card({ title: "Subscriptions", actions: subscribe },
        subscriptions.show(session.subscriptions)),
      queueCard,
    ];
  }

  return live(signal, () => getIfPresent(path, { tenant }), render);
}

/**
 * @param {string} path
 * @param {string} tenant
 */
function subscriptionTable(path, tenant) {
  /** @param {string} filter */
  const ask = (filter) => openDialog(
    { title: "Remove this subscription?", action: "Remove", isDestructive: true },
    [mono(filter), el("p", {}, "The client is not told, and no longer gets these messages.")],
    async () => {
      await request("DELETE", `${path}/subscriptions`, { tenant, filter });
      confirmChange("The subscription has been removed.");
    });
  /** @type {Column<Subscription>[]} */
  const columns = [
    ...subscriptionColumns,
    ["", ({ filter }) => button("Remove", () => ask(filter), { role: "operator", subject: filter }),
      "actions"],
  ];
  return new SortedTable(columns, "The client has no subscription.");
}

/**
 * @param {string} path
 * @param {string} tenant
 */
function askToSubscribe(path, tenant) {
  openDialog({ title: "Add a subscription", action: "Add" },
    [input("Topic filter", "filter", { required: true }), qosSelect()],
    async ({ filter, qos }) => {
      await request("POST", `${path}/subscriptions`, { tenant }, { filter, qos: Number(qos) });
      confirmChange("The subscription has been added.");
    });
}

/** @param {SessionDetail} session */
function willOf({ hasWill, will }) {
  if (!will) return hasWill ? "yes" : "no";
  const options = [
    `QoS ${will.qos}`, bytes(will.payloadBytes), will.retain && "retained",
    will.delaySeconds > 0 && `after ${duration(will.delaySeconds)}`,
  ];
  return annotated(mono(will.topic), options.filter(Boolean).join(", "));
}

/** @param {SessionDetail} session */
function sessionCard(session) {
  const expiry = session.sessionExpiryInterval;
  const lifetime = expiry === neverExpires ? "never expires" : `kept for ${duration(expiry)}`;
  return card({ title: "Session", actions: presence(session.online) }, facts({
    "Client ID": mono(session.clientID),
    User: mono(session.user),
    "Mount point": session.mountPoint && mono(session.mountPoint),
    Kind: session.stored ? `persistent, ${lifetime}` : "clean",
    Queue: `${plural(session.queuedMessages, "message")}, ${bytes(session.queuedBytes)}`,
    Will: willOf(session),
    Disconnected: session.disconnectedAt && dateTime(session.disconnectedAt),
    Expires: session.expiresAt && dateTime(session.expiresAt),
  }));
}

/** @param {SessionDetail} session */
function connectionCard({ connection, traffic }) {
  return card({ title: "Connection" }, !connection ? empty("The client is offline.") : facts({
    Address: mono(connection.peer),
    Node: seesCluster() ? nodeName(connection.node) : undefined,
    Listener: connection.listener,
    Since: dateTime(connection.connectedAt),
    Protocol: `MQTT ${connection.protocolVersion}${connection.webSocket ? " over WebSocket" : ""}`,
    "Keep-alive": connection.keepAlive > 0 ? `${connection.keepAlive} s` : "off",
    "In flight": `${count(connection.inFlight)} of at most ${count(connection.receiveMaximum)}`,
    Sent: traffic && `${plural(traffic.messagesIn, "message")}, ${bytes(traffic.bytesIn)}`,
    Received: traffic && `${plural(traffic.messagesOut, "message")}, ${bytes(traffic.bytesOut)}`,
  }));
}

/**
 * @param {NonNullable<Connection["certificate"]>} certificate
 * @param {string} tenant
 */
function certificateCard({ sha256, serial, issuer, expiresAt }, tenant) {
  const ban = button("Ban certificate", () => askForBan(tenant, sha256, "certificate"),
    { role: "operator", style: "danger" });
  return card({ title: "Certificate", actions: ban }, facts({
    "SHA-256": mono(sha256), Serial: mono(serial), Issuer: mono(issuer),
    Expires: dateTime(expiresAt),
  }));
}

/**
 * @param {{clientID: string}} session
 * @param {string} path
 * @param {string} tenant
 */
export function askToDisconnect({ clientID }, path, tenant) {
  openDialog({ title: "Disconnect this client?", action: "Disconnect", isDestructive: true },
    [mono(clientID), el("p", {}, "The client may connect again at once. Ban it to keep it out.")],
    async () => {
      await request("DELETE", path, { tenant });
      confirmChange("The client has been disconnected.");
    });
}

/**
 * @param {Session} session
 * @param {string} path
 * @param {string} tenant
 */
function askToDelete({ clientID, online, subscriptionCount, queuedMessages }, path, tenant) {
  openDialog({ title: "Delete this session?", action: "Delete", isDestructive: true }, [
    mono(clientID),
    el("p", {}, `This deletes ${plural(subscriptionCount, "subscription")} and `,
      `${plural(queuedMessages, "queued message")}.`, online && " The client is disconnected."),
  ], async () => {
    await request("DELETE", path, { tenant, discard: true });
    confirmChange("The session has been deleted.");
    go("clients");
  });
}
