// Functions that all parts of the page use: for elements, numbers, and the words for states.

const unsafe = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** A text without characters that nobody sees or that turn the order of others around; they become escapes as in logs. */
export const plain = (text) => String(text).replace(unsafe, (sign) => `\\u{${sign.codePointAt(0).toString(16)}}`);

/**
 * Makes an element. Texts are set as text, never as HTML: names, hosts and reasons come from elsewhere.
 * @param {string} tag such as "td", or "td.number" with a class
 * @param {object} [properties] properties, or attributes where there is no such property; `on…` are listeners
 * @param {...(Node|string|null)} children
 */
export function make(tag, properties = {}, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = document.createElement(name);
  if (classes.length) element.className = classes.join(" ");
  for (const [key, value] of Object.entries(properties)) {
    if (value === undefined || value === null) continue;
    if (key.startsWith("on")) element.addEventListener(key.slice(2), value);
    else if (key in element) element[key] = value;
    else element.setAttribute(key, value);
  }
  element.append(...children.filter((child) => child !== null && child !== undefined)
    .map((child) => (child instanceof Node ? child : plain(child))));
  return element;
}

/** Sets a text if it differs, so that the browser does not draw it again without need. */
export function setText(element, text) {
  const shown = plain(text);
  if (element.textContent !== shown) element.textContent = shown;
}

/**
 * Keeps one element for each item of a list, in the list's order.
 * @param {Element} parent
 * @param {Array} items
 * @param {(item) => string} key
 * @param {(item) => Element} create makes the element; its `update(item)` is called each time
 */
export function keep(parent, items, key, create) {
  const known = parent.kept ?? new Map();
  const next = new Map();
  let place = parent.firstElementChild;
  for (const item of items) {
    let name = key(item);
    while (next.has(name)) name += "\n";
    const element = known.get(name) ?? create(item);
    next.set(name, element);
    element.update(item);
    if (element === place) place = place.nextElementSibling;
    else parent.insertBefore(element, place);
  }
  for (const [name, element] of known) if (!next.has(name)) element.remove();
  parent.kept = next;
}

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

/** Small numbers have one decimal, so that the decimal points are aligned. */
const brief = (value) => value < 9.95 ? (Math.round(value * 10) / 10).toFixed(1) : whole.format(value);

/** A count, such as 1,234. */
export const amount = (value) => whole.format(value);

/** A rate; `apus top` rounds as this does. */
export function number(value) {
  if (value === undefined || value === null) return "–";
  if (value === 0) return "0";
  return value < 0.05 ? "<0.1" : brief(value);
}

/** Seconds as a duration that people read: 0.4 ms, 23 ms, 1.2 s. */
export function duration(seconds) {
  if (seconds === undefined || seconds === null) return "–";
  return seconds < 0.9995 ? `${brief(seconds * 1000)} ms` : `${brief(seconds)} s`;
}

/** A time span in its largest unit: 40 s, 3 min, 2 h, 5 days. */
export function span(seconds) {
  if (seconds < 90) return `${Math.max(0, Math.round(seconds))} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

/** The part of requests that failed, in per cent. */
export function failureShare(traffic) {
  const { requests_per_second: requests, failures_per_second: failures } = traffic;
  if (!failures) return "0 %";
  if (!requests) return "–";
  const share = Math.min(100, (failures / requests) * 100);
  return share < 0.1 ? "<0.1 %" : `${brief(share)} %`;
}

export const count = (value, one, many) => `${amount(value)} ${value === 1 ? one : many}`;

/** A sign and a word for a state, so that none depends on its colour. */
export function state(name) {
  const element = make("span.state");
  element.update = (name) => {
    element.dataset.state = name;
    setText(element, name);
  };
  element.update(name);
  return element;
}

/** Announces a text to screen readers. */
export function say(text) {
  setText(document.getElementById("said"), text);
}
