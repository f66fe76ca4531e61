// The user's notices, folded into one line above every page.
import { startButton } from './actions.js';
import { ask } from './api.js';
import { h } from './dom.js';
import { mayExist } from './jobs.js';
import { keepButtons } from './keep.js';
import { addressOf, clock, count } from './parts.js';
import { recent, redraw, state, tell } from './state.js';

let isOpen = false;
const dismissed = new Set(); // the IDs that were dismissed on this page; "ddocker web" keeps them for other tabs and its next runs

function dismiss(list) {
  for (const n of list) dismissed.add(n.ID);
  redraw();
  ask('POST', '/dismissed', { body: list.map(n => n.ID) }).catch(error => tell(error.message));
}

// findSubject returns the name and the page of what a notice is about, if that still exists.
function findSubject({ Container, Job, Host, Event }) {
  if (Host) return [Host, (Event === 'disk-full' ? '#/storage/' : '#/hosts/') + Host];
  const container = !Job && state.mine.find(c => c.Name === Container);
  if (container) return [Container, addressOf(container)];
  return Job && mayExist(Job) ? [Container, Job === Container ? '#/job/' + Job : addressOf({ Job, Name: Container })] : [];
}

function row(n) {
  const [subject, href] = findSubject(n);
  const rests = n.Event === 'made-way' && state.mine.find(c => c.Name === n.Container && c.State === 'exited' && !c.Moving);
  return h('li', { key: n.ID, class: n.Keep && 'pressing' },
    h('p.grow', h('span.soft.when', clock(n.At)), ' ', n.Text),
    h('div.buttons', n.Keep && keepButtons(n.Container, { urgent: true }), rests && startButton(rests),
      n.Event === 'drain' && state.mine.some(c => c.Name === n.Container) && h('a.button', { href: '#/move/' + n.Container, 'aria-label': 'Move now: ' + n.Container }, 'Move now'),
      href && h('a.button', { href }, 'Show ' + subject), n.Event === 'doctor' && h('a.button', { href: '#/cluster' }, 'Show checks'),
      h('button', { onclick: () => dismiss([n]), 'aria-label': n.Container ? 'Dismiss the notice about ' + n.Container : 'Dismiss the notice' }, 'Dismiss')));
}

export function foldNotices() {
  isOpen = false;
}

// notices puts those first that Keep answers, and then the newest. An error shows nothing, because the page says
// elsewhere that an agent does not answer.
export function notices() {
  const version = state.mine.map(c => c.Standing?.Stop?.Stage ?? c.Standing?.Eviction?.Due ?? '').join(''); // a stop brings its notice at once
  const all = recent('/ddocker/notices', 5, version).value || [], earlier = recent('/dismissed', 5).value;
  if (!earlier) return null;
  const list = all.filter(n => !dismissed.has(n.ID) && !earlier.includes(n.ID)).reverse().sort((a, b) => !!b.Keep - !!a.Keep);
  const toggle = () => {
    isOpen = !isOpen;
    redraw();
  };

  // The first notice that Keep answers is never folded: its container is stopped unless the user acts.
  const [pressing, folded] = list[0]?.Keep ? [list[0], list.slice(1)] : [null, list];
  if (folded.length === 0) foldNotices();
  const line = folded.length > 0 && h('li.fold', { key: ' fold' },
    isOpen ? h('p.grow', h('button', { onclick: () => dismiss(folded) }, 'Dismiss all'))
      : h('p.grow', { key: folded[0].ID, class: 'one-line' }, h('span.soft.when', clock(folded[0].At)), ' ', folded[0].Text),
    h('button', { onclick: toggle, 'aria-expanded': String(isOpen), 'aria-live': 'off' }, count(folded.length, pressing ? 'more notice' : 'notice')));
  return list.length > 0 && h('ul.rows.panel', pressing && row(pressing), line, isOpen && folded.map(row));
}
