// What takes the disk space, and its removal. Hosts walk through their files for the answer, so it is never polled.
import { ask } from './api.js';
import { diskRow } from './disks.js';
import { h } from './dom.js';
import { remember } from './memory.js';
import { addressOf, badge, clock, count, empty, facts, hasWords, person, problem, searchBox, section, since, size, sum } from './parts.js';
import { approve, askPlan, sealed } from './plan.js';
import { manages, redraw, state, tell } from './state.js';

const pageLength = 50; // rows before "Show more"
const removalsAtOnce = 8;
const largeCode = 100e6; // bytes from which an image of code is listed unasked

const kinds = ['container', 'job', 'volume', 'image', 'dataset', 'backup', 'volume backup'];

const isCode = item => item.Kind === 'image' && item.Name.split(' ').every(name => name.startsWith('code.ddocker/'));
const hostsOf = item => Object.keys(item.Sizes).join(', ') || 'no host';

// checkJob keeps all members of a job that has changed. The agent would refuse only those that have changed themselves.
async function checkJob(item) {
  const job = await ask('GET', '/ddocker/jobs/' + item.Name);
  const endedLater = job.Members.filter(member => new Date(member.Ended) > new Date(item.LastUsed ?? 0));
  const isListed = member => item.Removals.some(path => path.includes(member.ID)); // a lost member is not
  if (!job.Members.some(isListed)) throw new Error(`job ${item.Name} was not removed, because another run has taken its name meanwhile`);
  if (job.Waits + job.Runs > 0 || endedLater.some(isListed)) {
    throw new Error(`job ${item.Name} was not removed, because it has been started again meanwhile`);
  }
  if (job.AwaitedBy?.length) throw new Error(`job ${item.Name} was not removed, because it is needed by ${job.AwaitedBy.join(', ')}`);
}

// sendRemovals leaves in the item what is still to do, so that a second try goes on from there.
async function sendRemovals(item) {
  while (item.Removals.length) {
    const paths = item.Removals.splice(0, item.Kind === 'job' ? removalsAtOnce : 1);
    const outcomes = await Promise.allSettled(paths.map(path => ask('DELETE', path)));
    item.Removals.push(...paths.filter((_, i) => outcomes[i].reason));
    const refused = outcomes.find(outcome => outcome.reason);
    if (refused) throw refused.reason;
  }
}

const datasetPath = (item, suffix) => `/ddocker/datasets/${item.Name.split('/').at(-1)}${suffix}?expect-owner=${encodeURIComponent(item.Owner)}`;

// removeDataset removes the chosen version, or all that the question shows. The row stays as long as any is left.
async function removeDataset(item) {
  const version = item.chosen ? '@' + item.chosen : '';
  const path = datasetPath(item, version), plan = await askPlan('DELETE', [path]);
  if (!approve(`Remove dataset ${item.Name}${version}?`, plan)) return;
  await ask('DELETE', sealed(path, plan));

  item.Versions = item.Versions.filter(number => item.chosen && number !== item.chosen);
  item.chosen = 0;
  item.isRemoved = !version;
  tell(`Removed dataset ${item.Name}${version}. Refresh to measure the disks again.`, { good: true });
}

async function remove(item) {
  if (item.isPending) return;
  Object.assign(item, { isPending: true, refusal: '' });
  tell('');
  try {
    if (item.Kind === 'dataset') return await removeDataset(item);
    if (item.Kind === 'job') await checkJob(item);
    const plan = await askPlan('DELETE', item.Removals);
    if (!approve(`Remove ${item.Kind} ${item.Name}?`, plan)) return;
    if (item.Kind === 'job') await checkJob(item); // the question may have stood for long

    // Each of several requests has the identity of its own subject.
    if (item.Removals.length === 1) await ask('DELETE', sealed(item.Removals[0], plan));
    else await sendRemovals(item);
    item.isRemoved = true;
    tell(`Removed ${item.Kind} ${item.Name}. Refresh to measure the disks again.`, { good: true });
  } catch (error) {
    item.refusal = error.message;
  } finally {
    item.isPending = false;
    redraw();
  }
}

function describeVersions({ Versions }) {
  if (!Versions) return '';
  return Versions.length > 1 ? `${Versions.length} versions, from ${Versions[0]} to ${Versions.at(-1)}` : `version ${Versions[0]}`;
}

function describeAge(item) {
  const created = item.Created && `created ${since(item.Created)} ago`;
  if (item.InUse || item.Kind.endsWith('backup')) return created;
  return facts(created, item.LastUsed ? `last used ${since(item.LastUsed)} ago` : 'last use unknown');
}

// chooseVersion offers the single versions of a dataset, also while others of them are in use.
function chooseVersion(item) {
  const oninput = event => {
    item.chosen = +event.target.value;
    redraw();
  };
  return item.Versions?.length > 1 && h('select', { 'aria-label': 'Version of ' + item.Name, oninput },
    [0, ...item.Versions].map(value => h('option', { key: value, value, selected: value === (item.chosen ?? 0) }, value ? 'Version ' + value : 'All versions')));
}

// nameItem links an item to its page, if it has one.
function nameItem({ Kind, Name, Owner, Project, Sizes }) {
  const container = Kind === 'container' && addressOf({ Name, Owner }, { Name: Object.keys(Sizes)[0] });
  const href = ['job', 'dataset'].includes(Kind) ? `#/${Kind}/${Name}` : container;
  return href ? h('a.name', { href }, Name) : h('b', Project || Name);
}

function itemRow({ item, bytes }) {
  const label = `Remove ${item.Kind} ${item.Name}`;
  return h('li', { key: item.Kind + item.ID, 'data-item': `${item.Kind} ${item.Name}` },
    h('div.grow', nameItem(item), ' ', badge(item.Project ? 'environment' : item.Kind), ' ', state.now.Admin && (item.Owner ? person(item.Owner) : badge('no owner')),
      h('p.soft', facts(item.Project && item.Name, describeVersions(item), hostsOf(item), describeAge(item), item.Shared && `shares another ${size(item.Shared)}`,
        item.NeededBy && 'needed by ' + item.NeededBy, item.SharedWith && 'shares layers with ' + item.SharedWith)),
      chooseVersion(item)),
    h('span.when', bytes < 0 ? 'size unknown' : size(bytes)),
    h('div.action', item.Removals || item.chosen
      ? h('button', { onclick: () => remove(item), 'aria-label': label, 'aria-disabled': item.isPending }, item.isPending ? 'Removing…' : 'Remove')
      : h('span.soft', item.InUse ? 'in use' : 'needed')),
    problem(item.refusal));
}

// bytesOn returns an item's size on one host or on all, or -1.
function bytesOn(item, host) {
  const known = (host ? [item.Sizes[host]] : Object.values(item.Sizes)).filter(bytes => bytes >= 0);
  return known.length ? sum(known, bytes => bytes) : -1;
}

// storagePage begins with the items of all hosts, or of the one with this name.
export function storagePage(firstHost = '') {
  const filter = remember('items', { host: firstHost, kind: '', words: '' }), leaving = new AbortController();
  let answer, measuredAt, error, isMeasuring, showsCode, shown = pageLength;

  async function measure() {
    if (isMeasuring) return;
    isMeasuring = true;
    try {
      const next = await ask('GET', '/storage', { signal: leaving.signal });
      [answer, measuredAt, error] = [next, new Date(), ''];
    } catch (refusal) {
      error = refusal.message;
    }
    isMeasuring = false;
    redraw();
  }

  function refresh() {
    measure();
    tell('');
  }

  function show(rows) {
    shown = rows;
    redraw();
  }

  function filters(hosts) {
    const set = field => event => {
      filter[field] = event.target.value;
      show(pageLength);
    };
    const select = (field, values) => h('select', { 'aria-label': 'Filter by ' + field, oninput: set(field) },
      ['', ...values].map(value => h('option', { value, selected: value === filter[field] }, value || `All ${field}s`)));
    return h('div.buttons', select('kind', kinds), select('host', hosts),
      searchBox(filter, 'Search items', state.now.Admin ? 'Search: name, user…' : 'Search by name'));
  }

  function matches(item) {
    if (filter.kind && item.Kind !== filter.kind || filter.host && !Object.hasOwn(item.Sizes, filter.host)) return false;
    return hasWords(facts(item.Name, item.Owner, item.Project), filter.words);
  }

  function items(hosts) {
    const all = (answer.Items ?? []).filter(item => manages(item.Owner) && !item.isRemoved);
    const matching = all.filter(matches).map(item => ({ item, bytes: bytesOn(item, filter.host) })).sort((a, b) => b.bytes - a.bytes);
    const total = h('span.soft.grow', facts(count(matching.length, 'item'), size(sum(matching, row => Math.max(0, row.bytes)))));

    // Each edited submit leaves an image.
    const rows = matching.filter(row => showsCode || !isCode(row.item) || row.bytes >= largeCode);
    const showCode = () => {
      showsCode = true;
      redraw();
    };
    const folded = rows.length < matching.length && h('li', { key: ' code' }, h('button', { onclick: showCode }, 'Show ' + count(matching.length - rows.length, 'code image')));
    const more = rows.length > shown && h('li', { key: ' more' }, h('button', { onclick: () => show(shown + pageLength) }, 'Show more'));
    return section('items', state.now.Admin ? "Everybody's files" : 'Your files', [total, filters(hosts)],
      matching.length ? h('ul.rows.panel', rows.slice(0, shown).map(itemRow), more, folded) : empty(all.length ? 'Nothing matches.' : 'No files were found.'));
  }

  function view() {
    const hosts = [...new Set(answer?.Space.map(disk => disk.Host))];
    const aside = [h('span.soft.grow', answer && 'Measured at ' + clock(measuredAt)),
      h('button', { onclick: refresh, 'aria-disabled': isMeasuring }, isMeasuring ? 'Measuring…' : 'Refresh')];
    return [
      section('disks', 'Disks', aside, problem(error),
        answer ? h('div.panel', hosts.map(host => diskRow(host, answer))) : isMeasuring && empty('The hosts are measuring their files…')),
      answer && items(hosts),
    ];
  }

  measure();
  return { title: 'Storage', view, leave: () => leaving.abort() };
}
