// The messages that wait for their time.

import { request, segment } from "./api.js";
import { textColumn, timeColumn } from "./columns.js";
import { openDialog } from "./dialog.js";
import { button, form, input, submitButton } from "./forms.js";
import { go } from "./location.js";
import { payloadPreview } from "./payload.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { card, mono } from "./widgets.js";

/** @param {PageContext} context */
export function delayedPage({ tenant, query: { topic }, reload }) {
  /** @param {Message & {id: string}} message */
  function askToDiscard(message) {
    openDialog({ title: "Discard this message?", action: "Discard", isDestructive: true },
      mono(message.topic), async () => {
        await request("DELETE", `/delayed/${segment(message.id)}`, { tenant });
        confirmChange("The message will not be published.");
        reload();
      });
  }
  /** @type {Column<Message & {id: string, dueAt: number}>[]} */
  const columns = [
    timeColumn("Due", (message) => message.dueAt),
    textColumn("Topic", (message) => message.topic),
    textColumn("Publisher", (message) => message.publisher),
    ["Payload", payloadPreview, "wide"],
    ["", (message) => button("Discard", () => askToDiscard(message), { role: "operator" })],
  ];
  return card({},
    form("row", (values) => go("delayed", { tenant, topic: values.topic }),
      input("Topic", "topic", { value: topic, placeholder: "All topics" }), submitButton("Show")),
    pagedTable("/delayed", { tenant, topic: topic || undefined }, columns,
      "No message waits. With ExtendedTopics, publish to $delayed/SECONDS/TOPIC."));
}
