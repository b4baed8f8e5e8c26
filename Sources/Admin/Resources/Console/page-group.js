// One shared group: its state, declaration, members, backlog and dead letters.

import { get, getIfPresent, request, segment } from "./api.js";
import { clientColumn, numberColumn, textColumn } from "./columns.js";
import { deadLetterCard } from "./dead-letters.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { bytes, compact, count, duration } from "./format.js";
import { button } from "./forms.js";
import { askForGroup, askToWithdraw } from "./group-form.js";
import { live, loading } from "./live.js";
import { go } from "./location.js";
import { queueTable } from "./message.js";
import { askToDisconnect } from "./page-client.js";
import { backlogText, blockerTone } from "./page-consumers.js";
import { pagedTable, readList } from "./table.js";
import { confirmChange } from "./toast.js";
import {
  badge, card, facts, grid, mono, muted, notice, presence, row, withCode,
} from "./widgets.js";

const groupsPerRequest = 1000;

/**
 * A session's own queue does not include the messages that it has from the group.
 * @param {string} [hung] the client ID of a member that does not acknowledge
 * @returns {Column<Session>[]}
 */
const memberColumns = (hung) => [
  clientColumn,
  [
    "Status",
    ({ clientID, online }) =>
      (clientID === hung ? badge("warn", "not acknowledging") : presence(online)),
    undefined, ({ online }) => Number(!online),
  ],
  textColumn("User", (session) => session.user),
  numberColumn("Own queue", (session) => session.queuedMessages),
  numberColumn("Queue size", (session) => session.queuedBytes, bytes),
];

/**
 * The request names the message, so it fails if a member has acknowledged it meanwhile.
 * @param {string} group
 * @param {Blocker} blocker
 * @param {PageContext} context
 */
function askToSkip(group, { text, sequence }, { tenant, reload }) {
  openDialog({ title: "Make this message a dead letter?", action: "Skip", isDestructive: true },
    [el("p", {}, withCode(text)), muted("The group goes on without it. You can replay it later.")],
    async () => {
      await request("POST", `/groups/${segment(group)}/skip`, { tenant, sequence });
      confirmChange("The message is now a dead letter.");
      reload();
    });
}

/**
 * @param {Consumer} consumer
 * @param {PageContext} context
 */
function state(consumer, context) {
  const { blockedBy, group } = consumer;
  const clientID = blockedBy?.member;
  const disconnect = clientID !== undefined && button("Disconnect member",
    () => askToDisconnect({ clientID }, `/sessions/${segment(clientID)}`, context.tenant),
    { role: "operator" });
  const actions = blockedBy?.sequence !== undefined && row(disconnect, group === undefined
    ? muted("Declare the group to skip this message.")
    : button("Skip message", () => askToSkip(group, blockedBy, context), { role: "operator" }));
  return [
    blockedBy && notice(blockerTone(blockedBy), withCode(blockedBy.text)),
    actions,
    facts({
      Backlog: backlogText(consumer), Size: bytes(consumer.backlogBytes),
      "Oldest message": duration(consumer.oldestAgeSeconds), "Per second": compact(consumer.rate),
    }),
  ];
}

/**
 * The API has these figures only in the list of a tenant's groups.
 * @param {string} subscription
 * @param {string} tenant
 * @returns {Promise<Group | undefined>}
 */
async function findGroup(subscription, tenant) {
  /** @type {string | undefined} */
  let from;
  do {
    const { items, cursor } = await readList("/groups", { tenant }, groupsPerRequest, from);
    const found = items.find(({ name }) => name === subscription);
    if (found) return found;
    from = cursor;
  } while (from !== undefined);
  return undefined;
}

/**
 * @param {string} subscription
 * @param {PageContext} context
 */
async function distribution(subscription, context) {
  const { tenant } = context;
  const group = await findGroup(subscription, tenant);
  if (!group) return muted("This group has no member, and is not declared.");
  const { strategy, ordered, members, onlineMembers, inFlight } = group;
  // The dialog says how many messages are lost, so it needs the figures of this moment.
  const withdraw = async () => askToWithdraw(
    { ...context, reload: () => go("consumers", { tenant }) },
    await findGroup(subscription, tenant) ?? group);
  return [
    facts({
      Strategy: strategy ?? (ordered ? "publisher" : "none"),
      "Members online":
        badge(onlineMembers > 0 ? "good" : "warn", `${count(onlineMembers)} of ${count(members)}`),
      "In flight": count(inFlight),
    }),
    strategy && el("div", { class: "row compact" },
      button("Edit", () => askForGroup(context, group), { role: "admin" }),
      button("Withdraw", withdraw, { role: "admin" })),
  ];
}

/** @param {PageContext} context */
async function content(context) {
  const { query: { group = "" }, tenant, signal, reload } = context;
  // A link has the whole subscription, or only the name of a declared group.
  const name = group.startsWith("$") ? group.split("/")[1] : group;
  const path = `/groups/${segment(name)}`;
  const declared = await getIfPresent(path, { tenant });
  const subscription = group.startsWith("$") ? group : declared?.subscription;
  if (subscription === undefined) return notice("info", "This group is not declared.");
  /** @type {() => Promise<ConsumerList>} */
  const load = () => get("/consumers", { tenant, kind: "group", name: subscription });
  const columns = memberColumns(declared?.status?.blockedBy?.member);
  return [
    card({ title: mono(subscription), actions: button("Refresh", reload) },
      grid("halves",
        live(signal, load, ({ items }) => items.map((one) => state(one, context))),
        loading(distribution(subscription, context)))),
    declared?.subscription === subscription
      && deadLetterCard({ name, path, needsCluster: false }, context),
    card({ title: "Members" },
      pagedTable("/sessions", { tenant, filter: subscription }, columns, "No member found.")),
    card({ title: "Backlog" }, queueTable(`/groups/${segment(subscription)}/queue`, tenant)),
  ];
}

/** @param {PageContext} context */
export const groupPage = (context) => loading(content(context));
