// Top clients, paths and failures, bans, and the requests of all nodes as they end.

import { amount, count, duration, keep, make, say, setText, span } from "./parts.js";

const REQUESTS_MAX = 200;
const clock = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

/** Asks the node; gives the document, or one with an error. */
async function ask(path, method = "GET", body = undefined) {
  const answer = await fetch(path, { method, headers: body && { "Content-Type": "application/json" }, body: body && JSON.stringify(body) }).catch(() => null);
  return await answer?.json().catch(() => null) ?? { error: { message: "The node is not responding." } };
}

/** Describes where a ban or unban has not taken full effect; empty if it has everywhere. */
function deliveryWarning(result) {
  return [
    result.local_only && "The change applies only to this node, because the cluster has no key.",
    result.not_reached && `Not notified: ${result.not_reached.join(", ")}.`,
    result.not_kept && `Not saved on this node: ${result.not_kept}.`,
    ...Object.entries(result.not_confirmed ?? {}).map(([name, reason]) => `Not confirmed by ${name}: ${reason}.`),
  ].filter(Boolean).join(" ");
}

/**
 * A table whose rows are kept by their names.
 * @param {[string, string, (item) => string][]} columns the title, the class and the text of each
 * @param {(item: () => object) => Element} [action] makes the button at the end of a row
 */
function table(columns, action) {
  const [body, caption] = [make("tbody"), make("caption")];
  const heads = columns.map(([title, kind]) => make(`th.${kind}`, { scope: "col" }, title));
  const element = make("table", {}, caption, make("thead", {}, make("tr", {}, ...heads, action ? make("td") : null)), body);
  element.update = (items, name, note) => {
    setText(caption, note);
    keep(body, items, name, () => {
      let present;
      const cells = columns.map(([, kind]) => make(`td.${kind}`));
      const row = make("tr", {}, ...cells, action ? make("td.act", {}, action(() => present)) : null);
      row.update = (item) => {
        present = item;
        columns.forEach(([, , text], place) => setText(cells[place], text(item)));
      };
      return row;
    });
  };
  return element;
}

/** What a ban, or a limit of so many requests a minute, would have refused of a client, as a sentence. */
function whatItRefuses({ requests, minutes }, limit, error) {
  const refused = minutes.reduce((sum, minute) => sum + Math.max(0, minute - limit), 0);
  return `In the last ${minutes.length} minutes this would have rejected ${limit || error ? "about " : ""}${amount(refused)} ` +
    `of its ${count(requests, "request", "requests")}, across all nodes.`;
}

/** Asks whether a client is to be banned or limited, and does so. */
function openBan(dialog, client, error, done) {
  const option = (value, text) => make("option", { value }, text);
  const kind = make("select", { ariaLabel: "Action" }, option("", "Block all requests"), option("limit", "Rate-limit"));
  const limit = make("input", { type: "number", min: 1, max: 1_000_000, value: 60, required: true });
  const limitLabel = make("label", { hidden: true }, " to ", limit, " requests per minute ");
  const expires = make("select", { ariaLabel: "Duration" }, option("1h", "for an hour"), option("10m", "for 10 minutes"), option("24h", "for a day"));
  const [what, trouble] = [make("p.what"), make("p.bad", { role: "alert", hidden: true })];
  const chosen = () => (kind.value ? limit.valueAsNumber || 1 : 0);
  const foresee = () => {
    limitLabel.hidden = !kind.value;
    setText(what, whatItRefuses(client, chosen(), error));
  };
  const form = make("form.change", { oninput: foresee, onchange: foresee }, make("h3", { id: "ban-title" }, `Ban or limit ${client.name}?`), make("p", {}, kind, limitLabel, " ", expires),
    what, trouble, make("p.buttons", {}, make("button.primary", { type: "submit" }, "Apply"), make("button", { type: "button", onclick: () => dialog.close() }, "Cancel")));
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    const result = await ask("v1/bans", "POST", { client: client.name, expires: expires.value, limit: chosen() || undefined });
    const warning = deliveryWarning(result);
    trouble.hidden = !result.error && !warning;
    if (!trouble.hidden) return setText(trouble, result.error?.message ?? `Applied. ${warning}`);
    say(`${client.name} is ${chosen() ? "limited" : "banned"}`);
    dialog.close();
    done();
  });
  foresee();
  dialog.replaceChildren(form);
  dialog.showModal();
}

/** The requests of all nodes; nodes gather them only while it is open and seen. */
function requestList() {
  const examples = { pool: "web", status: "5xx", path: "/api", client: "192.0.2.0/24", slower: "250ms" };
  const fields = Object.entries(examples).map(([name, example]) => make("input", { name, type: "search", placeholder: `${name}, such as ${example}`, ariaLabel: name }));
  const rows = table([
    ["Time", "number", ({ time }) => clock.format(time)], ["Node", "name", ({ node }) => node], ["Client", "name", ({ client }) => client],
    ["Status", "number", ({ status }) => status || "–"], ["Duration", "number", ({ microseconds }) => duration(microseconds / 1e6)],
    ["Request", "name", ({ method, host, path }) => `${method} ${host}${path}`],
    ["Served by", "name", ({ pool, backend, reason }) => [pool, backend, reason].filter(Boolean).join(" · ")],
  ]);
  const note = make("p.quiet", { id: "requests-note" });
  let [shown, number, query] = [[], 0, null];
  const restart = () => {
    shown = [];
    query = new URLSearchParams([["watch", Math.floor(Math.random() * 2 ** 52)], ...fields.filter(({ value }) => value).map(({ name, value }) => [name, value.trim()])]);
  };
  const element = make("details", { id: "requests" }, make("summary", {}, "Live requests"),
    make("form", { onchange: restart, onsubmit: (event) => event.preventDefault() }, ...fields), note, make("div.rows", {}, rows));
  element.refresh = async () => {
    if (!element.open) return;
    const asked = query;
    const { requests = [], matched, missing, error } = await ask(`v1/requests?${asked}`);
    if (asked !== query) return;
    shown = [...requests.map((request) => ({ ...request, number: number++ })).toReversed(), ...shown].slice(0, REQUESTS_MAX);
    rows.update(shown, ({ number }) => String(number), "");
    setText(note, error?.message ?? [matched > requests.length ? `A sample: ${amount(requests.length)} of ${amount(matched)} requests in the last second.` : "All requests that match.",
      missing.length ? `Missing requests from ${missing.join(", ")}.` : ""].join(" "));
  };
  restart();
  return element;
}

/** Fills the section about clients; its `update` takes the document about the cluster. */
export function clientSection(section, dialog) {
  let [top, rounds, isAsking] = [null, 0, false];
  const button = (text, onclick) => make("button", { type: "button", onclick }, text);
  const [name, requests] = [(title) => [title, "name", (row) => row.name], ["Requests", "number", (row) => amount(row.requests)]];
  const lists = {
    clients: table([name("Client"), requests, ["Failed", "number", (row) => amount(row.failures)]],
      (row) => button("Ban…", () => openBan(dialog, row(), top.clients.error, refresh))),
    paths: table([name("Path"), requests]),
    failures: table([name("Failure"), requests]),
  };
  const bans = table([
    ["Client", "name", (ban) => ban.client], ["State", "name", (ban) => ban.limit ? `limited to ${amount(ban.limit)} a minute` : "banned"],
    ["Ends in", "number", (ban) => span(ban.until - Date.now() / 1000)], ["Reason", "name", (ban) => ban.reason],
  ], (ban) => button("Unban", () => unban(ban().client)));
  const unbanWarning = make("p.bad", { role: "alert", hidden: true });
  const [banTitle, live] = [make("summary", {}, "Bans"), requestList()];
  const content = make("div", { hidden: true }, make("div.lists", {}, ...Object.values(lists)), make("details", { id: "bans" }, banTitle, unbanWarning, make("div.rows", {}, bans)), live);
  const closed = make("p.quiet", { hidden: true }, "Client addresses and paths require a Unix socket or a token. Run apus dashboard to see them.");
  section.append(closed, content);

  async function unban(client) {
    const result = await ask("v1/bans", "DELETE", { client });
    const warning = result.error?.message ?? deliveryWarning(result);
    unbanWarning.hidden = !warning;
    setText(unbanWarning, warning);
    await refresh();
  }

  async function refresh() {
    const [counted, banned] = await Promise.all([ask("v1/top"), ask("v1/bans?most=100")]);
    if (counted.error || banned.error) return;
    top = counted;
    const without = top.missing.length ? `, without ${top.missing.join(", ")}` : "";
    for (const [kind, list] of Object.entries(lists)) {
      const { rows, error } = top[kind];
      list.update(rows, (row) => row.name, `Last ${top.minutes} minutes${without}${error ? `; counts may be up to ${amount(error)} too low` : ""}`);
    }
    setText(banTitle, `Bans (${amount(banned.count)})`);
    bans.update(banned.bans, (ban) => ban.client, banned.lists.map(({ name, entries, error }) => `${name}: ${count(entries, "entry", "entries")}${error ? `, ${error}` : ""}`).join("; "));
  }

  section.update = async ({ shows_clients: isShown }) => {
    [content.hidden, closed.hidden] = [!isShown, Boolean(isShown)];
    if (!isShown || isAsking) return;
    isAsking = true;
    await Promise.all([live.refresh(), rounds++ % 5 === 0 && refresh()]);
    isAsking = false;
  };
  return section;
}
