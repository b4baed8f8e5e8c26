// Keeps a part of a page up to date.

import { fill } from "./dom.js";
import { empty, errorNotice, stack } from "./widgets.js";

const refreshMilliseconds = 2000;
/** For requests that make every loop of the cluster work. */
export const slowRefreshMilliseconds = 5000;
const hiddenCheckMilliseconds = 250;

/**
 * @param {number} milliseconds
 * @returns {Promise<void>}
 */
export const pause = (milliseconds) => new Promise((done) => setTimeout(done, milliseconds));

/**
 * Shows the result of `load`, and loads it again until `signal` aborts. Nothing is requested while
 * the browser tab is hidden. After an error, the last result stays below the error message.
 * @template Data
 * @param {AbortSignal} signal
 * @param {() => Promise<Data>} load
 * @param {(data: Data) => Content} render
 * @param {number} milliseconds the pause between two loads
 */
export function live(signal, load, render, milliseconds = refreshMilliseconds) {
  const errors = stack();
  const view = stack(empty("Loading…"));
  let shown = "";

  async function refresh() {
    try {
      const data = await load();
      fill(errors);
      const text = JSON.stringify([data]);
      if (signal.aborted || text === shown || isInUse(view)) return;
      shown = text;
      fill(view, render(data));
    } catch (error) {
      if (shown === "") fill(view);
      const message = errorNotice(error);
      // Screen readers announce every new alert.
      if (errors.textContent !== message.textContent) fill(errors, message);
    }
  }

  (async () => {
    while (!signal.aborted) {
      if (!document.hidden) await refresh();
      await pause(document.hidden ? hiddenCheckMilliseconds : milliseconds);
    }
  })();
  return stack(errors, view);
}

/**
 * Shows content that has to be loaded once, or the error.
 * @param {Promise<Content>} content
 */
export function loading(content) {
  const view = stack(empty("Loading…"));
  content.catch(errorNotice).then((loaded) => fill(view, loaded));
  return view;
}

/**
 * A refresh would lose a click that has begun, or the text that the user is about to copy.
 * @param {Element} view
 */
export function isInUse(view) {
  if (view.matches(":active")) return true;
  const selection = getSelection();
  return selection !== null && !selection.isCollapsed && view.contains(selection.anchorNode);
}
