// "ddocker move" as a form, with its dry run beside it, and the progress of the move.
import { containerRow } from './actions.js';
import { ask } from './api.js';
import { h } from './dom.js';
import { bar, clock, count, empty, facts, problem, section, sentence, size } from './parts.js';
import { recent, redraw, state, watch } from './state.js';

export function movePage(name = 'without a name') {
  const path = `/ddocker/containers/${encodeURIComponent(name)}/move`;
  const form = { Host: '', Size: '' }; // Size is '' for the present one, 'own', or 'type ' and its name
  let trial = {}, asked = '', typing, begun, busy = false, failure = '', changes = 0;

  function request(more) {
    const { Host, Size, CPUs, Memory, GPUs, Start } = form; // see web.MoveForm
    return { body: { Host, Start, ...Size === 'own' ? { CPUs, Memory, GPUs } : { Type: Size.slice(5) }, ...more } };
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

  function oninput({ target }) {
    form[target.name] = target.type === 'checkbox' ? target.checked : target.value.trim();
    redraw();
  }

  const field = (title, name, placeholder) => h('label.field', h('span', title), h('input', { name, value: form[name], placeholder, autocomplete: 'off' }));
  const select = (title, name, options) => h('label.field', h('span', title),
    h('select', { name }, options.map(([value, text]) => h('option', { key: value, value, selected: form[name] === value }, text))));

  function choices(c) {
    const hosts = state.now.Hosts.filter(host => host.State === 'alive' || host.Name === form.Host);
    const types = recent('/ddocker/settings', 10).value?.Types ?? [];
    return section('move', 'Move ' + name, null, h('form.panel', { oninput, onsubmit },
      select('To', 'Host', [['', 'The best host'], ...hosts.map(host => [host.Name, host.Name + (host.Name === c?.host.Name ? ' (it is there)' : '')])]),
      select('Size', 'Size', [['', 'As it is'], ...types.map(type => ['type ' + type.Name, type.Name]), ['own', 'Another size']]),
      form.Size === 'own' && h('div.fields', field('Cores', 'CPUs', 'as it is'), field('Memory', 'Memory', 'as it is'), field('GPUs', 'GPUs', '0, 1 or 2:A100')),
      c?.State !== 'running' && h('label', h('input', { type: 'checkbox', name: 'Start', checked: form.Start }), ' Start it there'),
      h('div', h('button.primary', { 'aria-disabled': busy }, 'Move it'))));
  }

  function verdict(p) {
    return h('div.panel', h('div.verdict', { role: 'status' },
      h('strong', p.stays ? `It is on ${p.to} already, with that size.` : p.to === p.from ? `It would stay on ${p.to}.` : `${size(p.bytes)} in ${count(p.files, 'file')} would go to ${p.to}.`),
      h('p.soft', facts(p.size && 'It gets ' + p.size, p.imageBytes && `${size(p.imageBytes)} of its image travel, too`, p.volumes && 'with the volumes ' + p.volumes.join(', '))),
      p.warnings?.map(text => h('p', sentence(text))),
      p.running && !p.stays && h('p', 'It is stopped for the last bytes, and started again. What is only in memory is lost.')));
  }

  function progress(move) {
    const got = move.received ?? 0, whole = move.bytes || begun?.id === move.id && begun.bytes;
    return section('progress', 'Move ' + name, null, h('div.panel', h('div.verdict.stack',
      h('strong', { role: 'status' }, {
        copying: `Its files are being copied to ${move.to}.`, switching: `It is stopped for the last bytes, and made on ${move.to}.`, starting: `It is being started on ${move.host}.`,
      }[move.stage]),
      problem(move.silent && `the move waits for an answer of ${move.silent.join(' and ')}`),
      move.early && h('p', 'It runs on until the time of the drain. To move it now, cancel that.'),
      whole > 0 && move.stage === 'copying' && bar(Math.min(got, whole), whole),
      h('p.soft', facts(got && size(got) + (whole > got ? ' of ' + size(whole) : ''), 'The move goes on if you leave this page.')),
      move.stage !== 'starting' && h('div', h('button', { 'aria-disabled': busy, onclick: () => change(() => ask('DELETE', path)) }, 'Cancel')))));
  }

  function view() {
    const c = state.mine.find(c => c.Name === name), { value, error } = recent(path, 0.9, changes);
    if (error && !c) return problem(error); // it may have been removed while it moved
    const move = begun?.id > (value?.id ?? 0) ? { ...begun, stage: 'copying' } : value;
    const head = [c && h('ul.rows.panel', containerRow(c, { ports: false })), h('div', { role: 'alert' }, problem(failure))];
    if (c) watch(c.host.Name);
    if (['copying', 'switching', 'starting'].includes(move?.stage)) return [head, progress(move)];
    if (begun?.id && move.stage === 'done') [form.Host, form.Size, begun] = ['', '', null];
    plan(c, move);
    return [head,
      move?.stage === 'done' && h('p.problem.solved', { role: 'status' }, `It has moved from ${move.from} to ${move.to} at ${clock(move.ended)}.`),
      problem(move?.unstarted && 'it could not start again: ' + move.unstarted),
      move?.stage === 'failed' && problem(`its move to ${move.to} has ended at ${clock(move.ended)}, and it is where it was: ${move.why}`),
      h('div.pair.even', choices(c), section('plan', 'What would travel', null, trial.value ? verdict(trial.value) : problem(trial.error) || empty('Measuring…'))),
    ];
  }

  return { title: 'Move ' + name, view, leave: () => clearTimeout(typing) };
}
