// A host's disks as one bar, divided by owner.
import { h } from './dom.js';
import { badge, facts, hue, size, sum } from './parts.js';
import { state } from './state.js';

const mostOwners = 6; // with a part of their own, besides the user

const totalOf = row => row.Containers + row.Logs + row.Volumes + row.Images + row.BuildCache + (row.Backups ?? 0) + (row.Datasets ?? 0);

// listParts divides the used bytes. What Docker does not count, or the user may not see, is "everything else".
function listParts(rows, used) {
  const owned = rows.filter(row => row.Owner).sort((a, b) => totalOf(b) - totalOf(a));
  const named = owned.filter((row, i) => i < mostOwners || row.Owner === state.now.User);
  return [
    ...named.map(row => ({ name: row.Owner === state.now.User ? 'you' : row.Owner, bytes: totalOf(row), kind: 'owned', hue: hue(row.Owner) })),
    { name: 'other users', bytes: sum(owned, totalOf) - sum(named, totalOf), kind: 'others' },
    { name: 'shared or without an owner', bytes: sum(rows, totalOf) - sum(owned, totalOf), kind: 'common' },
    { name: 'everything else', bytes: used - sum(rows, totalOf), kind: 'rest' },
  ].filter(part => part.bytes > 0);
}

// diskRow shows one host of the answer of /storage.
export function diskRow(host, { Space, Rows, Missing }) {
  const all = Space.filter(disk => disk.Host === host), disks = all.filter(disk => !disk.Missing);
  const free = sum(disks, disk => disk.Free);
  const parts = listParts(Rows.filter(row => row.Host === host), sum(disks, disk => disk.Total) - free);
  if (disks.length) parts.push({ name: 'free', bytes: free, kind: 'vacant' });
  const whole = sum(parts, part => part.bytes);
  const paint = part => h('span.part', { class: part.kind, vars: { hue: part.hue ?? 0, part: 100 * part.bytes / whole } });
  const describe = disk => h('p.note', { class: disk.Shortage ? 'bad' : 'soft' }, facts(disks.length > 1 && disk.Path,
    `${size(disk.Free)} of ${size(disk.Total)} free`, disk.Shortage === 'inodes' && `only ${disk.FreeInodes} inodes left`));
  const gaps = new Set([all[0].Missing, Missing.find(m => m.Host === host)?.Why]);
  return h('div.rack', { key: host, 'data-host': host },
    h('div', h('h3', host, ' ', all[0].Closed && badge('disk full')), disks.map(describe)),
    h('div.stack', disks.length > 0 && h('div.disk', parts.filter(part => part.bytes > 0).map(paint)),
      parts.length > 0 && h('ul.legend', parts.map(part => h('li', paint(part), part.name, ' ', h('b', size(part.bytes))))),
      all[0].Closed && h('p.soft', `${host} takes no new work until some space is freed.`),
      [...gaps].map(why => why && h('p.note.wait', `Incomplete: host ${host} ${why}.`))));
}
