// Line icons on a grid of 24 by 24 units.

const namespace = "http://www.w3.org/2000/svg";

const paths = {
  chart: "M4 4v16h16M8 15l4-5 3 3 5-7",
  servers: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
  device: "M7 7h10v10H7zM10 3v4M14 3v4M10 17v4M14 17v4M3 10h4M3 14h4M17 10h4M17 14h4",
  tree: "M4 3h6v4H4zM14 9h6v4h-6zM14 17h6v4h-6zM7 7v12h7M7 11h7",
  bell: "M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 21h4",
  file: "M6 3h8l4 4v14H6zM9 12h6M9 16h6",
  archive: "M3 4h18v5H3zM5 9v11h14V9M10 13h4",
  lock: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4",
  drop: "M12 3c4 5 6 8 6 12a6 6 0 0 1-12 0c0-4 2-7 6-12z",
  shield: "M12 3l8 3c0 8-2 12-8 15-6-3-8-7-8-15zM9 12l2 2 4-5",
  key: "M3 16a4 4 0 1 0 8 0 4 4 0 0 0-8 0M10 13l9-9M16 7l3 3",
  queue: "M3 8h4v8H3zM10 8h4v8h-4zM17 12h4M19 9l3 3-3 3",
  menu: "M4 6h16M4 12h16M4 18h16",
  plug: "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4",
  building: "M3 21h18M6 21V4h12v17M10 8h4M10 12h4M12 21v-4",
  person: "M8 8a4 4 0 1 0 8 0 4 4 0 0 0-8 0M5 21c0-8 14-8 14 0",
  ban: "M3 12a9 9 0 1 0 18 0 9 9 0 0 0-18 0M6 6l12 12",
  question: "M3 12a9 9 0 1 0 18 0 9 9 0 0 0-18 0M9.5 9.5c0-3 5-3 5 0 0 2-2.5 1.5-2.5 4M12 17h.01",
  clock: "M3 12a9 9 0 1 0 18 0 9 9 0 0 0-18 0M12 7v5l3 2",
  pulse: "M3 12h4l3-7 4 14 3-7h4",
  contrast: "M3 12a9 9 0 1 0 18 0 9 9 0 0 0-18 0M12 3v18M12 9h8M12 15h8",
  exit: "M10 4H5v16h5M10 12h10M16 8l4 4-4 4",
};

/** @typedef {keyof typeof paths} IconName */

/** @param {IconName} name */
export function icon(name) {
  const svg = document.createElementNS(namespace, "svg");
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("class", "icon");
  svg.setAttribute("aria-hidden", "true");
  svg.appendChild(document.createElementNS(namespace, "path")).setAttribute("d", paths[name]);
  return svg;
}
