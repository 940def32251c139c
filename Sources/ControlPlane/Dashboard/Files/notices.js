// What needs attention, in sentences whose subjects are links.

import { count, keep, make, setText } from "./parts.js";

/** Where a link leads that opens the dialog for a pool or a backend. */
const place = (...names) => `#show/${names.map(encodeURIComponent).join("/")}`;

/** The pool and the backend that an address of the page names; null when it names none. */
export function named(hash) {
  const [head, ...names] = hash.slice(1).split("/");
  if (head !== "show" || !names[0]) return null;
  try {
    return names.map(decodeURIComponent);
  } catch {
    return null;
  }
}

/** How many backends a pool has, and how many are up. */
export const sizes = ({ states }) => ({ all: Object.values(states).reduce((sum, some) => sum + some, 0), up: states.up ?? 0 });

const target = ([section, ...names]) => names.length ? place(...names) : `#${section}`;

/** The problems that the node reports, with links to their subjects. */
export const notices = ({ problems = [] }) => problems.map(({ level, parts }) =>
  ({ isBad: level === "error", parts: parts.map(({ text, subject }) => ({ text, href: subject && target(subject) })) }));

function partElement({ href }) {
  const element = href ? make("a", { href }) : make("span");
  element.update = ({ text }) => setText(element, text);
  return element;
}

/** Shows the first notices as a list. */
export function showNotices(list, found, max) {
  const shown = found.slice(0, max).map(({ isBad, parts }) => {
    const whole = parts.map((part, index) => ({ index, ...part }));
    return { isBad, whole, key: whole.map(({ href }) => href ?? "").join(" ") };
  });
  if (found.length > max) shown.push({ isBad: false, whole: [{ index: 0, text: `and ${count(found.length - max, "more issue", "more issues")}` }], key: "more" });
  keep(list, shown, ({ key, isBad }) => `${isBad} ${key}`, ({ isBad }) => {
    const item = make(isBad ? "li.bad" : "li");
    item.update = ({ whole }) => keep(item, whole, ({ index, href }) => `${index} ${href ?? ""}`, partElement);
    return item;
  });
}
