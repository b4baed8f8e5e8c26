// The part of the URL after `#`, which names the page and its parameters.

import { queryText } from "./api.js";

/**
 * @param {string} page
 * @param {Query} query
 */
export const pageURL = (page, query = {}) => `#/${page}${queryText(query)}`;

export function currentLocation() {
  const [, page = "", query = ""] = /^#\/([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { page, query: Object.fromEntries(new URLSearchParams(query.replaceAll("+", "%2B"))) };
}

/**
 * Opens a page, or opens it anew if it is the current one.
 * @param {string} page
 * @param {Query} [query]
 */
export function go(page, query) {
  rememberLocation(page, query);
  window.dispatchEvent(new Event("hashchange"));
}

/**
 * Changes the URL without opening the page anew, so that the keyboard focus stays.
 * @param {string} page
 * @param {Query} [query]
 */
export function rememberLocation(page, query) {
  const url = pageURL(page, query);
  if (url !== location.hash) history.pushState(undefined, "", url);
}
