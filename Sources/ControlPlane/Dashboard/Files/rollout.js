// The last rollout with its steps, what each node serves, and when that has changed.

import { keep, make, setText, span, state } from "./parts.js";

const ENDS = { done: "done", rejected: "rolled back", abandoned: "rolled back: inconclusive" };

/** What a node serves, in a few words; empty before the first rollout. */
export function served(member, { rollouts }) {
  const own = rollouts?.members.find(({ name }) => name === member.name);
  return own?.part === "takes" && own.serves ? `revision ${own.serves}` : own && own.part !== "silent" ? "local file" : "";
}

/** The times at which a host first took a configuration, and at which that was taken back; in seconds since 1970. */
export const changes = ({ rollouts }) => (rollouts?.rollouts ?? []).filter(({ steps }) => steps[0]?.began)
  .flatMap(({ steps, state, ended }) => state === "done" || !ended ? [steps[0].began] : [steps[0].began, ended]);

/** The table of the rollout that holds. */
export function rolloutTable() {
  const [title, sign, body] = [make("th.name", { scope: "col" }), state(""), make("tbody")];
  const table = make("table", {}, make("thead", {}, make("tr", {}, title, make("td", {}, sign))), body);
  table.update = ({ rollouts: all, time }) => {
    const rollout = all?.rollouts[0];
    table.closest("section").hidden = !rollout;
    if (!rollout) return;
    const begun = rollout.steps.filter(({ began }) => began).length;
    setText(title, `Revision ${rollout.number}, ${span(time - rollout.began)} ago`);
    sign.update(rollout.state === "running" ? (begun ? "running" : "validating") : begun || rollout.state === "done" ? ENDS[rollout.state] : "rejected");
    sign.dataset.state = { done: "up", running: "unchecked" }[rollout.state] ?? "partly";
    keep(body, rollout.steps.map((step, place) => ({ ...step, place })), ({ place }) => String(place), () => {
      const [hosts, note] = [make("td.name"), make("td.quiet")];
      const row = make("tr", {}, hosts, note);
      row.update = (step) => {
        setText(hosts, `${step.place + 1}. ${step.hosts.join(", ")}`);
        const isPresent = rollout.state === "running" && step.place === begun - 1;
        setText(note, isPresent ? all.progress ?? "applying" : !step.began ? "not started" : ["done", "running"].includes(rollout.state) ? "applied" : "rolled back");
      };
      return row;
    });
  };
  return table;
}
