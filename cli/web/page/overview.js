// The first page: what is free, when is my turn, what do I have, who uses the rest.
import { containerRow } from './actions.js';
import { h } from './dom.js';
import { hasEnded, jobRow, progress } from './jobs.js';
import { keeping, standingLine } from './keep.js';
import { remember } from './memory.js';
import { badge, clock, count, empty, facts, folder, gib, hasWords, hostState, hue, isOpen, nameState, person, problem, room, rounded, searchBox, section, shareGiB, since, size, sum } from './parts.js';
import { quota } from './quota.js';
import { describeProspect, isPressing, note } from './standing.js';
import { recent, state } from './state.js';
import { available, findShare, findStanding, listModels, tile } from './tile.js';

const shortList = 6; // rows before "Show all"

export function overviewPage() {
  const [foldLine, foldYours] = [folder(shortList), folder(shortList)];
  const racks = new Racks(), others = othersList();
  return { title: 'Overview', view: () => [free(), h('div.pair', line(foldLine), yours(foldYours)), racks.view(), state.now.Admin && others(), week()] };
}

function free() {
  const open = state.now.Hosts.filter(isOpen);
  const figure = (name, n, detail, kind) => h('li.panel', { key: name, class: kind }, h('strong', n), h('div', h('b', name), h('p.soft', detail)));
  return section('free', 'Free now', null, h('ul.figures',
    listModels().map(m =>
      figure(m.name, m.free, facts(`of ${m.all}`, m.left >= 2 ** 30 && `${shareGiB(m.left)} GiB on a shared one`, !m.free && m.next < Infinity && 'next about ' + clock(m.next)), m.free > 0 && 'some')),
    figure('cores', rounded(sum(open, host => host.FreeMilliCPU) / 1000), `${gib(sum(open, host => host.FreeMemory))} GiB of memory on ${count(open.length, 'host')}`)));
}

function line(fold) {
  const { Line, User } = state.now;
  const first = Line.findIndex(w => w.User === User);
  const title = w => (state.jobs.has(w.Job) ? h('a.name', { href: '#/job/' + w.Job }, w.Job)
    : w.User === User ? h('a.name', { href: '#/container/' + w.Name }, w.Name) : w.Name !== '-' && h('b', w.Name));
  const row = (w, i) => h('li', { key: w.Job ? ' ' + w.Job : w.ID || i, class: w.User === User && 'mine' },
    h('span.place', w.Place),
    h('div.grow', title(w), ' ', person(w.Account ?? w.User),
      h('p.soft', { title: w.Why }, facts(w.Count > 1 && !w.Job && count(w.Count, 'container'), w.Wants, 'queued for ' + since(w.Since))),
      w.Prospect && h('p.note', { class: w.Prospect.Leaving ? 'good' : 'soft' }, describeProspect(w.Prospect)),
      (i === 0 || i === first) && !w.Prospect?.Leaving && w.Why !== state.jobs.get(w.Job)?.Note && h('p.soft', w.Why.split(/[:;] /)[0]),
      state.jobs.has(w.Job) && progress(state.jobs.get(w.Job))),
    h('span.when', room(w.Room)));
  return section('line', 'Queue', first >= 0 && h('span.soft', first ? `${Line[first].Place - 1} ahead of you` : 'you are next'),
    Line.length ? fold(Line, row, w => w === Line[first]) : empty('The queue is empty.'));
}

// listRows has what runs or waits first, and then what has ended. Of jobs, the newest comes first.
function listRows(fold, containers, oldestFirst) {
  const jobs = oldestFirst.toReversed();
  const active = c => ['running', 'starting', 'waiting'].includes(c.State);
  const rows = (list, row) => list.map(one => () => row(one));
  const all = [
    ...rows(containers.filter(active), containerRow), ...rows(jobs.filter(job => !hasEnded(job)), jobRow),
    ...rows(jobs.filter(hasEnded), jobRow), ...rows(containers.filter(c => !active(c)), containerRow),
  ];
  return all.length > 0 && fold(all, row => row());
}

function yours(fold) {
  const jobs = [...state.jobs.values()].filter(job => job.User === state.now.User);
  const older = state.now.OlderJobs > 0 && h('a', { href: '#/jobs' }, 'All jobs');
  return section('yours', 'Yours', older, quota(), listRows(fold, state.mine.filter(c => !c.Job), jobs)
    || empty('You have no container. ', h('a', { href: '#/new' }, 'Create one.')));
}

// othersList returns the view of the other users' containers and jobs, for administrators.
function othersList() {
  const fold = folder(shortList), search = remember('others', { words: '' });
  const matches = (...words) => hasWords(facts(...words), search.words);
  return () => {
    const containers = state.managed.filter(c => c.Owner !== state.now.User && !c.Job && matches(c.Name, c.Owner, c.Account, c.host.Name, c.Image, nameState(c.State), note(c.Standing)));
    const jobs = [...state.jobs.values()].filter(job => job.User !== state.now.User && matches(job.Name, job.User, job.Account));
    return section('others', "Other users' containers and jobs", searchBox(search, 'Search containers', 'Search: user, host, idle…'),
      listRows(fold, containers, jobs) || empty(search.words ? 'Nothing matches.' : 'Other users have no containers.'));
  };
}

// Racks shows each host's GPUs. A host's row is described again only when the host, the filter or the minute changes,
// or with a keep.
class Racks {
  search = remember('racks', { words: '' });
  rows = new WeakMap();

  view() {
    const stamp = [this.search.words, state.now.Time.slice(0, 16), ...keeping].join();
    const rows = state.now.Hosts.map(host => {
      if (this.rows.get(host)?.stamp !== stamp) this.rows.set(host, { stamp, row: this.row(host) });
      return this.rows.get(host).row;
    }).filter(Boolean);
    return section('cards', 'GPUs by host', [h('span.soft.grow', 'Graphs show the utilization of the last hour'),
      searchBox(this.search, 'Filter', 'Filter: user, model, free…')],
      rows.length ? h('div.panel', rows) : empty('Nothing matches.'));
  }

  row(host) {
    const matches = (...words) => hasWords(facts(host.Name, ...words), this.search.words);
    const cards = host.Cards.filter(c => matches(c.Model, c.Profile, c.Owner, c.Container, ...(c.Shares ?? []).flatMap(s => [s.Name, s.Owner, s.Account]), note(findStanding(c, host)), (c.State !== 'free' || available(c, host)) && c.State));
    const cardless = host.Containers.filter(c => c.State === 'running' && !host.Cards.some(card => card.Container === c.Name || findShare(card, c.Name)) && matches(c.Name, c.Owner, c.Account, note(c.Standing)));
    const [pressing, others] = [cardless.filter(c => isPressing(c.Standing)), cardless.filter(c => !isPressing(c.Standing))];
    const describe = c => c.Name + (c.Owner && ` (${facts(c.Account ?? c.Owner, note(c.Standing))})`);
    return (cards.length + cardless.length > 0 || matches()) && h('div.rack', { key: host.Name },
      h('div', h('h3', host.Name), isOpen(host)
        ? [h('p.soft', `${count(rounded(host.FreeMilliCPU / 1000), 'core')} free`), h('p.soft', `${gib(host.FreeMemory)} GiB of memory free`)] : badge(hostState(host)),
        host.Disk?.Total > 0 && h('p.soft', h('a', { href: '#/storage/' + host.Name }, `${size(host.Disk.Free)} of disk free`))),
      h('div.stack', facts(host.Reason, host.Note) && h('p.soft', facts(host.Reason, host.Note)),
        cards.length > 0 && h('ul.tiles', cards.map(card => tile(card, host))),
        others.length > 0 ? h('p.soft', 'Without a GPU: ', others.slice(0, shortList).map(describe).join(', '),
          others.length > shortList && ` and ${others.length - shortList} more`) : !host.Cards.length && h('p.soft', 'No GPUs.'),
        pressing.map(c => standingLine(c.Standing, c.Name, c.Owner, { subject: `${c.Name} (${c.Owner})`, buttons: c.Owner !== state.now.User }))));
  }
}

function week() {
  const { value, error } = recent('/ddocker/usage', 300);
  const rows = value?.Rows?.filter(r => r.Held > 0) ?? [];
  const most = Math.max(...rows.map(r => r.Held));
  const hours = seconds => (seconds < 3600 ? `${Math.ceil(seconds / 60)} min` : `${rounded(seconds / 3600)} h`);
  const row = r => h('li', { key: r.User, vars: { hue: hue(r.User) } }, h('div', person(r.User)),
    h('span.bar', { vars: { part: r.Measured && r.Worked / r.Measured, length: r.Held / most } }),
    h('span', facts(hours(r.Held), r.Measured && `${Math.round(100 * r.Worked / r.Measured)}% utilized`, r.Asleep >= 60 && hours(r.Asleep) + ' idle')));
  return section('week', 'GPU time of the last seven days', null, problem(error),
    rows.length ? h('ul.week.panel', rows.map(row)) : value && empty('No GPU time is recorded.'),
    value?.Missing?.map(m => h('p.soft', `Incomplete: host ${m.Host} ${m.Why}.`)));
}
