// Explains whether a client receives the messages of a topic.

import { get } from "./api.js";
import { el, fill } from "./dom.js";
import { count, dateTime, words } from "./format.js";
import { form, input, submitButton } from "./forms.js";
import { rememberLocation } from "./location.js";
import { nodeName, unreachableNotice } from "./nodes.js";
import { table } from "./table.js";
import { badge, card, empty, errorNotice, mono, notice, stack } from "./widgets.js";

/** @type {Record<Explanation["verdict"], [Tone, string]>} */
const verdicts = {
  delivered: ["good", "Delivered"],
  queued: ["info", "Queued for later"],
  possible: ["warn", "Possibly delivered"],
  notDelivered: ["bad", "Not delivered"],
};

/** @type {Record<Finding["effect"], [Tone, string]>} */
const effects = {
  none: ["plain", "no obstacle"],
  delays: ["info", "delays"],
  mayPrevent: ["warn", "may prevent"],
  prevents: ["bad", "prevents"],
};

/** @type {Column<RecentDrop>[]} */
const dropColumns = [
  ["Last", (drop) => dateTime(drop.lastAt), "nowrap"],
  ["Reason", (drop) => badge("bad", words(drop.reason))],
  ["Messages", (drop) => count(drop.count), "number"],
  ["Topic", (drop) => mono(drop.topic)],
  ["Node", (drop) => nodeName(drop.node), "nowrap"],
  ["What happened", (drop) => drop.text],
];

/** @param {PageContext} context */
export function whyPage({ query, tenant }) {
  const result = stack(card({}, empty("Enter the client that misses messages, and their topic.")));

  /** @param {Values} values */
  async function explain({ client, topic }) {
    rememberLocation("why", { tenant, client, topic });
    fill(result, await get("/why", { tenant, client, topic }).then(explanation, errorNotice));
  }

  if (query.client && query.topic) explain(query);
  return [
    card({}, form("row", explain,
      input("Client ID", "client", { value: query.client, required: true }),
      input("Topic", "topic", { value: query.topic, required: true }),
      submitButton("Explain"))),
    el("div", { "aria-live": "polite" }, result),
  ];
}

/** @param {Explanation} explained */
function explanation({ verdict, summary, findings, drops, unreachableNodes }) {
  const [tone, title] = verdicts[verdict];
  /** @type {Column<Finding>[]} */
  const findingColumns = [
    ["Effect", (finding) => badge(...effects[finding.effect])],
    ["Finding", (finding) => finding.text, "wide"],
  ];
  return [
    notice(tone, el("h2", {}, title), summary),
    verdict !== "notDelivered" && drops.length > 0
      && notice("warn", "However, messages were dropped recently. The reasons are listed below."),
    unreachableNotice(unreachableNodes),
    card({ title: "Findings" }, table(findingColumns, findings, "No findings.")),
    card({ title: "Recent drops" }, table(dropColumns, drops, "Nothing was dropped recently.")),
  ];
}
