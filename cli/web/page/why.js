// An answer of "ddocker why".
import { h } from './dom.js';
import { facts, room } from './parts.js';
import { describeProspect, describeTime, note } from './standing.js';

export function explanation(x) {
  const inWay = w => facts(w.Name ? w.Name + (w.User && ` (${w.User})`) : 'a container of ' + w.User,
    w.Stopped ? 'stopped' : describeTime(w.Standing, w.Until), note(w.Standing) || w.Spare && 'spare', w.Standing?.Exempt && 'never preempted');
  return [
    h('div.verdict', { role: 'status' }, h('strong', x.Says), x.Prospect && h('p', describeProspect(x.Prospect)),
      h('p.soft', `Request: ${x.Wants}.`), x.Change && h('p', x.Change)),
    h('ul.rows', x.Hosts.toSorted((a, b) => !!a.Never - !!b.Never).map(host => h('li', { key: host.Host },
      h('div.grow', h('b', host.Host), ' ', h('span.soft', host.Free !== 'room' && facts(host.Free) && `free: ${host.Free}`),
        h('p', facts(facts(host.Lacks) && 'lacks ' + host.Lacks.replace('a core to share', '1 core (one must stay shared)'), host.Reason)),
        host.InWay?.map(w => h('p.soft', 'held by ' + inWay(w))), host.MoreInWay && h('p.soft', `and by ${host.MoreInWay} more`)),
      h('span.when', host.Never ? 'never' : facts(host.Lacks, host.Reason) ? room(host.Room) : 'available')))),
  ];
}
