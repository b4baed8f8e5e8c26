// Searches the sessions of a tenant.

import { fill } from "./dom.js";
import { bytes, count } from "./format.js";
import { form, input, select, submitButton } from "./forms.js";
import { rememberLocation } from "./location.js";
import { nodeName } from "./nodes.js";
import { pagedTable } from "./table.js";
import { card, clientLink, mono, presence, stack } from "./widgets.js";

/** @type {Column<Session>[]} */
export const sessionColumns = [
  ["Client ID", (session) => clientLink(session.clientID)],
  ["Status", (session) => presence(session.online)],
  ["User", (session) => mono(session.user)],
  ["Session", (session) => (session.stored ? "persistent" : "clean")],
  ["Node", (session) => nodeName(session.node), "nowrap"],
  ["Subscriptions", (session) => count(session.subscriptionCount), "number"],
  ["Queued", (session) => count(session.queuedMessages), "number"],
  ["Queue size", (session) => bytes(session.queuedBytes), "number"],
];

/** @param {PageContext} context */
export function clientsPage({ query, tenant }) {
  const results = stack();

  /** @param {Values} values */
  function search({ prefix, user, address, topic, online }) {
    const conditions = { tenant, prefix, user, address, topic, online };
    fill(results, pagedTable("/sessions", conditions, sessionColumns, "No client found."));
    return conditions;
  }

  search(query);
  return [
    card({}, form("row", (values) => rememberLocation("clients", search(values)),
      input("Client ID starts with", "prefix", { value: query.prefix }),
      input("User", "user", { value: query.user }),
      input("Address or network", "address", { value: query.address, placeholder: "10.1.0.0/16" }),
      input("Receives topic", "topic", { value: query.topic }),
      select("Status", "online", [["", "any"], ["true", "online"], ["false", "offline"]],
        query.online),
      submitButton("Search"))),
    card({}, results),
  ];
}
