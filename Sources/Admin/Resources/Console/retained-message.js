// The whole retained message of a topic. Lists and watches have only the start of a payload.

import { getIfPresent, segment } from "./api.js";
import { fill } from "./dom.js";
import { messageFacts } from "./message.js";
import { PayloadView } from "./payload.js";
import { card, empty, errorNotice, stack } from "./widgets.js";

/** A watch may report a message before it is stored, so such a message is requested once more. */
const requestsAfterWatch = 2;

/**
 * @param {string} topic
 * @param {string} tenant
 * @returns {Promise<Message | undefined>}
 */
export const readRetained = (topic, tenant) =>
  getIfPresent(`/retained/${segment(topic)}`, { tenant });

/**
 * A card that is hidden while the topic has no retained message. Each `update` makes at most one
 * request, and only after the message has changed.
 * @param {import("./topic-index.js").TopicLevel} level
 * @param {string} tenant
 * @param {Content} actions
 */
export function retainedMessage(level, tenant, actions) {
  const summary = stack(empty("Loading…"));
  const payload = new PayloadView({});
  payload.element.hidden = true;
  const element = card({ title: "Retained message", actions }, summary, payload.element);
  /** @type {TopicMessage | undefined} */
  let newest;
  let [requestsDue, isLoading, shown] = [1, false, ""];

  async function load() {
    const message = await readRetained(level.topic, tenant);
    const text = JSON.stringify([message]);
    if (text === shown) return;
    shown = text;
    fill(summary, message ? messageFacts(message) : empty("It has expired or has been deleted."));
    payload.element.hidden = !message;
    if (message) payload.show(message);
  }

  function update() {
    element.hidden = !level.isRetained;
    const last = level.history.filter(({ retain }) => retain).at(-1) ?? newest;
    if (last !== newest) requestsDue = last?.count ? requestsAfterWatch : 1;
    newest = last;
    if (element.hidden) requestsDue = Math.max(requestsDue, 1);
    if (element.hidden || isLoading || requestsDue === 0) return;
    requestsDue -= 1;
    isLoading = true;
    load().catch((error) => {
      shown = "";
      payload.element.hidden = true;
      fill(summary, errorNotice(error));
    }).finally(() => { isLoading = false; });
  }

  return { element, update };
}
