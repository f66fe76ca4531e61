// For administrators: "ddocker node drain --move", and how far it has come.
import { ask } from './api.js';
import { h } from './dom.js';
import { fieldsOf } from './fields.js';
import { remember } from './memory.js';
import { badge, clock, count, empty, facts, folder, problem, section, sentence } from './parts.js';
import { approve, askPlan } from './plan.js';
import { describeEviction, describeOrder } from './standing.js';
import { recent, redraw, state } from './state.js';

const shortList = 50; // rows before "Show all"
const ranks = ['stays', 'retried', 'moves', 'runs', 'next', 'moved'];

export function drainPage(name = 'without a name') {
  const path = `/ddocker/nodes/${encodeURIComponent(name)}/evacuation`;
  const fold = folder(shortList), form = remember('form', {});
  const { oninput, field } = fieldsOf(form);
  let failure = '', changes = 0;

  async function change(method, query = {}) {
    failure = await ask(method, path + '?' + new URLSearchParams(query)).then(() => '', error => error.message);
    changes++;
    redraw();
  }

  const send = query => change('POST', { ...query, reason: form.Reason });

  // order asks first. A deadline stops the running containers, so it holds only for those that the question has listed.
  async function order(question, query) {
    const plan = await askPlan('POST', [path]);
    if (approve(question, plan)) await send(query.by === 'never' ? query : { ...query, 'expect-plan': plan.Seal });
  }

  async function submit() {
    const at = new Date(form.Time), loss = 'Anything that is only in memory is lost.';
    const others = 'Its stopped and queued containers move at once.';
    switch (form.By) {
      case 'now': return order(`Stop and move all running containers of ${name} now? ${loss}`, { by: state.now.Time, typed: 'now' });
      case 'never': return order(`Drain ${name}, and move its running containers when they have stopped? ${others}`, { by: 'never' });
      case '': return send({ by: '' });
    }
    if (!(at > new Date(state.now.Time))) throw new Error('that time has passed: choose a later one, or Now');
    return order(`Drain ${name}, and stop and move its running containers at ${clock(at)}? ${loss} ${others}`, { by: at.toISOString() });
  }

  function onsubmit(event) {
    event.preventDefault();
    submit().catch(error => {
      failure = error.message;
      redraw();
    });
  }

  const choice = (value, text) => h('label.choice', { key: value }, h('input', { type: 'radio', name: 'By', value, checked: form.By === value }), text);

  // residents lists what an order would be about.
  function residents() {
    const all = state.managed.filter(c => c.host.Name === name && c.State !== 'lost');
    const row = c => h('li', { key: c.Name, 'data-name': c.Name }, h('div.grow', h('b', c.Name), ' ', badge(c.State),
      h('p.soft', facts(c.Owner || 'outside the cluster, so it stays', c.AutoRemove && 'has --rm, so it is not stopped'))));
    return [h('p', 'No move has been ordered. An order also moves the members of jobs that are queued or have ended.'), all.length > 0 && fold(all, row)];
  }

  function progress(e) {
    if (!e.Order) return residents();
    const having = state => e.Containers.filter(c => c.State === state).length;
    const row = c => h('li', { key: c.Name, 'data-name': c.Name }, h('div.grow', h('b', c.Name), ' ', badge(c.State),
      h('p.soft', facts(c.User, c.State === 'runs' ? describeEviction(e.Order) : c.To && 'to ' + c.To)), c.Why && (c.State === 'moved' ? problem('the container did not restart: ' + c.Why) : h('p', sentence(c.Why)))));
    const rest = (words, list) => list && h('p.soft', `${words}: ${list.map(one => one.Name + (one.User && ` (${one.User})`)).join(', ')}.`);
    const all = [...e.Containers, ...(e.IdleVolumes ?? []).map(v => ({ ...v, Name: 'volume ' + v.Name }))];
    const rank = c => ranks.indexOf(c.State === 'moved' && c.Why ? 'stays' : c.State);
    return [
      h('p', { role: 'status' }, `${having('moved')} of ${count(e.Containers.length, 'container')} moved${having('stays') ? `, ${having('stays')} cannot move` : ''}.`),
      e.Silent && problem(`${name} does not answer: its containers move when it is back`),
      all.length > 0 && fold(all.toSorted((a, b) => rank(a) - rank(b)), row),
      rest('Volumes that are still on this host', e.Volumes), rest('Backups that are still on this host', e.Backups),
    ];
  }

  function view() {
    if (!state.now.Admin) return empty('This page is for administrators.');
    const { value: e, error } = recent(path, 1.5, changes);
    if (!e) return problem(error) || empty('Asking the cluster…');
    if (form.By === undefined || form.By === '' && !e.Order?.Due) form.By = e.Order?.Due ? '' : 'never';
    form.Reason ??= state.now.Hosts.find(host => host.Name === name)?.DrainReason ?? '';
    return h('div.pair',
      section('order', 'Empty ' + name, null, h('form.panel', { oninput, onsubmit },
        h('p', e.Order ? `${e.Order.By} has drained ${name}: ${describeOrder(e.Order)}.`
          : 'A drained host takes no new containers. Stopped and queued containers move to other hosts with their files. The owners of running containers get a notice.'),
        h('fieldset', h('legend', 'Move running containers'), e.Order?.Due && choice('', 'As ordered'), choice('never', 'When they have stopped'), choice('time', 'At a time'), choice('now', 'Now')),
        form.By === 'time' && h('label.field', h('span', 'Stop and move them at'), h('input', { type: 'datetime-local', name: 'Time', required: true, value: form.Time })),
        field('Reason that users see (optional)', 'Reason', { placeholder: 'such as: new driver, back on Monday' }),
        h('div.buttons', h('button.primary', e.Order ? 'Apply and retry all' : 'Drain and move'),
          e.Order && h('button', { type: 'button', onclick: () => change('DELETE') }, 'Stop moving')),
        h('div', { role: 'alert' }, problem(failure || error)))),
      section('evacuees', 'Containers on ' + name, null, progress(e)));
  }

  return { title: 'Drain ' + name, view };
}
