// Short messages about the outcome of an action.

import { capitalized } from "./format.js";
import { notice } from "./widgets.js";

const confirmationMilliseconds = 4000;
const warningMilliseconds = 15000;

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function toast(tone, text) {
  const message = notice(tone, text);
  message.addEventListener("click", () => message.remove());
  document.getElementById("toasts")?.append(message);
  const milliseconds = tone === "good" ? confirmationMilliseconds : warningMilliseconds;
  setTimeout(() => message.remove(), milliseconds);
}

/**
 * Confirms a change, and shows the server's reasons why it may have no effect.
 * @param {string} text
 * @param {{warnings?: string[]}} [response]
 */
export function confirmChange(text, response) {
  toast("good", text);
  for (const warning of response?.warnings ?? []) toast("warn", capitalized(warning));
}
