// The addresses of pages that have been merged into others. Bookmarks and runbooks still have them.

import { currentTenant } from "./access.js";
import { currentLocation, pageURL } from "./location.js";

/** @type {Map<string, (query: Values) => string>} */
const successors = new Map([
  ["queues", (query) => pageURL("consumers", query)],
  ["retained", (query) => pageURL("topics", { ...query, retained: true })],
]);

/** Replaces an old address in the browser's history, so that Back does not return to it. */
export function redirectOldAddress() {
  const { page, query } = currentLocation();
  // These pages always showed one tenant, whereas a successor may list all of them.
  const url = successors.get(page)?.({ ...query, tenant: query.tenant || currentTenant() });
  if (url) history.replaceState(undefined, "", url);
}
