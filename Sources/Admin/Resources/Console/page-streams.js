// The streams of the tenants, and one stream with its stored messages.

import { currentTenant } from "./access.js";
import { get, hasStatus, ifUnchanged, request } from "./api.js";
import { numberColumn, tenantColumns, textColumn, timeColumn, wordColumn } from "./columns.js";
import { confirmingLoss, openDialog } from "./dialog.js";
import { bytes, count, moment } from "./format.js";
import { button, checkbox, form, input, submitButton, tenantInput } from "./forms.js";
import { live } from "./live.js";
import { go } from "./location.js";
import { storedHistory, streamPath } from "./stream-history.js";
import { table } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, facts, grid, link, mono, row, stack } from "./widgets.js";

/** @param {Stream} stream */
const stateBadge = ({ state }) => badge(state === "ready" ? "good" : "warn", state);

/** @param {Stream} stream */
const keepText = ({ definition: { keep } }) => `${keep.age} or ${keep.bytes}`;

/** @type {Column<StreamSize>[]} */
const sizeColumns = [
  numberColumn("Messages", (one) => one.messages),
  numberColumn("Size", (one) => one.bytes, bytes),
  timeColumn("Oldest", (one) => one.oldestAt),
];

/** @param {PageContext} context */
export function streamsPage({ listedTenant, signal }) {
  /** @type {Column<Stream>[]} */
  const columns = [
    ["Name", ({ name, tenant }) => link("stream", { tenant, name }, mono(name))],
    ...tenantColumns(),
    textColumn("Topics", ({ definition }) => definition.topics.join(" ")),
    wordColumn("Keeps", keepText),
    ["State", stateBadge],
    ...sizeColumns,
  ];
  const add = button("Add stream", () => askForStream(listedTenant ?? currentTenant()),
    { role: "admin", style: "primary" });
  return card({ title: "Streams", actions: add },
    live(signal, () => get("/streams", { tenant: listedTenant }), ({ items }) =>
      table(columns, items, "No stream exists. Add one to keep the history of some topics.")));
}

/** @param {PageContext} context */
export function streamPage({ tenant, query, signal }) {
  const { name = "", filter } = query;
  const load = () => get(streamPath(name), { tenant });
  const search = form("row", (values) => go("stream", { tenant, name, filter: values.filter }),
    input("Topic filter", "filter", { value: filter, placeholder: "All topics" }),
    submitButton("Show"));
  return stack(live(signal, load, overview), card({}, search),
    storedHistory(name, { tenant, filter }, signal));
}

/** @param {Stream} stream */
function overview(stream) {
  const { name, tenant, definition } = stream;
  const actions = row(
    button("Edit", () => askForStream(tenant, stream), { role: "admin" }),
    button("Purge", () => askToPurge(stream), { role: "operator" }),
    button("Delete", () => askToDelete(stream), { role: "admin" }));
  /** @type {Column<Stream["partitions"][0]>[]} */
  const columns = [numberColumn("Partition", (one) => one.partition), ...sizeColumns];
  return stack(grid("halves",
    card({ title: mono(name), actions }, facts({
      State: stateBadge(stream),
      Topics: mono(definition.topics.join(" ")),
      Key: mono(definition.key),
      Keeps: keepText(stream),
      Oldest: moment(stream.oldestAt),
      "Replay with": mono(`$replay/${name}/since=1h/+/${definition.topics[0]}`),
    })),
    card({ title: "Partitions" }, table(columns, stream.partitions, "No partition responds."))),
  readersCard(stream));
}

/** @param {number | undefined} number */
const countOrUnknown = (number) => number === undefined ? "unknown" : count(number);

/** @param {Stream} stream */
function readersCard({ tenant, readers = [], readersComplete }) {
  /** @type {Column<StreamReader>[]} */
  const columns = [
    ["Reader", ({ kind, name }) => kind === "sink"
      ? link("sink", { tenant, role: "sink", name }, mono(name))
      : link("client", { tenant, client: name }, mono(name))],
    textColumn("Filter", (one) => one.filter),
    ["State", ({ gap, connected }) => gap
      ? badge("warn", "gap")
      : badge(connected ? "good" : "warn", connected ? "connected" : "offline")],
    wordColumn("Backlog", (one) => countOrUnknown(one.backlog)),
    wordColumn("Lag", (one) => countOrUnknown(one.lag)),
    timeColumn("Oldest unread", (one) => one.oldestAt),
  ];
  const isPartial = readersComplete === false;
  return card({ title: isPartial ? "Readers (some may be missing)" : "Readers" },
    table(columns, readers, isPartial ? "No reader was found." : "Nobody reads this stream."));
}

/**
 * @param {string} tenant
 * @param {Stream} [old]
 */
function askForStream(tenant, old) {
  const topics = old?.definition.topics ?? [];
  const keep = old?.definition.keep ?? { age: "7d", bytes: "1GiB" };
  openDialog({ title: old ? `Edit ${old.name}` : "Add a stream", action: "Save" }, [
    !old && [input("Name", "name", { required: true }), tenantInput(tenant)],
    input("Topic filters", "topics", { value: topics.join(", "), required: true },
      "Separate them with commas, such as devices/#, alarms/#."),
    grid("halves",
      input("Keep for", "age", { value: keep.age, required: true }),
      input("Keep at most", "bytes", { value: keep.bytes, required: true }),
      !old && [
        input("Key", "key", { value: "topic" }, "topic[1] indexes the second level."),
        input("Partitions", "partitions", {},
          "Each holds up to 4 GiB. By default, as many as the size needs."),
      ]),
  ], async (values) => {
    const { name, tenant: owner } = old ?? values;
    const { key, partitions } = old?.definition ?? values;
    const isUnchanged = values.topics === topics.join(", ");
    const definition = {
      topics: isUnchanged ? topics : values.topics.split(",").map((one) => one.trim()),
      key, partitions: partitions || undefined, keep: { age: values.age, bytes: values.bytes },
    };
    await confirmingLoss((acceptLoss) => request("PUT", streamPath(name),
      { tenant: owner, acceptLoss }, definition, ifUnchanged(old?.revision))).catch((error) => {
      if (!hasStatus(error, "preconditionFailed")) throw error;
      throw new Error(old ? "Somebody else has changed the stream." : "That name is in use.");
    });
    confirmChange("The stream has been saved.");
    go("stream", { tenant: owner, name });
  });
}

/** @param {Stream} stream */
function askToPurge({ name, tenant }) {
  openDialog({ title: `Purge ${name}?`, action: "Purge", isDestructive: true },
    input("Delete the messages before", "before", { required: true },
      "A date, an age such as 12h, or now for all messages."),
    async ({ before }) => {
      await request("POST", `${streamPath(name)}/purge`, { tenant }, { before });
      confirmChange("The messages have been deleted.");
      go("stream", { tenant, name });
    });
}

/** @param {Stream} stream */
function askToDelete({ name, tenant, messages }) {
  openDialog({ title: "Delete this stream?", action: "Delete", isDestructive: true },
    [
      facts({ Stream: mono(name), "Messages that are lost": count(messages) }),
      checkbox("Also if a sink has not read all of them", "purge"),
    ],
    async ({ purge }) => {
      await request("DELETE", streamPath(name), { tenant, purge: purge ? "true" : undefined });
      confirmChange("The stream has been deleted.");
      go("streams");
    });
}
