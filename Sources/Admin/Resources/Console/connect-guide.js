// Tells a newcomer where the node accepts clients, who may connect, and how to send a message.

import { currentTenant, hasRole, loginOf, seesCluster } from "./access.js";
import { get } from "./api.js";
import { el } from "./dom.js";
import { commandPattern, firstCommand } from "./first-command.js";
import { capitalized } from "./format.js";
import { live, slowRefreshMilliseconds } from "./live.js";
import {
  admitsRemote, isLocalOnly, isLoopback, loginOrder, mqttListeners, splitAddress,
} from "./mqtt-listeners.js";
import { gapNotice, loadNodes } from "./nodes.js";
import { readList, table } from "./table.js";
import { copyButton } from "./transfer.js";
import {
  annotated, codeBlock, disclosure, facts, link, mono, muted, notice, withCode,
} from "./widgets.js";

/** @typedef {import("./mqtt-listeners.js").MQTTListener} MQTTListener */

/**
 * @typedef {object} Setup what the key may know about how to connect
 * @property {{name: string, isSelf: boolean, clientAddress: string}} [node] one that takes clients
 * @property {ListPage<NodeConfiguration>} [configurations] of that node
 * @property {User} [user] any stored user
 */

/** @type {Record<string, string | undefined>} */
const schemes = { tcp: "mqtt", tls: "mqtts", ws: "ws", wss: "wss" };

/** @type {Record<string, string | undefined>} */
const admitted = {
  store: "stored users", password: "users of the password file",
  certificate: "clients with a certificate", jwt: "clients with a token (JWT)",
  postgres: "users in PostgreSQL", http: "clients that your login service accepts",
};

const loginLines = "authentication:\n  order: [store]\n";
const plainListenerLines = "listeners:\n  tcp: 0.0.0.0:1883\n  http: 127.0.0.1:8091\n";

/** @param {AbortSignal} signal */
export const connectGuide = (signal) => live(signal, loadSetup, guide, slowRefreshMilliseconds);

/** @returns {Promise<Setup>} */
async function loadSetup() {
  const { items: [user] } = await readList("/users", seesCluster() ? { allTenants: true } : {}, 1);
  if (!seesCluster()) return { user };
  const { nodes } = await loadNodes();
  const serving = nodes.filter(({ role, isReachable }) => role !== "store" && isReachable);
  /** @type {(ClusterNode & {clientAddress?: string}) | undefined} */
  const chosen = serving.find(({ isSelf }) => isSelf) ?? serving[0];
  if (!chosen) return { user };
  const { id, name, isSelf, clientAddress = "" } = chosen;
  const configurations = hasRole("admin")
    ? await get("/cluster/configuration", { node: id }) : undefined;
  return { node: { name, isSelf, clientAddress }, configurations, user };
}

/** @param {Setup} setup */
function guide(setup) {
  const { node, configurations, user } = setup;
  if (seesCluster() && !node) return notice("warn", "No node that accepts clients can be reached.");
  if (!node || !configurations) return limitedGuide(setup);
  const [configuration] = configurations.items;
  if (!configuration) return gapNotice(configurations);
  const listeners = mqttListeners(configuration);
  const host = splitAddress(node.clientAddress).host
    || (node.isSelf ? splitAddress(location.host).host : undefined);
  const command = firstCommand(listeners, host, user);
  const lacksUsers = !user && listeners.some(({ methods }) => methods.includes("store"));
  return [
    !node.isSelf && el("p", {}, "This node accepts no clients. These are the listeners of ",
      mono(node.name), "."),
    table(listenerColumns(host), listeners, "The node has no MQTT listener."),
    lacksUsers && noUserNotice(),
    command ? commandView(command) : el("p", {}, "mosquitto_pub can use none of these listeners. ",
      "You can ", link("messages", {}, "publish from the console"), "."),
    !listeners.some(admitsRemote) && networkSteps(loginOrder(configuration), listeners),
  ];
}

/**
 * Only an admin key of the whole cluster may read listeners and login methods.
 * @param {Setup} setup
 */
function limitedGuide({ node, user }) {
  const address = node?.clientAddress ?? "";
  const tenant = currentTenant();
  const name = loginOf(user ?? { tenant: seesCluster() ? "default" : tenant, name: "USER" });
  return [
    el("p", {}, "Your key cannot read the node's listeners and login methods. ",
      `Ask an administrator of the cluster ${address ? "" : "for the MQTT address, and "}`,
      "how to log in."),
    facts({
      "MQTT address": address ? mono(address) : undefined,
      Tenant: seesCluster() ? undefined : mono(tenant),
      "Stored users": link("users", {}, user ? "Show them" : "None yet"),
    }),
    commandView(commandPattern(splitAddress(address), name)),
  ];
}

const noUserNotice = () =>
  notice("warn", "No user is stored yet. ", link("users", {}, "Add a user"), " to log in with.");

/**
 * @param {string | undefined} nodeHost
 * @returns {Column<MQTTListener>[]}
 */
const listenerColumns = (nodeHost) => [
  ["MQTT address", (listener) => addressCell(listener, nodeHost), "long"],
  ["Who may connect", whoMayConnect, "long most"],
];

/**
 * A wildcard is no address to connect to, so a name of the node takes its place.
 * @param {MQTTListener} listener
 * @param {string | undefined} nodeHost
 */
function addressCell({ kind, address, binding, port, path, isProxied }, nodeHost = "HOST") {
  const host = isLoopback(nodeHost) ? "127.0.0.1" : nodeHost;
  const shown = binding !== "wildcard" ? address
    : `${host.includes(":") ? `[${host}]` : host}:${port}`;
  const url = binding === "socket" ? address
    : `${schemes[kind]}://${shown}${kind.startsWith("ws") ? path : ""}`;
  return annotated(mono(url), isProxied ? "Only through a load balancer with the PROXY protocol"
    : binding === "wildcard" && "and every other address of the node's machine");
}

/** @param {MQTTListener} listener */
function whoMayConnect(listener) {
  const { methods, admitsRemoteAnonymous, requiresCertificate, isProxied, tenant } = listener;
  if (methods.length === 0) return "Nobody. None of the login methods works on this listener.";
  const isLocal = isLocalOnly(listener) && !isProxied;
  const anonymous = admitsRemoteAnonymous || isLocal ? "anyone without a password"
    : "anyone on the node's machine without a password";
  const groups = methods.map((method) =>
    (method === "anonymous" ? anonymous : admitted[method] ?? method));
  return [
    capitalized(new Intl.ListFormat("en").format(groups)),
    isLocal ? ", from the node's machine only." : ".",
    requiresCertificate && " Each client needs a certificate.",
    tenant === undefined && " Each login must name its tenant.",
  ];
}

/**
 * A line does not break after the hyphen of an option.
 * @param {string} label of the button
 * @param {string} text
 */
const copyable = (label, text) => el("div", { class: "command compact" },
  codeBlock(text.split(/(?<= )(--?\w+)/).map((part, index) =>
    (index % 2 === 1 ? el("span", { class: "nowrap" }, part) : part))),
  copyButton(label, () => text));

/** @param {{text: string, notes: string[]}} command */
const commandView = ({ text, notes }) => el("div", { class: "stack compact" },
  el("h3", {}, "Send a first message"),
  copyable("Copy command", text),
  muted([withCode(notes.join(" ")), " If the command fails, ",
    link("refusals", {}, "Refused logins"), " or ", link("drops", {}, "Dropped messages"),
    " may say why."]));

/**
 * Keeps the node's login methods if one of them checks a login, and its TLS if it has any.
 * @param {string[]} order
 * @param {MQTTListener[]} listeners
 */
function networkSteps(order, listeners) {
  const isOpen = order.every((method) => method === "anonymous");
  const secure = listeners.find(({ kind, port }) => kind === "tls" && port !== "");
  const listenerLines = !secure ? plainListenerLines
    : `listeners:\n  ${secure.name}:\n    address: 0.0.0.0:${secure.port}\n`;
  const lines = (isOpen ? loginLines : "") + listenerLines;
  return disclosure("Let devices on other machines connect",
    el("p", {}, "Merge these lines into the node's configuration file, and restart the node. ",
      withCode("Keep an `http` listener, because the console and `apus ctl` need it.")),
    copyable("Copy lines", lines),
    el("p", {},
      isOpen && ["Anonymous clients are then refused, so ", link("users", {}, "add a user"), ". "],
      secure ? "The certificate must name the host that devices connect to."
        : "Without TLS, passwords travel unencrypted."));
}
