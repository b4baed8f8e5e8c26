// Modal dialogs that ask for input or for a confirmation.

import { el } from "./dom.js";
import { capitalized } from "./format.js";
import { button, form, submitButton } from "./forms.js";
import { stack } from "./widgets.js";

/**
 * Opens a dialog. It closes when `submit` succeeds, and shows the error otherwise.
 * @param {{title: string, action: string, isDestructive?: boolean, isWide?: boolean}} labels
 * @param {Content} content
 * @param {(values: Values) => Promise<unknown>} submit
 */
export function openDialog({ title, action, isDestructive, isWide }, content, submit) {
  // Cancel comes first, so it has the focus in a dialog without fields.
  const buttons = el("footer", { class: "row" },
    button("Cancel", () => dialog.close()),
    submitButton(action, { style: isDestructive ? "primary danger" : "primary" }));
  const dialog = modal(title, Boolean(isWide),
    form("stack", (values) => submit(values).then(() => dialog.close()), content, buttons));
  return dialog;
}

/**
 * Stores a definition. If that would discard stored messages, the user must confirm it first.
 * @param {(acceptLoss?: string) => Promise<any>} put sends the request with this query parameter
 * @returns {Promise<any>}
 */
export const confirmingLoss = (put) => put().catch((error) => {
  if (error.code !== "wouldDiscard") throw error;
  // The rest of the message names the options of the API and the command line.
  const [loss] = error.message.split("; ");
  return new Promise((resolve, reject) => {
    openDialog({ title: "Discard stored messages?", action: "Discard", isDestructive: true },
      el("p", {}, `${capitalized(loss)}.`), async () => resolve(put("true")))
      .addEventListener("close", () => reject(new Error(`${loss}; nothing was changed`)));
  });
});

/**
 * Opens a dialog that only shows something.
 * @param {string} title
 * @param {Content[]} content
 */
export function showDialog(title, ...content) {
  const close = button("Close", () => dialog.close());
  const dialog = modal(title, true, stack(content, el("footer", { class: "row" }, close)));
  return dialog;
}

/**
 * @param {string} title
 * @param {boolean} isWide
 * @param {Content} content
 */
function modal(title, isWide, content) {
  const dialog = el("dialog", { "aria-label": title, class: isWide && "wide" },
    el("h2", {}, title), content);
  dialog.addEventListener("close", () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** A dialog belongs to the page and the tenant for which it was opened. */
export function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}
