// Explains whether a client can connect, and whether it receives the messages of a topic.

import { get } from "./api.js";
import { el, fill } from "./dom.js";
import { form, input, qosSelect, submitButton } from "./forms.js";
import { loading } from "./live.js";
import { rememberLocation } from "./location.js";
import { gapNotice } from "./nodes.js";
import { dropColumns, refusalColumns } from "./page-incidents.js";
import { table } from "./table.js";
import { annotated, badge, card, empty, grid, notice, row, stack } from "./widgets.js";

/** @type {Record<Explanation["verdict"], [Tone, string]>} */
const verdicts = {
  delivered: ["good", "Would be delivered"],
  queued: ["info", "Queued for later"],
  possible: ["warn", "Possibly delivered"],
  notDelivered: ["bad", "Not delivered"],
  connected: ["good", "Connected"],
  notConnected: ["info", "Not connected"],
  refused: ["bad", "Login refused"],
  banned: ["bad", "Banned"],
  unknown: ["warn", "Unknown"],
};

/** @type {Record<Finding["effect"], [Tone, string]>} */
const effects = {
  none: ["plain", "no obstacle"],
  delays: ["info", "delays"],
  mayPrevent: ["warn", "may prevent"],
  prevents: ["bad", "prevents"],
};

/** @type {Record<string, [Tone, string] | undefined>} */
const loginFindings = { banned: ["bad", "banned"], connectRefused: ["warn", "refused"] };

/**
 * A finding's effect is that on a message, so it says nothing about a login.
 * @param {string} topic empty if the question is whether the client can connect
 * @returns {Column<Finding>[]}
 */
const findingColumns = (topic) => [
  ["Effect", ({ code, effect }) =>
    badge(...loginFindings[code] ?? (topic ? effects[effect] : ["plain", "note"]))],
  ["Finding", (finding) => finding.text, "long wide"],
];

/** @param {PageContext} context */
export function whyPage({ query, tenant }) {
  const result = stack(card({}, empty(
    "Enter a client ID to see why it cannot connect. Add a topic to see why it misses messages.")));

  /** @param {Values} values */
  function explain({ client, topic, qos, size, publisher, user, address }) {
    const message = topic ? { topic, qos, size, publisher } : {};
    const question = { tenant, client, user, address, ...message };
    fill(result, loading(get("/why", question).then(explanation)));
    return question;
  }

  if (query.client) explain(query);
  return [
    card({}, form("stack", (values) => rememberLocation("why", explain(values)),
      grid("fields",
        input("Client ID", "client", { value: query.client, required: true }),
        input("User", "user", { value: query.user, placeholder: "optional, for bans" }),
        input("Address", "address", { value: query.address, placeholder: "optional, for bans" })),
      grid("fields",
        input("Topic", "topic", { value: query.topic, placeholder: "optional" }),
        qosSelect(query.qos),
        input("Payload size in bytes", "size",
          { value: query.size, type: "number", min: 0, placeholder: "0" }),
        input("Publisher's client ID", "publisher",
          { value: query.publisher, placeholder: "optional" })),
      row(submitButton("Explain")))),
    el("div", { "aria-live": "polite" }, result),
  ];
}

/** @param {Explanation} explained */
function explanation(explained) {
  const { verdict, topic, summary, assumption, findings, drops, refusals } = explained;
  const [tone, title] = verdicts[verdict];
  return [
    notice(tone, el("h2", {}, title), annotated(summary, assumption)),
    gapNotice(explained),
    findings.length > 0 && card({ title: "Findings" }, table(findingColumns(topic), findings, "")),
    refusals.length > 0 && card({ title: "Refused logins" }, table(refusalColumns, refusals, "")),
    topic !== "" && card({ title: "Recent drops" },
      table(dropColumns, drops, "Nothing was dropped recently.")),
  ];
}
