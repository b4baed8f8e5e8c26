// A node's listeners, certificates, authentication settings and webhooks.

import { get, request } from "./api.js";
import { openDialog, showDialog } from "./dialog.js";
import { el } from "./dom.js";
import { dateTime, duration, plural } from "./format.js";
import { button, form, select, submitButton } from "./forms.js";
import { loading } from "./live.js";
import { go } from "./location.js";
import { gapNotice, loadNodes, nodeChoices, nodeName } from "./nodes.js";
import { table } from "./table.js";
import { confirmChange } from "./toast.js";
import { annotated, badge, card, disclosure, mono, withCode } from "./widgets.js";

const expiryWarningSeconds = 14 * 86400;

/** @type {Column<NodeOption>[]} */
const optionColumns = [
  ["Option", (option) => annotated(option.name, withCode(option.description)), "long most"],
  ["Value", (option) => mono(option.value), "long"],
];

/** @type {Column<Listener>[]} */
const listenerColumns = [
  ["Name", (listener) => listener.name],
  ["Kind", (listener) => listener.kind],
  ["Address", (listener) => mono(listener.address)],
  ["Encryption", ({ tls }) => (tls ? badge("good", "TLS") : badge("plain", "none"))],
  ["", ({ name, options }) => options.length > 0 && button("Options",
    () => showDialog(`Listener ${name}`, table(optionColumns, options, "")), { subject: name }),
  "actions"],
];

/** @type {Column<Certificate>[]} */
const certificateColumns = [
  ["Listener", (certificate) => certificate.listener],
  ["Kind", (certificate) => certificate.kind],
  ["File", (certificate) => mono(certificate.path), "long"],
  ["Expires", ({ expiresAt }) => [dateTime(expiresAt), " ", expiryBadge(expiresAt)], "long"],
];

/** @param {number} expiresAt */
function expiryBadge(expiresAt) {
  const seconds = (expiresAt - Date.now()) / 1000;
  if (seconds <= 0) return badge("bad", "expired");
  return badge(seconds < expiryWarningSeconds ? "warn" : "good", `in ${duration(seconds)}`);
}

/**
 * @param {string} title
 * @param {NodeOption[]} options
 * @param {string} emptyText
 */
function optionCard(title, options, emptyText) {
  /** @param {NodeOption} option */
  const isNotable = ({ name, isDefault }) => !isDefault || name === "authentication.order";
  const others = options.filter((option) => !isNotable(option));
  return card({ title }, table(optionColumns, options.filter(isNotable), emptyText),
    others.length > 0 && disclosure(
      `${plural(others.length, "option")} with the default`, table(optionColumns, others, "")));
}

/** @param {NodeConfiguration} configuration */
const cards = ({ listeners, certificates, authentication, webhooks }) => [
  card({ title: "Listeners" }, table(listenerColumns, listeners, "")),
  card({ title: "Certificates" }, table(certificateColumns, certificates, "No listener has TLS.")),
  optionCard("Authentication", authentication, ""),
  optionCard("Webhooks", webhooks, "No webhook is configured."),
];

/** @param {PageContext} context */
export function configurationPage({ query, reload }) {
  return loading(loadNodes().then(({ nodes }) => {
    const own = nodes.find((node) => node.isSelf)?.id;
    const node = query.node ?? String(own);
    const ask = () => openDialog({ title: `Reload ${nodeName(own)}?`, action: "Reload" },
      el("p", {}, "The node that serves this console reads its configuration and files again."),
      async () => {
        await request("POST", "/reload");
        confirmChange("The node has been reloaded.");
        reload();
      });
    return [
      card({}, form("row", (values) => go("configuration", values),
        select("Node", "node", nodeChoices(), node), submitButton("Show"),
        node === String(own) && button("Reload its files", ask))),
      loading(get("/cluster/configuration", { node })
        .then((list) => [gapNotice(list), list.items.map(cards)])),
    ];
  }));
}
