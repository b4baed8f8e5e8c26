// The retained messages of a tenant as a topic tree.

import { get, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { bytes, count } from "./format.js";
import { button, form, input, submitButton } from "./forms.js";
import { loading } from "./live.js";
import { go } from "./location.js";
import { messageDetails } from "./message.js";
import { readList } from "./table.js";
import { confirmChange } from "./toast.js";
import { TopicIndex, topicsMax } from "./topic-index.js";
import { TopicTree } from "./topic-tree.js";
import { card, empty, grid, mono, notice, row, stack } from "./widgets.js";

/** @param {PageContext} context */
export function retainedPage({ query: { filter }, tenant, reload }) {
  const hint = empty("Choose a topic to see its message.");
  const details = stack(hint);

  /** @param {string} topic */
  const messageView = async (topic) => [
    messageDetails(await get(`/retained/${segment(topic)}`, { tenant })),
    row(deleteRetainedButton(tenant, topic, reload)),
  ];

  /** @param {ListPage<RetainedTopic>} list */
  function topics({ items, cursor }) {
    if (items.length === 0 && cursor === undefined) return empty("No retained message found.");
    const index = new TopicIndex();
    index.addRetained(items);
    const tree = new TopicTree(index,
      ({ history: [last] }) => el("small", { class: "figure" }, last && bytes(last.payloadBytes)),
      (level) => fill(details, level.isRetained ? loading(messageView(level.topic)) : hint));
    tree.draw();
    return [
      cursor !== undefined && notice(
        "info", `These are the first ${count(items.length)} topics. Use a filter to see others.`),
      tree.element,
    ];
  }

  const list = readList("/retained", { tenant, filter, payloads: true }, topicsMax);
  return [
    card({}, form("row", (values) => go("retained", { tenant, ...values }),
      input("Topic filter", "filter", { value: filter, placeholder: "plant/+/status" }),
      submitButton("Search"))),
    grid("wide-narrow",
      card({ title: "Topics" }, loading(list.then(topics))), card({ title: "Message" }, details)),
  ];
}

/**
 * @param {string} tenant
 * @param {string} topic
 * @param {() => void} onDeleted
 */
export function deleteRetainedButton(tenant, topic, onDeleted) {
  const ask = () => openDialog(
    { title: "Delete this retained message?", action: "Delete", isDestructive: true },
    [mono(topic), el("p", {}, "New subscribers will no longer receive it.")],
    async () => {
      await request("DELETE", `/retained/${segment(topic)}`, { tenant });
      confirmChange("The retained message has been deleted.");
      onDeleted();
    });
  return button("Delete retained", ask, { role: "operator", style: "danger" });
}
