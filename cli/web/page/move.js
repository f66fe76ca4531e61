// "ddocker move" as a form, with its dry run beside it, and the progress of the move.
import { containerRow } from './actions.js';
import { nameFields } from './advice.js';
import { ask } from './api.js';
import { h } from './dom.js';
import { fieldsOf } from './fields.js';
import { remember } from './memory.js';
import { bar, clock, count, empty, facts, isOpen, problem, section, sentence, size } from './parts.js';
import { recent, redraw, state, watch } from './state.js';

export function movePage(name = 'without a name') {
  const path = `/ddocker/containers/${encodeURIComponent(name)}/move`;
  const form = remember('form', { Host: '', Size: '', Model: '', Count: '1' }); // Size is '' for the present one, 'own', or 'type ' and its name
  const { oninput, field, select, gpuFields, chosenGPUs } = fieldsOf(form);
  let trial = {}, asked = '', typing, begun, busy = false, failure = '', changes = 0;

  function request(more) {
    const { Host, Size, CPUs, Memory, Start } = form; // see web.MoveForm
    return { body: { Host, Start, ...Size === 'own' ? { CPUs, Memory, GPUs: chosenGPUs() } : { Type: Size.slice(5) }, ...more } };
  }

  // plan asks again only when the choice or the container has changed: it reads all the container's directories.
  function plan(c, move) {
    const question = JSON.stringify([request(), c?.host.Name, c?.State, move?.id]);
    if (question === asked) return;
    [asked, trial] = [question, {}];
    clearTimeout(typing);
    typing = setTimeout(async () => {
      const outcome = await ask('POST', '/move/' + encodeURIComponent(name), request({ DryRun: true })).then(value => ({ value }), error => ({ error: error.message }));
      if (question === asked) trial = outcome;
      redraw();
    }, 400);
  }

  async function change(send) {
    if (busy) return;
    [busy, failure] = [true, ''];
    redraw();
    await send().catch(error => { failure = error.message; });
    busy = false;
    changes++;
    redraw();
  }

  function onsubmit(event) {
    event.preventDefault();
    change(async () => { begun = await ask('POST', '/move/' + encodeURIComponent(name), request()); });
  }

  function choices(c) {
    const hosts = state.now.Hosts.filter(host => isOpen(host) || host.Name === form.Host || host.Name === c?.host.Name && host.State === 'alive');
    const types = recent('/ddocker/settings', 10).value?.Types ?? [];
    return section('move', 'Move ' + name, null, h('form.panel', { oninput, onsubmit },
      select('To', 'Host', [['', 'The best host'], ...hosts.map(host => [host.Name, host.Name + (host.Name === c?.host.Name ? ' (current host)' : '')])]),
      select('Size', 'Size', [['', 'Unchanged'], ...types.map(type => ['type ' + type.Name, type.Name]), ['own', 'Another size']]),
      form.Size === 'own' && h('div.fields', field('Cores', 'CPUs', { placeholder: 'unchanged' }), field('Memory', 'Memory', { placeholder: 'unchanged' })),
      form.Size === 'own' && gpuFields(['', 'Unchanged'], ['none', 'No GPU']),
      c?.State !== 'running' && h('label', h('input', { type: 'checkbox', name: 'Start', checked: form.Start }), ' Start it there'),
      h('div', h('button.primary', { 'aria-disabled': busy }, 'Move it'))));
  }

  function verdict(p) {
    return h('div.panel', h('div.verdict', { role: 'status' },
      h('strong', p.stays ? `${name} is already on ${p.to}, with that size.` : p.to === p.from ? `${name} would stay on ${p.to}.` : `${size(p.bytes)} in ${count(p.files, 'file')} would go to ${p.to}.`),
      h('p.soft', facts(p.size && 'New size: ' + p.size, p.imageBytes && `${size(p.imageBytes)} of the image are copied, too`, p.volumes && 'with the volumes ' + p.volumes.join(', '))),
      p.warnings?.map(text => h('p', sentence(text))),
      p.running && !p.stays && h('p', 'The container is stopped to copy the last changes, then restarted. Anything that is only in memory is lost.')));
  }

  function progress(move) {
    const got = move.received ?? 0, whole = move.bytes || begun?.id === move.id && begun.bytes;
    return section('progress', 'Move ' + name, null, h('div.panel', h('div.verdict.stack',
      h('strong', { role: 'status' }, {
        copying: `Copying the files to ${move.to}.`,
        switching: `${name} is stopped to copy the last changes and recreate it on ${move.to}.`,
        starting: `Starting ${name} on ${move.host}.`,
      }[move.stage]),
      problem(move.silent && `the move is waiting for an answer from ${move.silent.join(' and ')}`),
      move.early && h('p', `${name} keeps running until the deadline of the drain. To move it now, cancel this move and start a new one.`),
      whole > 0 && move.stage === 'copying' && bar(Math.min(got, whole), whole),
      h('p.soft', facts(got && size(got) + (whole > got ? ' of ' + size(whole) : ''), 'The move continues if you leave this page.')),
      move.stage !== 'starting' && h('div', h('button', { 'aria-disabled': busy, onclick: () => change(() => ask('DELETE', path)) }, 'Cancel')))));
  }

  function view() {
    const c = state.mine.find(c => c.Name === name), { value, error } = recent(path, 0.9, changes);
    if (error && !c) return problem(error); // it may have been removed while it moved
    const move = begun?.id > (value?.id ?? 0) ? { ...begun, stage: 'copying' } : value;
    const head = [c && h('ul.rows.panel', containerRow(c, { ports: false })), h('div', { role: 'alert' }, problem(nameFields(failure)))];
    if (c) watch(c.host.Name);
    if (['copying', 'switching', 'starting'].includes(move?.stage)) return [head, progress(move)];
    if (begun?.id && move.stage === 'done') [form.Host, form.Size, begun] = ['', '', null];
    plan(c, move);
    return [head,
      move?.stage === 'done' && h('p.problem.solved', { role: 'status' }, `${name} moved from ${move.from} to ${move.to} at ${clock(move.ended)}.`),
      problem(move?.unstarted && 'the container could not be restarted: ' + move.unstarted),
      move?.stage === 'failed' && problem(`the move to ${move.to} ended at ${clock(move.ended)}, and ${name} stays on ${move.from}: ${move.why}`),
      h('div.pair.even', choices(c), section('plan', 'What would be copied', null, trial.value ? verdict(trial.value) : problem(nameFields(trial.error)) || empty('Measuring…'))),
    ];
  }

  return { title: 'Move ' + name, view, leave: () => clearTimeout(typing) };
}
