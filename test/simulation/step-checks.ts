/** What one event may and must do at one member, seen from its effects. */
import type { RaftEffect, RaftEvent } from "../../src/store/raft/event.ts";
import type { Footprint } from "../support/raft-invariants.ts";

/** Sentences that do not hold after this step; empty when all is well. */
export function checkStep(
  event: RaftEvent,
  before: Footprint,
  after: Footprint,
  effects: readonly RaftEffect[],
): string[] {
  const wrong: string[] = [];
  if (event.type === "receive" && event.message.type === "pre-vote") {
    const changed = after.term !== before.term || after.vote !== before.vote || after.role !== before.role;
    if (changed) wrong.push("a pre-vote changes nothing (thesis 9.6)");
  }
  if (event.type === "propose") {
    const known = new Set(effects.flatMap((effect) => [...proposalsOf(effect)].map(textOf)));
    const lost = [...event.proposals].filter((proposal) => !known.has(textOf(proposal))).length;
    if (lost > 0) wrong.push(`${lost} proposals are neither appended, nor passed on, nor given back`);
  }
  return wrong;
}

function proposalsOf(effect: RaftEffect) {
  if (effect.type === "persist") return effect.entries;
  if (effect.type === "proposals-dropped") return effect.proposals;
  return effect.type === "send" && effect.message.type === "propose" ? effect.message.entries : [];
}

function textOf({ data }) {
  return Buffer.from(data).toString("latin1");
}
