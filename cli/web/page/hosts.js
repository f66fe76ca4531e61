// All hosts with their state and its reasons.
import { ask } from './api.js';
import { h } from './dom.js';
import { badge, bar, count, facts, gib, rounded, section, table } from './parts.js';
import { describeOrder } from './standing.js';
import { state, tell } from './state.js';
import { available } from './tile.js';

export function drainButtons(host) {
  const verb = host.Drained ? 'Activate' : 'Drain';
  const onclick = () => (host.Drained || confirm(`Keep new containers away from ${host.Name}? Those that run there go on.`))
    && ask('POST', `/ddocker/nodes/${encodeURIComponent(host.Name)}/${verb.toLowerCase()}`).then(() => tell(''), error => tell(error.message));
  return h('div.buttons', h('button', { onclick, 'aria-label': `${verb} ${host.Name}` }, verb),
    h('a.button', { href: '#/drain/' + host.Name, 'aria-label': 'Moves from ' + host.Name }, host.Order ? 'Moves' : 'Move all…'));
}

function row(host) {
  const share = (free, all, unit = '') => (all > 0 && host.State !== 'down' ? [h('span.when', `${free} of ${all}${unit}`), bar(free, all)] : '–');
  return [
    host.Name,
    [h('b', host.Name), h('p.soft', facts(host.Address, host.Version))],
    [badge(host.State), h('p.soft', facts(host.Reason, describeOrder(host.Order), host.Note))],
    share(host.Cards.filter(card => available(card, host)).length, host.Cards.length),
    share(rounded(host.FreeMilliCPU / 1000), host.Cores),
    share(gib(host.FreeMemory), gib(host.Memory), ' GiB'),
    state.now.Admin && drainButtons(host),
  ];
}

export const hostsPage = () => ({
  title: 'Hosts',
  view: () => section('hosts', 'Hosts', h('span.soft', `${state.now.Hosts.filter(host => host.State === 'alive').length} of ${count(state.now.Hosts.length, 'host')} open for new containers`),
    h('div.panel', table(['Host', 'State', 'Free GPUs', 'Free cores', 'Free memory', ''], state.now.Hosts.map(row)))),
});
