// "ddocker create" as a form, with the answer of "ddocker why" beside it.
import { ask, steps } from './api.js';
import { h } from './dom.js';
import { empty, problem, section, sum } from './parts.js';
import { recent, redraw, state, tell } from './state.js';
import { explanation } from './why.js';

export function createPage() {
  const form = { Ports: '1', Wait: true }; // see web.Form
  let why = {}, asked = '', typing, progress = '', failure = '', left = false;

  function wants() {
    const { Type, CPUs, Memory, GPUs, Ports, Time } = form;
    return Type ? { Type, Ports, Time } : { CPUs, Memory, GPUs, Ports, Time };
  }

  // explain asks again only when the choice or the free room has changed. Room does not help against a lack
  // of rights, and each such refusal is in the audit log.
  function explain() {
    const room = state.now.Hosts.map(host => [host.State, host.FreeMilliCPU, host.FreeMemory, host.Cards.map(card => card.State + card.Container)]);
    const question = JSON.stringify([wants(), !why.denied && [room, sum(state.now.Line, w => w.Count ?? 1)], state.trouble]);
    if (question === asked) return;
    asked = question;
    clearTimeout(typing);
    typing = setTimeout(async () => {
      const outcome = await ask('POST', '/why', { body: wants() }).then(value => ({ value }), error => ({ error: error.message, denied: error.status === 403 }));
      if (question === asked) why = outcome;
      redraw();
    }, 200);
  }

  function oninput({ target }) {
    form[target.name] = target.type === 'checkbox' ? target.checked : target.value.trim();
    redraw();
  }

  async function create() {
    const { Image, Name, Command, Wait } = form;
    const warnings = [];
    for await (const step of steps('/create', { ...wants(), Image, Name, Command, Wait })) {
      if (step.Error) throw new Error(step.Error);
      if (step.Done) return warnings.join(' ');
      if (step.Warning) warnings.push(step.News.trim());
      progress = step.News.trim() || progress;
      redraw();
    }
    throw new Error('the answer broke off: look whether the container is on the overview');
  }

  async function onsubmit(event) {
    event.preventDefault();
    if (progress) return;
    [progress, failure] = ['Creating…', ''];
    redraw();
    try {
      tell(await create());
      for (let i = 0; i < 30 && !state.mine.some(c => c.Name === form.Name); i++) await new Promise(resolve => setTimeout(resolve, 100));
      if (!left) location.hash = '#/';
    } catch (error) {
      [progress, failure] = ['', error.message];
      tell(left ? failure : '');
    }
  }

  const field = (title, name, props) =>
    h('label.field', h('span', title), h('input', { name, value: form[name], autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...props }));
  const choice = (value, text) => h('label.choice', { key: value }, h('input', { type: 'radio', name: 'Type', value, checked: form.Type === value }), text);

  function view() {
    const settings = recent('/ddocker/settings', 10);
    if (!settings.value) return problem(settings.error);
    const types = (settings.value.Types ?? []).map(type => type.Name);
    const images = [...new Set(recent('/images/json', 30).value?.flatMap(image => image.RepoTags ?? []))].filter(name => !name.includes('<none>') && !name.startsWith('code.ddocker/'));
    form.Type ??= types[0] ?? '';
    form.Name ??= freeName();
    explain();
    return h('div.pair.even',
      section('create', 'New container', null, h('form.panel', { oninput, onsubmit },
        h('fieldset', h('legend', 'Type'), types.map(type => choice(type, type)), choice('', 'Another size')),
        !form.Type && h('div.fields', field('Cores', 'CPUs', { placeholder: 'such as 4' }), field('Memory', 'Memory', { placeholder: 'such as 16g' }),
          field('GPUs', 'GPUs', { placeholder: '1 or 2:A100', list: 'models' }),
          h('datalist', { id: 'models' }, [...new Set(state.now.Hosts.flatMap(host => host.Cards.map(card => '1:' + card.Model)))].map(value => h('option', { value })))),
        field('Image', 'Image', { required: true, list: 'images', placeholder: 'Pick one, or name one to pull' }),
        h('datalist', { id: 'images' }, images.map(value => h('option', { value }))),
        h('div.fields', field('Number of ports', 'Ports', { type: 'number', min: 0, max: 1000, required: true }),
          field('Name', 'Name', { required: true, pattern: '[a-zA-Z0-9][a-zA-Z0-9_.\\-]+', title: 'Two or more letters, digits and _ . -' })),
        h('div.fields', field('Command (optional)', 'Command', { placeholder: "The image's own" }), field('Time needed (optional)', 'Time', { placeholder: 'such as 8h or 3d' })),
        h('label', h('input', { type: 'checkbox', name: 'Wait', checked: true }), ' Stand in line if there is no room'),
        h('div', h('button.primary', { 'aria-disabled': progress !== '' }, 'Create'), ' ', h('span.soft', { role: 'status' }, progress),
          h('div', { role: 'alert' }, problem(failure))))),
      section('why', 'Where it would run', null, why.value ? h('div.panel', explanation(why.value)) : problem(why.error) || empty('Asking…')));
  }

  return { title: 'New container', view, leave: () => { left = true; } };
}

function freeName() {
  const taken = new Set(state.mine.map(c => c.Name));
  const start = state.now.User.replace(/[^\w.-]|^[_.-]/g, 'x') + '_';
  let n = 1;
  while (taken.has(start + n)) n++;
  return start + n;
}
