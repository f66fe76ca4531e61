// A GPU as a tile. Its state is a word and a kind of border; colour only repeats it.
import { h } from './dom.js';
import { keepButtons, mayKeep } from './keep.js';
import { addressOf, count, facts, gib, hue, isOpen, minutesSince, model, person, shareGiB, shareUse, since, sum } from './parts.js';
import { describeTime, isPressing, note } from './standing.js';
import { manages, state } from './state.js';

export const available = (card, host) => card.State === 'free' && isOpen(host);

const findHolder = (card, host) => host.Containers.find(c => c.Name === card.Container);
export const findStanding = (card, host) => findHolder(card, host)?.Standing;
export const findShare = (card, name) => card.Shares?.find(share => share.Name === name);

// listModels returns the cluster's GPU models by name: a GPU of each, how many there are and are free, when the
// next one should be released, and the most bytes that are free on a shared one.
export function listModels() {
  const models = new Map();
  for (const host of state.now.Hosts) {
    for (const card of host.Cards) {
      const m = models.get(model(card)) ?? { name: model(card), card, free: 0, all: 0, next: Infinity, left: 0 };
      models.set(m.name, m);
      m.all++;
      if (available(card, host)) m.free++;
      if (!isOpen(host) || card.Reason) continue; // nobody gets it when its holder has ended

      if (card.Shares && !card.Reserved) m.left = Math.max(m.left, card.FreeForShares ?? 0);
      const ends = [card.Until, findStanding(card, host)?.Stop?.At];
      m.next = Math.min(m.next, ...ends.filter(time => minutesSince(time) < 0).map(time => new Date(time)));
    }
  }
  return [...models.values()].sort((a, b) => a.name.localeCompare(b.name));
}

export function tile(card, host) {
  const holder = findHolder(card, host), standing = holder?.Standing;
  // A container that works on the CPU does not sleep, so the GPU's own figure has another word.
  const unused = !standing?.AsleepSince && minutesSince(card.Idle) >= 10 && 'GPU unused for ' + since(card.Idle);
  const held = card.State === 'held';
  const kind = held ? 'held' : available(card, host) ? 'free' : 'closed';
  const title = held ? card.Container ?? (card.Shares ? count(card.Shares.length, 'share') : 'In use') : kind === 'free' ? 'Free' : { busy: 'Busy', lost: 'Lost', drained: 'Drained' }[card.State] ?? 'Unavailable';
  const memory = card.Memory && (kind === 'free' || card.Used === undefined ? '' : gib(card.Used) + '/') + gib(card.Memory) + ' GiB';
  const sensors = facts(card.Container, card.Model, card.Temperature && card.Temperature + ' °C', card.Power && Math.round(card.Power / 1000) + ' W');
  return h('li.tile', { key: card.UUID, class: card.Shares ? 'shared' : kind, vars: { hue: hue(holder?.Account ?? card.Owner) }, title: sensors },
    h('p.soft', h('span', facts(card.Index, model(card))), memory ? h('span', memory) : null),
    h('p.title', holder && manages(holder.Owner) ? h('a.name', { href: addressOf(holder, host) }, title) : h('b', title), kind !== 'free' && card.Utilization !== undefined && h('b', card.Utilization + '%')),
    card.Shares && [card.Shares.map(share => shareLines(share, host)), h('p.soft', `${shareGiB(card.FreeForShares ?? 0)} GiB ${card.Reserved ? 'reserved for the queue' : 'free'}`, h('span', unused))],
    held && !card.Shares && h('p.soft', person(holder?.Account ?? card.Owner ?? (card.Container ? 'outside the cluster' : 'somebody')),
      h('span', unused || describeTime(standing, card.Until))),
    note(standing) && h('p.note', { class: isPressing(standing) ? 'wait' : 'soft' }, note(standing)),
    card.Owner !== state.now.User && isPressing(standing) && mayKeep(standing, card.Owner) && h('div.buttons', keepButtons(card.Container)),
    card.Reason && h('p.soft', card.Reason),
    lastHour(card.Hour ?? ''));
}

function shareLines(share, host) {
  const holder = host.Containers.find(c => c.Name === share.Name), standing = holder?.Standing;
  const name = holder && manages(holder.Owner) ? h('a.name', { href: addressOf(holder, host) }, share.Name) : share.Name || 'somebody';
  const says = note(standing) && h('span', { class: isPressing(standing) ? 'wait' : 'soft' }, note(standing));
  return [h('p.share', h('span', name, ' ', share.Owner && person(share.Account ?? share.Owner), ' ', says), ' ', h('span', shareUse(share))),
    share.Owner !== state.now.User && isPressing(standing) && mayKeep(standing, share.Owner) && h('div.buttons', keepButtons(share.Name))];
}

// lastHour draws the utilization by the minute, with gaps where the GPU was not read.
function lastHour(base64) {
  const runs = [[]];
  [...atob(base64)].forEach((byte, minute) => {
    const percent = byte.charCodeAt(0);
    if (percent > 100) runs.push([]);
    else runs.at(-1).push({ minute, percent });
  });
  let line = '', area = '';
  for (const run of runs.filter(run => run.length)) {
    const path = `M${run[0].minute},${-run[0].percent}` + run.map(p => `L${p.minute + 1},${-p.percent}`).join('');
    line += path;
    area += `${path}V6H${run[0].minute}Z`;
  }
  const read = runs.flat();
  const label = read.length ? `${Math.round(sum(read, p => p.percent) / read.length)}% on average in the last hour` : 'no readings in the last hour';
  return h('svg', { viewBox: '0 -106 60 112', preserveAspectRatio: 'none', role: 'img', 'aria-label': label }, h('path.area', { d: area }), h('path.line', { d: line }));
}
