// The buttons that keep a container or a job, and the line that shows them beside its standing.
import { ask } from './api.js';
import { h } from './dom.js';
import { clock, sentence } from './parts.js';
import { explainOutlook, isPressing, needsNotice, note } from './standing.js';
import { manages, redraw, state, tell } from './state.js';

export const keeping = new Set(); // the names whose keep the picture does not show yet

// mayKeep reports whether the user may keep what belongs to owner, and whether that would change anything.
export function mayKeep(s, owner) {
  if (!s || !manages(owner)) return false;
  if (s.Stop) return s.Stop.Stage === 'noticed' && needsNotice(s.Stop.Reason);
  return Boolean(s.SleepsAt || s.OverAt) && (s.Reasons ?? []).every(needsNotice);
}

async function keep(name, time) {
  keeping.add(name);
  tell('');
  try {
    const s = await ask('POST', `/ddocker/keep/${encodeURIComponent(name)}?` + new URLSearchParams({ for: time }));
    const done = `${name} is kept${s.KeptUntil ? ' until ' + clock(s.KeptUntil) : ': its idle time and its running time count from now'}.`
      + (s.Deadline ? ` Its --time-limit still stops it at ${clock(s.Deadline)}: extend that with "ddocker jobs update --time-limit TIME ${name}".` : '');
    tell(isPressing(s) ? `${done} It can still be preempted: ${note(s)}.` : done, { good: true });
    setTimeout(() => state.notice === done && tell(''), 60_000); // it must not stand beside the next notice
    await new Promise(resolve => setTimeout(resolve, 3000)); // until the picture has it
  } catch (error) {
    tell(error.message);
  }
  keeping.delete(name);
  redraw();
}

function keepForTime(name) {
  const time = prompt(`Keep ${name} for how long? Write it like 90m, 8h or 3d.`, '8h')?.trim();
  if (time) keep(name, time);
}

export function keepButtons(name, { urgent } = {}) {
  const busy = keeping.has(name);
  const button = (text, label, act, kind) => h('button', { class: kind, 'aria-label': label, 'aria-disabled': busy, onclick: () => busy || act() }, text);
  return [button('Keep', 'Keep ' + name, () => keep(name, ''), urgent && 'urgent'), button('Keep for…', `Keep for a time: ${name}`, () => keepForTime(name))];
}

// standingLine shows the standing of a container or job. Subject stands before its words, and without buttons the
// line only tells.
export function standingLine(s, name, owner, { subject, buttons = true } = {}) {
  const words = note(s), keeps = buttons && mayKeep(s, owner);
  return (words || keeps) && h('div.standing', { key: 'standing ' + name, class: isPressing(s) && 'pressing' },
    h('p.grow', words && h('b', subject ? `${subject}: ${words}.` : sentence(words)), ' ', h('span.soft', explainOutlook(s))),
    keeps && keepButtons(name));
}
