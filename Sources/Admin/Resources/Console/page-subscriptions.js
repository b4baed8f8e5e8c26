// Searches the subscriptions of a tenant.

import { clientColumn, numberColumn, statusColumn, textColumn } from "./columns.js";
import { fill } from "./dom.js";
import { form, input, submitButton } from "./forms.js";
import { rememberLocation } from "./location.js";
import { pagedTable } from "./table.js";
import { card, muted, stack } from "./widgets.js";

/** @type {Column<Subscription>[]} */
export const subscriptionColumns = [
  textColumn("Filter", (subscription) => subscription.filter),
  numberColumn("QoS", (subscription) => subscription.qos),
  ["Options", ({ noLocal, retainAsPublished }) =>
    [noLocal && "no local", retainAsPublished && "retain as published"].filter(Boolean).join(", ")
      || muted("–")],
];

/** @type {Column<Subscription & Session>[]} */
const columns = [...subscriptionColumns, clientColumn, statusColumn];

/** @param {SessionDetail} session */
const rowsOf = (session) => session.subscriptions.map((one) => ({ ...session, ...one }));

/** @param {PageContext} context */
export function subscriptionsPage({ query, tenant }) {
  const results = stack();

  /** @param {Values} values */
  function search({ topic, filter, prefix }) {
    const conditions = { tenant, topic, filter, prefix };
    fill(results, pagedTable(
      "/subscribers", conditions, columns, `No subscription found in tenant ${tenant}.`, rowsOf));
    return conditions;
  }

  search(query);
  return [
    card({}, form("row", (values) => rememberLocation("subscriptions", search(values)),
      input("Matches the topic", "topic", { value: query.topic, placeholder: "plant/7/status" }),
      input("Or is the filter", "filter", { value: query.filter, placeholder: "plant/#" }),
      input("Client ID starts with", "prefix", { value: query.prefix }),
      submitButton("Search"))),
    card({}, results),
  ];
}
