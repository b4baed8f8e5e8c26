// Searches the sessions of one tenant or of all.

import { seesCluster, splitLogin } from "./access.js";
import {
  clientColumn, numberColumn, statusColumn, tenantColumns, textColumn, timeColumn, wordColumn,
} from "./columns.js";
import { connectGuide } from "./connect-guide.js";
import { showDialog } from "./dialog.js";
import { fill } from "./dom.js";
import { button, form, input, select, submitButton } from "./forms.js";
import { rememberLocation } from "./location.js";
import { nodeChoices, reporter } from "./nodes.js";
import { purgeButton } from "./queue-purge.js";
import { pagedTable, readList } from "./table.js";
import { card, stack } from "./widgets.js";

/** @type {Column<Session>} */
const certificateColumn =
  timeColumn("Certificate expires", (session) => session.connection?.certificate?.expiresAt);

/** @type {[seconds: string, text: string][]} */
const expiries = [["", "at any time"], ["604800", "within 7 days"], ["2592000", "within 30 days"]];

/**
 * @param {boolean} hasCertificates
 * @returns {Column<Session>[]}
 */
const columns = (hasCertificates) => [
  clientColumn,
  statusColumn,
  ...tenantColumns(),
  textColumn("User", (session) => session.user || undefined),
  textColumn("Address", (session) => session.connection?.peer),
  timeColumn("Connected", (session) => session.connection?.connectedAt),
  ...(hasCertificates ? [certificateColumn] : []),
  ...(seesCluster() ? [wordColumn("Node", reporter)] : []),
  wordColumn("Session", (session) => (session.stored ? "persistent" : "clean")),
  numberColumn("Subscriptions", (session) => session.subscriptionCount),
  numberColumn("Queued", (session) => session.queuedMessages),
];

/** @param {PageContext} context */
export function clientsPage({ query, listedTenant, signal }) {
  const results = stack();

  /** @param {Values} values */
  function search({ prefix, user = "", address, topic, online, node, expiry }) {
    const conditions = { tenant: listedTenant, prefix, user, address, topic, online, node };
    const { tenant = listedTenant, name } = splitLogin(user);
    const scope = tenant ? { tenant, user: name } : { allTenants: true };
    const wanted = { ...conditions, ...scope, certificateExpiresWithinSeconds: expiry };
    fill(results, pagedTable("/sessions", { ...wanted, details: true }, columns(Boolean(expiry)),
      `No client found in ${tenant ? `tenant ${tenant}` : "any tenant"}.`));
    return { ...conditions, expiry };
  }

  search(query);
  const actions = [purgeButton(listedTenant), button("How to connect", showGuide)];
  return [
    card({}, form("row", (values) => rememberLocation("clients", search(values)),
      input("Client ID starts with", "prefix", { value: query.prefix }),
      input("User", "user", { value: query.user }),
      input("Address or network", "address", { value: query.address, placeholder: "10.1.0.0/16" }),
      input("Receives topic", "topic", { value: query.topic }),
      select("Status", "online", [["", "any"], ["true", "online"], ["false", "offline"]],
        query.online),
      seesCluster() && select("Node", "node", [["", "any"], ...nodeChoices()], query.node),
      select("Certificate expires", "expiry", expiries, query.expiry),
      submitButton("Search"))),
    card({ title: "Clients", actions }, results),
    !seesCluster() && guideForEmptyTenant(signal),
  ];
}

function showGuide() {
  const shown = new AbortController();
  showDialog("Connect a client", connectGuide(shown.signal))
    .addEventListener("close", () => shown.abort());
}

/**
 * A key that is limited to a tenant has no overview, and starts on this page.
 * @param {AbortSignal} signal
 */
function guideForEmptyTenant(signal) {
  const element = stack();
  // The table above shows the error if this fails.
  readList("/sessions", {}, 1).then(({ items, cursor }) => fill(element,
    items.length === 0 && cursor === undefined
      && card({ title: "Connect a client" }, connectGuide(signal))), () => {});
  return element;
}
