// The retained messages of a tenant as a topic tree.

import { get, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { count, plural } from "./format.js";
import { button, form, input, submitButton } from "./forms.js";
import { rememberLocation } from "./location.js";
import { messageDetails } from "./message.js";
import { readList } from "./table.js";
import { confirmChange } from "./toast.js";
import { topicTree } from "./topic-tree.js";
import { card, empty, errorNotice, grid, mono, muted, notice, row, stack } from "./widgets.js";

const topicsMax = 5000;

/** @param {PageContext} context */
export function retainedPage(context) {
  const { query, tenant } = context;
  const topics = stack(empty("Loading…"));
  const details = stack(empty("Choose a topic to see its message."));
  let chosen = "";

  /** @param {string} topic */
  async function choose(topic) {
    chosen = topic;
    const content = await messageView(topic, context).catch(errorNotice);
    if (chosen === topic) fill(details, content);
  }

  /** @param {Values} values */
  async function search({ filter }) {
    const { items, cursor } = await readList("/retained", { tenant, filter }, topicsMax);
    fill(topics,
      cursor === undefined ? items.length > 0 && muted(plural(items.length, "topic")) : notice(
        "info", `These are the first ${count(items.length)} topics. Use a filter to see others.`),
      items.length > 0 ? topicTree(items, choose) : empty("No retained message found."));
  }

  /** @param {Values} values */
  function submit(values) {
    rememberLocation("retained", { tenant, filter: values.filter });
    return search(values);
  }

  search(query).catch((error) => fill(topics, errorNotice(error)));
  return [
    card({}, form("row", submit,
      input("Topic filter", "filter", { value: query.filter, placeholder: "plant/+/status" }),
      submitButton("Search"))),
    grid("halves", card({ title: "Topics" }, topics), card({ title: "Message" }, details)),
  ];
}

/**
 * @param {string} topic
 * @param {PageContext} context
 */
async function messageView(topic, { tenant, reload }) {
  const path = `/retained/${segment(topic)}`;
  const ask = () => openDialog(
    { title: "Delete this retained message?", action: "Delete", isDestructive: true },
    [mono(topic), el("p", {}, "New subscribers will no longer receive it.")],
    async () => {
      await request("DELETE", path, { tenant });
      confirmChange("The retained message has been deleted.");
      reload();
    });
  return [
    messageDetails(await get(path, { tenant })),
    row(button("Delete", ask, { role: "operator", style: "danger" })),
  ];
}
