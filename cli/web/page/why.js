// An answer of "ddocker why".
import { h } from './dom.js';
import { facts, room, sum } from './parts.js';
import { describeProspect, describeTime, note } from './standing.js';
import { recent } from './state.js';

const limits = { unused: 'a GPU is unused', files: 'waits for files', cores: 'too few cores', thread: 'one busy thread', waiting: 'mostly waits' };

// describeWork returns how much the GPUs of a member have worked and what holds them back, as far as that is known.
export function describeWork(ratios, limit) {
  const known = ratios?.filter(ratio => ratio !== null) ?? [];
  return known.length > 0 && `at work ${Math.round(100 * sum(known, ratio => ratio) / known.length)}%` + (limit ? ` (${limits[limit]})` : '');
}

// explainWork has the same in sentences, with advice. The member may be undefined.
export function explainWork(member) {
  const hasWorked = member?.ID && (member.State === 'runs' || member.Limit);
  const says = hasWorked && recent('/ddocker/why/' + member.ID, 15).value?.Work;
  return says && h('p.soft', says);
}

// explanation passes each sentence that may have advice through reword.
export function explanation(x, reword = text => text) {
  const inWay = w => facts(w.Name ? w.Name + (w.User && ` (${w.User})`) : 'a container of ' + w.User,
    w.Stopped ? 'stopped' : describeTime(w.Standing, w.Until), note(w.Standing) || w.Spare && 'spare', w.Standing?.Exempt && 'never preempted');
  return [
    h('div.verdict', { role: 'status' }, h('strong', reword(x.Says)), x.Prospect && h('p', describeProspect(x.Prospect)),
      h('p.soft', `Request: ${x.Wants}.`), x.Change && h('p', reword(x.Change))),
    h('ul.rows', x.Hosts.toSorted((a, b) => !!a.Never - !!b.Never).map(host => h('li', { key: host.Host },
      h('div.grow', h('b', host.Host), ' ', h('span.soft', host.Free !== 'room' && facts(host.Free) && `free: ${host.Free}`),
        h('p', facts(facts(host.Lacks) && 'lacks ' + host.Lacks.replace('a core to share', '1 core (one must stay shared)'), reword(host.Reason))),
        host.InWay?.map(w => h('p.soft', 'held by ' + inWay(w))), host.MoreInWay && h('p.soft', `and by ${host.MoreInWay} more`)),
      h('span.when', host.Never ? 'never' : facts(host.Lacks, host.Reason) ? room(host.Room) : 'available')))),
  ];
}
